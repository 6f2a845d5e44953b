//! DTOs for the rules that may apply to an agent.

use authrai_api_base::{
    extract::pagination::fill_page,
    objects::{Reader, names::Names},
};
use authrai_core::{State, agent::Agent};
use serde::Serialize;
use utoipa::ToSchema;

use super::Rule;
use crate::schema;

/// A rule and its position in a policy.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentRule {
    /// The ID of the policy that contains the rule.
    pub policy_id: schema::PolicyId,
    /// The zero-based index of the rule in that policy.
    #[schema(maximum = 99)]
    pub rule_index: u16,
    /// The rule, as written in the policy.
    pub rule: Rule,
}

/// The rules that may apply to an agent.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentRules {
    /// The rules in evaluation order: token rules, then call rules.
    pub data: Vec<AgentRule>,
    /// Display names of the objects referenced in the rules.
    pub names: Names,
    /// The number of rules that may apply. `data` has fewer only if it would exceed 1 MiB.
    pub total: u64,
}

impl AgentRules {
    /// Returns the rules in `state` that may apply to `agent`.
    pub fn new(state: &State, reader: &Reader, agent: &Agent) -> Self {
        let policies = state.policies.list(&agent.tenant).map(AsRef::as_ref);
        let rules = authrai_policy::rules_for(agent, policies);

        let data = fill_page(rules.iter().map(|(at, rule)| AgentRule {
            policy_id: schema::PolicyId(at.policy.to_string()),
            rule_index: at.rule,
            rule: Rule::new(rule, state, agent.tenant),
        }));

        Self { names: Names::of(state, reader, &data), data, total: rules.len() as u64 }
    }
}
