//! Idempotency: a request that is repeated with the same `Idempotency-Key` is carried out once and
//! gets the same reply.
//!
//! A command can carry a claim to an idempotency record. The first command with a claim is decided,
//! and the state keeps its reply in the same step; every later command gets that reply. So the
//! first command can be finished or still under way, on this node or on another. The state keeps
//! only successes: a refused request is decided again.
//!
//! The state keeps a secret in a reply sealed, under a key that only the owner of the API key can
//! derive. This module must not know that key.

mod claim;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub(crate) use claim::decide_once;
pub use events::IdempotencyEvent;
pub use records::{IdempotencyClaim, IdempotencyRecord, IdempotencyRecords, StoredReply};
