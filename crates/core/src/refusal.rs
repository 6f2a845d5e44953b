//! The reasons for which the core refuses a command.

use serde::{Deserialize, Serialize};

use super::{
    Seconds,
    agent::AgentStatus,
    approval::ApprovalStatus,
    billing::{PlanLimitReached, PlanTooSmall},
    id::{DomainId, PolicyId},
};
use crate::codec::{stored_enum, stored_tags};

stored_enum! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ResourceKind {
        1 => Organization(()),
        2 => ApiKey(()),
        3 => OperatorKey(()),
        4 => Agent(()),
        5 => Token(()),
        6 => SigningKey(()),
        7 => Policy(()),
        8 => Approval(()),
        /// A webhook endpoint.
        9 => Webhook(()),
        /// A delivery to a webhook endpoint.
        12 => Delivery(()),
        10 => Domain(()),
        13 => ProtectedResource(()),
        14 => TrustedIssuer(()),
        /// An identity of an agent.
        15 => Identity(()),
        16 => IdentityProvider(()),
        17 => Person(()),
        18 => Session(()),
        19 => Grant(()),
        20 => ScimUser(()),
    }
}

stored_tags! {
    /// The reason why a person cannot sign in, or an agent cannot act for them.
    pub enum PersonRefusal {
        /// The provider was changed, disabled, suspended or deleted since the node checked its token.
        1 => ProviderChanged = "provider_changed",
        2 => Suspended = "suspended",
        /// The person was erased, and the block was not removed.
        3 => Erased = "erased",
        /// SCIM has deactivated or deleted the user before the first sign-in.
        4 => Deprovisioned = "deprovisioned",
        5 => NoRole = "no_role",
        /// The sign-in link is unknown, used, replaced or expired.
        6 => LinkNotValid = "link_not_valid",
    }
}

stored_tags! {
    /// The reason why a code or a refresh token gives no token.
    pub enum GrantRefusal {
        /// The grant was ended: by itself, with its person, or with its resource.
        1 => Ended = "ended",
        2 => Expired = "expired",
        /// The code was used before, or the refresh token is too old. The grant must end.
        3 => Reused = "reused",
    }
}

/// A limit of the system that is reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LimitReached {
    /// The limited records, for example `live tokens in this environment`.
    pub what: String,
    pub limit: u64,
}

/// The daily limit of audit events that is reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventsSpent {
    /// The limit in bytes.
    pub limit: u64,
    /// The usage in bytes.
    pub usage: u64,
    /// The name of the plan.
    pub plan: String,
    /// Seconds until the next day begins.
    pub retry_after_s: Seconds,
}

/// A requester's share of the daily event quota is exhausted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BudgetSpent {
    /// The limited activity, for example `approval requests for this agent`.
    pub what: String,
    /// Seconds until the budget allows another request.
    pub retry_after_s: Seconds,
}

stored_enum! {
    /// The reason for a refusal.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Refusal {
        /// The caller's key is unknown, disabled, expired or deleted.
        1 => CallerUnknown(()),
        /// The caller can see no resource of this kind with the id.
        2 => NotFound(ResourceKind),
        /// The caller's key works, but lacks the right.
        3 => Forbidden(String),
        /// The agent has this status.
        4 => AgentNotActive(AgentStatus),
        /// A different resource has the id.
        5 => IdTaken(ResourceKind),
        /// The signing key is retired, revoked or unknown.
        6 => SigningKeyDead(()),
        /// The token's `iat` is too far from the log's time, which this holds.
        7 => IssuedAtOff(Seconds),
        /// The token's lifetime exceeds this maximum.
        8 => TtlTooLong(Seconds),
        /// A limit of the system is reached.
        9 => TooMany(LimitReached),
        /// The last resource of this kind cannot be deleted.
        10 => LastOne(ResourceKind),
        /// The named field is invalid, for the reason given. The API finds most invalid fields
        /// earlier.
        11 => Invalid((String, String)),
        /// The agent's key was replaced during the request.
        12 => AgentKeyReplaced(()),
        /// The agent must sign its token requests, and this one is not signed.
        13 => SignatureRequired(()),
        /// The policies or the agent have changed since the evaluation. The node evaluates again.
        14 => Stale(()),
        /// The signature is too old or from the future. Holds the log's time.
        15 => SignatureOutOfTime(Seconds),
        /// The nonce was used before.
        16 => NonceUsed(()),
        /// The policies or the agent have changed since the approval was requested, or a reviewer has lost the right.
        17 => ApprovalStale(()),
        /// The approval has this status.
        18 => ApprovalNot(ApprovalStatus),
        /// The approval belongs to another request.
        19 => ApprovalElsewhere(()),
        /// Evaluating all active policies would take more steps than this maximum.
        20 => PoliciesTooExpensive(u64),
        /// The policy was changed or deleted since the caller read it.
        21 => PolicyChanged(PolicyId),
        /// The token expired before its command was applied. The node signs a new one.
        25 => ExpiredInFlight(()),
        /// The webhook endpoint is disabled.
        30 => WebhookDisabled(()),
        /// The endpoint's secret was rotated during the request.
        31 => WebhookSecretMoved(()),
        /// The event of the delivery was pruned. The chain now begins at this sequence number.
        32 => EventPruned(u64),
        /// The organisation has this domain already.
        35 => DomainListed(DomainId),
        /// Another organisation has verified this domain.
        36 => DomainHeld(()),
        /// A later lookup has overtaken this one. The node looks the record up again.
        37 => DomainCheckStale(()),
        /// A limit of the organisation's plan is reached.
        40 => PlanLimitReached(PlanLimitReached),
        /// The usage exceeds the requested plan.
        41 => PlanTooSmall(PlanTooSmall),
        /// An operator has suspended the caller's organisation.
        230 => OrganizationSuspended(()),
        /// An operator has deleted the organisation.
        231 => OrganizationDeleted(()),
        /// Only an operator can change an organisation to the plan of this name.
        240 => PlanNotSelfService(String),
        /// The `Idempotency-Key` belongs to a different request.
        42 => IdempotencyKeyReused(()),
        /// A restoration suspended the caller's API key.
        50 => CallerSuspended(()),
        /// A restoration suspended the agent.
        51 => AgentSuspended(()),
        /// The environment has such a resource already.
        60 => Exists(ResourceKind),
        /// The token of a trusted issuer was used up or has expired, or the trust has changed.
        61 => ProofRefused(()),
        62 => PersonRefused(PersonRefusal),
        63 => GrantRefused(GrantRefusal),
        /// The organisation has reached its daily limit of audit events.
        200 => EventsSpent(EventsSpent),
        201 => BudgetSpent(BudgetSpent),
        /// The requester described here has too many open approvals, or they are too large.
        202 => ApprovalBacklog(String),
    }
}

impl Refusal {
    /// Returns the refusal of a caller that lacks the right.
    pub(super) fn forbidden(why: impl Into<String>) -> Self {
        Self::Forbidden(why.into())
    }

    /// Returns the refusal of a command that would exceed `limit`. `what` names the records.
    pub(super) fn too_many(what: &str, limit: u64) -> Self {
        Self::TooMany(LimitReached { what: what.to_owned(), limit })
    }

    /// Checks that one more record fits beside `used` ones. `what` names the records.
    pub(super) fn check_room(used: usize, most: usize, what: &str) -> Result<(), Self> {
        if used < most { Ok(()) } else { Err(Self::too_many(what, most as u64)) }
    }
}
