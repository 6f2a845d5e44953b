//! Tool calls: deciding them, and recording what was decided.
//!
//! A call reaches the core as a [`CallRequest`], which gets only a decision, or in a token
//! request's `authorization_details`, which gets a token that is bound to the call. Both share
//! policies, throttles, approvals and denials with all other token requests.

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
