//! Reports a plan's changes to objects that were last changed by hand.

use std::collections::{BTreeMap, BTreeSet};

use authrai_api_base::problem::{ApiResult, FieldError, Problem};
use authrai_api_types::configuration::{
    Section,
    plan::{PlanConflict, PlannedAction, PlannedChange},
};
use authrai_core::{
    limits,
    mark::{ConfigObject, Conflict, Mark, ObjectKind},
};
use authrai_text::untrusted::quoted;

/// A plan's conflicts, split by whether the request's `overwrite` names their objects.
#[derive(Default)]
pub(super) struct Conflicts {
    pub(super) open: Vec<PlanConflict>,
    pub(super) overwritten: BTreeSet<Mark>,
    /// The entries of `overwrite` that name no conflict.
    pub(super) unused_names: BTreeSet<String>,
}

impl Conflicts {
    /// Splits the `detected` conflicts. `paths` maps each object's ID to its entry's path.
    pub(super) fn new(
        detected: &[Conflict],
        overwrite: &BTreeSet<String>,
        paths: &BTreeMap<String, String>,
        changes: &[PlannedChange],
    ) -> Self {
        let changes: BTreeMap<_, _> = changes
            .iter()
            .map(|change| (change.id.as_deref().unwrap_or(Section::Settings.as_str()), change))
            .collect();

        let mut conflicts = Self { unused_names: overwrite.clone(), ..Self::default() };
        let mut reported = BTreeSet::new();
        for Conflict { object, marks } in detected {
            let ConfigObject { kind, id, name, .. } = object;
            if let Some(key) = [id, name].into_iter().find(|key| overwrite.contains(*key)) {
                conflicts.unused_names.remove(key);
                conflicts.overwritten.extend(marks);
            } else if conflicts.open.len() < limits::CHANGES_MAX && reported.insert(id) {
                conflicts.open.push(PlanConflict {
                    name: name.clone(),
                    path: paths.get(id).map_or(section(*kind).as_str(), String::as_str).to_owned(),
                    message: describe(object, changes.get(id.as_str()).copied()),
                });
            }
        }
        conflicts
    }
}

fn describe(object: &ConfigObject, change: Option<&PlannedChange>) -> String {
    let subject = format!("{} {}", object.kind.as_str(), quoted(&object.name));
    // A plan lists the changes to an issuer's identities separately.
    let Some(change) = change else {
        return format!("{subject}: last changed by hand, and applying would change identities");
    };

    match change.action {
        PlannedAction::Create => {
            format!("{subject}: removed or renamed by hand, and applying would create it again")
        }
        PlannedAction::Update => {
            let fields: Vec<_> = change.fields.iter().map(|field| field.field.as_str()).collect();
            let fields = fields.join(", ");
            format!("{subject}: last changed by hand, and applying would change {fields}")
        }
        PlannedAction::Delete => {
            format!("{subject}: last changed by hand, and applying would delete it")
        }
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
