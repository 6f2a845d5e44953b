//! DTOs for changing several policies in one request.

use authrai_core::{
    State,
    id::{PolicyId, Tenant},
    limits,
    policy::{self, DeletePolicy, PolicyCommand},
    reply::PoliciesApplied,
};
use authrai_http::extract::{Checked, Fields, FromFields, fields, request_body, rules};
use authrai_policy::{Checker, RuleError};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{CreatePolicy, PatchPolicy, Rule, warning::PolicyWarning};
use crate::api::wire::schema;

/// A change to one policy.
#[derive(Debug, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum PolicyChange {
    /// Creates a policy. Its ID is returned in the response.
    Create {
        /// The same fields as in `POST /v1/policies`.
        policy: CreatePolicy,
    },
    /// Updates a policy's fields.
    Update {
        /// The ID of the policy to change.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
        /// The policy's `revision` when you read it. The request fails if it has changed since.
        revision: Option<schema::Revision>,
        /// The fields to change.
        policy: PatchPolicy,
    },
    /// Deletes a policy and all its rules.
    Delete {
        /// The ID of the policy to change.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
        /// The policy's `revision` when you read it. The request fails if it has changed since.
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
            // The other fields depend on the action, so do not report them as missing or unknown.
            fields.optional("id", Ok);
            fields.optional("policy", Ok);
            return None;
        };
        let id =
            fields.required("id", rules::parsed("a policy ID (pol_ followed by 26 characters)"));
        if action == "delete" {
            return Some(Self::Delete { id: id?, revision });
        }
        let policy = fields.required("policy", fields::object::<PatchPolicy>)?;
        Some(Self::Update { id: id?, revision, policy })
    }
}

impl PolicyChange {
    /// Returns the new rules.
    pub fn rules(&self) -> &[Rule] {
        match self {
            Self::Create { policy } => &policy.rules,
            Self::Update { policy, .. } => policy.rules.as_deref().unwrap_or_default(),
            Self::Delete { .. } => &[],
        }
    }

    /// Validates the change at index `place`. Errors have paths like
    /// `changes[2].policy.rules[0].effect`.
    pub fn check(
        self,
        state: &State,
        tenant: Tenant,
        place: usize,
        new_id: impl FnOnce() -> PolicyId,
    ) -> Result<policy::PolicyChange, Vec<RuleError>> {
        let (command, revision) = match self {
            Self::Create { policy } => {
                (policy.check(state, tenant, new_id()).map(PolicyCommand::Create), None)
            }
            Self::Update { id, revision, policy } => {
                (policy.check(state, tenant, id).map(PolicyCommand::Update), revision)
            }
            Self::Delete { id, revision } => {
                (Ok(PolicyCommand::Delete(DeletePolicy(id))), revision)
            }
        };
        let with_place = |RuleError { field, message }| RuleError {
            field: format!("changes[{place}].policy.{field}"),
            message,
        };
        let command =
            command.map_err(|faults| faults.into_iter().map(with_place).collect::<Vec<_>>())?;
        Ok(policy::PolicyChange { command, revision: revision.map(|revision| revision.0) })
    }
}

/// Validates a list of changes.
pub(crate) fn changes(value: Value) -> Checked<Vec<PolicyChange>> {
    rules::array(0..=limits::POLICY_CHANGES_MAX, fields::object)(value)
}

request_body! {
    /// Policy changes to apply atomically.
    pub struct ApplyPolicies {
        /// The changes, at most one per policy. Their order does not matter.
        #[schema(max_items = 1000)]
        required changes: Vec<PolicyChange> as Vec<PolicyChange> = changes,
        /// Whether to validate the changes without applying them. Defaults to false.
        optional dry_run: bool,
    }
}

/// The result of one change.
#[derive(Debug, Serialize, ToSchema)]
pub struct AppliedChange {
    /// The policy's ID. The ID that a dry run shows for a new policy is never used.
    pub id: schema::PolicyId,
    /// The policy's revision after the change, or null if it was deleted.
    #[schema(required)]
    pub revision: Option<schema::Revision>,
}

/// The result of applying policy changes.
#[derive(Debug, Serialize, ToSchema)]
pub struct AppliedChanges {
    /// Whether the changes were only validated.
    pub dry_run: bool,
    /// The result of each change, in request order.
    pub changes: Vec<AppliedChange>,
    /// The first 1,000 warnings about the created and updated policies. Null if the node was too busy to check.
    #[schema(required)]
    pub warnings: Option<Vec<PolicyWarning>>,
}

impl AppliedChanges {
    /// Converts the core's reply.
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

/// Returns the warnings about the policies that `changes` create or update. `state` need not
/// include the changes.
pub fn lint(
    state: &State,
    tenant: Tenant,
    changes: &policy::ApplyPolicies,
    applied: &PoliciesApplied,
) -> Vec<PolicyWarning> {
    let mut checker = Checker::new(state, tenant);
    // Take the IDs from the reply, since a replayed request has those of the original.
    let per_policy = changes.0.iter().zip(&applied.0).filter_map(|(change, (id, _))| {
        let old = state.policies.find(tenant, *id);
        let (name, rules) = match &change.command {
            PolicyCommand::Create(new) => (Some(&new.name), Some(&new.rules)),
            PolicyCommand::Update(new) => (new.name.as_ref(), new.rules.as_ref()),
            PolicyCommand::Delete(_) => return None,
        };
        let name = name.or(old.map(|it| &it.name)).map(String::as_str);
        let rules = rules.map(|it| &it.rules).or(old.map(|it| &it.rules))?;
        let policy = policy::Policy {
            id: *id,
            tenant,
            name: name?.to_owned(),
            description: None,
            priority: old.map_or(limits::PRIORITY_DEFAULT, |old| old.priority),
            rules: rules.clone(),
            steps: 0,
            is_active: true,
            created_at: 0,
            updated_at: 0,
            revision: 0,
        };
        let findings = checker.policy(&policy).into_iter();
        Some(findings.filter_map(move |finding| PolicyWarning::new(finding, name)))
    });
    per_policy.flatten().take(limits::POLICY_CHANGES_MAX).collect()
}
