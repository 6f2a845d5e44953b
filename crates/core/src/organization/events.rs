//! Organization events.

use std::sync::Arc;

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::json;

use crate::{
    Containment, Data, Gate, Head, Millis, State,
    audited::{change, events, object, only},
    capacity::stored::Size,
    change_set::Suspension,
    id::{Environment, OrgId, Tenant},
    mark::MarkKey,
    organization::{DefaultOrganization, Organization, Settings},
};

events! {
    /// An organization event. Carries the organization's state after the change.
    pub enum OrganizationEvent {
        /// The organization was created.
        Created(org: Arc<Organization>) = "organization.created", data(org);
        /// The listed fields were updated.
        Updated(org: Arc<Organization>, old: Arc<Organization>, changed: Vec<&'static str>) =
            "organization.updated", change(data(old), data(org), changed, &["organization_id", "name"]);
        /// The listed environment settings were updated.
        Configured(tenant: Tenant, settings: Settings, old: Settings, changed: Vec<&'static str>) = "settings.updated",
            change(settings_data(*tenant, old), settings_data(*tenant, settings), changed, &["environment"]);
        /// An operator suspended the organization.
        Suspended(org: Arc<Organization>) = "organization.suspended", name_data(org);
        /// An operator lifted the organization's suspension.
        Activated(org: Arc<Organization>) = "organization.activated", name_data(org);
        /// An operator deleted the organization.
        Deleted(org: Arc<Organization>) = "organization.deleted", name_data(org);
        /// The deleted organization was removed, along with the audit chains ending at these heads.
        Removed(org: Arc<Organization>, heads: Arc<[Head; 2]>) =
            "organization.removed", removal_data(org, heads);
        /// An operator chose the cluster's default organization.
        DefaultChosen(default: DefaultOrganization) = "cluster.default_organization_changed",
            object(json!({ "default_organization": default.to_string() }));
    }
    bookkeeping {
        /// A containment started, made progress or finished.
        QuarantinesChanged(Arc<Organization>);
        /// The organization's revision advanced with a change that is stored elsewhere.
        Edited(Arc<Organization>);
        /// A step of a containment left its object stopped.
        Contained(Suspension, Containment);
        /// A containment marked an object, whether or not it had to change it.
        Marked(Tenant, MarkKey);
        /// An apply overwrote a marked object, or had an equal entry for it.
        MarkCleared(Tenant, MarkKey);
        /// The purge is postponed until this time, because records have yet to expire or events
        /// have yet to be archived.
        PurgePostponed(OrgId, Millis);
        /// Everything but the audit log was removed. The log is kept until this time, or for the
        /// cluster's retention period if the time is `None`.
        Purged(OrgId, Option<Millis>);
    }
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
        "record_client_address": settings.record_client_address,
        "clients": {
            "documents": settings.clients.documents,
            "dynamic_registration": settings.clients.dynamic_registration,
            "redirects": settings.clients.redirects,
        },
    }))
}

fn name_data(org: &Organization) -> Data {
    only(data(org), &["organization_id", "name"])
}

/// Records the final checkpoint of each chain, against which an archive or an export can be
/// checked.
fn removal_data(org: &Organization, heads: &[Head; 2]) -> Data {
    let mut data = name_data(org);
    for (environment, head) in Environment::ALL.into_iter().zip(heads) {
        let tree = json!({ "size": head.seq, "root": STANDARD.encode(head.root()) });
        data.insert(environment.as_str().into(), tree);
    }
    data
}

impl OrganizationEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(org) | Self::Updated(org, ..) => Size::uncounted("name", org),
            Self::Configured(_, settings, ..) => Size::uncounted("clients", settings),
            Self::Suspended(..)
            | Self::Activated(..)
            | Self::Deleted(..)
            | Self::Removed(..)
            | Self::DefaultChosen(..)
            | Self::QuarantinesChanged(..)
            | Self::Edited(..)
            | Self::Contained(..)
            | Self::Marked(..)
            | Self::MarkCleared(..)
            | Self::PurgePostponed(..)
            | Self::Purged(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(org) => {
                state.organizations.insert(Arc::clone(org));
                state.default_to_only_organization();
            }
            Self::DefaultChosen(default) => state.organizations.default = Some(*default),
            Self::Updated(org, ..)
            | Self::Suspended(org)
            | Self::QuarantinesChanged(org)
            | Self::Edited(org)
            | Self::Activated(org) => {
                state.organizations.insert(Arc::clone(org));
            }
            Self::Deleted(org) => {
                state.organizations.insert(Arc::clone(org));
                state.organizations.deletions.touch(org.id, org.updated_at);
            }
            Self::Contained(step, containment) => state.note_containment(*step, *containment),
            Self::Marked(tenant, key) => state.marks.set(*tenant, *key, state.clock),
            Self::MarkCleared(tenant, key) => state.marks.clear(*tenant, *key),
            Self::PurgePostponed(org, until) => state.postpone_purge(*org, *until),
            Self::Purged(org, until) => {
                state.remove_settings_and_usage(*org);
                state.organizations.deletions.reschedule(*org, *until);
            }
            Self::Removed(org, _) => state.remove_organization(org.id),
            Self::Configured(tenant, settings, _, changed) => {
                state.organizations.configure(*tenant, settings.clone());
                if changed.contains(&"default_effect") {
                    state.policies.advance_epoch(*tenant);
                }
            }
        }
    }
}

impl State {
    /// Makes the cluster's only organization its default, unless it has one.
    pub(crate) fn default_to_only_organization(&mut self) {
        if Gate::DefaultOrganization.is_open(self.version) && self.organizations.default.is_none() {
            self.organizations.default = self.organizations.only().map(DefaultOrganization::Only);
        }
    }
}
