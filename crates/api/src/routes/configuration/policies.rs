//! Plans the `policies` section. All of its changes are one command.

use authrai_api_base::problem::{ApiResult, FieldError, Problem};
use authrai_api_types::{
    configuration::{Configuration, ConfiguredPolicy, plan::ConfiguredKind},
    policy::{CreatePolicy, drafts, references::ResourceNames},
};
use authrai_core::{
    State,
    change_set::Change,
    id::{AgentId, PolicyId},
    limits,
    mark::ConfigObject,
    policy::{
        self, ApplyPolicies, CheckedRules, DeletePolicy, Policy, PolicyChange, PolicyCommand,
        UpdatePolicy,
    },
};
use authrai_node::actors::CheckError;
use authrai_sys::mint;
use serde_json::json;

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject, errors_at, invalid},
};

/// An entry with valid rules: its `id`, and the command that would create it.
pub(super) type Entry = (Option<PolicyId>, policy::CreatePolicy);

/// The policy that a change applies to, and its path in the configuration.
struct Target {
    path: String,
    id: PolicyId,
}

/// Takes the policies out of `configuration` and validates their rules.
pub(super) fn check(
    configuration: &mut Configuration,
    resources: &ResourceNames,
) -> ApiResult<Option<Vec<Entry>>> {
    let Some(entries) = configuration.policies.take() else { return Ok(None) };

    let mut checked = Vec::new();
    let mut errors = Vec::new();
    for (index, (policy, extra)) in entries.iter().enumerate() {
        match drafts(&policy.rules, resources).and_then(|rules| authrai_policy::check(&rules)) {
            Ok(rules) => checked.push(entry(policy, extra, rules)),
            Err(invalid) => {
                let problem = CheckError::FieldErrors(invalid).into();
                errors.extend(errors_at(&format!("policies[{index}]"), problem));
            }
        }
    }

    errors.truncate(limits::FIELD_ERRORS_MAX);
    if errors.is_empty() { Ok(Some(checked)) } else { Err(Problem::invalid(errors)) }
}

/// Builds an [`Entry`]. The command keeps the configured ID, which matters for offline plans
/// because IDs determine the order of policies.
fn entry(policy: &CreatePolicy, extra: &ConfiguredPolicy, rules: CheckedRules) -> Entry {
    let id = extra.id.unwrap_or_else(|| PolicyId::from_ulid(mint::ulid()));
    (extra.id, policy.to_command(id, rules))
}

pub(super) fn plan(planner: &mut Planner, entries: Vec<Entry>) {
    let before = planner.before.clone();
    let tenant = planner.tenant;
    let agents = planner.agents();
    let existing =
        before.policies.list(&tenant).map(|policy| (policy.id, Some(policy.name.as_str())));
    let keys: Vec<_> =
        entries.iter().map(|(id, policy)| (*id, Some(policy.name.as_str()))).collect();
    let (matches, unlisted) = planner.assign(&Index::new("name", existing), &keys);

    let mut changes = Vec::new();
    for old in planner.pruned(unlisted).iter().filter_map(|id| before.policies.get(id)) {
        let target = Target { path: "policies".to_owned(), id: old.id };
        changes.push((target, based_on(old, PolicyCommand::Delete(DeletePolicy(old.id)))));
    }

    planner.each(
        "policies",
        entries.into_iter().zip(matches),
        |planner, path, ((_, new), matched)| {
            let old = matched.map_err(invalid)?.and_then(|id| before.policies.get(&id));
            let id = old.map_or(new.id, |old| old.id);
            if old.is_none_or(|old| old.rules != new.rules.rules) {
                check_agent_names(&agents, &new.rules)?;
            } else if let Err(problem) = check_agent_names(&agents, &new.rules) {
                // Only warn, because these rules are already stored, and applying an unchanged
                // export must succeed.
                for FieldError { field, message } in problem.errors {
                    planner.warn(format!("{path}.{field}"), message + ".");
                }
            }

            let change = match old {
                Some(old) => {
                    planner.adopt(path, &ConfigObject::policy(old));
                    update(old, new)
                }
                None => Some(PolicyChange { command: PolicyCommand::Create(new), revision: None }),
            };
            if let Some(change) = change {
                changes.push((Target { path: path.to_owned(), id }, change));
            }
            planner.locate(&id, path);
            Ok(())
        },
    );

    apply(planner, changes);
}

/// Rejects rules that name an ambiguous agent.
fn check_agent_names(agents: &Index<AgentId>, checked: &CheckedRules) -> ApiResult<()> {
    for (index, rule) in checked.rules.iter().enumerate() {
        for (position, name) in rule.agents.iter().flatten().enumerate() {
            agents.check_unambiguous(name).map_err(|why| {
                Problem::invalid_field(format!("rules[{index}].agents[{position}]"), why)
            })?;
        }
    }
    Ok(())
}

fn based_on(old: &Policy, command: PolicyCommand) -> PolicyChange {
    PolicyChange { command, revision: Some(old.revision) }
}

/// Returns the change from `old` to `new`, unless they are equal.
fn update(old: &Policy, new: policy::CreatePolicy) -> Option<PolicyChange> {
    if old.name == new.name
        && old.description == new.description
        && old.priority == new.priority
        && old.is_active == new.is_active
        && old.rules == new.rules.rules
    {
        return None;
    }

    let update = UpdatePolicy {
        id: old.id,
        name: Some(new.name),
        description: Some(new.description),
        priority: Some(new.priority),
        rules: (new.rules.rules != old.rules).then_some(new.rules),
        is_active: Some(new.is_active),
    };
    Some(based_on(old, PolicyCommand::Update(update)))
}

/// Converts a field of the command, such as `changes[2].policy.name`, to an entry's path and a
/// field within that entry.
fn locate_field<'a>(field: &str, targets: &'a [Target]) -> Option<(&'a str, String)> {
    let (index, field) = field.strip_prefix("changes[")?.split_once("].policy.")?;
    let target = targets.get(index.parse::<usize>().ok()?)?;
    Some((&target.path, field.to_owned()))
}

/// Rehearses the changes as one command, and records them.
fn apply(planner: &mut Planner, changes: Vec<(Target, PolicyChange)>) {
    let (targets, changes): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
    let change = Change::ApplyPolicies(ApplyPolicies(changes));
    if let Err(mut problem) = planner.rehearse(Phase::Switch, change) {
        let mut path = "policies";
        if let Some(error) = problem.errors.first_mut()
            && let Some((entry_path, field)) = locate_field(&error.field, &targets)
        {
            path = entry_path;
            error.field = field;
        }
        planner.fail(path, problem);
        return;
    }
    if planner.is_offline() {
        return;
    }

    for Target { path, id } in &targets {
        let old = planner.before.policies.get(id).cloned();
        let new = planner.state().policies.get(id).cloned();
        let Some(name) = new.as_ref().or(old.as_ref()).map(|policy| &policy.name) else { continue };

        // Export against an empty state, so that rules refer to resources by ID. A replay could
        // resolve names differently.
        let policy = new.as_deref().map(|new| export::policy(&State::default(), new).fields);
        planner.policy_changes.push(match (&old, policy) {
            (None, policy) => json!({"action": "create", "policy": policy}),
            (Some(_), Some(policy)) => {
                json!({"action": "update", "id": id.to_string(), "policy": policy})
            }
            (Some(_), None) => json!({"action": "delete", "id": id.to_string()}),
        });

        let subject = Subject::new(ConfiguredKind::Policy, name, id, path);
        let old = old.as_deref().map(|old| export::policy(&planner.before, old));
        let new = new.as_deref().map(|new| export::policy(planner.state(), new));
        planner.record(subject, old, new);
    }
}
