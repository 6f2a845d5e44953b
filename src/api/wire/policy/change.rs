//! DTOs of several changes of policies in one request.

use authrai_core::{limits, reply::PoliciesApplied};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{CreatePolicy, PatchPolicy};
use crate::{
    api::{
        extract::{Checked, Fields, FromFields, fields, request_body, rules},
        wire::schema,
    },
    requests::ChangeDraft,
};

/// A change of one policy.
#[derive(ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
#[expect(dead_code, reason = "describes the object that ChangeDraft reads")]
pub enum PolicyChange {
    /// Adds a policy, whose id is in the answer.
    Create {
        /// The same fields as in `POST /v1/policies`.
        policy: CreatePolicy,
    },
    /// Changes the fields of a policy.
    Update {
        /// The existing policy to which the action applies.
        id: schema::PolicyId,
        /// The `revision` of the policy when you read it. If it has another one now, the request
        /// fails.
        revision: Option<schema::Revision>,
        /// The fields to change.
        policy: PatchPolicy,
    },
    /// Removes a policy with all its rules.
    Delete {
        /// The existing policy to which the action applies.
        id: schema::PolicyId,
        /// The `revision` of the policy when you read it. If it has another one now, the request
        /// fails.
        revision: Option<schema::Revision>,
    },
}

impl FromFields for ChangeDraft {
    fn read(fields: &mut Fields) -> Option<Self> {
        let actions = rules::one_of(["create", "update", "delete"], |word| word);
        let action = fields.required("action", actions);
        if action == Some("create") {
            let policy = fields.required("policy", fields::object::<CreatePolicy>)?;
            return Some(Self::Create(policy.into()));
        }
        let revision =
            fields.optional("revision", rules::integer(1..=limits::JSON_INTEGER_MAX, ""));
        let Some(action) = action else {
            // The other fields depend on the action, so they are neither missing nor unknown.
            fields.optional("id", Ok);
            fields.optional("policy", Ok);
            return None;
        };
        let id = fields.required("id", rules::parsed("a policy's id, pol_ and 26 characters"));
        if action == "delete" {
            return Some(Self::Delete(id?, revision));
        }
        let patch = fields.required("policy", fields::object::<PatchPolicy>)?;
        Some(Self::Update(id?, revision, patch.into()))
    }
}

/// The rule for a list of changes.
pub(crate) fn changes(value: Value) -> Checked<Vec<ChangeDraft>> {
    rules::array(0..=limits::POLICY_CHANGES_MAX, fields::object)(value)
}

request_body! {
    /// Changes of policies that take effect together.
    pub struct ApplyPolicies {
        /// The changes, each of another policy. Their order does not matter.
        #[schema(max_items = 1000)]
        required changes: Vec<ChangeDraft> as Vec<PolicyChange> = changes,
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
}

impl AppliedChanges {
    /// Converts the reply of the core.
    pub fn new(applied: PoliciesApplied, dry_run: bool) -> Self {
        let changes = applied.0.into_iter().map(|(id, revision)| AppliedChange {
            id: schema::PolicyId(id.to_string()),
            revision: revision.map(schema::Revision),
        });
        Self { dry_run, changes: changes.collect() }
    }
}
