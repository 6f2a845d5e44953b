//! The properties of a single route.

use authrai_api_base::{
    admission::purpose::{Purpose, Urgency},
    extract::body_limits::BodyLimit,
    request::client::Share,
};

/// How the layers and the OpenAPI document treat one method of one path.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Endpoint {
    /// When a request counts as revoking access.
    pub urgency: Urgency,
    /// The purpose of requests that are not urgent.
    pub purpose: Purpose,
    /// When a learner forwards a request to a voter.
    pub forwarding: Forwarding,
    /// The largest request body.
    pub body_limit: BodyLimit,
    /// False for a route under `/v1` that has no query parameters in the OpenAPI document.
    pub takes_query: bool,
    /// False for a route under `/v1` that has no body in the OpenAPI document.
    pub takes_body: bool,
    /// The share of the organization's capacity that requests consume.
    pub share: Share,
    /// Whether clients may retry a request whose outcome is unknown.
    pub retry: Retry,
    /// Whether a request may append to the log.
    pub writes_log: bool,
    /// Error statuses to document besides those that all similar routes return.
    pub extra_errors: &'static [u16],
}

/// When a learner forwards a request to a voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forwarding {
    /// The node that receives the request always handles it.
    Never,
    /// Forwarded if the request authenticates with a key cookie, which only voters can decrypt.
    IfKeyCookie,
    /// Forwarded if the request authenticates with an assertion, because consuming one is a write.
    IfAssertion,
    /// Always forwarded, and counted toward the client's forwarding limit.
    Always,
    /// Always forwarded, and counted toward the forwarding limit of the access token's holder.
    AsCall,
    /// Always forwarded. Each call in the batch is counted as for [`Self::AsCall`].
    AsCallBatch,
}

/// Whether clients may retry a request whose outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The request is idempotent, possibly thanks to an `attempt_id` in its body. The OpenAPI
    /// document marks it `x-repeatable`.
    Safe,
    /// The request creates an object or a secret, so a retry is safe only with an
    /// `Idempotency-Key`.
    WithKey,
    /// Clients must not retry automatically.
    Never,
}

impl Endpoint {
    /// A read or a verification, which any node serves.
    pub const READ: Self = Self {
        urgency: Urgency::Ordinary,
        purpose: Purpose::Ordinary,
        forwarding: Forwarding::IfKeyCookie,
        body_limit: BodyLimit::DEFAULT,
        takes_query: true,
        takes_body: true,
        share: Share::Common,
        retry: Retry::Safe,
        writes_log: false,
        extra_errors: &[],
    };

    /// An HTML page. Pages need the key file, which only voters have.
    pub const PAGE: Self = Self::on_voter(Retry::Safe);

    /// A write to the log, which learners forward.
    pub const fn write(urgency: Urgency, retry: Retry) -> Self {
        Self { urgency, writes_log: true, ..Self::on_voter(retry) }
    }

    /// A request that learners forward although it writes nothing to the log.
    pub const fn on_voter(retry: Retry) -> Self {
        Self { forwarding: Forwarding::Always, retry, ..Self::READ }
    }

    pub(crate) const fn with_urgency(self, urgency: Urgency) -> Self {
        Self { urgency, ..self }
    }

    pub(crate) const fn with_purpose(self, purpose: Purpose) -> Self {
        Self { purpose, ..self }
    }

    pub(crate) const fn with_forwarding(self, forwarding: Forwarding) -> Self {
        Self { forwarding, ..self }
    }

    pub(crate) const fn with_body_limit(self, body_limit: BodyLimit) -> Self {
        Self { body_limit, ..self }
    }

    pub(crate) const fn with_share(self, share: Share) -> Self {
        Self { share, ..self }
    }

    pub(crate) const fn with_retry(self, retry: Retry) -> Self {
        Self { retry, ..self }
    }

    pub(crate) const fn with_extra_errors(self, extra_errors: &'static [u16]) -> Self {
        Self { extra_errors, ..self }
    }
}
