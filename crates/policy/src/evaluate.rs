//! Decides a token request by the policies of its tenant.
//!
//! The rules have a fixed order: by priority (highest first), then by effect (deny,
//! require_approval, throttle, allow), then by age of the policy and place in it. The first
//! matching rule decides. A throttle only counts the request and continues with the next rules. So
//! a decision consists of the matching throttles and the first other matching rule, or the default.
//! A request that matches too many throttles is denied, and so is one that would get a weaker approval by
//! asking for more.
//!
//! In doubt, rules deny. A rule other than `allow` matches if a requested scope or target overlaps
//! one of its own, and if its condition fails with an error. An `allow` rule must cover the whole
//! request. This module does not know counters or the clock.

use std::sync::Arc;

use authrai_core::{
    agent::Agent,
    id::AgentId,
    limits,
    organization::DefaultEffect,
    policy::{Approvers, Effect, Policy, PolicyDecision, PolicyResult, Rule, RuleRef},
    token::ANY_TARGET,
};

use super::{
    Condition, Glob, Patterns, PolicyInput, Variables, condition, target_pattern::TargetPattern,
};

/// A matching rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Matched {
    /// The policy and the position of the rule in it.
    pub at: RuleRef,
    /// The priority of the policy.
    pub priority: u16,
    /// The effect of the rule.
    pub effect: Effect,
    /// The error of the condition, if the rule matched because of it.
    pub error: Option<String>,
}

/// A decision and the rules that matched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// The decision, without the counters of throttles.
    pub result: PolicyResult,
    /// The first matching rules, in order of evaluation; at most [`limits::MATCHES_SHOWN_MAX`].
    pub matched: Vec<Matched>,
    /// Number of further matching rules.
    pub more: u64,
}

#[derive(Debug)]
enum RuleCondition {
    Always,
    If(Condition),
    /// A stored condition that this version cannot compile.
    Unknown,
}

#[derive(Debug)]
struct CompiledRule {
    at: RuleRef,
    priority: u16,
    effect: Effect,
    scopes: Option<Vec<Glob>>,
    agents: Option<Vec<AgentPattern>>,
    target_services: Option<Vec<TargetPattern>>,
    owners: Option<Vec<Glob>>,
    model_providers: Option<Vec<Glob>>,
    model_names: Option<Vec<Glob>>,
    frameworks: Option<Vec<Glob>>,
    groups: Option<Vec<Glob>>,
    signed: Option<bool>,
    when: RuleCondition,
    /// The parts of the request on which the condition can depend.
    reads: Parts,
}

/// A selection of the parts with which a request can ask for several things at once.
#[derive(Debug, Clone, Copy)]
struct Parts {
    scope: bool,
    target: bool,
    details: bool,
}

impl Parts {
    /// Returns the parts that the condition with this text names.
    fn named_in(text: &str) -> Self {
        let has = |name| text.contains(name);
        Self { scope: has("scope"), target: has("target_service"), details: has("details") }
    }

    /// Returns the parts in which `input` asks for more than one scope, service or action.
    fn wide_in(input: &PolicyInput<'_>) -> Self {
        let is_one_action = |json| serde_json::from_str::<[serde_json::Value; 1]>(json).is_ok();
        Self {
            scope: !matches!(input.scope, [scope] if !scope.contains('*')),
            target: input.target_service == ANY_TARGET,
            details: !input.details.is_some_and(is_one_action),
        }
    }

    fn overlaps(self, other: Self) -> bool {
        self.scope && other.scope || self.target && other.target || self.details && other.details
    }
}

/// The id of an agent matches only that agent, not another agent with this id as its name.
#[derive(Debug)]
enum AgentPattern {
    Id(AgentId),
    Glob(Glob),
}

/// A policy in its compiled form. Clones share the rules.
#[derive(Debug, Clone)]
pub struct CompiledPolicy {
    /// The policy before compilation.
    pub source: Arc<Policy>,
    rules: Vec<Arc<CompiledRule>>,
}

impl CompiledPolicy {
    /// Compiles `policy`. Starts a thread if the policy has conditions.
    pub fn new(policy: &Arc<Policy>) -> Self {
        let rules = |when: fn(&Rule) -> RuleCondition| -> Vec<_> {
            let rules = policy.rules.iter().enumerate();
            let compile = |(place, rule)| CompiledRule::new(policy, place, rule, when(rule));
            rules.map(compile).map(Arc::new).collect()
        };
        let rules = if policy.rules.iter().any(|rule| rule.condition.is_some()) {
            condition::on_parser_stack(|| rules(RuleCondition::of))
                .unwrap_or_else(|| rules(|_| RuleCondition::Unknown))
        } else {
            rules(RuleCondition::of)
        };
        Self { source: Arc::clone(policy), rules }
    }
}

/// The compiled active policies of a tenant.
#[derive(Debug, Default)]
pub struct PolicySet {
    rules: Vec<Arc<CompiledRule>>,
    patterns: Arc<Patterns>,
}

impl PolicySet {
    /// Combines `policies`. Ignores inactive ones.
    pub fn new<'a>(policies: impl IntoIterator<Item = &'a CompiledPolicy>) -> Self {
        let mut rules: Vec<Arc<CompiledRule>> = policies
            .into_iter()
            .filter(|policy| policy.source.is_active)
            .flat_map(|policy| policy.rules.iter().map(Arc::clone))
            .collect();
        rules.sort_by_key(|rule| (u16::MAX - rule.priority, rule.effect.rank(), rule.at));
        let mut patterns = Patterns::new();
        for rule in &rules {
            if let RuleCondition::If(condition) = &rule.when {
                patterns.extend(condition.patterns.clone());
            }
        }
        Self { rules, patterns: Arc::new(patterns) }
    }

    /// Decides `input`. `default` applies if no rule matches.
    pub fn decide(&self, input: &PolicyInput<'_>, default: DefaultEffect) -> PolicyResult {
        let mut throttles = Vec::new();
        let mut matches = self.matching(input);
        while let Some((rule, error)) = matches.next() {
            match decision_of(rule) {
                // More counters would take too long, and a throttle cannot be ignored.
                None if throttles.len() == limits::THROTTLES_PER_EVALUATION_MAX => {
                    return PolicyResult {
                        throttles,
                        decision: PolicyDecision::Deny(Some(rule.at)),
                    };
                }
                None => throttles.push(rule.at),
                Some(decision) => {
                    let later = matches.map(|(later, error)| (later, error.is_some()));
                    let denial = rule.bypassed(error.is_some(), input, later, default);
                    return PolicyResult { throttles, decision: denial.unwrap_or(decision) };
                }
            }
        }
        PolicyResult { throttles, decision: default_decision(default) }
    }

    /// Decides `input` and returns all matching rules, even those after the decisive one.
    pub fn explain(&self, input: &PolicyInput<'_>, default: DefaultEffect) -> Explanation {
        let result = self.decide(input, default);
        let mut matches = self.matching(input).map(|(rule, error)| Matched {
            at: rule.at,
            priority: rule.priority,
            effect: rule.effect.clone(),
            error,
        });
        let matched = matches.by_ref().take(limits::MATCHES_SHOWN_MAX).collect();
        Explanation { result, matched, more: matches.count() as u64 }
    }

    /// Returns the matching rules in their order, each with the error of its condition.
    fn matching<'a>(
        &'a self,
        input: &'a PolicyInput<'a>,
    ) -> impl Iterator<Item = (&'a CompiledRule, Option<String>)> + 'a {
        let mut variables = None;
        self.rules.iter().filter_map(move |rule| {
            if !rule.fields_match(input) {
                return None;
            }
            let error = match &rule.when {
                RuleCondition::Always => None,
                RuleCondition::Unknown => Some("the condition is not understood".to_owned()),
                RuleCondition::If(condition) => {
                    let variables =
                        variables.get_or_insert_with(|| Variables::new(input, &self.patterns));
                    match condition.evaluate(variables) {
                        Ok(true) => None,
                        Ok(false) => return None,
                        Err(why) => Some(shortened(why)),
                    }
                }
            };
            if error.is_some() && matches!(rule.effect, Effect::Allow(_)) {
                return None;
            }
            Some((&**rule, error))
        })
    }
}

/// Shortens the error of a condition, which can contain large values.
fn shortened(mut why: String) -> String {
    if let Some((end, _)) = why.char_indices().nth(limits::MATCH_ERROR_MAX_CHARS) {
        why.truncate(end);
        why.push('…');
    }
    why
}

fn decision_of(rule: &CompiledRule) -> Option<PolicyDecision> {
    match rule.effect {
        Effect::Allow(_) => Some(PolicyDecision::Allow(Some(rule.at))),
        Effect::Deny(()) => Some(PolicyDecision::Deny(Some(rule.at))),
        Effect::RequireApproval(_) => Some(PolicyDecision::RequireApproval(rule.at)),
        Effect::Throttle(_) => None,
    }
}

/// Returns the decision about a request that no rule matches.
pub fn default_decision(default: DefaultEffect) -> PolicyDecision {
    match default {
        DefaultEffect::Allow => PolicyDecision::Allow(None),
        DefaultEffect::Deny => PolicyDecision::Deny(None),
    }
}

fn globs(list: Option<&Vec<String>>) -> Option<Vec<Glob>> {
    list.map(|list| list.iter().map(|pattern| Glob::new(pattern)).collect())
}

fn target_patterns(patterns: &[String]) -> Vec<TargetPattern> {
    patterns.iter().flat_map(|pattern| TargetPattern::forms(pattern)).collect()
}

/// Returns whether one of the patterns matches. A missing list matches everything.
fn any<P>(list: Option<&Vec<P>>, matches: impl Fn(&P) -> bool) -> bool {
    list.is_none_or(|list| list.iter().any(matches))
}

impl RuleCondition {
    fn of(rule: &Rule) -> Self {
        match &rule.condition {
            None => Self::Always,
            Some(text) => Condition::compile_known(text).map_or(Self::Unknown, Self::If),
        }
    }
}

impl CompiledRule {
    fn new(policy: &Policy, place: usize, rule: &Rule, when: RuleCondition) -> Self {
        let agent_pattern = |text: &String| {
            text.parse().map_or_else(|_| AgentPattern::Glob(Glob::new(text)), AgentPattern::Id)
        };
        Self {
            at: RuleRef { policy: policy.id, rule: u16::try_from(place).unwrap_or(u16::MAX) },
            priority: policy.priority,
            effect: rule.effect.clone(),
            scopes: globs(rule.scopes.as_ref()),
            agents: rule.agents.as_ref().map(|list| list.iter().map(agent_pattern).collect()),
            owners: globs(rule.owners.as_ref()),
            target_services: rule.target_services.as_deref().map(target_patterns),
            model_providers: globs(rule.model_providers.as_ref()),
            model_names: globs(rule.model_names.as_ref()),
            frameworks: globs(rule.frameworks.as_ref()),
            groups: globs(rule.groups.as_ref()),
            signed: rule.signed,
            when,
            reads: Parts::named_in(rule.condition.as_deref().unwrap_or_default()),
        }
    }

    fn fields_match(&self, input: &PolicyInput<'_>) -> bool {
        let agent = input.agent;
        let text =
            |list: &Option<Vec<Glob>>, value: &str| any(list.as_ref(), |glob| glob.matches(value));
        let groups = || input.person.into_iter().flat_map(|person| &person.groups);
        self.signed.is_none_or(|signed| signed == input.signed)
            && text(&self.owners, &agent.owner)
            && text(&self.model_providers, agent.model_provider.as_deref().unwrap_or_default())
            && text(&self.model_names, agent.model_name.as_deref().unwrap_or_default())
            && text(&self.frameworks, agent.framework.as_deref().unwrap_or_default())
            && any(self.agents.as_ref(), |pattern| pattern.matches(agent))
            && any(self.groups.as_ref(), |glob| groups().any(|group| glob.matches(group)))
            && match self.effect {
                Effect::Allow(allow) => {
                    allow.max_ttl_s.is_none_or(|most| input.ttl_s <= most) && self.covers(input)
                }
                Effect::Deny(()) | Effect::Throttle(_) | Effect::RequireApproval(_) => {
                    self.overlaps(input)
                }
            }
    }

    /// Returns a denial if this rule requires an approval, perhaps does not apply to the whole request, and would
    /// let it escape a later rule. So no requester can choose the weaker terms.
    ///
    /// A rule perhaps does not apply if it names only a part of the request, if its condition can be true because of
    /// such a part, or if its condition has failed. A later rule counts if it requires a stricter approval. One that
    /// denies counts if the condition has failed, or if only the subject is asked. `later` has the further matches,
    /// each with whether its condition has failed.
    fn bypassed<'a>(
        &self,
        has_failed: bool,
        input: &PolicyInput<'_>,
        later: impl Iterator<Item = (&'a Self, bool)>,
        default: DefaultEffect,
    ) -> Option<PolicyDecision> {
        let Effect::RequireApproval(own) = &self.effect else { return None };
        let wide = Parts::wide_in(input);
        let decides_all = |rule: &Self, has_failed: bool| {
            !has_failed && rule.covers(input) && !rule.reads.overlaps(wide)
        };
        if decides_all(self, has_failed) {
            return None;
        }
        let denials_count = has_failed || own.approvers == Approvers::Subject(());
        for (rule, has_failed) in later {
            let is_stricter = match &rule.effect {
                Effect::RequireApproval(other) => !own.satisfies(other),
                Effect::Deny(()) => denials_count,
                Effect::Allow(_) => return None,
                Effect::Throttle(_) => continue,
            };
            if is_stricter {
                return Some(PolicyDecision::Deny(Some(rule.at)));
            }
            if decides_all(rule, has_failed) {
                return None;
            }
        }
        (denials_count && default == DefaultEffect::Deny).then_some(PolicyDecision::Deny(None))
    }

    fn covers(&self, input: &PolicyInput<'_>) -> bool {
        input.scope.iter().all(|scope| any(self.scopes.as_ref(), |glob| glob.covers_scope(scope)))
            && any(self.target_services.as_ref(), |it| it.covers(input.target_service))
    }

    fn overlaps(&self, input: &PolicyInput<'_>) -> bool {
        let scopes = self.scopes.as_ref();
        any(scopes, |glob| input.scope.iter().any(|scope| glob.overlaps_scope(scope)))
            && any(self.target_services.as_ref(), |it| it.overlaps(input.target_service))
    }
}

impl AgentPattern {
    fn matches(&self, agent: &Agent) -> bool {
        match self {
            Self::Id(id) => *id == agent.id,
            Self::Glob(glob) => glob.matches(&agent.name) || glob.matches(&agent.id.to_string()),
        }
    }
}

#[cfg(test)]
mod tests;
