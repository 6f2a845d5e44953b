//! Matches audit events against a webhook's selector, by resource and by approver.

use std::collections::BTreeSet;

use authrai_core::{
    State,
    approval::Approval,
    id::{ResourceId, Tenant},
    policy::Approvers,
    rfc3339,
    token::ANY_TARGET,
    webhook::{Deciders, Topic, Webhook},
};
use serde::Deserialize;

/// The parts of an audit event that filters read.
#[derive(Deserialize)]
struct Event {
    event: String,
    at: String,
    data: EventData,
}

#[derive(Deserialize)]
struct EventData {
    resource_id: Option<String>,
    target_service: Option<String>,
    approval_id: Option<String>,
    requirements: Option<Vec<Requirement>>,
}

#[derive(Deserialize)]
struct Requirement {
    approvers: RequiredApprovers,
}

#[derive(Deserialize)]
struct RequiredApprovers {
    #[serde(default)]
    subject: bool,
    #[serde(default)]
    groups: BTreeSet<String>,
}

/// Whether `webhook` receives event `seq` of its chain, whose JSON is `text`.
///
/// # Errors
///
/// If `text` is not an audit event.
pub fn is_for(
    state: &State,
    webhook: &Webhook,
    seq: u64,
    text: &str,
) -> Result<bool, serde_json::Error> {
    let event: Event = serde_json::from_str(text)?;
    if !webhook.chose(seq, &event.event) {
        return Ok(false);
    }

    let selector = webhook.selector_at(seq);
    let mut topic = Topic { resources: None, deciders: event.deciders(state, webhook.tenant) };
    // Most endpoints don't filter by resource, so skip the lookups for them.
    if selector.resources.is_some() {
        topic.resources = event.resources(state, webhook.tenant);
    }
    Ok(selector.selects(&topic))
}

impl Event {
    /// Looks up the approval that the event cancels. The event itself contains little more than the
    /// approval's ID.
    fn canceled_approval<'a>(&self, state: &'a State, tenant: Tenant) -> Option<&'a Approval> {
        if self.event != "approval.canceled" {
            return None;
        }

        let id = self.data.approval_id.as_ref()?;
        state.approvals.find(tenant, id.parse().ok()?).map(AsRef::as_ref)
    }

    fn deciders(&self, state: &State, tenant: Tenant) -> Option<Deciders> {
        let mut needs_reviewer = false;
        let mut groups = BTreeSet::new();

        if let Some(requirements) = &self.data.requirements {
            for Requirement { approvers } in requirements {
                needs_reviewer |= !approvers.subject;
                groups.extend(approvers.groups.iter().cloned());
            }
        } else {
            for requirement in &self.canceled_approval(state, tenant)?.requirements {
                if let Approvers::Reviewers(reviewers) = &requirement.approvers {
                    needs_reviewer = true;
                    groups.extend(reviewers.groups.iter().flatten().cloned());
                }
            }
        }

        Some(if needs_reviewer { Deciders::Reviewers(groups) } else { Deciders::Subject })
    }

    fn resources(&self, state: &State, tenant: Tenant) -> Option<Vec<ResourceId>> {
        if let Some(id) = &self.data.resource_id {
            return Some(id.parse().into_iter().collect());
        }

        let target = match &self.data.target_service {
            Some(target) => target,
            None => &self.canceled_approval(state, tenant)?.target_service,
        };
        // A token for `any` is valid at every resource, and a summary of denials has no target.
        if target == ANY_TARGET || target.is_empty() {
            return None;
        }

        let current = state.resources.at(tenant, target).map(|resource| resource.id);
        let Some(change) = state.revoked_targets.at(tenant, target) else {
            return Some(current.into_iter().collect());
        };

        // The target may have been reassigned to another resource since the event. If the event and
        // the reassignment have the same timestamp, the event could concern either resource.
        let at = rfc3339::parse_ms(&self.at)?;
        let mut resources = Vec::new();
        if at <= change.at {
            resources.extend(change.former);
        }
        if at >= change.at {
            resources.extend(current);
        }
        Some(resources)
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::{
        protected_resource::{Identifier, UpdateResource},
        testing::{
            client_samples::{res, update_resource},
            world::{ALICE, ALICE_TENANT, T0, World},
        },
    };
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_belongs_to_the_resource_that_had_its_target_at_the_time() {
        const NEW: &str = "https://moved.example";

        let mut world = World::with_people();
        let old = world.state.resources[&res(1)].identifier.to_string();
        let identifier = Some(Identifier { url: NEW.into(), key: NEW.into() });
        world.state.clock = T0 + 10;
        world.events(ALICE, UpdateResource { identifier, ..update_resource(1) }.into());

        for (target, at, expected) in [
            (old.as_str(), T0 + 5, Some(vec![res(1)])),
            (old.as_str(), T0 + 15, Some(vec![])),
            (NEW, T0 + 5, Some(vec![])),
            (NEW, T0 + 15, Some(vec![res(1)])),
            ("unregistered", T0 + 15, Some(vec![])),
            (ANY_TARGET, T0 + 15, None),
        ] {
            let data = json!({"target_service": target});
            let event = json!({"event": "token.issued", "at": rfc3339::millis(at), "data": data});
            let event: Event = serde_json::from_value(event).expect("an event");
            assert_eq!(event.resources(&world.state, ALICE_TENANT), expected, "{target} at {at}");
        }
    }
}
