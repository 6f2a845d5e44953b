//! DTOs for warnings about rules.

use authrai_policy::Finding;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{resource::Resource, schema};

/// A part of a rule that matches nothing known.
#[derive(Debug, Serialize, ToSchema)]
pub struct PolicyWarning {
    /// The ID of the policy that contains the rule.
    pub policy_id: schema::PolicyId,
    /// That policy's name, or null if the caller cannot read it.
    #[schema(required)]
    pub policy_name: Option<String>,
    /// The zero-based index of the rule in the policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// The path within the policy, such as `rules[2].agents[0]`.
    pub field: String,
    /// What is wrong, as a complete sentence.
    pub message: String,
}

impl PolicyWarning {
    /// Describes a finding about the policy with this name. Returns `None` if it concerns no rule.
    pub fn new(finding: Finding, policy_name: Option<&str>) -> Option<Self> {
        let at = finding.rule?;

        Some(Self {
            policy_id: schema::PolicyId(at.policy.to_string()),
            policy_name: policy_name.map(str::to_owned),
            rule: at.rule,
            field: finding.field,
            message: finding.message,
        })
    }
}

/// A resource after an update.
#[derive(Debug, Serialize, ToSchema)]
pub struct UpdatedResource {
    /// The standard resource fields.
    #[serde(flatten)]
    pub resource: Resource,
    /// Up to 20 rules that may no longer apply as they did before the update. Omitted if there are
    /// none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub warnings: Vec<PolicyWarning>,
}
