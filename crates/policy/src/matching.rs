//! Finds the rules of one stage that match a request.

use std::{collections::BTreeMap, iter, sync::Arc};

use authrai_core::{
    Gate,
    id::{AgentId, ResourceId},
    policy::{Amount, Effect},
    protected_resource::Unit,
    token::ANY_TARGET,
};

use crate::{
    CallInput, Failure, PolicyInput, Session,
    condition::parse_large,
    likeness::FoldedParties,
    rule::{CompiledRule, RuleCondition},
};

/// A rule that matches a request.
#[derive(Clone)]
pub struct Match<'a> {
    pub rule: &'a CompiledRule,
    /// The agent that the rule was evaluated for.
    pub agent: AgentId,
    /// The evaluation error, if the rule only counts as a match because it could not be evaluated.
    pub failure: Option<Failure>,
    /// What the request costs if the rule is a throttle.
    pub cost: Result<Amount, Failure>,
}

impl Match<'_> {
    /// Returns the rule's evaluation error. A cost error takes precedence over a condition error.
    pub fn error(&self) -> Option<&Failure> {
        self.cost.as_ref().err().or(self.failure.as_ref())
    }

    fn is_failed_allow(&self) -> bool {
        self.failure.is_some() && matches!(self.rule.effect, Effect::Allow(_))
    }

    /// Whether this is a `deny` rule that matched without an evaluation error.
    pub fn truly_denies(&self) -> bool {
        matches!(self.rule.effect, Effect::Deny) && self.failure.is_none()
    }
}

/// The token rules of a tenant, in evaluation order.
#[derive(Debug, Default)]
pub struct TokenRules {
    pub rules: Vec<Arc<CompiledRule>>,
    /// The worst-case cost of evaluating all of them.
    pub steps: u64,
}

impl TokenRules {
    pub fn new(rules: Vec<Arc<CompiledRule>>) -> Self {
        let steps = rules.iter().map(|rule| rule.selector_steps + rule.when.steps()).sum();
        Self { rules, steps }
    }

    /// Returns the first `allow` rule that cannot be evaluated, or `None` if an earlier rule
    /// decides the request.
    pub fn failed_allow(&self, input: &PolicyInput<'_>) -> Option<Match<'_>> {
        let mut session = Session::default();
        self.rules
            .iter()
            .filter_map(|rule| match_or_failure(rule, input, &mut session))
            .find(|matched| !matches!(matched.rule.effect, Effect::Throttle(_)))
            .filter(Match::is_failed_allow)
    }

    /// Returns the matching rules in order. Token rules have their own step limit, so that large
    /// call arguments cannot make them fail.
    pub fn matching<'a>(&'a self, input: PolicyInput<'a>) -> impl Iterator<Item = Match<'a>> {
        let mut session = Session::default();
        self.rules.iter().filter_map(move |rule| evaluate(rule, &input, &mut session))
    }
}

/// The call rules of a tenant, in evaluation order.
#[derive(Debug, Default)]
pub struct CallRules {
    pub rules: Vec<Arc<CompiledRule>>,
    /// Indexes into `rules` by resource, so that a call can skip the rules for other resources.
    by_resource: BTreeMap<ResourceId, Vec<usize>>,
    /// Indexes of the rules that have no `resources`, and so apply to every resource.
    everywhere: Vec<usize>,
}

impl CallRules {
    pub fn new(rules: Vec<Arc<CompiledRule>>) -> Self {
        let mut by_resource: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut everywhere = Vec::new();

        for (position, rule) in rules.iter().enumerate() {
            let Some(resources) = rule.resources() else {
                everywhere.push(position);
                continue;
            };
            for resource in resources {
                let positions = by_resource.entry(*resource).or_default();
                if positions.last() != Some(&position) {
                    positions.push(position);
                }
            }
        }

        Self { rules, by_resource, everywhere }
    }

    /// Returns the rules that match the call, for each agent in its delegation chain. Stops after
    /// a match for which `is_last` returns true, or when the session's attempt is abandoned.
    pub fn matching<'a>(
        &'a self,
        input: &PolicyInput<'_>,
        session: &mut Session,
        is_last: fn(&Match<'a>) -> bool,
    ) -> Vec<Match<'a>> {
        let mut matches = Vec::new();
        let Some(call) = input.call else { return matches };
        if self.rules.is_empty() {
            return matches;
        }

        let selected = self.select_rules(input, &call.tool.to_ascii_lowercase(), session);
        let reads_arguments = selected.iter().any(|rule| rule.may_read_arguments());
        let parsed =
            if reads_arguments { parse_large(call.arguments, session).map(Arc::new) } else { None };
        let call = CallInput { arguments: parsed.as_ref().unwrap_or(call.arguments), ..call };

        for agent in iter::once(input.agent).chain(call.delegators.iter().map(AsRef::as_ref)) {
            for rule in &selected {
                if session.meter.charge_attempt(rule.selector_steps).is_err() {
                    return matches;
                }

                let input = PolicyInput { agent, call: Some(call), ..*input };
                matches.extend(evaluate(rule, &input, session));
                if matches.last().is_some_and(is_last) {
                    return matches;
                }
            }
        }

        matches
    }

    /// Returns the rules whose `resources` and `tools` may select the call, in order.
    fn select_rules(
        &self,
        input: &PolicyInput<'_>,
        lowercase_tool: &str,
        session: &mut Session,
    ) -> Vec<&CompiledRule> {
        let named = input.resource.and_then(|resource| self.by_resource.get(&resource.id));
        // The target `any` includes every resource, so all rules are candidates.
        let all = if input.target_service == ANY_TARGET { 0..self.rules.len() } else { 0..0 };
        let candidates = self.everywhere.iter().chain(named.into_iter().flatten()).copied();

        let mut positions = Vec::new();
        for position in candidates.chain(all) {
            let rule = &self.rules[position];
            if session.meter.charge_attempt(rule.tool_steps).is_err() {
                break;
            }
            if rule.selects_tool(lowercase_tool) {
                positions.push(position);
            }
        }

        positions.sort_unstable();
        positions.dedup();
        positions.into_iter().map(|position| &*self.rules[position]).collect()
    }
}

/// Evaluates one rule. If a restricting rule cannot be evaluated, it counts as a match.
fn evaluate<'a>(
    rule: &'a CompiledRule,
    input: &PolicyInput<'_>,
    session: &mut Session,
) -> Option<Match<'a>> {
    match_or_failure(rule, input, session).filter(|matched| !matched.is_failed_allow())
}

/// Like [`evaluate`], but also returns an `allow` rule that cannot be evaluated.
fn match_or_failure<'a>(
    rule: &'a CompiledRule,
    input: &PolicyInput<'_>,
    session: &mut Session,
) -> Option<Match<'a>> {
    let selected = select(rule, input, session)?;
    match_selected(rule, selected, input, session)
}

/// How a rule's fields select a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Selected {
    Exactly,
    /// Only if names that look alike count as equal.
    ByLikeness,
}

/// Matches the rule's fields, ignoring its condition and `tools`.
pub fn select(
    rule: &CompiledRule,
    input: &PolicyInput<'_>,
    session: &mut Session,
) -> Option<Selected> {
    if rule.fields_match(input) {
        return Some(Selected::Exactly);
    }

    let parties = session.folded.entry(input.agent.id).or_insert_with(|| FoldedParties::of(input));
    let input = match parties.as_deref() {
        Some(FoldedParties { agent, person }) => {
            PolicyInput { agent, person: person.as_ref(), ..*input }
        }
        None if rule.folded.is_some() => *input,
        None => return None,
    };
    rule.folded.as_deref().unwrap_or(rule).fields_match(&input).then_some(Selected::ByLikeness)
}

/// Evaluates the expressions of a rule whose fields select the request.
pub fn match_selected<'a>(
    rule: &'a CompiledRule,
    selected: Selected,
    input: &PolicyInput<'_>,
    session: &mut Session,
) -> Option<Match<'a>> {
    let holds = match &rule.when {
        RuleCondition::Always => Ok(true),
        RuleCondition::If(condition) => condition.evaluate(input, session),
        RuleCondition::Unknown => Err(Failure::internal()),
    };
    let failure = match holds {
        Ok(false) => return None,
        Ok(true) if selected == Selected::ByLikeness => Some(Failure::look_alike()),
        Ok(true) => rule.unknown_groups(input).map(Failure::unknown_groups),
        Err(failure) => Some(failure),
    };

    let cost = match &rule.cost {
        RuleCondition::Always => Ok(Amount::whole(1)),
        RuleCondition::If(cost) => cost.evaluate_cost(input, unit_of_cost(rule, input), session),
        RuleCondition::Unknown => Err(Failure::internal()),
    };
    Some(Match { rule, agent: input.agent.id, failure, cost })
}

/// Returns the unit that the called tool declares for the rule's cost. Version 1 stores no fractions,
/// so it has no use for one.
fn unit_of_cost<'a>(rule: &CompiledRule, input: &PolicyInput<'a>) -> Option<&'a Unit> {
    let unit = input.call?.listed?.units.get(rule.charged_argument.as_ref()?);
    unit.filter(|_| Gate::FractionalCosts.is_open(input.version))
}
