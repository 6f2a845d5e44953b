//! Finds the request that a person should see next.

use authrai_api_types::approval::Viewer;
use authrai_core::{
    Party,
    approval::{Approval, ApprovalStatus},
    id::ApprovalId,
};
use authrai_node::actors::Forecaster;

/// The other requests that a person can approve now.
pub struct Queue {
    pub next: Option<ApprovalId>,
    pub waiting: usize,
}

impl Queue {
    /// Scans the pending approvals. The person sees them oldest first, starting after `current` and
    /// wrapping around. Requests made on the person's own behalf form one group, and the rest form
    /// another. The group that `current` belongs to comes first.
    pub fn after(
        viewer: &Viewer<'_>,
        forecaster: &Forecaster,
        person: Party,
        current: &Approval,
    ) -> Self {
        let state = viewer.state;
        let is_own = current.is_on_behalf_of(person);

        let mut others = Vec::new();
        for approval in state.approvals.list(&(current.tenant, ApprovalStatus::Pending)) {
            if approval.id != current.id && viewer.can_approve(approval, forecaster) {
                let is_other_kind = approval.is_on_behalf_of(person) != is_own;
                others.push((is_other_kind, approval.id < current.id, approval.id));
            }
        }
        Self { next: others.iter().min().map(|(.., id)| *id), waiting: others.len() }
    }
}
