//! Approvals: token requests and calls that someone else must approve.
//!
//! An approval is bound to exactly one request, the rules that required it, and the agent as the
//! approver saw it. The rules' requirements add up. It stays pending until all of them are met, or
//! it is denied, canceled by a revocation, or expired. An approved request's token is collected
//! once.

mod cancellation;
mod commands;
mod events;
mod records;
mod requests;
mod requirements;
mod reviewer;
mod reviews;
mod room;
mod status;
#[cfg(test)]
mod tests;

pub(crate) use cancellation::{cancel, canceled_by};
pub use commands::{Approve, DenyApproval};
pub use events::ApprovalEvent;
pub use records::{Approval, ApprovalSource, Approvals, Requirement, Review};
pub(crate) use requests::{Collected, collect, find_settled, request};
pub(crate) use requirements::Terms;
pub use requirements::{Progress, waiting_for};
pub use reviewer::Reviewer;
pub use status::ApprovalStatus;
