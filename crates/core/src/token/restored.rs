//! Builds all tokens of a state at once, from the blocks of a snapshot.
//!
//! A node with a million tokens must start within a second. To insert the records one by one, each into several
//! trees, takes many times as long as to fill the leaves of each tree in their order. A second thread fills
//! the indexes while the first one reads the records. This module must not know the framing of a snapshot.

use std::{
    collections::BTreeMap,
    io, panic,
    sync::{
        Arc,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::{self, JoinHandle},
};

use super::{
    LiveToken, TokenAccess, TokenBlock, TokenFingerprint, TokenLists, TokenRecord, Tokens,
    blocks::{Listed, StoredToken},
    index::bytes_of,
    lists::ListsBuilder,
};
use crate::{
    State,
    collections::{Tree, TreeBuilder},
    id::{AgentId, Tenant, TokenId},
    limits::{RESTORED_BLOCKS_WAITING_MAX, SNAPSHOT_BLOCK_TOKENS},
};

/// The tokens of the blocks so far.
pub(crate) struct RestoredTokens {
    /// All agents, in the order of their ids.
    agents: Vec<Holder>,
    /// The accesses by their numbers, each with the number of its records.
    accesses: Vec<(Arc<TokenAccess>, u64)>,
    records: TreeBuilder<TokenId, TokenRecord>,
    /// Whether the last block was not full, so that none can follow.
    has_ended: bool,
    to_index: SyncSender<Vec<Indexed>>,
    indexes: JoinHandle<(Tree<(u32, TokenId)>, TokenLists)>,
}

/// What the indexes need of a token.
struct Indexed {
    live: LiveToken,
    /// The position of its agent among all.
    agent: usize,
    tenant: Tenant,
    /// The bytes that it counts towards the quota; `None` if it is in no list.
    bytes: Option<u64>,
}

/// Returns the tokens of all blocks in the order of their expiry, and their lists.
fn index(blocks: Receiver<Vec<Indexed>>) -> (Tree<(u32, TokenId)>, TokenLists) {
    let (mut by_expiry, mut lists) = (Vec::new(), ListsBuilder::default());
    for Indexed { live, agent, tenant, bytes } in blocks.into_iter().flatten() {
        by_expiry.push((live.expires_at, live.id));
        if let Some(bytes) = bytes {
            lists.push(agent, tenant, live, bytes);
        }
    }
    // This sort is fast for long ascending runs, as tokens with equal lifetimes make them.
    by_expiry.sort();
    (by_expiry.into_iter().map(|key| (key, ())).collect(), lists.finish())
}

/// An agent, with the number of its tokens.
struct Holder {
    id: AgentId,
    tenant: Tenant,
    records: u64,
}

impl RestoredTokens {
    /// Begins without tokens, for a state that has all its agents and signing keys.
    ///
    /// # Errors
    ///
    /// If no thread can be started.
    pub(crate) fn new(state: &State) -> io::Result<Self> {
        let agents = state.agents.values().map(|agent| Holder {
            id: agent.id,
            tenant: agent.tenant,
            records: 0,
        });
        let (to_index, blocks) = sync_channel(RESTORED_BLOCKS_WAITING_MAX);
        let indexes = thread::Builder::new().name("restore".into()).spawn(|| index(blocks))?;
        let (accesses, records, has_ended) = Default::default();
        Ok(Self { agents: agents.collect(), accesses, records, has_ended, to_index, indexes })
    }

    /// Adds the tokens of the next block. The caller checks that it [fits](TokenBlock::fits) the state.
    ///
    /// # Errors
    ///
    /// If the block does not follow the earlier ones.
    pub(crate) fn add(&mut self, block: &TokenBlock) -> Result<(), &'static str> {
        if std::mem::replace(&mut self.has_ended, block.tokens.len() < SNAPSHOT_BLOCK_TOKENS) {
            return Err("tokens after the last block of tokens");
        }
        let (mut new, mut indexed) =
            (block.accesses.iter(), Vec::with_capacity(block.tokens.len()));
        for (fingerprint, token) in block.fingerprints().zip(&block.tokens) {
            if token.listed.as_ref().is_some_and(|it| it.access as usize == self.accesses.len()) {
                self.accesses.extend(new.next().map(|access| (Arc::clone(access), 0)));
            }
            indexed.push(self.add_token(fingerprint, token)?);
        }
        // Fails only after a panic, which `restore` passes on.
        let _ = self.to_index.send(indexed);
        new.next().map_or(Ok(()), |_| Err("an access that no token has"))
    }

    fn add_token(
        &mut self,
        TokenFingerprint { id, hash }: TokenFingerprint,
        token: &StoredToken,
    ) -> Result<Indexed, &'static str> {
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
        }
        let bytes = token.listed.is_some().then(|| bytes_of(&record));
        self.records
            .push(id, record)
            .map_err(|_| "tokens that are not in the order of their ids")?;
        Ok(Indexed { live, agent: token.agent as usize, tenant: holder.tenant, bytes })
    }

    /// Gives the tokens to `state`.
    ///
    /// # Errors
    ///
    /// If an access has two numbers.
    pub(crate) fn restore(self, state: &mut State) -> Result<(), &'static str> {
        let mut counts = BTreeMap::new();
        for holder in &self.agents {
            *counts.entry(holder.tenant).or_default() += holder.records;
        }
        drop(self.to_index);
        let (records, numbered) = (self.records.finish(), self.accesses.len());
        let (by_expiry, lists) = self.indexes.join().unwrap_or_else(|it| panic::resume_unwind(it));
        state.tokens = Tokens {
            expired_through: state.tokens.expired_through,
            records,
            accesses: self.accesses.into_iter().collect(),
            by_expiry,
            lists,
            ..Tokens::default()
        };
        counts.into_iter().for_each(|(tenant, count)| state.tokens.counts.add(tenant, count));
        match state.tokens.accesses.len() == numbered {
            true => Ok(()),
            false => Err("an access that occurs twice"),
        }
    }
}
