//! Idempotency: a request retried with the same `Idempotency-Key` runs once and always gets the
//! same reply.
//!
//! Such a request's command carries a claim on an idempotency record. The first command with that
//! claim runs, and its reply is stored in the same log entry. Later commands get the stored reply,
//! even if they were sent to another node while the first was still in flight. Only successes are
//! stored, so a rejected request is decided again.
//!
//! Stored replies count toward the capacity. An urgent command must succeed even without room, so
//! its reply then goes into a small reserve, where it evicts older ones.
//!
//! A secret in a stored reply is sealed with a key that only the API key's owner can derive.

mod claim;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub(crate) use claim::decide_once;
pub use events::IdempotencyEvent;
pub use records::{
    IdempotencyClaim, IdempotencyRecord, IdempotencyRecords, ReplyCharge, StoredReply,
};
