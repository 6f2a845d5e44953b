//! Approvals: token requests that somebody else has to approve.
//!
//! An approval is valid for exactly one request, for the rule that required it, and for the agent
//! as the approver saw it. It is pending until enough independent reviewers, or its subject, approve it,
//! until one denies it, until a revocation cancels it, or until it expires.
//! The token of an approved request is collected once.

mod cancellation;
mod commands;
mod events;
mod records;
mod requests;
mod room;
#[cfg(test)]
mod tests;

pub(crate) use cancellation::{cancel, canceled_by};
pub use commands::{Approve, DenyApproval};
pub use events::ApprovalEvent;
pub use records::{Approval, ApprovalSource, ApprovalStatus, Approvals, Review};
pub(crate) use requests::{answered, collect, request};
