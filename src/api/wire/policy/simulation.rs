//! DTOs of simulated decisions.

use authrai_core::{
    Millis, State,
    policy::{Effect, PolicyDecision},
    token::{SignedRequest, TokenRequest},
};
use authrai_policy::Matched;
use serde::Serialize;
use utoipa::ToSchema;

use super::change::{PolicyChange, changes};
use crate::{
    actors::Explained,
    api::{
        extract::{Fields, FromFields, pagination::written_bytes, rules},
        wire::{schema, token::IssueToken},
    },
    limits,
};

/// A token request to simulate.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "describes the body that SimulatedRequest reads")]
pub struct Simulate {
    /// The id of the agent that would request the token.
    agent_id: schema::AgentId,
    /// The scopes of the token.
    scope: schema::Scopes,
    /// The lifetime of the token, in seconds. Defaults to 300.
    ttl: Option<schema::TtlSeconds>,
    /// The service for which the token is intended. Defaults to `any`, which means every service.
    target_service: Option<schema::TargetService>,
    /// The purpose of the token, in words.
    intent: Option<schema::Intent>,
    /// Whether the agent would sign the request. Defaults to false.
    signed: Option<bool>,
    /// Changes of policies, as for `POST /v1/policies/apply`. The simulation decides as if they had
    /// been made. The id that it shows for a new policy is never used.
    #[schema(max_items = 1000)]
    changes: Option<Vec<PolicyChange>>,
}

/// The token request in a body, whether the agent would sign it, and the changes to assume.
pub struct SimulatedRequest(IssueToken, bool, Vec<PolicyChange>);

impl FromFields for SimulatedRequest {
    fn read(fields: &mut Fields) -> Option<Self> {
        let signed = fields.optional("signed", rules::boolean);
        let changes = fields.optional("changes", changes);
        let request = IssueToken::read(fields)?;
        let (approval, may_act) = (request.approval_id.is_some(), request.may_act.is_some());
        for (name, is_sent) in [("approval_id", approval), ("may_act", may_act)] {
            if is_sent {
                fields.fault(name, "is not allowed in a simulation: leave it out");
            }
        }
        Some(Self(request, signed.unwrap_or(false), changes.unwrap_or_default()))
    }
}

impl SimulatedRequest {
    /// Returns the request for a token with this issuer, and the changes.
    pub fn into_request(self, issuer: String) -> (TokenRequest, Vec<PolicyChange>) {
        let Self(request, is_signed, changes) = self;
        // Policies see only whether there is a signature.
        let any = SignedRequest { key_epoch: 0, created_s: 0, expires_s: None, nonce: [0; 32] };
        (request.into_request(issuer, is_signed.then_some(any)), changes)
    }
}

/// A matching rule.
#[derive(Debug, Serialize, ToSchema)]
pub struct MatchedRule {
    /// The id of the policy that contains the rule.
    pub policy_id: schema::PolicyId,
    /// The name of the policy that contains the rule.
    pub policy_name: String,
    /// The priority of the policy.
    pub priority: schema::Priority,
    /// The index of the rule in the policy, starting at 0.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// What the rule does with a request that it matches.
    pub effect: schema::Effect,
    /// The error of the condition, if it failed. A rule whose condition fails counts as matching,
    /// unless its effect is `allow`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<String>,
}

/// A simulated decision on a token request.
#[derive(Debug, Serialize, ToSchema)]
pub struct Simulation {
    /// The decision. `throttle` means that a matching throttle has reached its limit.
    pub decision: schema::Effect,
    /// The id of the policy that decides, or null if no rule matches and the environment's default
    /// applies.
    #[schema(required)]
    pub policy_id: Option<schema::PolicyId>,
    /// The index of the rule that decides, starting at 0.
    #[schema(required, maximum = 99)]
    pub rule: Option<u16>,
    /// The matching rules in the order of evaluation: the first 1,000, or fewer if they would
    /// exceed 1 MiB.
    pub matched: Vec<MatchedRule>,
    /// The number of further matching rules. Absent if `matched` contains all of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 1, maximum = 100000)]
    pub more_matched: Option<u64>,
}

impl Simulation {
    /// Returns the decision at `at`.
    pub fn new(explained: &Explained, at: Millis) -> Self {
        let state = &explained.view.state;
        let result = &explained.explanation.result;
        let [allow, deny, throttle, require_approval] = Effect::NAMES;
        let (decision, rule) = match state.throttled(at, &explained.agent, result) {
            Some(by) => (throttle, Some(by.rule)),
            None => match result.decision {
                PolicyDecision::Allow(rule) => (allow, rule),
                PolicyDecision::Deny(rule) => (deny, rule),
                PolicyDecision::RequireApproval(rule) => (require_approval, Some(rule)),
            },
        };
        let all = &explained.explanation.matched;
        let mut bytes = 0;
        let fits = |one: &MatchedRule| {
            bytes += written_bytes(one);
            bytes <= limits::pages::PAGE_MAX_BYTES
        };
        let matched: Vec<_> =
            all.iter().map(|one| MatchedRule::new(one, state)).take_while(fits).collect();
        let more = explained.explanation.more + (all.len() - matched.len()) as u64;
        Self {
            decision: schema::Effect(decision),
            policy_id: rule.map(|rule| schema::PolicyId(rule.policy.to_string())),
            rule: rule.map(|rule| rule.rule),
            matched,
            more_matched: (more > 0).then_some(more),
        }
    }
}

impl MatchedRule {
    fn new(matched: &Matched, state: &State) -> Self {
        let policy = state.policies.get(&matched.at.policy);
        Self {
            policy_id: schema::PolicyId(matched.at.policy.to_string()),
            policy_name: policy.map(|policy| policy.name.clone()).unwrap_or_default(),
            priority: schema::Priority(matched.priority),
            rule: matched.at.rule,
            effect: schema::Effect(matched.effect.as_str()),
            error: matched.error.clone(),
        }
    }
}
