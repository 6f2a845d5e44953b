//! Obtain AuthRAI tokens in an agent, and verify them in a service.
//!
#![doc = include_str!("../README.md")]
#![deny(missing_docs)]

mod agent;
mod batch;
mod cache;
mod call;
mod caller;
mod decider;
mod error;
mod http_clients;
mod identity;
mod layer;
mod outcome;
mod reporter;
mod request;
mod results;
mod schedule;
mod system;
mod text;
mod token;
mod trace;
mod transport;
mod verifier;

/// The HTTP library whose types appear in this API.
pub use reqwest;

// Shared with the AuthRAI gateway. Not part of the stable API.
#[doc(hidden)]
pub use self::http_clients::is_loopback;
pub use self::{
    agent::{Agent, TokenRequest},
    call::{ApprovalStatus, Call, Decision, HeldCall, Rejected},
    caller::{Caller, Delegation, Environment},
    error::{Approval, Error, ErrorKind},
    identity::Identity,
    layer::{Require, RequireLayer},
    request::Request,
    results::{CallResult, ResultHandle, ResultKind},
    token::Token,
    trace::with_traceparent,
    transport::{Options, Transport},
    verifier::Verifier,
};
