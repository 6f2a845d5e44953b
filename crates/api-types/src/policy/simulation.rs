//! DTOs for simulated decisions.

use std::{collections::BTreeSet, sync::Arc};

use authrai_api_base::{
    extract::{
        Checked,
        fields::{self, FieldErrors},
        pagination::fill_page,
        request_body, rules,
    },
    problem::{ApiResult, Problem, denial, unknown_resource},
};
use authrai_call::ToolCall;
use authrai_core::{
    Millis, Role, State,
    agent::Agent,
    call::{Call, CallRequest},
    id::{AgentId, PersonId, TokenId},
    limits::{CHAIN_TOKENS_MAX, GROUP_MAX_CHARS, GROUPS_PER_PERSON_MAX},
    person::{PersonFacts, UnknownGroups},
    policy::{Effect, PolicyDecision, RuleRef},
    token::{
        ClientAuth, DenialReason, GrantType, Parties, Rejected, Request, RequestRef, SignedRequest,
        TokenRequest,
    },
};
use authrai_node::actors::Explained;
use authrai_policy::{Matched, RequestSource};
use authrai_protocol::oauth::resource_key;
use authrai_token::scope;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::change::{PolicyChange, changes};
use crate::{
    AN_AGENT_ID,
    call::needed_scope,
    schema,
    token::{self, IssueToken},
};

request_body! {
    /// A token request to simulate or, with `call`, a call made with an access token.
    pub struct Simulate {
        /// The ID of the agent that would request the token or make the call.
        required agent_id: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The token's scopes, at least one. With `call`, the scopes that the call needs; if the
        /// resource lists the tool, the tool's own scope is added.
        required scope: Vec<String> as schema::RequiredScopes = token::scopes(0),
        /// The lifetime of the token, in seconds. Defaults to 300.
        optional ttl: u64 as schema::TtlSeconds = token::ttl,
        /// The resource that the token is for. Defaults to `any`, which means every resource. A
        /// call must name one.
        optional target_service: String as schema::TargetService = token::target_service,
        /// A human-readable purpose for the token.
        optional intent: String as schema::Intent = token::intent,
        /// Whether the agent would sign the request. Defaults to false.
        optional signed: bool,
        /// The person on whose behalf the agent would act. By default, there is none.
        optional person: SimulatedPerson as SimulatedPerson = fields::object,
        /// How the request would arrive, which determines the outcome if no rule matches. Defaults
        /// to `consent` with a `person`, and to `api_key` without.
        optional source: RequestSource as schema::RequestSource = rules::one_of(RequestSource::ALL, RequestSource::as_str),
        /// A call as sent to `POST /v1/calls`, with a token that has its scopes. Only call rules
        /// and denials apply. Excludes `ttl`, `intent`, `signed` and `source`.
        optional_verbatim call: ToolCall as SimulatedCall = read_call,
        /// With `call`: the IDs of the agents that delegated the token, earliest first. Call rules
        /// and denials apply to each of them too.
        #[schema(max_items = 7)]
        optional delegated_by: Vec<AgentId> as Vec<schema::AgentId> =
            rules::array(0..=CHAIN_TOKENS_MAX - 1, rules::parsed(AN_AGENT_ID)),
        /// Policy changes, at most one per policy. The simulation runs as if they had been applied.
        /// A new policy gets a placeholder ID.
        #[schema(max_items = 1000)]
        optional changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
    }
}

request_body! {
    /// A tool call to simulate.
    pub struct SimulatedCall {
        /// The name of the tool.
        required tool: String as schema::ToolName = rules::string,
        /// The arguments that the tool would receive.
        required_verbatim arguments: (Value, String) as schema::Arguments = rules::with_source,
    }
}

fn read_call(value: Value, json: &str) -> Checked<ToolCall> {
    let SimulatedCall { tool, arguments } = fields::object_with_source(value, Some(json))?;
    let (value, json) = arguments;
    ToolCall::with_value(tool, &json, Some(value), None)
        .map_err(|error| FieldErrors(vec![(format!(".{}", error.field), error.message)]))
}

request_body! {
    /// A person as policies see them. The person does not have to exist.
    pub struct SimulatedPerson {
        /// The person's ID. Requires `people:read`. If the person exists, their actual roles and
        /// groups are the defaults.
        optional id: PersonId as schema::PersonId = rules::parsed("a person ID (usr_ followed by 26 characters)"),
        /// The person's roles. Defaults to `member`.
        optional roles: Vec<Role> as schema::FirstRoles =
            rules::set(1..=Role::ALL.len(), rules::one_of(Role::ALL, Role::as_str)),
        /// The person's groups. By default, there are none.
        optional groups: Vec<String> as schema::PersonGroups =
            rules::set(0..=GROUPS_PER_PERSON_MAX, rules::text(1..=GROUP_MAX_CHARS)),
        /// Simulates a person whose groups are unknown, and ignores `groups`. Defaults to false.
        optional groups_unknown: bool,
    }
}

impl SimulatedPerson {
    fn into_facts(self, state: &State, agent: &Agent) -> PersonFacts {
        let id = self.id.unwrap_or(PersonId::from_ulid(0));
        let mut facts = match state.people.of(agent.tenant.org, id) {
            Some(person) => state.facts_of(person),
            None => PersonFacts { id, roles: [Role::Member].into(), groups: Ok(BTreeSet::new()) },
        };

        if let Some(roles) = self.roles {
            facts.roles = roles.into_iter().collect();
        }
        if self.groups_unknown == Some(true) {
            facts.groups = Err(UnknownGroups::NeverSignedIn);
        } else if let Some(groups) = self.groups {
            facts.groups = Ok(groups.into_iter().collect());
        }

        facts
    }
}

/// Makes an API key's request look as if it came from `source`.
fn set_source(source: RequestSource, request: &mut TokenRequest, parties: &mut Parties) {
    request.source.grant = match source {
        RequestSource::ApiKey => return,
        RequestSource::Agent if parties.person.is_none() => GrantType::ClientCredentials,
        RequestSource::Agent | RequestSource::Assertion => GrantType::JwtBearer,
        RequestSource::Consent => GrantType::AuthorizationCode,
        RequestSource::Exchange | RequestSource::ExchangeToNewTarget => {
            parties.delegation_chain =
                parties.delegation_chain.clone().extended(TokenId::from_ulid(0), request.agent);
            GrantType::TokenExchange
        }
    };

    let is_public = parties.agent.is_host || parties.agent.client.public_client;
    request.source.client_auth = match request.signed {
        Some(_) => ClientAuth::Key,
        None if is_public && source == RequestSource::Consent => ClientAuth::None,
        None => ClientAuth::Secret,
    };

    request.source.has_asserted_scope = source == RequestSource::Assertion;
    parties.changes_target = source == RequestSource::ExchangeToNewTarget;
    match_resource(request, parties);
}

/// Converts a token request to a call, made with an access token delegated through `delegated_by`.
fn as_call(
    state: &State,
    delegated_by: &[AgentId],
    mut request: TokenRequest,
    call: ToolCall,
    parties: &mut Parties,
) -> ApiResult<CallRequest> {
    match_resource(&mut request, parties);
    let tenant = parties.agent.tenant;
    let mut request = CallRequest {
        bearer: TokenId::from_ulid(0),
        agent: request.agent,
        target_service: request.target_service,
        scope: request.scope,
        // A simulated call is never stored, so it needs no secret salt.
        call: Arc::new(Call::new(call, [0; 16])),
        approval: None,
        attempt: Default::default(),
        rejected: Default::default(),
    };
    request.check_is_specific()?;
    unknown_resource::check(state, tenant, &request.target_service)?;

    let resource = state.resources.at(tenant, &request.target_service);
    let tool = resource.and_then(|resource| resource.callable_tool(&request.call.tool));
    // As for a real call, a hidden or unlisted tool is denied whatever its scope.
    let is_unlisted = tool.is_none() && resource.is_some_and(|resource| resource.tools.is_some());
    if !is_unlisted || !request.scope.is_empty() {
        request.scope = needed_scope(request.scope, tool.map(|tool| &tool.scope))
            .map_err(|rule| Problem::invalid_field("scope", rule))?;
    }

    parties.assume_delegators(state, delegated_by);
    parties.delegation_chain.ancestors = vec![request.bearer; delegated_by.len()];
    parties.parent_agent = delegated_by.last().copied();

    Ok(request)
}

/// Normalizes the target of a request made on a person's behalf. This mirrors the token endpoint,
/// which accepts any equivalent form of the resource's URL.
fn match_resource(request: &mut TokenRequest, parties: &Parties) {
    if parties.person.is_some()
        && let Some(key) = resource_key(&request.target_service)
    {
        request.target_service = key.into();
    }
}

impl Simulate {
    /// Returns the simulated request, its parties, and the proposed changes. The caller must have
    /// checked that the agents in `delegated_by` are in `agent`'s environment.
    ///
    /// # Errors
    ///
    /// If the fields do not describe a valid token request or call.
    pub fn into_request(
        self,
        state: &State,
        agent: Arc<Agent>,
        issuer: String,
    ) -> ApiResult<(Request, Parties, Vec<PolicyChange>)> {
        self.check_entry_point()?;

        let body = IssueToken {
            agent_id: self.agent_id,
            scope: self.scope,
            ttl: self.ttl,
            target_service: self.target_service,
            intent: self.intent,
            may_act: None,
            approval_id: None,
        };
        let signed = (self.signed == Some(true)).then_some(SignedRequest::ANY);
        let mut request = body.into_request(issuer, signed);

        let person = self.person.map(|person| person.into_facts(state, &agent));
        let (default_source, mut parties) = match person {
            Some(person) => (RequestSource::Consent, Parties::of_consent(agent, person)),
            None => (RequestSource::ApiKey, Parties::of_agent(agent)),
        };
        let request = match self.call {
            Some(call) => {
                let delegated_by = self.delegated_by.unwrap_or_default();
                as_call(state, &delegated_by, request, call, &mut parties)?.into()
            }
            None => {
                set_source(self.source.unwrap_or(default_source), &mut request, &mut parties);
                request.check_size(state)?;
                request.into()
            }
        };

        Ok((request, parties, self.changes.unwrap_or_default()))
    }

    /// Rejects fields that do not apply to the kind of request being simulated: a token request or
    /// a call.
    fn check_entry_point(&self) -> ApiResult<()> {
        if self.call.is_none() {
            if self.delegated_by.is_some() {
                return Err(Problem::invalid_field("delegated_by", "requires call"));
            }
            if self.scope.is_empty() {
                return Err(Problem::invalid_field("scope", "must have at least one scope"));
            }
            return Ok(());
        }

        let for_tokens = [
            ("ttl", self.ttl.is_some()),
            ("intent", self.intent.is_some()),
            ("signed", self.signed.is_some()),
            ("source", self.source.is_some()),
        ];
        for (field, is_given) in for_tokens {
            if is_given {
                let rule = "only applies to a token request; omit it, or omit call";
                return Err(Problem::invalid_field(field, rule));
            }
        }
        Ok(())
    }
}

/// A matching rule.
#[derive(Debug, Serialize, ToSchema)]
pub struct MatchedRule {
    /// The ID of the policy that contains the rule.
    pub policy_id: schema::PolicyId,
    /// The name of the policy that contains the rule.
    pub policy_name: String,
    /// The policy's priority.
    pub priority: schema::Priority,
    /// The zero-based index of the rule in the policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// What the rule does to matching requests.
    pub effect: schema::Effect,
    /// The agent in `delegated_by` that the rule matched. Omitted if it matched the caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub delegator_id: Option<schema::AgentId>,
    /// For a budget, what the request would be charged. Omitted if the rule's `cost` failed to
    /// evaluate, which denies the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cost: Option<schema::Amount>,
    /// The unit of `cost`, such as `EUR cents`. Omitted if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unit: Option<String>,
    /// The error, if the condition or cost failed to evaluate. A rule whose condition fails counts
    /// as matching unless its effect is `allow`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<String>,
}

/// A simulated decision on a token request or a call.
#[derive(Debug, Serialize, ToSchema)]
pub struct Simulation {
    /// The decision. `throttle` means that the request would exceed a matching budget.
    pub decision: schema::Effect,
    /// The ID of the deciding policy, or null if the decision comes from a default, the agent's
    /// `allowed_scope`, the resource's `allowed_people` or `tools`, or the size of the arguments.
    #[schema(required)]
    pub policy_id: Option<schema::PolicyId>,
    /// The zero-based index of the deciding rule.
    #[schema(required, maximum = 99)]
    pub rule: Option<u16>,
    /// For `deny` and `throttle`, the explanation that the caller would get.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub message: Option<String>,
    /// The matching rules in evaluation order: the first 1,000, or fewer if they would exceed 1
    /// MiB. Token rules come before call rules.
    pub matched: Vec<MatchedRule>,
    /// The number of additional matching rules. Omitted if `matched` contains all of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, minimum = 1, maximum = 100000)]
    pub more_matched: Option<u64>,
}

impl Simulation {
    /// Returns the decision on `request` at `at`.
    pub fn new(
        explained: &Explained,
        at: Millis,
        request: RequestRef<'_>,
        parties: &Parties,
    ) -> Self {
        let (decision, rule, message) = outcome(explained, at, request, parties);
        let all = &explained.explanation.matched;

        let matched = fill_page(all.iter().map(|rule| MatchedRule::new(rule, explained)));
        let more = explained.explanation.more + (all.len() - matched.len()) as u64;

        Self {
            decision: schema::Effect(decision),
            policy_id: rule.map(|rule| schema::PolicyId(rule.policy.to_string())),
            rule: rule.map(|rule| rule.rule),
            message,
            matched,
            more_matched: (more > 0).then_some(more),
        }
    }
}

/// Returns the decision as the state machine would make it, the deciding rule, and the message that
/// the caller would see.
fn outcome(
    explained: &Explained,
    at: Millis,
    request: RequestRef<'_>,
    parties: &Parties,
) -> (&'static str, Option<RuleRef>, Option<String>) {
    let [allow, deny, throttle, require_approval] = Effect::NAMES;
    let state = &explained.view.state;
    let result = &explained.explanation.result;
    let person = parties.person.as_ref().map(|person| person.id);
    let is_call = request.call().is_some();

    if let Some(message) = rejection(state, &explained.agent, request) {
        return (deny, None, Some(message));
    }
    if let Some(name) = request.unlisted_name(state, explained.agent.tenant) {
        return (deny, None, Some(name.to_string()));
    }

    let mut dated = result.clone();
    authrai_policy::calendar::add_periods(state, &mut dated, at);
    if let Some(throttled) = state.throttled(at, &explained.agent, person, &dated) {
        let error = result.denial_error(DenialReason::Throttled(throttled)).map(AsRef::as_ref);
        let message = match error {
            _ if !is_call => denial::by_throttle(state, &throttled, error).detail.into(),
            Some(error) => denial::unevaluated_throttle_message(error),
            None => denial::throttle_message(state, &throttled),
        };
        return (throttle, Some(throttled.rule), Some(message));
    }

    let reason = match result.decision {
        PolicyDecision::Allow(rule) => return (allow, rule, None),
        PolicyDecision::Deny(rule) => DenialReason::Policy(rule),
        PolicyDecision::RequireApproval(rules) => {
            match state.policies.unapprovable(&rules, person.is_some()) {
                Some(reason) => reason,
                None if request.call().is_none_or(|call| call.is_reviewable()) => {
                    return (require_approval, Some(rules.first()), None);
                }
                None => DenialReason::NotAllowed(Rejected::Arguments),
            }
        }
    };

    let error = result.denial_error(reason);
    let rule = reason.rule().or(error.map(|error| error.rule));
    let message = match (error, reason, request) {
        (Some(error), _, RequestRef::Call(_)) => denial::evaluation_error_message(error),
        (Some(error), _, RequestRef::Token(_)) => denial::by_evaluation_error(error).detail.into(),
        (None, DenialReason::NotAllowed(part), _) => denial::not_allowed(part),
        (None, _, RequestRef::Call(_)) => denial::call_message(state, rule),
        (None, _, RequestRef::Token(request)) => {
            denial::denied(state, request, parties, rule).detail.into()
        }
    };
    (deny, rule, Some(message))
}

/// Explains why the request is rejected regardless of the policies, if it is.
fn rejection(state: &State, agent: &Agent, request: RequestRef<'_>) -> Option<String> {
    let excess = excess_scope(agent, request);
    if request.token().is_some() {
        return excess;
    }
    if let Some(message) = denial::hidden_tool(state, agent.tenant, request) {
        return Some(message);
    }

    if let Some(part) = request.rejected_by_resource(state, agent.tenant) {
        return Some(denial::not_allowed(part));
    }
    excess.is_some().then(|| denial::not_allowed(Rejected::Scope))
}

/// Explains why no policy can grant the request, if it exceeds the agent's `allowed_scope`.
fn excess_scope(agent: &Agent, request: RequestRef<'_>) -> Option<String> {
    let allowed = agent.client.allowed_scope.as_ref()?;
    let excess = request
        .scope()
        .iter()
        .find(|requested| !allowed.iter().any(|pattern| scope::covers(pattern, requested)))?;

    Some(format!(
        "The scope {excess} is beyond the agent's allowed_scope, so no token can have it. The API \
         rejects such a request, and the token endpoint drops the scope."
    ))
}

impl MatchedRule {
    fn new(matched: &Matched, explained: &Explained) -> Self {
        let delegator = (matched.agent != explained.agent.id).then_some(matched.agent);
        let policy = explained.view.state.policies.get(&matched.at.policy);
        let unit = matched.cost.and_then(|_| explained.view.state.budget_unit(matched.at));

        Self {
            policy_id: schema::PolicyId(matched.at.policy.to_string()),
            policy_name: policy.map_or_default(|policy| policy.name.clone()),
            priority: schema::Priority(matched.priority),
            rule: matched.at.rule,
            effect: schema::Effect(matched.effect.as_str()),
            delegator_id: delegator.map(|id| schema::AgentId(id.to_string())),
            cost: matched.cost.map(Into::into),
            unit: unit.map(ToString::to_string),
            error: matched.error.clone(),
        }
    }
}
