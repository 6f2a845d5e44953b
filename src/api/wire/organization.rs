//! DTOs of organisations.

use authrai_core::organization::OrganizationStatus;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{billing::plan_name, name, schema, time};
use crate::api::extract::{Checked, Fields, FromFields, request_body, rules};

/// A rule: the status of an organisation. Returns whether it is suspended.
fn status(value: Value) -> Checked<bool> {
    let status = rules::one_of(OrganizationStatus::SETTABLE, OrganizationStatus::as_str)(value)?;
    Ok(status == OrganizationStatus::Suspended)
}

request_body! {
    /// The fields with which an organisation is created.
    #[derive(PartialEq, Eq)]
    pub struct CreateOrganization {
        /// A label for people. It need not be unique.
        required name: String as schema::Name = name,
        /// The name of an available plan. Defaults to the plan in the node's configuration.
        optional plan: String as schema::PlanName = plan_name,
    }
}

/// Changes to an organisation, as a JSON merge patch (RFC 7396): omitted fields keep their values.
#[derive(Debug, PartialEq, Eq, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchOrganization {
    /// A label for people. It need not be unique.
    #[schema(value_type = schema::Name, required = false)]
    pub name: Option<String>,
    /// Whether the organisation can use the cluster. While it is `suspended`, its API keys get a 403
    /// `organization_suspended`, and its tokens are not valid.
    #[schema(rename = "status", value_type = schema::SettableOrganizationStatus, required = false)]
    pub suspended: Option<bool>,
    /// The name of an available plan, which need not be `self_service`.
    #[schema(value_type = schema::PlanName, required = false)]
    pub plan: Option<String>,
}

impl FromFields for PatchOrganization {
    fn read(fields: &mut Fields) -> Option<Self> {
        Some(Self {
            name: fields.changeable("name", name),
            suspended: fields.changeable("status", status),
            plan: fields.changeable("plan", plan_name),
        })
    }
}

/// A customer of the cluster, with its own plan, keys, agents and policies.
#[derive(Debug, Serialize, ToSchema)]
pub struct Organization {
    /// The unique identifier of the organisation.
    pub id: schema::OrganizationId,
    /// A label for people. It need not be unique.
    pub name: String,
    /// The name of the plan.
    pub plan: schema::PlanName,
    /// Whether the organisation can use the cluster.
    pub status: schema::OrganizationStatus,
    /// The time at which the organisation was created.
    pub created_at: schema::Timestamp,
    /// The time of the last change to the organisation.
    pub updated_at: schema::Timestamp,
}

impl Organization {
    /// Returns the organisation as the API shows it.
    pub fn new(organization: &authrai_core::organization::Organization) -> Self {
        Self {
            id: schema::OrganizationId(organization.id.to_string()),
            name: organization.name.clone(),
            plan: schema::PlanName(organization.plan.clone()),
            status: schema::OrganizationStatus(organization.status.as_str()),
            created_at: time(organization.created_at),
            updated_at: time(organization.updated_at),
        }
    }
}
