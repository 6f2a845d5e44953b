//! DTOs of organisations.

use authrai_core::{State, audit::Retention, organization::OrganizationStatus};
use serde::Serialize;
use utoipa::ToSchema;

use super::{billing::plan_name, name, schema, time};
use crate::api::extract::{request_body, rules};

request_body! {
    /// The fields with which an organisation is created.
    pub struct CreateOrganization {
        /// A label for people. It need not be unique.
        required name: String as schema::Name = name,
        /// The name of an available plan. Defaults to the cluster's `default_plan`.
        optional plan: String as schema::PlanName = plan_name,
    }
}

request_body! {
    /// Changes to an organisation, as a JSON merge patch (RFC 7396): omitted fields keep their values.
    pub struct PatchOrganization {
        /// A label for people. It need not be unique.
        changeable name: String as schema::Name = name,
        /// Whether the organisation can use the cluster. While it is `suspended`, its API keys get a 403
        /// `organization_suspended`, and its tokens are not valid.
        changeable status: OrganizationStatus as schema::SettableOrganizationStatus =
            rules::one_of(OrganizationStatus::SETTABLE, OrganizationStatus::as_str),
        /// The name of an available plan, which need not be `self_service`.
        changeable plan: String as schema::PlanName = plan_name,
        /// How long the nodes keep the organisation's audit events. Without an archive, older events
        /// are deleted for good. Null restores the retention of the cluster.
        clearable audit_retention: Retention as schema::Retention = rules::setting,
        /// Must be true if the change shortens the retention.
        optional confirm: bool,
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
    /// How long the nodes keep the organisation's audit events: its own retention, or else that of
    /// the cluster.
    pub audit_retention: schema::Retention,
    /// The time at which the organisation was created.
    pub created_at: schema::Timestamp,
    /// The time of the last change to the organisation.
    pub updated_at: schema::Timestamp,
}

impl Organization {
    /// Returns the organisation with its retention in `state`.
    pub fn new(organization: &authrai_core::organization::Organization, state: &State) -> Self {
        Self {
            id: schema::OrganizationId(organization.id.to_string()),
            name: organization.name.clone(),
            plan: schema::PlanName(organization.plan.clone()),
            status: schema::OrganizationStatus(organization.status.as_str()),
            audit_retention: schema::Retention(state.retention(organization.id).to_string()),
            created_at: time(organization.created_at),
            updated_at: time(organization.updated_at),
        }
    }
}
