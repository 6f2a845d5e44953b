//! Idempotency events.

use std::sync::Arc;

use super::IdempotencyRecord;
use crate::{Hash, State, audited::events, capacity::stored::Size};

events! {
    /// An idempotency event.
    pub enum IdempotencyEvent {}
    bookkeeping {
        /// A request's reply was stored.
        ReplyKept(Hash, Arc<IdempotencyRecord>);
        /// The record has expired.
        ReplyForgotten(Hash);
    }
}

impl IdempotencyEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            // A reply repeats a record whose size was already checked.
            Self::ReplyKept(..) => Size::of_bytes("Idempotency-Key", 0, true),
            Self::ReplyForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::ReplyKept(id, record) => state.replies.insert(*id, Arc::clone(record)),
            Self::ReplyForgotten(id) => state.replies.remove(id),
        }
    }
}
