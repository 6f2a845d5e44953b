//! DTOs of several changes of policies in one request.

use authrai_core::{
    State,
    id::{PolicyId, Tenant},
    limits,
    policy::{self, ChangeOfPolicy, DeletePolicy},
    reply::PoliciesApplied,
};
use authrai_policy::{FieldFault, Linter, RuleDraft};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{CreatePolicy, PatchPolicy, warning::PolicyWarning};
use crate::api::{
    extract::{Checked, Fields, FromFields, fields, request_body, rules},
    wire::schema,
};

/// A change of one policy.
#[derive(Debug, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum PolicyChange {
    /// Adds a policy, whose id is in the answer.
    Create {
        /// The same fields as in `POST /v1/policies`.
        policy: CreatePolicy,
    },
    /// Changes the fields of a policy.
    Update {
        /// The existing policy to which the action applies.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
        /// The `revision` of the policy when you read it. If it has another one now, the request
        /// fails.
        revision: Option<schema::Revision>,
        /// The fields to change.
        policy: PatchPolicy,
    },
    /// Removes a policy with all its rules.
    Delete {
        /// The existing policy to which the action applies.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
        /// The `revision` of the policy when you read it. If it has another one now, the request
        /// fails.
        revision: Option<schema::Revision>,
    },
}

impl FromFields for PolicyChange {
    fn read(fields: &mut Fields) -> Option<Self> {
        let actions = rules::one_of(["create", "update", "delete"], |word| word);
        let action = fields.required("action", actions);
        if action == Some("create") {
            let policy = fields.required("policy", fields::object::<CreatePolicy>)?;
            return Some(Self::Create { policy });
        }
        let revisions = rules::integer(1..=limits::JSON_INTEGER_MAX, "");
        let revision = fields.optional("revision", revisions).map(schema::Revision);
        let Some(action) = action else {
            // The other fields depend on the action, so they are neither missing nor unknown.
            fields.optional("id", Ok);
            fields.optional("policy", Ok);
            return None;
        };
        let id = fields.required("id", rules::parsed("a policy's id, pol_ and 26 characters"));
        if action == "delete" {
            return Some(Self::Delete { id: id?, revision });
        }
        let policy = fields.required("policy", fields::object::<PatchPolicy>)?;
        Some(Self::Update { id: id?, revision, policy })
    }
}

impl PolicyChange {
    /// Returns the new rules.
    pub fn rules(&self) -> &[RuleDraft] {
        match self {
            Self::Create { policy } => &policy.rules,
            Self::Update { policy, .. } => policy.rules.as_deref().unwrap_or_default(),
            Self::Delete { .. } => &[],
        }
    }

    /// Checks the change at this place of its request. A fault is named like
    /// `changes[2].policy.rules[0].effect`.
    pub fn check(
        self,
        state: &State,
        tenant: Tenant,
        place: usize,
    ) -> Result<policy::PolicyChange, Vec<FieldFault>> {
        let (command, revision) = match self {
            Self::Create { policy } => {
                (policy.check(state, tenant).map(ChangeOfPolicy::Create), None)
            }
            Self::Update { id, revision, policy } => {
                (policy.check(state, tenant, id).map(ChangeOfPolicy::Update), revision)
            }
            Self::Delete { id, revision } => {
                (Ok(ChangeOfPolicy::Delete(DeletePolicy(id))), revision)
            }
        };
        let with_place = |FieldFault { field, message }| FieldFault {
            field: format!("changes[{place}].policy.{field}"),
            message,
        };
        let command =
            command.map_err(|faults| faults.into_iter().map(with_place).collect::<Vec<_>>())?;
        Ok(policy::PolicyChange { command, revision: revision.map(|revision| revision.0) })
    }
}

/// The rule for a list of changes.
pub(crate) fn changes(value: Value) -> Checked<Vec<PolicyChange>> {
    rules::array(0..=limits::POLICY_CHANGES_MAX, fields::object)(value)
}

request_body! {
    /// Changes of policies that take effect together.
    pub struct ApplyPolicies {
        /// The changes, each of another policy. Their order does not matter.
        #[schema(max_items = 1000)]
        required changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
        /// Whether to check the changes without making them. Defaults to false.
        optional dry_run: bool,
    }
}

/// The policy of a change.
#[derive(Debug, Serialize, ToSchema)]
pub struct AppliedChange {
    /// The id of the policy. The id that a dry run shows for a new policy is never used.
    pub id: schema::PolicyId,
    /// The revision of the policy after the change, or null if it is deleted.
    #[schema(required)]
    pub revision: Option<schema::Revision>,
}

/// The result of changes of policies.
#[derive(Debug, Serialize, ToSchema)]
pub struct AppliedChanges {
    /// Whether the changes were only checked.
    pub dry_run: bool,
    /// The result of each change, in the order of the request.
    pub changes: Vec<AppliedChange>,
    /// The first 1,000 warnings about the created and updated policies. Null if the node was too busy to check.
    #[schema(required)]
    pub warnings: Option<Vec<PolicyWarning>>,
}

impl AppliedChanges {
    /// Converts the reply of the core.
    pub fn new(
        applied: PoliciesApplied,
        dry_run: bool,
        warnings: Option<Vec<PolicyWarning>>,
    ) -> Self {
        let changes = applied.0.into_iter().map(|(id, revision)| AppliedChange {
            id: schema::PolicyId(id.to_string()),
            revision: revision.map(schema::Revision),
        });
        Self { dry_run, changes: changes.collect(), warnings }
    }
}

/// Returns the warnings about the policies that `changes` create or update. `state` need not include the changes.
pub fn lint(
    state: &State,
    tenant: Tenant,
    changes: &policy::ApplyPolicies,
    applied: &PoliciesApplied,
) -> Vec<PolicyWarning> {
    let mut linter = Linter::new(state, tenant);
    // A replayed request has the ids of the first one, so they come from the reply.
    let per_policy = changes.0.iter().zip(&applied.0).filter_map(|(change, (id, _))| {
        let old = state.policies.find(tenant, *id);
        let (name, rules) = match &change.command {
            ChangeOfPolicy::Create(new) => (Some(&new.name), Some(&new.rules)),
            ChangeOfPolicy::Update(new) => (new.name.as_ref(), new.rules.as_ref()),
            ChangeOfPolicy::Delete(_) => return None,
        };
        let name = name.or(old.map(|it| &it.name)).map(String::as_str);
        let rules = rules.map(|it| &it.rules).or(old.map(|it| &it.rules))?;
        Some(linter.check(*id, rules).into_iter().map(move |it| PolicyWarning::new(it, name)))
    });
    per_policy.flatten().take(limits::POLICY_CHANGES_MAX).collect()
}
