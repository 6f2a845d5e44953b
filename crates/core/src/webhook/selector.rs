//! Filters an endpoint's events by resource and by approver.
//!
//! A filter lets an event through if it does not apply to that event. Events without a resource
//! always pass `resources`. Events without an approval always pass `approver_groups` and
//! `include_self_confirmations`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    Rejection,
    id::{ResourceId, Tenant},
    limits,
    protected_resource::ProtectedResources,
    text::{self, invalid},
};

/// Filters the events that an endpoint subscribes to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selector {
    /// Selects events about these resources. `None` selects all targets, including unregistered
    /// ones.
    pub resources: Option<BTreeSet<ResourceId>>,
    /// Selects the approvals that need a reviewer in one of these groups. `None` selects all that
    /// need a reviewer.
    pub approver_groups: Option<BTreeSet<String>>,
    /// Whether to select approvals that only need confirmation from the person the agent acts for.
    pub include_self_confirmations: bool,
}

/// The event attributes that a [`Selector`] filters on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    /// The resources that the event is about. Empty if its target is unregistered, and `None` if it
    /// has no specific target.
    pub resources: Option<Vec<ResourceId>>,
    /// Who decides the approval, if the event is about one.
    pub deciders: Option<Deciders>,
}

/// Who decides an approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deciders {
    /// Only the person the agent acts for.
    Subject,
    /// Reviewers, and possibly the subject too. Holds every group named in the requirements.
    Reviewers(BTreeSet<String>),
}

impl Selector {
    /// Whether the endpoint receives an event about `topic`.
    pub fn selects(&self, topic: &Topic) -> bool {
        let selects_resource = match (&self.resources, &topic.resources) {
            (Some(selected), Some(resources)) => resources.iter().any(|id| selected.contains(id)),
            (None, _) | (_, None) => true,
        };
        let selects_deciders = match &topic.deciders {
            Some(Deciders::Subject) => self.include_self_confirmations,
            Some(Deciders::Reviewers(groups)) => {
                self.approver_groups.as_ref().is_none_or(|selected| !selected.is_disjoint(groups))
            }
            None => true,
        };

        selects_resource && selects_deciders
    }

    /// Returns a selector that matches everything that `self` or `other` matches. If a combined
    /// list would exceed its size limit, that filter is dropped and matches everything.
    pub(super) fn union(&self, other: &Self) -> Self {
        Self {
            resources: bounded_union(
                self.resources.as_ref(),
                other.resources.as_ref(),
                limits::WEBHOOK_RESOURCES_MAX,
            ),
            approver_groups: bounded_union(
                self.approver_groups.as_ref(),
                other.approver_groups.as_ref(),
                limits::WEBHOOK_GROUPS_MAX,
            ),
            include_self_confirmations: self.include_self_confirmations
                || other.include_self_confirmations,
        }
    }

    /// Checks the size of the lists, and that `tenant` has each resource.
    pub(super) fn check(
        &self,
        registered: &ProtectedResources,
        tenant: Tenant,
    ) -> Result<(), Rejection> {
        if let Some(groups) = &self.approver_groups {
            check_count("approver_groups", groups.len(), limits::WEBHOOK_GROUPS_MAX)?;
            text::groups("approver_groups", groups)?;
        }

        let Some(resources) = &self.resources else { return Ok(()) };
        check_count("resources", resources.len(), limits::WEBHOOK_RESOURCES_MAX)?;
        match resources.iter().find(|id| registered.find(tenant, **id).is_none()) {
            Some(id) => Err(invalid(
                "resources",
                format!("has {id}, which is not a resource in this environment; remove it"),
            )),
            None => Ok(()),
        }
    }
}

fn check_count(field: &str, count: usize, max: usize) -> Result<(), Rejection> {
    if (1..=max).contains(&count) {
        return Ok(());
    }
    Err(invalid(field, format!("must have 1 to {max} items")))
}

/// Returns the union of two sets, where `None` matches everything. A union of more than `max`
/// items becomes `None`.
fn bounded_union<T: Ord + Clone>(
    first: Option<&BTreeSet<T>>,
    second: Option<&BTreeSet<T>>,
    max: usize,
) -> Option<BTreeSet<T>> {
    let both = first? | second?;
    (both.len() <= max).then_some(both)
}
