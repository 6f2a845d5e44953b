//! A request for a token or for a decision on a call.
//!
//! Both kinds of request share the same queue, batches, policies, throttles and approvals. Each
//! command accepts only one kind, so a call can never yield a token.

use std::sync::Arc;

use super::TokenRequest;
use crate::{
    Seconds, Target,
    audited::without_secrets,
    call::{Call, CallRequest},
    codec::stored_enum,
    id::{AgentId, ApprovalId},
};

stored_enum! {
    /// A request that policies decide. Cheap to clone.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Request {
        1 => Token(Arc<TokenRequest>),
        2 => Call(Arc<CallRequest>),
    }
}

impl Request {
    /// Borrows the request.
    pub fn to_ref(&self) -> RequestRef<'_> {
        match self {
            Self::Token(request) => RequestRef::Token(request),
            Self::Call(request) => RequestRef::Call(request),
        }
    }
}

impl From<TokenRequest> for Request {
    fn from(request: TokenRequest) -> Self {
        Self::Token(Arc::new(request))
    }
}

impl From<CallRequest> for Request {
    fn from(request: CallRequest) -> Self {
        Self::Call(Arc::new(request))
    }
}

/// A borrowed [`Request`], or the request in a command.
#[derive(Debug, Clone, Copy)]
pub enum RequestRef<'a> {
    Token(&'a TokenRequest),
    Call(&'a CallRequest),
}

impl<'a> From<&'a TokenRequest> for RequestRef<'a> {
    fn from(request: &'a TokenRequest) -> Self {
        Self::Token(request)
    }
}

impl<'a> From<&'a CallRequest> for RequestRef<'a> {
    fn from(request: &'a CallRequest) -> Self {
        Self::Call(request)
    }
}

impl<'a> RequestRef<'a> {
    /// Returns the agent that would receive the token or that is making the call.
    pub const fn agent(self) -> AgentId {
        match self {
            Self::Token(request) => request.agent,
            Self::Call(request) => request.agent,
        }
    }

    /// Returns the scopes that the token would have or that the call needs.
    pub fn scope(self) -> &'a [String] {
        match self {
            Self::Token(request) => &request.scope,
            Self::Call(request) => &request.scope,
        }
    }

    /// Returns where the token would be valid, or the call would run.
    pub fn target_service(self) -> &'a Target {
        match self {
            Self::Token(request) => &request.target_service,
            Self::Call(request) => &request.target_service,
        }
    }

    /// Returns the call to be decided, or `None` for a token request.
    pub const fn call(self) -> Option<&'a Arc<Call>> {
        match self {
            Self::Token(_) => None,
            Self::Call(request) => Some(&request.call),
        }
    }

    /// Returns the approval that the request names.
    pub const fn approval(self) -> Option<ApprovalId> {
        match self {
            Self::Token(request) => request.approval,
            Self::Call(request) => request.approval,
        }
    }

    /// Returns the request if it is for a token.
    pub const fn token(self) -> Option<&'a TokenRequest> {
        match self {
            Self::Token(request) => Some(request),
            Self::Call(_) => None,
        }
    }

    /// Returns a token's requested lifetime.
    pub fn ttl_s(self) -> Option<Seconds> {
        Some(self.token()?.ttl_s)
    }

    /// Returns a token's stated purpose.
    pub fn intent(self) -> Option<&'a str> {
        self.token()?.intent.as_deref()
    }

    /// Returns a copy of the request with other scopes.
    pub fn with_scope(self, scope: Vec<String>) -> Request {
        match self {
            Self::Token(request) => TokenRequest { scope, ..request.clone() }.into(),
            Self::Call(request) => CallRequest { scope, ..request.clone() }.into(),
        }
    }

    /// See [`super::RequestAttributes::is_target_shortened`].
    pub(super) fn is_target_shortened(self) -> bool {
        let target = self.target_service().as_str();
        without_secrets(target) != target
    }
}
