//! DTOs for approving and denying a request.

use authrai_api_base::extract::request_body;

use super::{description, schema};

request_body! {
    /// Parameters for approving a request.
    pub struct ApproveApproval {
        /// A note for other reviewers and auditors. Shown in the approval and in the audit log.
        optional comment: String as schema::Description = description,
    }
}

request_body! {
    /// Parameters for denying a request.
    pub struct DenyApproval {
        /// Why the request is denied. Shown to the agent, in the approval and in the audit log.
        optional reason: String as schema::Description = description,
    }
}
