//! Reports changes that would restore manually revoked access.

use std::collections::{BTreeMap, BTreeSet};

use authrai_api_base::problem::{ApiResult, FieldError, Problem};
use authrai_api_types::configuration::{Section, plan::PlanConflict};
use authrai_core::{
    limits,
    withdrawal::{Conflict, ObjectKey, ObjectKind},
};
use authrai_text::untrusted::quoted;

/// A plan's conflicts, split by whether the request's `overwrite` names their objects.
#[derive(Default)]
pub(super) struct Conflicts {
    pub(super) open: Vec<PlanConflict>,
    pub(super) overwritten: BTreeSet<ObjectKey>,
    /// The entries of `overwrite` that name no conflict.
    pub(super) unused_names: BTreeSet<String>,
}

impl Conflicts {
    /// Splits the `detected` conflicts. `paths` maps each object's ID to its entry's path.
    pub(super) fn new(
        detected: &[Conflict],
        overwrite: &BTreeSet<String>,
        paths: &BTreeMap<String, String>,
    ) -> Self {
        let mut conflicts = Self { unused_names: overwrite.clone(), ..Self::default() };
        for Conflict { object, name, id, effect } in detected {
            if let Some(key) = id.iter().chain([name]).find(|key| overwrite.contains(*key)) {
                conflicts.unused_names.remove(key);
                conflicts.overwritten.insert(*object);
                continue;
            }

            let path = id.as_ref().and_then(|id| paths.get(id));
            let kind = object.kind.as_str();
            let conflict = PlanConflict {
                name: name.clone(),
                path: path.map_or(section(object.kind).as_str(), String::as_str).to_owned(),
                message: format!("{kind} {}: applying would {effect}", quoted(name)),
            };
            if conflicts.open.len() < limits::CHANGES_MAX
                && conflicts.open.last() != Some(&conflict)
            {
                conflicts.open.push(conflict);
            }
        }
        conflicts
    }
}

const fn section(kind: ObjectKind) -> Section {
    match kind {
        ObjectKind::Settings => Section::Settings,
        ObjectKind::Agent => Section::Agents,
        ObjectKind::Resource => Section::Resources,
        ObjectKind::Policy => Section::Policies,
        ObjectKind::Webhook => Section::Webhooks,
        ObjectKind::TrustedIssuer => Section::TrustedIssuers,
    }
}

/// Rejects an apply that has open conflicts.
pub(super) fn check(open: &[PlanConflict]) -> ApiResult<()> {
    if open.is_empty() {
        return Ok(());
    }

    let errors = open.iter().take(limits::FIELD_ERRORS_MAX).map(|conflict| FieldError {
        field: format!("configuration.{}", conflict.path),
        message: format!(
            "conflicts with the {}. Update the configuration, or add this name to `overwrite`",
            conflict.message
        ),
    });
    Err(Problem::invalid(errors.collect()))
}
