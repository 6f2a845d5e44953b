//! Approvals: token requests that another API key has to approve.
//!
//! An approval is valid for exactly one request, for the rule that required it, and for the agent
//! as the approver saw it. It is pending until a key that did not request the token approves or
//! denies it, or until it expires. The token of an approved request is collected once.

mod commands;
mod events;
mod records;
mod requests;

pub use commands::{Approve, DenyApproval};
pub use events::ApprovalEvent;
pub use records::{Approval, ApprovalSource, ApprovalStatus, Approvals};
pub(crate) use requests::{answered, check_collector, collect, request};
