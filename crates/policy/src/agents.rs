//! Matches rules against agents.

use authrai_core::{
    agent::Agent,
    glob::{Glob, any, globs},
    id::AgentId,
    policy::{Effect, Policy, Rule, RuleRef},
};

/// A rule's agent-matching lists.
#[derive(Debug)]
pub struct AgentLists {
    agents: Option<Vec<AgentPattern>>,
    owners: Option<Vec<Glob>>,
    model_providers: Option<Vec<Glob>>,
    model_names: Option<Vec<Glob>>,
    frameworks: Option<Vec<Glob>>,
}

/// An agent id matches only that agent, never another agent whose name is that id.
#[derive(Debug)]
enum AgentPattern {
    Id(AgentId),
    Glob(Glob),
}

impl AgentLists {
    pub fn of(rule: &Rule) -> Self {
        let agent_pattern = |text: &String| {
            text.parse().map_or_else(|_| AgentPattern::Glob(Glob::new(text)), AgentPattern::Id)
        };
        Self {
            agents: rule.agents.as_ref().map(|list| list.iter().map(agent_pattern).collect()),
            owners: globs(rule.owners.as_ref()),
            model_providers: globs(rule.model_providers.as_ref()),
            model_names: globs(rule.model_names.as_ref()),
            frameworks: globs(rule.frameworks.as_ref()),
        }
    }

    /// Returns whether an agent must match more than one list.
    pub fn is_combination(&self) -> bool {
        let others = [&self.owners, &self.model_providers, &self.model_names, &self.frameworks];
        usize::from(self.agents.is_some()) + others.into_iter().flatten().count() > 1
    }

    pub fn matches(&self, agent: &Agent) -> bool {
        let text =
            |list: &Option<Vec<Glob>>, value: &str| any(list.as_ref(), |glob| glob.matches(value));
        text(&self.owners, &agent.owner)
            && text(&self.model_providers, agent.model_provider.as_deref().unwrap_or_default())
            && text(&self.model_names, agent.model_name.as_deref().unwrap_or_default())
            && text(&self.frameworks, agent.framework.as_deref().unwrap_or_default())
            && self.matches_name(agent)
    }

    /// Returns whether the agent matches `agents`, whatever the other lists say.
    pub fn matches_name(&self, agent: &Agent) -> bool {
        any(self.agents.as_ref(), |pattern| pattern.matches(agent))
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

/// Returns the rules in active `policies` that match `agent`, in evaluation order: token rules,
/// then call rules. Whether each applies also depends on the request and the rule's condition.
pub fn rules_for<'a>(
    agent: &Agent,
    policies: impl Iterator<Item = &'a Policy>,
) -> Vec<(RuleRef, &'a Rule)> {
    let mut found = Vec::new();
    for policy in policies.filter(|policy| policy.is_active) {
        for (place, rule) in (0..=u16::MAX).zip(policy.rules.iter()) {
            if AgentLists::of(rule).matches(agent) {
                found.push((policy.priority, RuleRef { policy: policy.id, rule: place }, rule));
            }
        }
    }
    found.sort_by_key(|(priority, at, rule)| {
        (rule.tools.is_some(), order(*priority, &rule.effect, *at))
    });
    found.into_iter().map(|(_, at, rule)| (at, rule)).collect()
}

/// Returns a rule's sort key for evaluation order.
pub fn order(priority: u16, effect: &Effect, at: RuleRef) -> impl Ord + use<> {
    (u16::MAX - priority, effect.rank(), at)
}
