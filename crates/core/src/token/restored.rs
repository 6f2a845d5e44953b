//! Bulk-loads all tokens from a snapshot's blocks.
//!
//! A node with a million tokens must start within a second. Inserting records one by one into
//! several trees is many times slower than filling each tree's leaves in order. The indexes are
//! built by an [`Indexer`], which the caller can run in parallel with reading the records.

use std::{io, sync::Arc};

use super::{
    LiveToken, TokenAccess, TokenBlock, TokenFingerprint, TokenLists, TokenRecord, Tokens,
    blocks::{Listed, StoredToken},
    lists::ListsBuilder,
    memory::bytes_of,
};
use crate::{
    State,
    capacity::{RequestMemory, Writer},
    collections::{Counts, Tree, TreeBuilder},
    id::{AgentId, PersonId, Tenant, TokenId},
    limits::SNAPSHOT_BLOCK_TOKENS,
};

/// The tokens loaded so far.
pub(crate) struct RestoredTokens<I> {
    /// All agents, in id order.
    agents: Vec<Holder>,
    /// Accesses by index, with reference counts.
    accesses: Vec<(Arc<TokenAccess>, u64)>,
    records: TreeBuilder<TokenId, TokenRecord>,
    /// Memory used by on-behalf-of tokens. For speed, other tokens are summed per agent and added
    /// at the end.
    memory: RequestMemory,
    charged_people: Vec<(TokenId, PersonId)>,
    /// Whether the last block was partial, so no more may follow.
    has_ended: bool,
    indexer: I,
}

/// The token fields the indexes need.
pub struct IndexEntry {
    live: LiveToken,
    /// Its agent's index among all agents.
    agent: usize,
    tenant: Tenant,
    /// The bytes charged for it, or `None` if it is unlisted.
    bytes: Option<u64>,
}

/// The expiry index and the token lists.
pub struct TokenIndexes {
    by_expiry: Tree<(u32, TokenId)>,
    lists: TokenLists,
}

/// Builds the token indexes while a snapshot is read.
pub trait Indexer: Sized {
    /// Starts with empty indexes.
    fn start() -> io::Result<Self>;

    /// Adds the next block's tokens.
    fn add(&mut self, block: Vec<IndexEntry>);

    /// Returns the indexes of all blocks.
    fn finish(self) -> TokenIndexes;
}

/// An [`Indexer`] that does the work within each call.
#[derive(Default)]
pub struct InlineIndexer {
    by_expiry: Vec<(u32, TokenId)>,
    lists: ListsBuilder,
}

impl Indexer for InlineIndexer {
    fn start() -> io::Result<Self> {
        Ok(Self::default())
    }

    fn add(&mut self, block: Vec<IndexEntry>) {
        for IndexEntry { live, agent, tenant, bytes } in block {
            self.by_expiry.push((live.expires_at, live.id));
            if let Some(bytes) = bytes {
                self.lists.push(agent, tenant, live, bytes);
            }
        }
    }

    fn finish(mut self) -> TokenIndexes {
        // This sort is fast on long ascending runs, which tokens with equal lifetimes produce.
        self.by_expiry.sort();
        let by_expiry = self.by_expiry.into_iter().collect();
        TokenIndexes { by_expiry, lists: self.lists.finish() }
    }
}

/// An agent and its token count.
struct Holder {
    id: AgentId,
    tenant: Tenant,
    records: u64,
    /// The memory used by the agent's tokens, excluding on-behalf-of tokens.
    own_bytes: u64,
}

impl<I: Indexer> RestoredTokens<I> {
    /// Starts an empty load. `state` must already have all its agents and signing keys.
    ///
    /// # Errors
    ///
    /// If the indexer cannot be started.
    pub(crate) fn new(state: &State) -> io::Result<Self> {
        let agents = state.agents.values().map(|agent| Holder {
            id: agent.id,
            tenant: agent.tenant,
            records: 0,
            own_bytes: 0,
        });

        Ok(Self {
            agents: agents.collect(),
            accesses: Vec::new(),
            records: TreeBuilder::default(),
            memory: RequestMemory::default(),
            charged_people: Vec::new(),
            has_ended: false,
            indexer: I::start()?,
        })
    }

    /// Adds the next block's tokens. The caller must check that it [fits](TokenBlock::fits) the
    /// state.
    ///
    /// # Errors
    ///
    /// If the block is out of order.
    pub(crate) fn add(&mut self, block: &TokenBlock) -> Result<(), &'static str> {
        if self.has_ended {
            return Err("tokens after the last block of tokens");
        }
        self.has_ended = block.tokens.len() < SNAPSHOT_BLOCK_TOKENS;

        let mut new_accesses = block.accesses.iter();
        let mut indexed = Vec::with_capacity(block.tokens.len());
        for (fingerprint, token) in block.fingerprints().zip(&block.tokens) {
            if let Some(listed) = &token.listed
                && listed.access as usize == self.accesses.len()
                && let Some(access) = new_accesses.next()
            {
                self.accesses.push((Arc::clone(access), 0));
            }
            indexed.push(self.add_token(fingerprint, token)?);
        }
        self.indexer.add(indexed);

        if new_accesses.next().is_some() {
            return Err("an access that no token has");
        }
        Ok(())
    }

    fn add_token(
        &mut self,
        TokenFingerprint { id, hash }: TokenFingerprint,
        token: &StoredToken,
    ) -> Result<IndexEntry, &'static str> {
        let StoredToken { signing_key, token_epoch, expires_at, revoked, .. } = *token;
        let holder =
            self.agents.get_mut(token.agent as usize).ok_or("a token of an unknown agent")?;
        let live =
            LiveToken { id, agent: holder.id, signing_key, token_epoch, expires_at, revoked };
        let mut record = TokenRecord {
            live,
            hash,
            issued_at: 0,
            access: None,
            intent: None,
            context: None,
            charged_bytes: token.charge.bytes,
        };
        holder.records += 1;

        let charged = u64::from(token.charge.bytes);
        match token.charge.person {
            Some(person) => {
                self.charged_people.push((id, person));
                self.memory.add(holder.tenant.org, Writer::OnBehalf((holder.id, person)), charged);
            }
            None => holder.own_bytes += charged,
        }

        if let Some(Listed { issued_at, access, intent }) = &token.listed {
            let shared = self.accesses.get_mut(*access as usize);
            let (access, records) = shared.ok_or("a token with an unknown access")?;
            *records += 1;
            record.issued_at = *issued_at;
            record.access = Some(Arc::clone(access));
            record.intent.clone_from(intent);
        }

        let bytes = token.listed.is_some().then(|| bytes_of(&record));
        self.records.push(record).map_err(|_| "tokens that are not in the order of their ids")?;
        Ok(IndexEntry { live, agent: token.agent as usize, tenant: holder.tenant, bytes })
    }

    /// Moves the tokens into `state`.
    ///
    /// # Errors
    ///
    /// If the same access was stored twice.
    pub(crate) fn restore(mut self, state: &mut State) -> Result<(), &'static str> {
        let mut counts = Counts::default();
        for holder in &self.agents {
            counts.add(holder.tenant, holder.records);
            self.memory.add(holder.tenant.org, Writer::Agent(holder.id), holder.own_bytes);
        }

        let records = self.records.finish();
        let access_count = self.accesses.len();
        let TokenIndexes { by_expiry, lists } = self.indexer.finish();
        state.tokens = Tokens {
            expired_through: state.tokens.expired_through,
            records,
            accesses: self.accesses.into_iter().collect(),
            by_expiry,
            counts,
            lists,
            memory: self.memory,
            charged_people: self.charged_people.into_iter().collect(),
            ..Tokens::default()
        };

        if state.tokens.accesses.len() != access_count {
            return Err("an access that occurs twice");
        }
        Ok(())
    }
}
