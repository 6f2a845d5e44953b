//! An approval as one person sees it, and the address of its page.

use std::sync::Arc;

use authrai_core::{
    approval::{Approval, ApprovalStatus},
    id::ApprovalId,
};

/// An approval, as one person sees it.
pub struct Viewed {
    pub approval: Arc<Approval>,
    /// The approval as the API would return it to that person.
    pub shown: authrai_api_types::approval::Approval,
    pub status: ApprovalStatus,
    /// Whether the person has already approved, and their approval still counts.
    pub has_reviewed: bool,
}

/// Returns the path of an approval's page.
pub fn path_of(id: ApprovalId) -> String {
    format!("/approvals/{id}")
}
