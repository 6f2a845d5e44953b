//! The DTO for the difference between a configuration and an environment.

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::api::wire::{policy::change::PolicyChange, schema};

/// The changes that make an environment match a configuration.
#[derive(Debug, Serialize, ToSchema)]
pub struct ConfigurationPlan {
    /// The changes. Empty if the environment matches.
    pub changes: Vec<PlannedChange>,
    /// Up to 100 things that are valid, but probably not intended.
    pub warnings: Vec<PlanWarning>,
    /// The number of objects that `prune` would delete. 0 if it is set.
    pub unlisted: usize,
    /// The permissions that applying the changes requires and the caller lacks.
    pub missing_permissions: Vec<schema::Permission>,
    /// The changes to policies, as `POST /v1/policies/replay` takes them.
    #[schema(value_type = Vec<PolicyChange>)]
    pub policy_changes: Vec<Value>,
    /// Identifies the changes. Send it with the apply request.
    pub digest: schema::PlanDigest,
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
    /// The place in the configuration.
    #[schema(examples("policies[0].rules[1].agents[0]"))]
    pub path: String,
    /// What is wrong, as a complete sentence.
    pub message: String,
}
