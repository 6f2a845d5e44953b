//! Handles a retried revocation whose target no longer exists.
//!
//! The first attempt may have failed before every node applied it, so a local view is not enough to
//! report "already revoked". The only way to wait for the other nodes is to commit a log entry.

use authrai_core::{
    id::{OrgId, SessionId},
    session::EndSession,
};
use authrai_node::actors::{CommandError, RequestContext};

use crate::{app::App, caller_rate::count_write, problem::Problem};

/// Waits until no node can serve from a view older than this call. The caller must first check that
/// the request carries a secret that was once valid in `org`.
///
/// # Errors
///
/// If `org` has retried too many revocations, or the cluster cannot commit.
pub async fn await_all_nodes(app: &App, org: OrgId) -> Result<(), Problem> {
    count_write(app, org.0, "retried revocations in one organization")?;

    // This dummy command serves only as a barrier. The core rejects it because a node proposed it,
    // but the rejection is not returned until every node has seen the command.
    let context = RequestContext { org, ..app.requests.node_context() };
    match app.requests.propose(context, EndSession(SessionId([0; 16]))).await {
        Ok(_) | Err(CommandError::Rejected(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
