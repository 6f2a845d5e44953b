//! The agents that a rule is for. This module must not know requests.

use authrai_core::{
    agent::Agent,
    glob::{Glob, any, globs},
    id::AgentId,
    policy::{Effect, Policy, Rule, RuleRef},
};

/// The lists of a rule that describe an agent.
#[derive(Debug)]
pub struct AgentLists {
    agents: Option<Vec<AgentPattern>>,
    owners: Option<Vec<Glob>>,
    model_providers: Option<Vec<Glob>>,
    model_names: Option<Vec<Glob>>,
    frameworks: Option<Vec<Glob>>,
}

/// The id of an agent matches only that agent, not another agent with this id as its name.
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
            && any(self.agents.as_ref(), |pattern| pattern.matches(agent))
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

/// Returns the rules of the active `policies` whose lists match `agent`, in the order of their evaluation. Whether
/// one of them applies to a request also depends on that request, and on the condition.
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
    found.sort_by_key(|(priority, at, rule)| order(*priority, &rule.effect, *at));
    found.into_iter().map(|(_, at, rule)| (at, rule)).collect()
}

/// Returns the place of a rule in the order of evaluation.
pub fn order(priority: u16, effect: &Effect, at: RuleRef) -> impl Ord + use<> {
    (u16::MAX - priority, effect.rank(), at)
}
