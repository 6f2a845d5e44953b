//! Counts the tokens, grants and approvals that a plan revokes when it creates, moves or deletes a
//! resource, or changes its upstream.

use std::collections::BTreeMap;

use authrai_api_types::configuration::plan::{ConfiguredKind, PlannedChange, Revocations};
use authrai_core::{
    Millis, State,
    approval::ApprovalStatus,
    id::{ResourceId, Tenant},
    limits,
};

/// Fills in `revokes` for the `changes` that turn `before` into `after`. `at` is the time of the
/// plan.
pub(super) fn count(
    changes: &mut [PlannedChange],
    before: &State,
    after: &State,
    tenant: Tenant,
    at: Millis,
) {
    let mut by_target = BTreeMap::new();
    let mut by_resource = BTreeMap::new();
    for change in changes.iter().filter(|change| change.kind == ConfiguredKind::Resource) {
        let Some(id) = resource_of(change) else { continue };
        let old = before.resources.get(&id);
        let new = after.resources.get(&id);
        if old.map(|old| old.moves) != new.map(|new| new.moves) {
            by_target.extend(old.into_iter().chain(new).map(|resource| (&*resource.key, id)));
            by_resource.insert(id, Revocations::default());
        }
    }
    if by_resource.is_empty() {
        return;
    }

    let mut tokens = before.live_tokens(tenant, at / 1000);
    let examined = tokens.by_ref().take(limits::SEARCHED_MAX_ITEMS);
    for access in examined.filter_map(|token| token.access.as_ref()) {
        if let Some(id) = by_target.get(&*access.target_service.normal()) {
            by_resource.entry(*id).or_default().tokens += 1;
        }
    }

    let mut grants = before.grants.list(&tenant);
    for grant in grants.by_ref().take(limits::SEARCHED_MAX_ITEMS) {
        if let Some(counts) = by_resource.get_mut(&grant.resource) {
            counts.grants += u64::from(before.is_live(grant, at));
        }
    }

    for status in [ApprovalStatus::Pending, ApprovalStatus::Approved] {
        for approval in before.approvals.list(&(tenant, status)) {
            if let Some(id) = by_target.get(&*approval.target_service.normal()) {
                by_resource.entry(*id).or_default().approvals +=
                    u64::from(at < approval.expires_at);
            }
        }
    }

    let is_complete = tokens.next().is_none() && grants.next().is_none();
    for change in changes {
        let counts = resource_of(change).and_then(|id| by_resource.remove(&id));
        change.revokes = counts.map(|counts| Revocations { is_complete, ..counts });
    }
}

fn resource_of(change: &PlannedChange) -> Option<ResourceId> {
    change.id.as_ref()?.parse().ok()
}
