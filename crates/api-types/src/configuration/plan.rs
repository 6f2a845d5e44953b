//! The DTO for the difference between a configuration and an environment.

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::{policy::change::PolicyChange, schema};

/// The changes that make an environment match a configuration.
#[derive(Debug, Serialize, ToSchema)]
pub struct ConfigurationPlan {
    /// The changes. Empty if the environment matches.
    pub changes: Vec<PlannedChange>,
    /// Sentences that name each restricting rule that loses an agent or a tool, and the restricting
    /// rules of each new agent and each tool that becomes callable.
    pub coverage: Vec<String>,
    /// Up to 100 warnings about entries that are valid, but probably unintended.
    pub warnings: Vec<PlanWarning>,
    /// Up to 1,000 changes to objects that were last changed by hand. The plan cannot be applied
    /// unless this is empty.
    pub conflicts: Vec<PlanConflict>,
    /// The number of secret URLs and client secrets that could not be compared, because the
    /// configuration omits them.
    pub uncompared: usize,
    /// The number of objects that `prune` would delete, or 0 if `prune` is set.
    pub unlisted: usize,
    /// The additional permissions that the caller needs to apply the changes.
    pub missing_permissions: Vec<schema::Permission>,
    /// The policy changes, in the format that `POST /v1/policies/replay` accepts.
    #[schema(value_type = Vec<PolicyChange>)]
    pub policy_changes: Vec<Value>,
    /// Identifies the changes. Send it with the apply request.
    pub digest: schema::PlanDigest,
}

/// A change to an object that was last changed by hand, which means by anything but an apply.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct PlanConflict {
    /// The object's name. To make the change anyway, add it to `overwrite`.
    pub name: String,
    /// The object's entry in the configuration, or its section if it has none.
    #[schema(examples("agents[3]"))]
    pub path: String,
    /// The object, and what the change would do to it.
    pub message: String,
}

/// A change to one object.
#[derive(Debug, Serialize, ToSchema)]
pub struct PlannedChange {
    /// What happens to the object.
    pub action: PlannedAction,
    /// The kind of object.
    pub kind: ConfiguredKind,
    /// Its name.
    pub name: String,
    /// Its ID. Null for the settings, and for an object that does not exist yet.
    #[schema(required)]
    pub id: Option<String>,
    /// Its entry in the configuration, or null if it has none.
    #[schema(required, examples("agents[3]"))]
    pub path: Option<String>,
    /// The fields that change or, for a new object, that differ from their defaults.
    pub fields: Vec<FieldChange>,
    /// What the change revokes, if it creates, moves or deletes a resource.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub revokes: Option<Revocations>,
}

/// The tokens, grants and approvals for a resource's old and new identifier.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Revocations {
    /// The number of live tokens. Tokens derived from them are revoked too.
    pub tokens: u64,
    /// The number of grants.
    pub grants: u64,
    /// The number of approvals that are pending or unused.
    pub approvals: u64,
    /// False if the counts are partial, because only 100,000 tokens and 100,000 grants are
    /// examined.
    pub is_complete: bool,
}

/// What happens to an object. Deleting an agent revokes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlannedAction {
    Create,
    Update,
    Delete,
}

/// A kind of object in a configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ConfiguredKind {
    Settings,
    Agent,
    Resource,
    Policy,
    Webhook,
    TrustedIssuer,
    Identity,
}

/// A field's old and new value.
#[derive(Debug, Serialize, ToSchema)]
pub struct FieldChange {
    /// The field's name in a configuration.
    pub field: String,
    /// The current value, or null.
    pub old: Value,
    /// The new value, or null.
    pub new: Value,
}

/// A part of a configuration that is probably not intended.
#[derive(Debug, Serialize, ToSchema)]
pub struct PlanWarning {
    /// The severity.
    pub level: PlanWarningLevel,
    /// The path within the configuration.
    #[schema(examples("policies[0].rules[1].agents[0]"))]
    pub path: String,
    /// What is wrong, as a complete sentence.
    pub message: String,
}

/// A `warning` is probably a mistake, and fails `--strict`. A `note` only states a consequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlanWarningLevel {
    Warning,
    Note,
}
