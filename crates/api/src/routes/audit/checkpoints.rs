//! Signs checkpoints on any node. Learners have no key file, so they ask a voter.
//!
//! The learner sends only a chain and a size. The voter signs its own tree's root, so no member can
//! get a different tree signed.

use std::time::Duration;

use authrai_api_base::{
    app::App,
    freshness::catch_up::catch_up,
    peers::handover::CHECKPOINT,
    problem::{Code, Problem},
    request::client::Client,
};
use authrai_cluster::{QueryFuture, QueryHandler};
use authrai_core::{Head, codec, id::Tenant};
use authrai_node::limits;

/// Returns the signed note for the chain of `tenant` at `head`.
///
/// # Errors
///
/// 503 if neither this node nor a voter can sign.
pub(super) async fn sign_checkpoint(
    app: &App,
    tenant: Tenant,
    head: &Head,
) -> Result<String, Problem> {
    if app.voter {
        return Ok(app.log_signer.checkpoint(&app.views.without_lease().state, tenant, head)?);
    }

    let query = [&[CHECKPOINT], codec::encode(&(tenant, head.seq)).as_slice()].concat();
    let timeout = Duration::from_millis(limits::PROPOSAL_DEADLINE_MS);
    let response = app.handle.query_voter(query, timeout).await.ok();
    response.and_then(|note| String::from_utf8(note).ok()).ok_or_else(|| {
        Code::NO_QUORUM.problem(
            "This node is a learner and has no log key, and no voter signed the checkpoint for \
             it. Retry, or send the request to a voter.",
        )
    })
}

/// Signs checkpoints for learners.
pub struct CheckpointRequests(pub App);

impl QueryHandler for CheckpointRequests {
    fn respond(&self, from: u64, query: Vec<u8>) -> QueryFuture {
        let app = self.0.clone();
        Box::pin(async move {
            let (tenant, size): (Tenant, u64) = codec::decode(&query).ok()?;
            // The learner has caught up with the leader, and may be ahead of this voter.
            if app.audit.head(tenant) < size {
                catch_up(&app, Client::Node(from)).await.ok()?;
            }

            let head = app.audit.head_at(tenant, size).await.ok()?;
            sign_checkpoint(&app, tenant, &head).await.ok().map(String::into_bytes)
        })
    }
}
