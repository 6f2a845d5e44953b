//! DTOs of simulated decisions.

use authrai_core::{
    Millis, Role, State,
    id::{AgentId, PersonId},
    person::PersonFacts,
    policy::{Effect, PolicyDecision},
    token::{SignedRequest, TokenRequest},
};
use authrai_policy::Matched;
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    approvers::groups,
    change::{PolicyChange, changes},
};
use crate::{
    actors::Explained,
    api::{
        extract::{fields, pagination::written_bytes, request_body, rules},
        wire::{
            AN_AGENT_ID, schema,
            token::{self, IssueToken, details::Details},
        },
    },
    limits,
};

request_body! {
    /// A token request to simulate.
    pub struct Simulate {
        /// The id of the agent that would request the token.
        required agent_id: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The scopes of the token.
        required scope: Vec<String> as schema::Scopes = token::scopes(1),
        /// The lifetime of the token, in seconds. Defaults to 300.
        optional ttl: u64 as schema::TtlSeconds = token::ttl,
        /// The service for which the token is intended. Defaults to `any`, which means every service.
        optional target_service: String as schema::TargetService = token::target_service,
        /// The purpose of the token, in words.
        optional intent: String as schema::Intent = token::intent,
        /// Whether the agent would sign the request. Defaults to false.
        optional signed: bool,
        /// The one action that the token would allow.
        optional authorization_details: Details as schema::AuthorizationDetails = Details::read,
        /// Whether the request would ask for a token that works once. Defaults to false.
        optional single_use: bool,
        /// The person on whose behalf the agent would act. By default, there is none.
        optional person: SimulatedPerson as SimulatedPerson = fields::object,
        /// Changes of policies, as for `POST /v1/policies/apply`. The simulation decides as if they had
        /// been made. The id that it shows for a new policy is never used.
        #[schema(max_items = 1000)]
        optional changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
    }
}

request_body! {
    /// A person as policies see them. The person need not exist.
    pub struct SimulatedPerson {
        /// The id of the person. By default, one that nobody has.
        optional id: PersonId as schema::PersonId = rules::parsed("a person's id, usr_ and 26 characters"),
        /// The roles of the person. Defaults to `member`.
        optional roles: Vec<Role> as schema::FirstRoles =
            rules::set(1..=Role::ALL.len(), rules::one_of(Role::ALL, Role::as_str)),
        /// The groups of the person. By default, there are none.
        optional groups: Vec<String> as schema::GroupNames = groups,
    }
}

impl From<SimulatedPerson> for PersonFacts {
    fn from(person: SimulatedPerson) -> Self {
        Self {
            id: person.id.unwrap_or(PersonId::from_ulid(0)),
            roles: person.roles.unwrap_or_else(|| vec![Role::Member]).into_iter().collect(),
            groups: person.groups.into_iter().flatten().collect(),
        }
    }
}

impl Simulate {
    /// Returns the request for a token with this issuer, the person, and the changes.
    pub fn into_request(
        self,
        issuer: String,
    ) -> (TokenRequest, Option<PersonFacts>, Vec<PolicyChange>) {
        let Self {
            agent_id,
            scope,
            ttl,
            target_service,
            intent,
            signed,
            authorization_details,
            single_use,
            person,
            changes,
        } = self;
        let (may_act, approval_id) = (None, None);
        let body = IssueToken {
            agent_id,
            scope,
            ttl,
            target_service,
            intent,
            authorization_details,
            single_use,
            may_act,
            approval_id,
        };
        let signed = (signed == Some(true)).then_some(SignedRequest::ANY);
        (body.into_request(issuer, signed), person.map(Into::into), changes.unwrap_or_default())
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
    /// Returns the decision at `at`, for a request with or without a person.
    pub fn new(explained: &Explained, at: Millis, person: Option<PersonId>) -> Self {
        let state = &explained.view.state;
        let result = &explained.explanation.result;
        let [allow, deny, throttle, require_approval] = Effect::NAMES;
        let (decision, rule) = match state.throttled(at, &explained.agent, person, result) {
            Some(by) => (throttle, Some(by.rule)),
            None => match result.decision {
                PolicyDecision::Allow(rule) => (allow, rule),
                PolicyDecision::Deny(rule) => (deny, rule),
                PolicyDecision::RequireApproval(rule)
                    if person.is_none() && state.policies.asks_subject(rule) =>
                {
                    (deny, Some(rule))
                }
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
