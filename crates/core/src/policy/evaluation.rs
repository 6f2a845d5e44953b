//! The result of evaluating policies for a token request or a call.

use serde::{Deserialize, Serialize};

use super::{ApprovalRules, RuleRef};
use crate::{Hash, Millis, codec::stored_enum, id::AgentId};

stored_enum! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum PolicyDecision {
        /// Allowed by this rule, or by the default effect if `None`.
        1 => Allow(Option<RuleRef>),
        /// Denied by this rule, or by the default effect if `None`.
        2 => Deny(Option<RuleRef>),
        /// These rules require an approval that meets all their requirements.
        3 => RequireApproval(ApprovalRules),
    }
}

impl PolicyDecision {
    /// Returns the deciding rule, or `None` for the default effect. Of several rules that require
    /// approval, this is the first.
    pub fn rule(self) -> Option<RuleRef> {
        match self {
            Self::Allow(rule) | Self::Deny(rule) => rule,
            Self::RequireApproval(rules) => Some(rules.first()),
        }
    }
}

/// What a request costs in one throttle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    pub rule: RuleRef,
    /// The agent that the rule matched: the requester, or one that delegated to it.
    pub agent: AgentId,
    /// 1, unless the throttle has a `cost`.
    pub cost: u64,
}

/// A decision, and the throttles the request must pass first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyResult {
    /// The applicable throttles, in the order they are checked.
    pub throttles: Vec<Charge>,
    /// The decision if no throttle is exceeded.
    pub decision: PolicyDecision,
}

/// A policy result and the inputs a node computed it from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evaluation {
    pub result: PolicyResult,
    /// Whether the call has an argument that its tool does not declare. The node checks that,
    /// because the log lacks the arguments. See [`Self::deny_unlisted_name`].
    pub has_unlisted_name: bool,
    /// The epoch of the tenant's policies.
    pub policy_epoch: u64,
    /// [`crate::agent::Agent::policy_digest`] of the agent.
    pub agent: Hash,
    /// [`crate::person::PersonFacts::digest`] of the person on whose behalf the agent acts.
    pub person: Option<Hash>,
    /// For a call with a delegation chain: [`crate::State::delegators_digest`].
    pub delegators: Option<Hash>,
    /// When the result was computed. The core rejects old results.
    pub at: Millis,
}

impl Evaluation {
    /// Denies the call, whatever the policies decided, because of an argument that its tool does not
    /// declare. Every resource write advances the policy epoch, so that fences this check too.
    pub fn deny_unlisted_name(&mut self) {
        self.has_unlisted_name = true;
        self.result = PolicyResult { throttles: Vec::new(), decision: PolicyDecision::Deny(None) };
    }
}
