//! Reads one archived chain, either to verify all its objects or to build a proof from a few of
//! them.
//!
//! Each object includes the Merkle tree's right edge as it was before the object's first event. So
//! a receipt needs only one object, and a consistency proof needs at most one object per tree
//! level. Only one object is held in memory at a time.

use std::{collections::BTreeMap, convert::Infallible};

use authrai_core::{
    Hash, Head,
    audit::tree::{self, Subtree},
};
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};

use crate::archive::{Archive, ArchiveError, Checked, ObjectName};

/// Why an archived chain failed to verify or to yield a proof.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArchivedChainError {
    /// The store failed, or an object is damaged or incomplete.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// The event with this `seq` is not in the archive.
    #[error("no object contains event {0}")]
    NotArchived(u64),
    /// The events from `first` to `last` are missing.
    #[error("an object is missing: none contains events {first} to {last}")]
    Gap { first: u64, last: u64 },
    /// This file contains events that are also in an earlier one.
    #[error("{0} overlaps the object before it")]
    Overlap(String),
    /// This file is valid, but belongs to a different history than the previous one.
    #[error("{0} does not continue the object before it: the log key has signed two histories")]
    Forked(String),
    /// The events up to this `seq` do not produce the given checkpoint's root.
    #[error("the events up to {0} do not match the checkpoint")]
    OtherTree(u64),
}

/// The objects of one chain.
pub struct ArchivedChain {
    archive: Archive,
    keys: Vec<VerifierKey>,
    objects: Vec<ObjectName>,
}

impl ArchivedChain {
    /// Lists `origin`'s objects. Each must be signed by one of `keys`.
    pub async fn open(
        archive: Archive,
        origin: &str,
        keys: &[VerifierKey],
    ) -> Result<Self, ArchivedChainError> {
        let objects = archive.objects(origin).await?;
        Ok(Self { archive, keys: keys.to_vec(), objects })
    }

    /// Prepends the earlier events of a restored chain. `origin` is the chain's origin before the
    /// restore.
    pub async fn restored_from(&mut self, origin: &str) -> Result<(), ArchivedChainError> {
        let first = self.objects.first().map_or(u64::MAX, |object| object.first);
        let mut older = self.archive.objects(origin).await?;
        older.retain(|object| object.first < first);
        self.objects.splice(..0, older);
        Ok(())
    }

    /// Ignores the last object if one of its files is missing, as happens during an upload.
    pub async fn without_unfinished(mut self) -> Self {
        if let Some(last) = self.objects.last()
            && let Err(ArchiveError::Missing { .. }) = self.archive.fetch(last).await
        {
            self.objects.pop();
        }
        self
    }

    /// Returns the objects, ordered by first event.
    pub fn objects(&self) -> &[ObjectName] {
        &self.objects
    }

    /// Returns the last event's `seq`, or 0 if there are no objects.
    pub fn end(&self) -> u64 {
        self.objects.last().map_or(0, |object| object.last)
    }

    /// Returns the receipt for event `seq` under its object's checkpoint.
    pub async fn receipt(&self, seq: u64) -> Result<Receipt, ArchivedChainError> {
        let object = self.object_of(seq)?;
        let mut hashes = Vec::new();
        let mut extra = Vec::new();
        let Checked { before, checkpoint, .. } =
            self.archive.fetch(object).await?.check(&self.keys, |event| {
                hashes.push(event.hash);
                if event.seq == seq {
                    extra = event.json().into_bytes();
                }
            })?;

        let index = seq - 1;
        let path = tree::inclusion_proof(index, object.last, subtrees(before, &hashes))?;
        Ok(Receipt { extra, index, path, checkpoint })
    }

    /// Returns the consistency proof between tree sizes `from` and `to`, and the root at `to`.
    /// `from` must not exceed `to`.
    pub async fn consistency(
        &self,
        from: u64,
        to: u64,
    ) -> Result<(Vec<Hash>, Hash), ArchivedChainError> {
        // Do a dry run to find which subtrees the proof needs. Each object supplies the subtrees
        // that end within it, plus the tree's right edge before its first event.
        let mut needed = BTreeMap::<u64, Vec<Subtree>>::new();
        let Ok(_) = tree::consistency_proof(from, to, |subtree| {
            needed.entry(subtree.end().max(from)).or_default().push(subtree);
            Ok::<_, Infallible>(Hash::default())
        });
        let Ok(_) = tree::root(to, |subtree| {
            needed.entry(to).or_default().push(subtree);
            Ok::<_, Infallible>(Hash::default())
        });

        let mut by_object = BTreeMap::<&ObjectName, Vec<Subtree>>::new();
        for (seq, subtrees) in needed {
            by_object.entry(self.object_of(seq)?).or_default().extend(subtrees);
        }

        let mut roots = BTreeMap::new();
        for (object, needed) in by_object {
            let (checked, hashes) = self.read(object).await?;
            let root_of = subtrees(checked.before, &hashes);
            for subtree in needed {
                roots.insert(subtree, root_of(subtree)?);
            }
        }

        let root_of = |subtree: Subtree| {
            roots.get(&subtree).copied().ok_or(ArchivedChainError::NotArchived(subtree.end()))
        };
        Ok((tree::consistency_proof(from, to, root_of)?, tree::root(to, root_of)?))
    }

    /// Extends `head` with the archived events up to `seq`, passing them to `keep` as JSON Lines.
    pub async fn advance(
        &self,
        head: &mut Head,
        seq: u64,
        mut keep: impl FnMut(&[u8]),
    ) -> Result<(), ArchivedChainError> {
        while head.seq < seq {
            let object = self.object_of(head.seq + 1)?;
            let mut hashes = Vec::new();
            let mut lines = String::new();
            let checked = self.archive.fetch(object).await?.check(&self.keys, |event| {
                hashes.push(event.hash);
                if (head.seq + 1..=seq).contains(&event.seq) {
                    lines.extend([event.json().as_str(), "\n"]);
                }
            })?;
            if head_at(checked.before.clone(), &hashes, head.seq) != *head {
                return Err(ArchivedChainError::Forked(object.lines_file()));
            }

            keep(lines.as_bytes());
            *head = head_at(checked.before, &hashes, seq);
        }
        Ok(())
    }

    /// Verifies every object from event `first_seq` on. If `against` is set, also checks that the
    /// archive matches that checkpoint. Returns a list of all problems found, and returns `Err`
    /// only if the store itself fails.
    pub async fn check(
        &self,
        first_seq: u64,
        against: Option<&Checkpoint>,
    ) -> Result<Vec<ArchivedChainError>, ArchiveError> {
        let mut errors = Vec::new();
        let mut next = None;
        let mut previous_head: Option<Head> = None;

        for object in self.objects.iter().filter(|object| object.last >= first_seq) {
            let first = next.unwrap_or(first_seq.min(object.first));
            if object.first > first {
                errors.push(ArchivedChainError::Gap { first, last: object.first - 1 });
            } else if object.first < first {
                errors.push(ArchivedChainError::Overlap(object.lines_file()));
            }
            next = Some(first.max(object.last.saturating_add(1)));

            let (Checked { before, head, .. }, hashes) = match self.read(object).await {
                Ok(read) => read,
                Err(error @ ArchiveError::Store { .. }) => return Err(error),
                Err(error @ (ArchiveError::Missing { .. } | ArchiveError::Damaged { .. })) => {
                    errors.push(error.into());
                    continue;
                }
            };

            if let Some(previous) = &previous_head
                && previous.seq == before.seq
                && *previous != before
            {
                errors.push(ArchivedChainError::Forked(object.lines_file()));
            }
            previous_head = Some(head);

            if let Some(checkpoint) = against
                && (object.first..=object.last).contains(&checkpoint.size)
                && head_at(before, &hashes, checkpoint.size).root() != checkpoint.root
            {
                errors.push(ArchivedChainError::OtherTree(checkpoint.size));
            }
        }

        let checked = first_seq..next.unwrap_or(first_seq);
        let needed = against.map_or(first_seq, |checkpoint| checkpoint.size);
        if !checked.contains(&needed) {
            errors.push(ArchivedChainError::NotArchived(needed));
        }
        Ok(errors)
    }

    /// Returns the last object containing event `seq`. After a restore, this prefers the new
    /// origin's object.
    fn object_of(&self, seq: u64) -> Result<&ObjectName, ArchivedChainError> {
        let end = self.objects.partition_point(|object| object.first <= seq);
        self.objects[..end]
            .last()
            .filter(|object| object.last >= seq)
            .ok_or(ArchivedChainError::NotArchived(seq))
    }

    /// Verifies an object and returns its event hashes.
    async fn read(&self, object: &ObjectName) -> Result<(Checked, Vec<Hash>), ArchiveError> {
        let files = self.archive.fetch(object).await?;
        let mut hashes = Vec::new();
        let checked = files.check(&self.keys, |event| hashes.push(event.hash))?;
        Ok((checked, hashes))
    }
}

/// Extends `head` with these event hashes, up to `seq`.
fn head_at(mut head: Head, hashes: &[Hash], seq: u64) -> Head {
    for hash in hashes.iter().take(seq.saturating_sub(head.seq) as usize) {
        head.push(*hash);
    }
    head
}

/// Returns a function that looks up subtree roots. It covers the right edge of `before`, and every
/// subtree that ends at an event in `hashes`.
fn subtrees(
    before: Head,
    hashes: &[Hash],
) -> impl Fn(Subtree) -> Result<Hash, ArchivedChainError> + use<> {
    let mut head = before.clone();
    let mut roots = BTreeMap::new();
    for hash in hashes {
        roots.insert(Subtree { level: 0, index: head.seq }, tree::leaf(hash));
        roots.extend(head.push(*hash));
    }

    move |subtree| {
        let root = roots.get(&subtree).copied().or_else(|| before.subtree(subtree));
        root.ok_or(ArchivedChainError::NotArchived(subtree.end()))
    }
}
