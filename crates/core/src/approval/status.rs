//! The status of an approval.

use crate::codec::stored_tags;

stored_tags! {
    pub enum ApprovalStatus {
        /// Awaiting a decision.
        1 => Pending = "pending",
        /// The request is approved, and can be repeated to get its token or admit its call.
        2 => Approved = "approved",
        /// The request is denied.
        3 => Denied = "denied",
        /// The approval expired before it was decided or used.
        4 => Expired = "expired",
        /// The token was issued, or the call was admitted.
        5 => Consumed = "consumed",
        /// A revocation canceled the approval before it was used.
        6 => Canceled = "canceled",
        /// Retrying the request would not use the approval. Derived from an open status, and never
        /// stored in an approval.
        7 => Stale = "stale",
    }
}

impl ApprovalStatus {
    /// Returns whether the request can still be granted.
    pub const fn is_open(self) -> bool {
        matches!(self, Self::Pending | Self::Approved)
    }
}
