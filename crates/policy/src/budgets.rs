//! Finds the budgets and counters that a set of calls may be charged to.

use std::collections::BTreeSet;

use authrai_core::{
    State,
    agent::Agent,
    id::{PersonId, Tenant},
    person::Person,
    policy::{Counted, Per, Policy, Rule},
    protected_resource::ProtectedResource,
};

use crate::{agents::AgentLists, rule::CompiledRule};

/// A filter that describes a set of calls. A field that is `None` matches every call.
#[derive(Debug, Clone, Copy, Default)]
pub struct Calls<'a> {
    pub agent: Option<&'a Agent>,
    pub person: Option<&'a Person>,
    pub resource: Option<&'a ProtectedResource>,
    pub tool: Option<&'a str>,
}

/// Matches budgets against a set of calls. Conditions are ignored, since they depend on the call.
#[derive(Debug)]
pub struct BudgetMatcher<'a> {
    state: &'a State,
    calls: Calls<'a>,
    /// The agent in `calls` if there is one, or else the agents that the person has connected.
    agents: Vec<&'a Agent>,
    /// The person in `calls` if there is one, or else the people who have connected the agent.
    people: BTreeSet<PersonId>,
}

impl<'a> BudgetMatcher<'a> {
    pub fn new(state: &'a State, tenant: Tenant, calls: Calls<'a>) -> Self {
        let mut agents: Vec<_> = calls.agent.into_iter().collect();
        let mut people: BTreeSet<_> = calls.person.map(|person| person.id).into_iter().collect();

        match (calls.agent, calls.person) {
            (Some(agent), None) => {
                people.extend(state.grants.of_agent(agent.id).map(|grant| grant.person));
            }
            (None, Some(person)) => {
                let grants = state.grants.of_person(person.id);
                let connected = grants.filter_map(|grant| state.agents.get(&grant.agent));
                agents.extend(connected.map(AsRef::as_ref).filter(|agent| agent.tenant == tenant));
            }
            (Some(_), Some(_)) | (None, None) => {}
        }

        Self { state, calls, agents, people }
    }

    /// Returns whether some of the calls may be charged to `rule`, which is at `index` in `policy`.
    pub fn selects(&self, policy: &Policy, index: usize, rule: &Rule) -> bool {
        let Calls { person, resource, tool, .. } = self.calls;
        // Only the rule's lists are needed, so skip parsing its expressions.
        let can_parse = false;
        let compiled = CompiledRule::new(policy, index, rule, can_parse);
        let agents = AgentLists::of(rule);
        let person = person.map(|person| self.state.facts_of(person));

        // A budget that covers all token requests is not listed under any one resource.
        let is_about_resources =
            rule.tools.is_some() || rule.resources.is_some() || rule.target_services.is_some();

        (self.agents.is_empty() || self.agents.iter().any(|agent| agents.matches(agent)))
            && person.is_none_or(|person| compiled.may_select_person(Some(&person)))
            && resource
                .is_none_or(|resource| is_about_resources && compiled.selects_resource(resource))
            && tool.is_none_or(|tool| compiled.selects_call_of(tool, resource))
    }

    /// Returns whether some of the calls may be charged to this counter of a selected budget.
    pub fn is_charged(&self, per: Per, counter: &Counted) -> bool {
        if self.calls.agent.is_none() && self.calls.person.is_none() {
            return true;
        }

        match counter {
            // A per-person budget falls back to the agent only if there is no person.
            Counted::Agent(_) if per == Per::Person && self.calls.person.is_some() => false,
            Counted::Agent(id) => self.agents.iter().any(|agent| agent.id == *id),
            Counted::Owner(owner) => self.agents.iter().any(|agent| agent.owner == *owner),
            Counted::Person(id) => self.people.contains(id),
            Counted::Organization => true,
        }
    }

    /// Returns the counter that the calls would be charged to, if it is the same for all of them.
    pub fn counter(&self, per: Per) -> Option<Counted> {
        let Calls { agent, person, .. } = self.calls;
        match per {
            Per::Agent => agent.map(|agent| Counted::Agent(agent.id)),
            Per::Owner => agent.map(|agent| Counted::Owner(agent.owner.clone())),
            Per::Person => person.map(|person| Counted::Person(person.id)),
            Per::Organization => Some(Counted::Organization),
        }
    }
}
