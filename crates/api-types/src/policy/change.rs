//! DTOs for the policy changes that a simulation or a replay assumes.

use authrai_api_base::extract::{Checked, Fields, FromFields, fields, rules};
use authrai_core::{
    State,
    id::{PolicyId, Tenant},
    limits,
    policy::{self, DeletePolicy, PolicyCommand},
};
use authrai_policy::RuleError;
use serde_json::Value;
use utoipa::ToSchema;

use super::{CreatePolicy, PatchPolicy, Rule};
use crate::schema;

/// A change to one policy.
#[derive(Debug, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum PolicyChange {
    /// Creates a policy.
    Create {
        /// The same fields as in `POST /v1/policies`.
        policy: CreatePolicy,
    },
    /// Updates a policy's fields.
    Update {
        /// The ID of the policy to change.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
        /// The fields to change.
        policy: PatchPolicy,
    },
    /// Deletes a policy and all its rules.
    Delete {
        /// The ID of the policy to change.
        #[schema(value_type = schema::PolicyId)]
        id: PolicyId,
    },
}

impl FromFields for PolicyChange {
    fn read(fields: &mut Fields) -> Option<Self> {
        let actions = rules::one_of(["create", "update", "delete"], |word| word);
        let Some(action) = fields.required("action", actions) else {
            // The other fields depend on the action, so do not report them as missing or unknown.
            fields.optional("id", Ok);
            fields.optional("policy", Ok);
            return None;
        };

        if action == "create" {
            let policy = fields.required("policy", fields::object::<CreatePolicy>)?;
            return Some(Self::Create { policy });
        }

        let id =
            fields.required("id", rules::parsed("a policy ID (pol_ followed by 26 characters)"));
        if action == "delete" {
            return Some(Self::Delete { id: id? });
        }

        let policy = fields.required("policy", fields::object::<PatchPolicy>)?;
        Some(Self::Update { id: id?, policy })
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

    /// Validates the change at `index`. Errors have paths like
    /// `changes[2].policy.rules[0].effect`.
    pub fn check(
        self,
        state: &State,
        tenant: Tenant,
        index: usize,
        new_id: impl FnOnce() -> PolicyId,
    ) -> Result<policy::PolicyChange, Vec<RuleError>> {
        let (command, revision) = match self {
            Self::Create { policy } => {
                (policy.check(state, tenant, new_id()).map(PolicyCommand::Create), None)
            }
            Self::Update { id, policy } => {
                (policy.check(state, tenant, id).map(PolicyCommand::Update), policy.revision)
            }
            Self::Delete { id } => (Ok(PolicyCommand::Delete(DeletePolicy(id))), None),
        };

        match command {
            Ok(command) => Ok(policy::PolicyChange { command, revision }),
            Err(mut errors) => {
                for error in &mut errors {
                    error.field = format!("changes[{index}].policy.{}", error.field);
                }
                Err(errors)
            }
        }
    }
}

/// Validates a list of changes.
pub(crate) fn changes(value: Value) -> Checked<Vec<PolicyChange>> {
    rules::array(0..=limits::POLICY_CHANGES_MAX, fields::object)(value)
}
