//! Idempotency events.

use std::sync::Arc;

use super::{IdempotencyRecord, ReplyCharge};
use crate::{Hash, State, audited::events, capacity::stored::Size};

events! {
    /// An idempotency event.
    pub enum IdempotencyEvent {}
    bookkeeping {
        /// A request's reply was stored.
        ReplyKept(Arc<IdempotencyRecord>);
        /// The record has expired, or was evicted from the reserve.
        ReplyForgotten(Hash);
    }
}

impl IdempotencyEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            // A reply repeats a record whose size was already checked.
            Self::ReplyKept(record) => {
                let grows = !matches!(record.charge, ReplyCharge::Reserve(_));
                Size::of_bytes("Idempotency-Key", 0, grows)
            }
            Self::ReplyForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::ReplyKept(record) => state.replies.insert(Arc::clone(record)),
            Self::ReplyForgotten(id) => state.replies.remove(id),
        }
    }
}
