//! Builds all tokens of a state at once, from the blocks of a snapshot.
//!
//! A node with a million tokens must start within a second. To insert the records one by one, each into several
//! trees, takes many times as long as to fill the leaves of each tree in their order. This module must not know the
//! framing of a snapshot.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    LiveToken, TokenAccess, TokenBlock, TokenFingerprint, TokenRecord, Tokens,
    blocks::{Listed, StoredToken},
    index::bytes_of,
    lists::ListsBuilder,
};
use crate::{
    State,
    collections::TreeBuilder,
    id::{AgentId, Tenant, TokenId},
    limits::SNAPSHOT_BLOCK_TOKENS,
};

/// The tokens of the blocks so far.
pub(crate) struct RestoredTokens {
    /// All agents, in the order of their ids.
    agents: Vec<Holder>,
    /// The accesses by their numbers, each with the number of its records.
    accesses: Vec<(Arc<TokenAccess>, u64)>,
    records: TreeBuilder<TokenId, TokenRecord>,
    by_expiry: Vec<(u32, TokenId)>,
    lists: ListsBuilder,
}

/// An agent, with the number of its tokens.
struct Holder {
    id: AgentId,
    tenant: Tenant,
    records: u64,
}

impl RestoredTokens {
    /// Begins without tokens, for a state that has all its agents and signing keys.
    pub(crate) fn new(state: &State) -> Self {
        let agents = state.agents.values().map(|agent| Holder {
            id: agent.id,
            tenant: agent.tenant,
            records: 0,
        });
        let (accesses, records, by_expiry, lists) = Default::default();
        Self { agents: agents.collect(), accesses, records, by_expiry, lists }
    }

    /// Adds the tokens of the next block. The caller checks that it [fits](TokenBlock::fits) the state.
    ///
    /// # Errors
    ///
    /// If the block does not follow the earlier ones.
    pub(crate) fn add(&mut self, block: &TokenBlock) -> Result<(), &'static str> {
        if !self.by_expiry.len().is_multiple_of(SNAPSHOT_BLOCK_TOKENS) {
            return Err("tokens after the last block of tokens");
        }
        let mut new = block.accesses.iter();
        for (fingerprint, token) in block.fingerprints().zip(&block.tokens) {
            if token.listed.as_ref().is_some_and(|it| it.access as usize == self.accesses.len()) {
                self.accesses.extend(new.next().map(|access| (Arc::clone(access), 0)));
            }
            self.add_token(fingerprint, token)?;
        }
        new.next().map_or(Ok(()), |_| Err("an access that no token has"))
    }

    fn add_token(
        &mut self,
        TokenFingerprint { id, hash }: TokenFingerprint,
        token: &StoredToken,
    ) -> Result<(), &'static str> {
        let StoredToken { signing_key, token_epoch, expires_at, revoked, .. } = *token;
        let holder =
            self.agents.get_mut(token.agent as usize).ok_or("a token of an unknown agent")?;
        let live =
            LiveToken { id, agent: holder.id, signing_key, token_epoch, expires_at, revoked };
        let mut record = TokenRecord::new(hash, live);
        holder.records += 1;
        if let Some(Listed { issued_at, access, intent }) = &token.listed {
            let shared = self.accesses.get_mut(*access as usize);
            let (access, records) = shared.ok_or("a token with an unknown access")?;
            *records += 1;
            (record.issued_at, record.access) = (*issued_at, Some(Arc::clone(access)));
            record.intent.clone_from(intent);
            self.lists.push(token.agent as usize, holder.tenant, live, bytes_of(&record));
        }
        self.by_expiry.push((expires_at, id));
        self.records.push(id, record).map_err(|_| "tokens that are not in the order of their ids")
    }

    /// Gives the tokens to `state`.
    ///
    /// # Errors
    ///
    /// If an access has two numbers.
    pub(crate) fn restore(mut self, state: &mut State) -> Result<(), &'static str> {
        let mut counts = BTreeMap::new();
        for holder in &self.agents {
            *counts.entry(holder.tenant).or_default() += holder.records;
        }
        // This sort is fast for long ascending runs, as tokens with equal lifetimes make them.
        self.by_expiry.sort();
        let numbered = self.accesses.len();
        state.tokens = Tokens {
            expired_through: state.tokens.expired_through,
            records: self.records.finish(),
            accesses: self.accesses.into_iter().collect(),
            by_expiry: self.by_expiry.into_iter().map(|key| (key, ())).collect(),
            lists: self.lists.finish(),
            ..Tokens::default()
        };
        counts.into_iter().for_each(|(tenant, count)| state.tokens.counts.add(tenant, count));
        match state.tokens.accesses.len() == numbered {
            true => Ok(()),
            false => Err("an access that occurs twice"),
        }
    }
}
