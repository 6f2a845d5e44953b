//! Builds Merkle proofs for a chain from the hashes in the state and the journal.
//!
//! A proof reads at most two records per tree level, plus a few neighbors at each end. Every result
//! is verified against the root in the state before it leaves the node. A damaged journal therefore
//! causes an error, and cannot make the node sign a checkpoint for the wrong tree.

use std::collections::BTreeMap;

use authrai_audit::record::Entry;
use authrai_core::{
    Hash, Head,
    audit::{
        chain::{self, STORED_LEVEL},
        tree::{self, Subtree},
    },
    id::Tenant,
};

use super::{
    AuditLog,
    source::{AuditError, Chain, EventReader},
};

/// A proof's cost in the fair queue, equal to one chunk of records.
const COST: u64 = 1;

impl AuditLog {
    /// Returns the head of `tenant`'s chain after event `seq`, which must exist or be 0.
    pub async fn head_at(&self, tenant: Tenant, seq: u64) -> Result<Head, AuditError> {
        self.prove(tenant, move |prover| prover.head_at(seq)).await
    }

    /// Returns event `seq` and its inclusion proof in the tree of `size` events. `seq` must be in
    /// `1..=size`, and the chain must have at least `size` events.
    pub async fn receipt(
        &self,
        tenant: Tenant,
        seq: u64,
        size: u64,
    ) -> Result<(Entry, Vec<Hash>), AuditError> {
        self.prove(tenant, move |prover| prover.receipt(seq, size)).await
    }

    /// Returns the consistency proof between tree sizes `from` and `to`. `from` must not exceed
    /// `to`, and the chain must have at least `to` events.
    pub async fn consistency(
        &self,
        tenant: Tenant,
        from: u64,
        to: u64,
    ) -> Result<Vec<Hash>, AuditError> {
        self.prove(tenant, move |prover| prover.consistency(from, to)).await
    }

    async fn prove<T: Send + 'static>(
        &self,
        tenant: Tenant,
        work: impl Fn(&mut Prover) -> Result<T, AuditError> + Send + 'static,
    ) -> Result<T, AuditError> {
        self.read(tenant, COST, move |chain| work(&mut Prover::new(chain))).await
    }
}

/// Reads one chain's tree, caching records so that each is read only once.
pub(super) struct Prover {
    chain: Chain,
    event_hashes: BTreeMap<u64, Hash>,
    roots: BTreeMap<Subtree, Hash>,
}

impl Prover {
    pub(super) const fn new(chain: Chain) -> Self {
        Self { chain, event_hashes: BTreeMap::new(), roots: BTreeMap::new() }
    }

    pub(super) fn head_at(&mut self, seq: u64) -> Result<Head, AuditError> {
        let state = self.chain.state.clone();
        if let Some(head) = [&state.head, &state.pruned].into_iter().find(|head| head.seq == seq) {
            return Ok(head.clone());
        }
        self.chain.check_kept_after(seq)?;
        if seq > state.head.seq {
            return Err(self.chain.damaged(seq, "it is missing"));
        }

        // The tree's right edge has one complete subtree for each bit that is set in `seq`.
        let edge = (0..u64::BITS)
            .rev()
            .filter(|level| (seq >> level) % 2 == 1)
            .map(|level| self.subtree(Subtree { level, index: (seq >> level) - 1 }))
            .collect::<Result<_, _>>()?;
        let head = Head { seq, edge, hash: self.event_hash(seq)? };

        // Verify the head before returning it. The inclusion proof checks the last event's hash,
        // and the consistency proof checks the edge against the head in the state.
        let path = tree::inclusion_proof(seq - 1, seq, |subtree| self.subtree(subtree))?;
        let is_last =
            tree::proves_inclusion(tree::leaf(&head.hash), seq - 1, seq, &path, &head.root());
        self.check(seq, is_last)?;
        self.link(&head, &state.head)?;
        Ok(head)
    }

    pub(super) fn receipt(
        &mut self,
        seq: u64,
        size: u64,
    ) -> Result<(Entry, Vec<Hash>), AuditError> {
        let entry = EventReader::new(self.chain.clone()).entry(seq)?;
        let index = seq.saturating_sub(1);
        let root = self.head_at(size)?.root();
        let path = tree::inclusion_proof(index, size, |subtree| self.subtree(subtree))?;

        let leaf = tree::leaf(&entry.hash);
        self.check(seq, tree::proves_inclusion(leaf, index, size, &path, &root))?;
        Ok((entry, path))
    }

    pub(super) fn consistency(&mut self, from: u64, to: u64) -> Result<Vec<Hash>, AuditError> {
        // The proof is empty if the older tree is empty or the same size, even if the events have
        // been pruned.
        if from == 0 || from == to {
            return Ok(Vec::new());
        }

        let older = self.head_at(from)?;
        let newer = self.head_at(to)?;
        self.link(&older, &newer)
    }

    /// Returns the consistency proof between two heads.
    fn link(&mut self, older: &Head, newer: &Head) -> Result<Vec<Hash>, AuditError> {
        let proof = tree::consistency_proof(older.seq, newer.seq, |subtree| self.subtree(subtree))?;
        let from = (older.seq, &older.root());
        let to = (newer.seq, &newer.root());
        self.check(older.seq, tree::proves_consistency(from, to, &proof))?;
        Ok(proof)
    }

    fn check(&self, seq: u64, is_valid: bool) -> Result<(), AuditError> {
        if !is_valid {
            return Err(self.chain.damaged(seq, "its proof does not lead to the root of the tree"));
        }
        Ok(())
    }

    /// Returns a subtree's root. The state retains every pruned subtree that a proof can need.
    fn subtree(&mut self, subtree: Subtree) -> Result<Hash, AuditError> {
        let state = &self.chain.state;
        let in_state = state.head.subtree(subtree).or_else(|| state.pruned.subtree(subtree));
        if let Some(root) = in_state.or_else(|| self.roots.get(&subtree).copied()) {
            return Ok(root);
        }

        let end = subtree.end();
        let root = match subtree.halves() {
            None => tree::leaf(&self.event_hash(end)?),
            Some([left, right]) if subtree.level < STORED_LEVEL => {
                tree::node(&self.subtree(left)?, &self.subtree(right)?)
            }
            Some(_) => match self.chain.gap_at(end) {
                Some(gap) => chain::stored_root(&self.chain.remnant(end)?, subtree.level)
                    .ok_or(AuditError::Lost(gap))?,
                None => chain::stored_root(&self.chain.record(end)?, subtree.level)
                    .ok_or_else(|| self.chain.damaged(end, "it is missing a tree hash"))?,
            },
        };

        self.roots.insert(subtree, root);
        Ok(root)
    }

    /// Returns the hash of event `seq`. Also reads ahead and caches the hashes of the following
    /// events, up to the end of the smallest stored subtree that contains `seq`.
    fn event_hash(&mut self, seq: u64) -> Result<Hash, AuditError> {
        if let Some(gap) = self.chain.gap_at(seq) {
            return chain::stored_hash(&self.chain.remnant(seq)?).ok_or(AuditError::Lost(gap));
        }

        if !self.event_hashes.contains_key(&seq) {
            let count = seq.next_multiple_of(1 << STORED_LEVEL) - seq + 1;
            for (seq, record) in self.chain.read(seq, count as usize)? {
                let (hash, _) = chain::split(&record)
                    .map_err(|error| self.chain.damaged(seq, error.to_string()))?;
                self.event_hashes.insert(seq, hash);
            }
        }
        self.event_hashes.get(&seq).copied().ok_or_else(|| self.chain.damaged(seq, "it is missing"))
    }
}
