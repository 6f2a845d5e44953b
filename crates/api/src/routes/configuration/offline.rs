//! Applies a configuration to an empty state, for `authrai check`.
//!
//! The files may refer to objects that exist only in the real environment. A missing agent is
//! replaced with a placeholder, called a stand-in. If the files define no resources, rules that
//! name a resource are left unchecked.

use std::collections::{BTreeMap, BTreeSet};

use authrai_api_base::{
    extract::fields,
    problem::{ApiResult, Problem},
};
use authrai_api_types::{
    agent,
    configuration::{Configuration, plan::PlanWarning},
    policy::references::{NamedResource, ResourceNames},
};
use authrai_core::{
    State,
    agent::CreateAgent,
    id::{AgentId, PolicyId, ResourceId},
    spelling::current::folded_name,
};
use authrai_node::actors::Sandbox;
use authrai_policy::{Known, Subject};
use authrai_text::{spelling::nearest, untrusted::quoted};
use serde_json::{Value, json};

use super::{
    findings,
    matching::{Index, managed_agents},
    planner::Planner,
    policies,
    resources::Matched,
    sections,
};

/// The environment that a configuration describes.
pub struct Applied {
    pub state: State,
    pub warnings: Vec<PlanWarning>,
    /// The agents that the configuration defines, without stand-ins.
    pub agents: Index<AgentId>,
    /// The entry of each policy, such as `policies[2]`.
    pub policy_paths: BTreeMap<PolicyId, String>,
}

/// Adds the stand-in agents to a new `sandbox`, and plans `configuration` against its state.
///
/// # Errors
///
/// The invalid fields, as `POST /v1/configuration/plan` reports them.
pub fn apply(sandbox: &mut Sandbox, mut configuration: Configuration) -> ApiResult<Applied> {
    let tenant = Sandbox::TENANT;
    let known = Known {
        agents: configuration.agents.is_some(),
        resources: configuration.resources.is_some(),
        people: false,
    };

    let mut remarks = add_stand_ins(sandbox, &configuration)?;
    if !known.resources {
        remarks.extend(unchecked_rules(&configuration));
    }

    let resources = configuration
        .resources
        .take()
        .map(|entries| Matched::offline(sandbox.state(), tenant, entries));
    let names = match &resources {
        Some(resources) => resources.names(),
        None => assumed_resources(sandbox, &configuration),
    };
    let policies = policies::check(&mut configuration, &names)?;

    // Use deterministic IDs. A rule's pattern can match an agent's ID, so a random ID could change
    // a test's outcome.
    assign_agent_ids(sandbox, &mut configuration);

    let mut planner = Planner::offline(sandbox.state(), tenant, Sandbox::URL.into());
    for (path, message) in remarks {
        planner.warn(path, message);
    }
    sections::plan(&mut planner, configuration, resources, policies, &names);
    findings::check_offline(&mut planner, known);
    let warnings = planner.conclude()?;

    let state = planner.state().clone();
    let defined = managed_agents(&state, tenant)
        .filter(|agent| planner.path_of(Subject::Agent(agent.id)).is_some())
        .map(|agent| (agent.id, Some(agent.name.as_str())));
    let agents = Index::new("name", defined);

    let policy_paths = state
        .policies
        .list(&tenant)
        .filter_map(|policy| {
            Some((policy.id, planner.path_of(Subject::Policy(policy.id))?.to_owned()))
        })
        .collect();
    Ok(Applied { state, warnings, agents, policy_paths })
}

/// Creates an agent from the body of `POST /v1/agents`, with `id` or else a new one.
///
/// # Errors
///
/// If the body is invalid.
pub fn create_agent(sandbox: &mut Sandbox, body: Value, id: Option<AgentId>) -> ApiResult<AgentId> {
    let body: agent::CreateAgent = fields::read(body).map_err(Problem::invalid)?;
    let (create, _secret) = body.into_new(Sandbox::TENANT).into_command();

    let id = id.unwrap_or_else(|| AgentId::from_ulid(sandbox.next_id()));
    sandbox.run(Sandbox::ADMINISTRATOR, None, CreateAgent { id, ..create })?;
    Ok(id)
}

/// Assigns an ID to each entry without one. Skips duplicate names, which the planner must reject.
fn assign_agent_ids(sandbox: &mut Sandbox, configuration: &mut Configuration) {
    let entries = configuration.agents.iter_mut().flatten();
    let mut by_name: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (agent, extra) in entries.filter(|(_, extra)| extra.id.is_none()) {
        by_name.entry(&agent.name).or_default().push(extra);
    }

    for entries in by_name.values_mut() {
        if let [only] = entries.as_mut_slice() {
            only.id = Some(AgentId::from_ulid(sandbox.next_id()));
        }
    }
}

/// Creates the agents that resources and identities refer to but `agents` does not list. If that
/// section exists, returns a path and a warning for each.
fn add_stand_ins(
    sandbox: &mut Sandbox,
    configuration: &Configuration,
) -> ApiResult<Vec<(String, String)>> {
    let mut existing = BTreeSet::new();
    for (agent, extra) in configuration.agents.iter().flatten() {
        existing.insert(agent.name.clone());
        existing.extend(extra.id.map(|id| id.to_string()));
    }

    let mut warnings = Vec::new();
    for (path, reference) in agent_references(configuration) {
        if !existing.insert(reference.clone()) {
            continue;
        }

        let body = json!({"name": reference, "owner": "(unknown)"});
        create_agent(sandbox, body, reference.parse().ok())?;

        if let Some(agents) = &configuration.agents {
            let advice = match nearest(&reference, agents.iter().map(|(agent, _)| &*agent.name)) {
                Some(name) => format!("Did you mean {}?", quoted(name)),
                None => "Add it, unless it is managed elsewhere.".to_owned(),
            };
            warnings.push((path, format!("{} is not in `agents`. {advice}", quoted(&reference))));
        }
    }
    Ok(warnings)
}

/// Returns the path and the value of each field that must name an existing agent.
fn agent_references(configuration: &Configuration) -> Vec<(String, String)> {
    let mut references = Vec::new();
    for (index, (resource, extra)) in configuration.resources.iter().flatten().enumerate() {
        if let Some(agent) = &extra.agent {
            references.push((format!("resources[{index}].agent"), agent.clone()));
        } else if let Some(id) = resource.agent_id {
            references.push((format!("resources[{index}].agent_id"), id.to_string()));
        }
    }

    for (index, (_, issuer)) in configuration.trusted_issuers.iter().flatten().enumerate() {
        for (position, identity) in issuer.identities.iter().flatten().enumerate() {
            let path = format!("trusted_issuers[{index}].identities[{position}].agent");
            references.push((path, identity.agent.clone()));
        }
    }
    references
}

/// Returns a path and a warning for each rule that names a resource or a tool.
fn unchecked_rules(configuration: &Configuration) -> Vec<(String, String)> {
    let message = "The resources, tools and arguments that this rule names are unchecked, because \
                   the files define no resources. Add them, or run `authrai plan`.";

    let mut warnings = Vec::new();
    for (index, (policy, _)) in configuration.policies.iter().flatten().enumerate() {
        for (position, rule) in policy.rules.iter().enumerate() {
            if rule.resources.is_some() || rule.tools.is_some() {
                warnings.push((format!("policies[{index}].rules[{position}]"), message.to_owned()));
            }
        }
    }
    warnings
}

/// Assumes that every valid resource name in a rule or a webhook exists.
fn assumed_resources(sandbox: &mut Sandbox, configuration: &Configuration) -> ResourceNames {
    let rules = configuration.policies.iter().flatten().flat_map(|(policy, _)| &policy.rules);
    let of_rules = rules.flat_map(|rule| rule.resources.iter().flatten());
    let webhooks = configuration.webhooks.iter().flatten();
    let names = of_rules.chain(webhooks.flat_map(|webhook| webhook.resources.iter().flatten()));
    let possible = names.filter(|name| folded_name(name) != "any" && !name.contains("://"));

    ResourceNames::configured(possible.map(|name| NamedResource {
        id: ResourceId::from_ulid(sandbox.next_id()),
        name: name.clone(),
        identifier: String::new(),
    }))
}
