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
}

/// An entry in a rule's `agents`. An entry that parses as an ID is compared only with IDs, so
/// another agent cannot match it by using that ID as its name.
#[derive(Debug)]
enum AgentPattern {
    Id(AgentId),
    Glob(Glob),
}

impl AgentLists {
    pub fn of(rule: &Rule) -> Self {
        // A selector that nothing reads would match every agent, so list every field.
        let Rule {
            agents,
            owners,
            effect: _,
            tools: _,
            except_tools: _,
            except_scopes: _,
            resources: _,
            scopes: _,
            target_services: _,
            groups: _,
            signed: _,
            condition: _,
            message: _,
        } = rule;
        let agents =
            agents.as_ref().map(|list| list.iter().map(|text| AgentPattern::new(text)).collect());

        Self { agents, owners: globs(owners.as_ref()) }
    }

    /// Returns whether an agent must match more than one list.
    pub const fn is_combination(&self) -> bool {
        self.agents.is_some() && self.owners.is_some()
    }

    pub fn matches(&self, agent: &Agent) -> bool {
        any(self.owners.as_ref(), |glob| glob.matches(&agent.owner))
            && any(self.agents.as_ref(), |pattern| pattern.matches(agent))
    }
}

impl AgentPattern {
    fn new(text: &str) -> Self {
        match text.parse() {
            Ok(id) => Self::Id(id),
            Err(_) => Self::Glob(Glob::new(text)),
        }
    }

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
    let mut matches = Vec::new();
    for policy in policies.filter(|policy| policy.is_active) {
        for (index, rule) in (0..=u16::MAX).zip(policy.rules.iter()) {
            if AgentLists::of(rule).matches(agent) {
                matches.push((policy.priority, RuleRef { policy: policy.id, rule: index }, rule));
            }
        }
    }

    matches.sort_by_key(|(priority, at, rule)| {
        (rule.tools.is_some(), order(*priority, &rule.effect, *at))
    });
    matches.into_iter().map(|(_, at, rule)| (at, rule)).collect()
}

/// Returns a rule's sort key for evaluation order.
pub fn order(priority: u16, effect: &Effect, at: RuleRef) -> impl Ord + use<> {
    (u16::MAX - priority, effect.rank(), at)
}
