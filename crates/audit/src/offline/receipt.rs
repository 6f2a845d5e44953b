//! Verifies receipts. A receipt proves that an origin's signed tree contains an event at its `seq`.
//!
//! The event in a receipt is not itself signed, so verification recomputes its hash. One key signs
//! for all tenants, so verification also checks that the receipt has the expected origin.

use authrai_core::{
    Head,
    audit::{chain, tree},
};
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};

use super::checker::Event;
use crate::record::Entry;

/// Why a receipt is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptError {
    /// The checkpoint is not signed by a trusted key.
    #[error("its checkpoint was rejected: {0}")]
    Checkpoint(#[from] authrai_tlog::Error),
    /// The checkpoint is for a different origin.
    #[error("it belongs to another audit log, {0}")]
    OtherOrigin(String),
    /// The extra data is not an event, for the given reason.
    #[error("its extra data is not an audit event: {0}")]
    NotAnEvent(String),
    /// The event's content does not match its hash.
    #[error("its event was changed: it does not match its hash")]
    Changed,
    /// The index is not the event's `seq` minus one.
    #[error("its event has seq {0}, which does not match its index")]
    OtherIndex(u64),
    /// The inclusion proof fails.
    #[error("its proof does not lead from its event to the root of its checkpoint")]
    NotIncluded,
}

/// Verifies `receipt` against `keys`, and returns its event and checkpoint.
pub fn check(
    receipt: &Receipt,
    keys: &[VerifierKey],
    origin: &str,
) -> Result<(Entry, Checkpoint), ReceiptError> {
    let checkpoint = Checkpoint::open(&receipt.checkpoint, keys)?;
    if checkpoint.origin != origin {
        return Err(ReceiptError::OtherOrigin(checkpoint.origin));
    }
    Ok((included_event(receipt, &checkpoint)?, checkpoint))
}

/// Returns the head before `receipt`'s event. No signature check is needed, because the tree
/// rebuilt from this head is later compared with a signed root.
pub fn head_before(receipt: &Receipt) -> Result<Head, ReceiptError> {
    let checkpoint = Checkpoint::unverified(&receipt.checkpoint)?;
    let event = included_event(receipt, &checkpoint)?;
    Head::before(receipt.index, event.prev_hash, &receipt.path, checkpoint.size)
        .ok_or(ReceiptError::NotIncluded)
}

fn included_event(receipt: &Receipt, checkpoint: &Checkpoint) -> Result<Entry, ReceiptError> {
    let Receipt { extra, index, path, .. } = receipt;
    let row = serde_json::from_slice(extra)
        .map_err(|error| ReceiptError::NotAnEvent(error.to_string()))?;
    let Event { seq, text, prev_hash, hash: claimed } =
        Event::parse(&row).map_err(ReceiptError::NotAnEvent)?;

    let prev_hash = prev_hash.ok_or(ReceiptError::Changed)?;
    let hash = chain::event_hash(&prev_hash, text.as_bytes());
    if claimed != Some(hash) {
        return Err(ReceiptError::Changed);
    }

    if seq.checked_sub(1) != Some(*index) {
        return Err(ReceiptError::OtherIndex(seq));
    }
    if !tree::proves_inclusion(tree::leaf(&hash), *index, checkpoint.size, path, &checkpoint.root) {
        return Err(ReceiptError::NotIncluded);
    }

    Ok(Entry { seq, prev_hash, hash, text: text.to_owned() })
}
