//! Tool calls: deciding them, and recording what was decided.
//!
//! A call reaches the core in one of two ways. A [`CallRequest`] asks only for a decision. A token
//! request with `authorization_details` asks for a token that is bound to the call. Both go through
//! the same policies, throttles, approvals and denial handling as ordinary token requests.

mod attempts;
mod audited_argument;
mod commands;
mod events;
mod facts;
mod records;
mod request;
#[cfg(test)]
mod tests;

pub use attempts::{Admission, Attempt, AttemptId, Attempts};
pub use audited_argument::{ArgumentForm, AuditedArgument};
pub use commands::DecideCall;
pub use events::{AdmittedCall, CallEvent};
pub use facts::CallFacts;
pub use records::Call;
pub use request::CallRequest;
