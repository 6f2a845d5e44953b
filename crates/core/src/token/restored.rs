//! Builds all tokens of a state at once, from the records of a snapshot.
//!
//! A node with a million tokens must start within seconds. To insert the records one by one, each
//! into several trees, takes many times as long as to sort their positions once for each tree. So
//! this module works on whole lists, in memory order where possible. This module must not know the
//! framing of a snapshot.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    LiveToken, TokenAccess, TokenDetails, TokenLists, TokenRecord, Tokens, index::bytes_of,
    lists::AgentTokens,
};
use crate::{Hash, Millis, State, collections::Tree, id::TokenId};

const UNFIT: &str = "the details of a token that is unknown, different or revoked";

/// The records of all tokens, each kind in the order of a snapshot.
#[derive(Debug, Default)]
pub(crate) struct RestoredTokens {
    /// In the order of the ids.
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
            let place = tokens.binary_search_by_key(&id, |(_, token)| token.id);
            if !place.is_ok_and(|place| tokens[place].1.revoked) {
                return Err("the revocation time of a token that is unknown or not revoked");
            }
            restored.revoked_at.insert(id, at);
        }
        let (accesses, counts) = shared_accesses(&listed);
        restored.accesses = counts.into_iter().collect();
        restored.records = records(tokens, &listed, &accesses, state)?;
        state.tokens = restored;
        Ok(())
    }
}

impl TokenRecord {
    /// Returns whether `details` describe this token, and it was not revoked by itself.
    pub(crate) fn fits(&self, details: &TokenDetails, state: &State) -> bool {
        let key = state.signing_keys.by_id(details.signing_key);
        let live = &self.live;
        (live.id, self.hash) == (details.id, details.hash)
            && live.agent == details.agent
            && key.is_some_and(|key| key.number == live.signing_key)
            && u64::from(live.expires_at) == details.expires_at
            && !live.revoked
    }
}

/// Returns the tokens in the order of their expiry.
fn by_expiry(tokens: &[(Hash, LiveToken)]) -> Tree<(u32, TokenId)> {
    let mut expiry: Vec<_> = tokens.iter().map(|(_, token)| (token.expires_at, token.id)).collect();
    expiry.sort_unstable();
    expiry.into_iter().map(|key| (key, ())).collect()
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

/// Returns the access of each listed token, and the number of tokens with each access. Equal accesses
/// are one value.
fn shared_accesses(
    listed: &[TokenDetails],
) -> (Vec<Arc<TokenAccess>>, BTreeMap<Arc<TokenAccess>, u64>) {
    let (mut accesses, mut counts) = (Vec::with_capacity(listed.len()), BTreeMap::new());
    let is_shared = |a: &TokenDetails, b: &TokenDetails| {
        Arc::ptr_eq(&a.scope, &b.scope) && Arc::ptr_eq(&a.target_service, &b.target_service)
    };
    for tokens in listed.chunk_by(is_shared) {
        let (scope, target_service) = (&tokens[0].scope, &tokens[0].target_service);
        let mut access = Arc::new(TokenAccess {
            target_service: Arc::clone(target_service),
            scope: Arc::clone(scope),
        });
        if let Some((known, _)) = counts.get_key_value(&access) {
            access = Arc::clone(known);
        }
        accesses.resize(accesses.len() + tokens.len(), Arc::clone(&access));
        *counts.entry(access).or_default() += tokens.len() as u64;
    }
    (accesses, counts)
}

/// Returns the record of each token. `accesses` has the access of each listed token.
fn records(
    tokens: Vec<(Hash, LiveToken)>,
    listed: &[TokenDetails],
    accesses: &[Arc<TokenAccess>],
    state: &State,
) -> Result<Tree<TokenId, TokenRecord>, &'static str> {
    let mut by_id: Vec<(TokenId, usize)> = listed.iter().map(|token| token.id).zip(0..).collect();
    by_id.sort_unstable();
    let mut by_id = by_id.into_iter().peekable();
    let mut all_fit = true;
    let records = tokens.into_iter().map(|(hash, live)| {
        let mut record = TokenRecord::new(hash, live);
        if let Some((_, place)) = by_id.next_if(|(id, _)| *id == live.id) {
            let details = &listed[place];
            all_fit &= record.fits(details, state);
            record.issued_at = u32::try_from(details.issued_at).unwrap_or(u32::MAX);
            record.access = Some(Arc::clone(&accesses[place]));
            record.intent.clone_from(&details.intent);
        }
        (live.id, record)
    });
    let records = records.collect();
    if all_fit && by_id.next().is_none() { Ok(records) } else { Err(UNFIT) }
}
