//! Events of organisations.

use std::sync::Arc;

use serde_json::json;

use crate::{
    Data, State,
    audited::{change, events, object, only},
    capacity::stored::Size,
    id::Tenant,
    organization::{Organization, Settings},
};

events! {
    /// An event of an organisation, which it holds as it is after the event.
    pub enum OrganizationEvent {
        /// The organisation was created.
        Created(org: Arc<Organization>) = "organization.created", data(org);
        /// The named fields of the old record were changed.
        Updated(org: Arc<Organization>, old: Arc<Organization>, changed: Vec<&'static str>) =
            "organization.updated", change(data(old), data(org), changed, &["organization_id", "name"]);
        /// The named settings of an environment were changed.
        Configured(tenant: Tenant, settings: Settings, old: Settings, changed: Vec<&'static str>) = "settings.updated",
            change(settings_data(*tenant, old), settings_data(*tenant, settings), changed, &["environment"]);
        /// An operator suspended the organisation.
        Suspended(org: Arc<Organization>) = "organization.suspended", name(org);
        /// An operator ended the suspension of the organisation.
        Activated(org: Arc<Organization>) = "organization.activated", name(org);
        /// An operator deleted the organisation.
        Deleted(org: Arc<Organization>) = "organization.deleted", name(org);
    }
    bookkeeping {}
}

fn data(org: &Organization) -> Data {
    object(json!({
        "organization_id": org.id.to_string(),
        "name": org.name,
        "plan": org.plan,
    }))
}

fn settings_data(tenant: Tenant, settings: &Settings) -> Data {
    object(json!({
        "environment": tenant.environment.as_str(),
        "default_effect": settings.default_effect.as_str(),
        "verify_requires_target": settings.verify_requires_target,
        "registered_resources_only": settings.registered_resources_only,
        "clients": {
            "documents": settings.clients.documents,
            "dynamic_registration": settings.clients.dynamic_registration,
            "redirects": settings.clients.redirects,
        },
    }))
}

fn name(org: &Organization) -> Data {
    only(data(org), &["organization_id", "name"])
}

impl OrganizationEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(org) | Self::Updated(org, ..) => Size::uncounted("name", org),
            Self::Configured(_, settings, ..) => Size::uncounted("clients", settings),
            Self::Suspended(..) | Self::Activated(..) | Self::Deleted(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(org)
            | Self::Updated(org, ..)
            | Self::Suspended(org)
            | Self::Activated(org)
            | Self::Deleted(org) => {
                state.organizations.insert(Arc::clone(org));
            }
            Self::Configured(tenant, settings, _, changed) => {
                state.organizations.configure(*tenant, settings.clone());
                if changed.contains(&"default_effect") {
                    state.policies.advance_epoch(*tenant);
                }
            }
        }
    }
}
