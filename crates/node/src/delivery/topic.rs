//! Matches audit events against a webhook's selector, by resource and by approver.

use std::collections::BTreeSet;

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    policy::Approvers,
    token::ANY_TARGET,
    webhook::{Deciders, Topic, Webhook},
};
use serde::Deserialize;

/// The parts of an audit event that filters read.
#[derive(Deserialize)]
struct Event {
    event: String,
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

    let topic =
        Topic { resources: event.resources(), deciders: event.deciders(state, webhook.tenant) };
    Ok(webhook.selector_at(seq).selects(&topic))
}

impl Event {
    fn deciders(&self, state: &State, tenant: Tenant) -> Option<Deciders> {
        let mut needs_reviewer = false;
        let mut groups = BTreeSet::new();

        if let Some(requirements) = &self.data.requirements {
            for Requirement { approvers } in requirements {
                needs_reviewer |= !approvers.subject;
                groups.extend(approvers.groups.iter().cloned());
            }
        } else {
            if self.event != "approval.canceled" {
                return None;
            }

            // This event does not repeat the requirements.
            let id = self.data.approval_id.as_ref()?.parse().ok()?;
            for requirement in &state.approvals.find(tenant, id)?.requirements {
                if let Approvers::Reviewers(reviewers) = &requirement.approvers {
                    needs_reviewer = true;
                    groups.extend(reviewers.groups.iter().flatten().cloned());
                }
            }
        }

        Some(if needs_reviewer { Deciders::Reviewers(groups) } else { Deciders::Subject })
    }

    fn resources(&self) -> Option<Vec<ResourceId>> {
        match (&self.data.resource_id, self.data.target_service.as_deref()) {
            (Some(id), _) => Some(id.parse().into_iter().collect()),
            // A token for `any` is valid at every resource, and a summary of denials has no target.
            (None, None | Some(ANY_TARGET | "")) => None,
            (None, Some(_)) => Some(Vec::new()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_belongs_only_to_the_resource_that_it_records() {
        let id = ResourceId::from_ulid(1);
        for (data, expected) in [
            (json!({"target_service": "https://a", "resource_id": id.to_string()}), Some(vec![id])),
            (json!({"target_service": "https://a"}), Some(vec![])),
            (json!({"target_service": id.to_string()}), Some(vec![])),
            (json!({"target_service": ANY_TARGET}), None),
            (json!({"target_service": ""}), None),
            (json!({}), None),
        ] {
            let event = json!({"event": "token.issued", "data": data});
            let event: Event = serde_json::from_value(event).expect("an event");
            assert_eq!(event.resources(), expected, "{data}");
        }
    }
}
