//! Plans the `policies` section. All of its changes are one command.

use authrai_core::{
    State,
    change_set::Change,
    id::{AgentId, PolicyId},
    limits,
    policy::{
        self, ApplyPolicies, CheckedRules, DeletePolicy, Policy, PolicyChange, PolicyCommand,
        UpdatePolicy,
    },
};
use authrai_http::problem::{ApiResult, FieldError, Problem};
use authrai_node::actors::CheckError;
use authrai_sys::mint;
use authrai_wire::{
    configuration::{Configuration, ConfiguredPolicy, plan::ConfiguredKind},
    policy::{CreatePolicy, drafts, references::ResourceNames},
};
use serde_json::json;

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject, errors_at, invalid},
};

/// An entry with valid rules: its `id`, and the command that would create it.
pub(super) type Entry = (Option<PolicyId>, policy::CreatePolicy);

/// Takes the policies out of `configuration` and validates their rules.
pub(super) fn check(
    configuration: &mut Configuration,
    resources: &ResourceNames,
) -> ApiResult<Option<Vec<Entry>>> {
    let Some(entries) = configuration.policies.take() else { return Ok(None) };

    let mut checked = Vec::new();
    let mut errors = Vec::new();
    for (place, (policy, extra)) in entries.iter().enumerate() {
        match drafts(&policy.rules, resources).and_then(|rules| authrai_policy::check(&rules)) {
            Ok(rules) => checked.push(entry(policy, extra, rules)),
            Err(invalid) => {
                let problem = CheckError::FieldErrors(invalid).into();
                errors.extend(errors_at(&format!("policies[{place}]"), problem));
            }
        }
    }

    errors.truncate(limits::FIELD_ERRORS_MAX);
    if errors.is_empty() { Ok(Some(checked)) } else { Err(Problem::invalid(errors)) }
}

/// A policy's ID sets its age, and thus the order of rules. So an offline plan keeps the given one.
fn entry(policy: &CreatePolicy, extra: &ConfiguredPolicy, rules: CheckedRules) -> Entry {
    let id = extra.id.unwrap_or_else(|| PolicyId::from_ulid(mint::ulid()));
    (extra.id, policy.to_command(id, rules))
}

pub(super) fn plan(planner: &mut Planner, entries: Vec<Entry>) {
    let (before, tenant, agents) = (planner.before.clone(), planner.tenant, planner.agents());
    let existing = before.policies.list(&tenant).map(|it| (it.id, Some(it.name.as_str())));
    let keys: Vec<_> = entries.iter().map(|(id, it)| (*id, Some(it.name.as_str()))).collect();
    let (matches, unlisted) = planner.assign(&Index::new("name", existing), &keys);
    let deleted = planner.pruned(unlisted).into_iter().filter_map(|id| before.policies.get(&id));
    let deleted = deleted.map(|old| {
        ("policies".to_owned(), old.id, based_on(old, PolicyCommand::Delete(DeletePolicy(old.id))))
    });
    let mut changes: Vec<_> = deleted.collect();
    planner.each(
        "policies",
        entries.into_iter().zip(matches),
        |planner, path, ((_, new), found)| {
            let old = found.map_err(invalid)?.and_then(|id| before.policies.get(&id));
            let id = old.map_or(new.id, |it| it.id);
            if old.is_none_or(|old| old.rules != new.rules.rules) {
                check_agent_names(&agents, &new.rules)?;
            } else if let Err(problem) = check_agent_names(&agents, &new.rules) {
                // The rules are stored already, and an export must stay valid.
                for FieldError { field, message } in problem.errors {
                    planner.warn(format!("{path}.{field}"), message + ".");
                }
            }
            let change = match old {
                Some(old) => update(old, new),
                None => Some(PolicyChange { command: PolicyCommand::Create(new), revision: None }),
            };
            changes.extend(change.map(|change| (path.to_owned(), id, change)));
            planner.locate(&id, path);
            Ok(())
        },
    );
    apply(planner, changes);
}

/// Rejects rules that name an ambiguous agent.
fn check_agent_names(agents: &Index<AgentId>, checked: &CheckedRules) -> ApiResult<()> {
    for (index, rule) in checked.rules.iter().enumerate() {
        for (place, name) in rule.agents.iter().flatten().enumerate() {
            let field = || format!("rules[{index}].agents[{place}]");
            agents.check_unambiguous(name).map_err(|why| Problem::invalid_field(field(), why))?;
        }
    }
    Ok(())
}

fn based_on(old: &Policy, command: PolicyCommand) -> PolicyChange {
    PolicyChange { command, revision: Some(old.revision) }
}

/// Returns the change from `old` to `new`, unless they are equal.
fn update(old: &Policy, new: policy::CreatePolicy) -> Option<PolicyChange> {
    let is_same = (&old.name, &old.description, old.priority, old.is_active, &old.rules)
        == (&new.name, &new.description, new.priority, new.is_active, &new.rules.rules);
    let update = UpdatePolicy {
        id: old.id,
        name: Some(new.name),
        description: Some(new.description),
        priority: Some(new.priority),
        rules: Some(new.rules).filter(|it| it.rules != old.rules),
        is_active: Some(new.is_active),
    };
    (!is_same).then(|| based_on(old, PolicyCommand::Update(update)))
}

/// Rehearses the changes, each with its path and policy, and records them.
fn apply(planner: &mut Planner, changes: Vec<(String, PolicyId, PolicyChange)>) {
    let (places, changes): (Vec<_>, Vec<_>) =
        changes.into_iter().map(|(path, id, it)| ((path, id), it)).unzip();
    if let Err(mut problem) =
        planner.rehearse(Phase::Switch, Change::ApplyPolicies(ApplyPolicies(changes)))
    {
        // The core names a field as `changes[2].policy.name`.
        let located = problem.errors.first().and_then(|FieldError { field, .. }| {
            let (place, field) = field.strip_prefix("changes[")?.split_once("].policy.")?;
            Some((places.get(place.parse::<usize>().ok()?)?.0.as_str(), field.to_owned()))
        });
        let path = located.map_or("policies", |(path, field)| {
            problem.errors[0].field = field;
            path
        });
        return planner.fail(path, problem);
    }
    if planner.is_offline() {
        return;
    }

    for (path, id) in &places {
        let [old, new] =
            [&planner.before, planner.state()].map(|state| state.policies.get(id).cloned());
        let Some(name) = new.as_ref().or(old.as_ref()).map(|it| &it.name) else { continue };
        // A replay resolves names in the current state, which may differ. An empty one yields IDs.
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
