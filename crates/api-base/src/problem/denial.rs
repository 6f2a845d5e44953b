//! Explains why a token request or a call was denied, and how to grant it. Real requests and
//! simulations share these messages. The messages about calls are written for the language model
//! that made the call.

use authrai_core::{
    State,
    id::{AgentId, Tenant},
    limits,
    policy::{Amount, Effect, EvaluationError, Rule, RuleRef, Throttle, rule_number},
    protected_resource::{Exclusion, Unit},
    reply::Throttled,
    token::{Parties, Rejected, RequestRef, TokenRequest},
};
use authrai_policy::{Baseline, calendar::local_time};
use authrai_text::units::relative;

use super::{
    Code, Extension, Problem,
    error::{policy_denied, policy_throttled},
};

/// The message for a request that an approval rule denies, which only happens when there is no
/// person to ask. It replaces the rule's own `message`, which would be misleading here.
pub const NO_SUBJECT: &str = "A policy requires confirmation by the person the agent is acting for, \
                          but the agent is not acting for a person.";

/// Returns the error for a request denied by `rule`, or by the baseline if there is no rule.
pub fn denied(
    state: &State,
    request: &TokenRequest,
    parties: &Parties,
    rule: Option<RuleRef>,
) -> Problem {
    let agent = &parties.agent;
    let target = &request.target_service;
    let mut problem = match (Baseline::of(state, RequestRef::Token(request), parties), rule) {
        (Baseline::Excluded(why), _) => {
            return Code::POLICY_DENIED.problem(exclusion_message(target, why));
        }
        (Baseline::Environment(_) | Baseline::Covered, None) | (_, Some(_)) => by_rule(state, rule),
        (Baseline::NeedsRule, None) => not_granted(agent.id),
        (Baseline::NeedsRuleForTarget, None) => Code::POLICY_DENIED.problem(format!(
            "This exchange changes the token's resource, which is denied by default. Add an allow rule for the \
             agent {} that covers the scopes and names {target} in target_services.",
            agent.name
        )),
    };

    let rule = rule.and_then(|at| state.policies.rule_at(at));
    if let Some(Err(why)) = parties.person.as_ref().map(|person| &person.groups)
        && rule.is_none_or(Rule::reads_groups)
    {
        problem.detail = format!(
            "{} The person's groups are unknown because {}, so group-based rules can deny but \
             never allow.",
            problem.detail,
            why.as_str()
        )
        .into();
    }
    problem
}

/// Returns the error for a token that `rule` denies, or that no rule allows.
pub fn by_rule(state: &State, rule: Option<RuleRef>) -> Problem {
    if rule.is_some_and(|rule| state.policies.asks_subject(rule)) {
        return prepend_message(Some(NO_SUBJECT.to_owned()), policy_denied(rule));
    }

    let message = rule.and_then(|at| state.policies.rule_at(at)?.message.clone());
    prepend_message(message, policy_denied(rule))
}

/// Returns the error for a token that is denied because a rule could not be evaluated.
pub fn by_evaluation_error(error: &EvaluationError) -> Problem {
    let policy = error.rule.policy;
    let rule = rule_number(error.rule.rule);
    let detail = format!(
        "This token is denied because rule {rule} of the policy {policy} could not be evaluated: {}.",
        error.detail
    );
    Code::POLICY_DENIED.problem(detail).with(Extension::Policy(policy))
}

/// Tells the model that its call is denied because a rule could not be evaluated.
pub fn evaluation_error_message(error: &EvaluationError) -> String {
    format!("This call is denied because a rule could not be evaluated: {}.", error.detail)
}

/// Tells the model that a budget applies only because its condition could not be evaluated.
pub fn unevaluated_throttle_message(error: &EvaluationError) -> String {
    format!(
        "This request exceeds a budget that applies because its rule could not be evaluated: {}.",
        error.detail
    )
}

/// Returns the error for a throttled token request. `error` is set if the throttle applies only
/// because its rule could not be evaluated.
pub fn by_throttle(state: &State, by: &Throttled, error: Option<&EvaluationError>) -> Problem {
    if let Some(error) = error {
        return prepend_message(Some(unevaluated_throttle_message(error)), policy_throttled(by));
    }

    let message = state.policies.rule_at(by.rule).and_then(|rule| rule.message.clone());
    prepend_message(message, policy_throttled(by))
}

fn prepend_message(message: Option<String>, problem: Problem) -> Problem {
    match message {
        Some(message) => {
            Problem { detail: format!("{message} {}", problem.detail).into(), ..problem }
        }
        None => problem,
    }
}

/// Tells the model why `rule` denied its call. It gives no advice on retrying.
pub fn call_message(state: &State, rule: Option<RuleRef>) -> String {
    let Some(rule) = rule.and_then(|at| state.policies.rule_at(at)) else {
        return "The caller is not allowed to make this call.".to_owned();
    };

    match (&rule.effect, &rule.message) {
        (Effect::Throttle(_), _) => format!(
            "This call is denied because it matches more than {} budgets.",
            limits::THROTTLES_PER_EVALUATION_MAX
        ),
        (Effect::RequireApproval(_), _) => NO_SUBJECT.to_owned(),
        (_, Some(message)) => message.clone(),
        (Effect::Allow(_) | Effect::Deny, None) => "A policy denies this call.".to_owned(),
    }
}

/// Tells the model which budget its call exceeds.
pub fn throttle_message(state: &State, by: &Throttled) -> String {
    let rule = state.policies.rule_at(by.rule);
    if let Some(message) = rule.and_then(|rule| rule.message.clone()) {
        return message;
    }

    let throttle = rule.and_then(Rule::throttle);
    let budget = match throttle.and_then(|throttle| throttle.name.as_deref()) {
        Some(name) => format!("budget {name}"),
        None => "budget".to_owned(),
    };

    let unit = state.budget_unit(by.rule);
    let cost = format_amount(by.cost, unit);
    match throttle.filter(|throttle| by.cost > Amount::whole(throttle.limit)) {
        Some(throttle) => format!(
            "This call costs {cost}, which is more than the whole {budget} of {}.",
            format_amount(Amount::whole(throttle.limit), unit)
        ),
        None => format!(
            "This call costs {cost}, but the {budget} has {} left. It resets {}.",
            format_amount(by.remaining, unit),
            reset_time(throttle, by)
        ),
    }
}

/// Describes when a budget resets. For a calendar budget, gives both the relative and the local
/// time, because a language model knows neither the current time nor the time zone.
fn reset_time(throttle: Option<&Throttle>, by: &Throttled) -> String {
    let calendar = throttle.and_then(|throttle| throttle.schedule.calendar());
    match calendar.and_then(|calendar| local_time(calendar, by.until)) {
        Some(time) => format!("{}, at {time}", relative(by.retry_after_s.saturating_mul(1000), 0)),
        None => format!("in {} seconds", by.retry_after_s),
    }
}

fn format_amount(amount: Amount, unit: Option<&Unit>) -> String {
    unit.map_or_else(|| amount.to_string(), |unit| unit.format(&amount.to_string()))
}

/// Returns the denial message if `request` calls a tool that its resource hides.
pub fn hidden_tool(state: &State, tenant: Tenant, request: RequestRef<'_>) -> Option<String> {
    let resource = state.resources.of(tenant, request.target_service())?;
    let tool = resource.tool(&request.call()?.tool).filter(|tool| tool.hidden)?;
    Some(format!(
        "The tool {} is hidden, so it cannot be called. An administrator can unhide it in the resource.",
        tool.name
    ))
}

/// Explains a denial that comes from a built-in check rather than from a policy's rule.
pub fn not_allowed(part: Rejected) -> String {
    match part {
        Rejected::Tool => "The resource does not list this tool.".to_owned(),
        Rejected::ArgumentName => {
            "The call has an argument that the tool does not declare.".to_owned()
        }
        Rejected::Arguments => format!(
            "This call needs approval, but its arguments exceed the {} KiB that a reviewer can be shown.",
            limits::REVIEWED_ARGUMENTS_MAX_BYTES / 1024
        ),
        Rejected::UnapprovedScope => {
            "The person allowed this scope only with an approval, but no policy asks \
             for one. They can reconnect to allow it outright."
                .to_owned()
        }
        Rejected::ApprovalRules => format!(
            "More than {} rules require approval of this request, which is more than one approval \
             can hold. An administrator must merge or narrow them.",
            limits::APPROVAL_RULES_MAX
        ),
        Rejected::Approval => "The approval for this call cannot be used.".to_owned(),
        Rejected::ClosedApproval => "The approval for this call was closed unused.".to_owned(),
        Rejected::ArgumentValue => "The call's arguments are invalid.".to_owned(),
        Rejected::TokenScope => "The token lacks the scope that this call needs.".to_owned(),
        Rejected::ToolName => "No tool can have this name.".to_owned(),
        Rejected::Route => "The resource has no operation for this method and path.".to_owned(),
        Rejected::Request => "The resource rejected the request before any rule saw it.".to_owned(),
        Rejected::Scope => "The agent is not allowed the scope that this call needs.".to_owned(),
        Rejected::Target => "The agent is not allowed to use this resource.".to_owned(),
        Rejected::SubjectToken => "The agent is not allowed to exchange this token.".to_owned(),
    }
}

/// Returns the error for an agent that requests its own scopes and matches no rule.
pub fn not_granted(agent: AgentId) -> Problem {
    Code::POLICY_DENIED.problem(format!(
        "Nothing grants these scopes to this agent, and it has none by default. Add a policy with \
         an allow rule that covers the request. Unless the environment's default_effect is deny, \
         you can set the agent's allowed_scope instead: authrai agent update {agent} \
         --allowed-scope SCOPES."
    ))
}

fn exclusion_message(target: &str, why: Exclusion) -> String {
    match why {
        Exclusion::Unregistered => format!(
            "A token on behalf of a person must be for a registered resource, but this one is \
             for '{target}'. \
             Request a resource whose allowed_people includes the person."
        ),
        Exclusion::Closed => format!(
            "{target} is closed to people. An administrator can set its allowed_people to everyone or to \
             some groups: authrai resource update RESOURCE --allowed-people everyone."
        ),
        Exclusion::NotInGroups => format!(
            "The person is not in any of the groups in the allowed_people of {target}. After \
             joining one, they must sign in again."
        ),
        Exclusion::UnknownGroups(why) => format!(
            "The allowed_people of {target} requires a group, but the person's groups are unknown because {}.",
            why.as_str()
        ),
    }
}
