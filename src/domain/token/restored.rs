//! Builds all tokens of a state at once, from the records of a snapshot.
//!
//! A node with a million tokens must start within seconds. To insert the records one by one, each
//! into several trees, takes many times as long as to sort their positions once for each tree. So
//! this module works on whole lists, in memory order where possible. This module must not know the
//! framing of a snapshot.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    Grant, IssuedToken, LiveToken, TokenDetails, TokenLists, Tokens, index::bytes_of,
    lists::AgentTokens,
};
use crate::domain::{Hash, Millis, State, TokenId, collections::Tree};

const UNFIT: &str = "the details of a token that is unknown, different or revoked";

/// The records of all tokens, each kind in the order of a snapshot.
#[derive(Debug, Default)]
pub(crate) struct RestoredTokens {
    /// In the order of the hashes.
    pub(crate) tokens: Vec<(Hash, LiveToken)>,
    pub(crate) revoked_at: Vec<(TokenId, Millis)>,
    /// In the order of agent, signing key and id.
    listed: Vec<TokenDetails>,
}

impl RestoredTokens {
    /// Adds the details of a listed token. They share the texts of the previous token, which
    /// usually has the same ones.
    pub(crate) fn list(&mut self, mut details: TokenDetails) {
        if let Some(last) = self.listed.last() {
            if last.scope == details.scope {
                details.scope = Arc::clone(&last.scope);
            }
            if last.target_service == details.target_service {
                details.target_service = Arc::clone(&last.target_service);
            }
        }
        self.listed.push(details);
    }

    /// Adds the tokens, if there are any, to a state that has their agents and signing keys, and no
    /// token.
    ///
    /// # Errors
    ///
    /// If the state lacks a record that a token needs, or records do not fit each other.
    pub(crate) fn restore(self, state: &mut State) -> Result<(), &'static str> {
        let Self { tokens, revoked_at, listed } = self;
        if tokens.is_empty() && revoked_at.is_empty() && listed.is_empty() {
            return Ok(());
        }
        let mut restored = Tokens {
            expired_through: state.tokens.expired_through,
            hashes: hashes(&tokens)?,
            by_expiry: by_expiry(&tokens),
            lists: TokenLists::restored(agents(&listed, state)?.into_iter()),
            ..Tokens::default()
        };
        let mut counts = BTreeMap::new();
        for (_, token) in &tokens {
            let tenant =
                state.agents.tenant_of(token.agent).ok_or("a token of an unknown agent")?;
            *counts.entry(tenant).or_default() += 1;
        }
        counts.into_iter().for_each(|(tenant, count)| restored.counts.add(tenant, count));
        for (id, at) in revoked_at {
            let hash = restored.hashes.get(&id);
            let place = hash.and_then(|hash| tokens.binary_search_by_key(hash, |(h, _)| *h).ok());
            if !place.is_some_and(|place| tokens[place].1.revoked) {
                return Err("the revocation time of a token that is unknown or not revoked");
            }
            restored.revoked_at.insert(id, at);
        }
        let (grants, counts) = shared_grants(&listed);
        restored.grants = counts.into_iter().collect();
        restored.records = records(tokens, &listed, &grants, state)?;
        state.tokens = restored;
        Ok(())
    }
}

impl LiveToken {
    /// Returns whether `details` describe this token, and it was not revoked by itself.
    pub(crate) fn fits(&self, details: &TokenDetails, state: &State) -> bool {
        let key = state.signing_keys.by_id(details.signing_key);
        self.id == details.id
            && self.agent == details.agent
            && key.is_some_and(|key| key.number == self.signing_key)
            && u64::from(self.expires_at) == details.expires_at
            && !self.revoked
    }
}

/// Returns the hash of each token by its id.
fn hashes(tokens: &[(Hash, LiveToken)]) -> Result<Tree<TokenId, Hash>, &'static str> {
    let id =
        |(place, (_, token)): (usize, &(Hash, LiveToken))| (u128::from_be_bytes(token.id.0), place);
    let mut ids: Vec<_> = tokens.iter().enumerate().map(id).collect();
    ids.sort_unstable();
    if ids.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return Err("two tokens with the same id");
    }
    Ok(ids.into_iter().map(|(id, place)| (TokenId::from_ulid(id), tokens[place].0)).collect())
}

/// Returns the tokens in the order of their expiry.
fn by_expiry(tokens: &[(Hash, LiveToken)]) -> Tree<(u32, Hash)> {
    // The tokens are in the order of the hashes, which is that of their places.
    let expiry = |(place, (_, token)): (usize, &(Hash, LiveToken))| (token.expires_at, place);
    let mut expiry: Vec<_> = tokens.iter().enumerate().map(expiry).collect();
    expiry.sort_unstable();
    expiry.into_iter().map(|(expires_at, place)| ((expires_at, tokens[place].0), ())).collect()
}

/// Returns the listed tokens by agent and signing key.
fn agents(listed: &[TokenDetails], state: &State) -> Result<Vec<AgentTokens>, &'static str> {
    let owner = |token: &TokenDetails| (token.agent, token.signing_key);
    let of_one_key = listed.chunk_by(|a, b| owner(a) == owner(b)).map(|tokens| {
        let (agent, signing_key) = owner(tokens.first()?);
        Some(AgentTokens {
            signing_key: state.signing_keys.by_id(signing_key)?.number,
            tenant: state.agents.tenant_of(agent)?,
            agent,
            ids: tokens.iter().map(|token| token.id).collect(),
            bytes: tokens.iter().map(|token| bytes_of(token, None)).sum(),
        })
    });
    of_one_key.collect::<Option<_>>().ok_or(UNFIT)
}

/// Returns the grant of each listed token, and the number of tokens with each grant. Equal grants
/// are one value.
fn shared_grants(listed: &[TokenDetails]) -> (Vec<Arc<Grant>>, BTreeMap<Arc<Grant>, u64>) {
    let (mut grants, mut counts) = (Vec::with_capacity(listed.len()), BTreeMap::new());
    let is_shared = |a: &TokenDetails, b: &TokenDetails| {
        Arc::ptr_eq(&a.scope, &b.scope) && Arc::ptr_eq(&a.target_service, &b.target_service)
    };
    for tokens in listed.chunk_by(is_shared) {
        let (scope, target_service) = (&tokens[0].scope, &tokens[0].target_service);
        let mut grant = Arc::new(Grant {
            target_service: Arc::clone(target_service),
            scope: Arc::clone(scope),
        });
        if let Some((known, _)) = counts.get_key_value(&grant) {
            grant = Arc::clone(known);
        }
        grants.resize(grants.len() + tokens.len(), Arc::clone(&grant));
        *counts.entry(grant).or_default() += tokens.len() as u64;
    }
    (grants, counts)
}

/// Returns the record of each token. `grants` has the grant of each listed token.
fn records(
    tokens: Vec<(Hash, LiveToken)>,
    listed: &[TokenDetails],
    grants: &[Arc<Grant>],
    state: &State,
) -> Result<Tree<Hash, IssuedToken>, &'static str> {
    // Sorting by the first bytes avoids most accesses to the details.
    let start = |hash: &Hash| hash.first_chunk().map_or(0, |start| u64::from_be_bytes(*start));
    let mut by_hash: Vec<_> =
        listed.iter().enumerate().map(|(place, token)| (start(&token.hash), place)).collect();
    by_hash.sort_unstable_by(|(a, place_a), (b, place_b)| {
        a.cmp(b).then_with(|| listed[*place_a].hash.cmp(&listed[*place_b].hash))
    });
    let mut by_hash = by_hash.into_iter().map(|(_, place)| place).peekable();
    let mut all_fit = true;
    let records = tokens.into_iter().map(|(hash, live)| {
        let Some(place) = by_hash.next_if(|place| listed[*place].hash == hash) else {
            let (issued_at, grant, intent) = (0, None, None);
            return (hash, IssuedToken { live, issued_at, grant, intent, origin: None });
        };
        let details = &listed[place];
        all_fit &= live.fits(details, state);
        let issued_at = u32::try_from(details.issued_at).unwrap_or(u32::MAX);
        let (grant, intent) = (Some(Arc::clone(&grants[place])), details.intent.clone());
        (hash, IssuedToken { live, issued_at, grant, intent, origin: None })
    });
    let records = records.collect();
    if all_fit && by_hash.next().is_none() { Ok(records) } else { Err(UNFIT) }
}
