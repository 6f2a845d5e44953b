//! Operator routes for backups and post-restore suspensions.

use std::{io, sync::Arc, time::Duration};

use authrai_api_base::{
    app::App,
    auth::{
        Operator,
        caller::{BackupOperator, recheck_backup},
    },
    extract::{Json, List, Page, Query, Reply, WriteResult},
    problem::{ApiResult, Code, ProblemBody, error::shutting_down},
    schema,
};
use authrai_api_types::cluster::suspension::{
    Lift, LiftSuspension, Suspended, SuspendedId, SuspensionsLifted,
};
use authrai_cluster::{
    Unavailable,
    backup::{Backup, BackupAborted},
};
use authrai_core::{cluster::ClusterOperation, collections::Span};
use authrai_node::limits;
use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, header},
    response::{IntoResponse, Response},
};
use futures_util::{Stream, stream};
use tokio::sync::OwnedSemaphorePermit;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(back_up), Endpoint::READ)
        .route(routes!(list), Endpoint::READ)
        .route(routes!(lift), Endpoint::write(Urgency::Ordinary, Retry::Never))
}

/// Back up the cluster
///
/// Returns a file with everything that the cluster acknowledged before this request: the state and
/// the whole audit log. `authrai backup create` saves and verifies this file, and
/// `authrai backup verify` rechecks it at any time.
///
/// Webhook secrets in the backup are encrypted, and the key file that decrypts them is not
/// included, so keep a separate copy of it. Private signing keys are never backed up.
///
/// This is the only operation that accepts an operator key with the `backup` role.
///
/// Fails with 409 `conflict` on a learner, which cannot record the backup in the audit log.
#[utoipa::path(
    get, path = "/v1/cluster/backup", tag = "Cluster", operation_id = "backUpCluster",
    responses(
        (status = 200, description = "The backup. It is incomplete if the response is truncated.",
         body = schema::BackupFile, content_type = "application/octet-stream",
         headers(("Content-Disposition" = String, description = "A suggested file name."))),
        (status = 429, description = "The node has reached its limit of concurrent backups.",
         body = ProblemBody, content_type = "application/problem+json",
         headers(("Retry-After" = u64))),
    ),
    security(("operator_key" = [])),
)]
async fn back_up(
    BackupOperator(operator): BackupOperator,
    presented: HeaderMap,
) -> ApiResult<Response> {
    let app = &operator.app;
    if !app.voter {
        let detail = "This node is a learner, so it cannot record a backup in the audit log. No \
                      changes were made. Send the request to a voter.";
        return Err(Code::CONFLICT.problem(detail));
    }

    tracing::warn!(operator = %operator.id(), "an operator requested a backup");
    let Ok(permit) = Arc::clone(&app.backups).try_acquire_owned() else {
        let detail = "This node has reached its limit of concurrent backups. Wait for one to \
                      finish, or use another node.";
        return Err(Code::LIMIT_REACHED.problem(detail).retry_after(RETRY_AFTER_S));
    };
    let node_id = app.handle.status().node_id;
    operator.record(ClusterOperation::BackupOrdered(node_id)).await?;

    let timeout = Duration::from_millis(limits::PROPOSAL_DEADLINE_MS);
    let program = format!("authrai {}", env!("CARGO_PKG_VERSION"));
    let backup = app.handle.backup(program, timeout).await.map_err(|error| match error {
        Unavailable::ShuttingDown => shutting_down(),
        _ => Code::NO_QUORUM.problem(
            "A majority of the cluster's nodes is unreachable, so this node cannot guarantee that \
             the backup would contain every acknowledged write. Retry shortly, or use another \
             node.",
        ),
    })?;

    let origin = backup.origin();
    let name = format!("authrai-{}-{}.backup", &origin.cluster_hex()[..8], origin.index);
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    let body = Body::from_stream(chunks(backup, operator.app, presented, permit));
    Ok((headers, body).into_response())
}

/// The retry delay when too many backups are running. It is long because a backup takes minutes.
const RETRY_AFTER_S: u64 = 60;

/// Streams the backup in chunks. Fails if the node shuts down or the operator key is deleted.
fn chunks(
    backup: Backup,
    app: App,
    presented: HeaderMap,
    permit: OwnedSemaphorePermit,
) -> impl Stream<Item = Result<Bytes, io::Error>> {
    stream::unfold((backup, app, presented, permit), |(mut backup, app, presented, permit)| async {
        let chunk = tokio::select! {
            chunk = backup.next() => chunk?.map_err(|BackupAborted(why)| io::Error::other(why)),
            () = app.stopping.cancelled() => Err(io::Error::other("the node is shutting down")),
        };
        let chunk = match recheck_backup(&app, &presented) {
            Ok(()) => chunk.map(Bytes::from),
            Err(_) => Err(io::Error::other("the operator's key was deleted")),
        };
        Some((chunk, (backup, app, presented, permit)))
    })
}

/// List suspensions
///
/// Returns everything that a restore suspended: API keys, then agents (each newest first), then
/// trust anchors (trusted issuers, identities, resources with an agent or upstream, domains and webhooks). A
/// restored cluster cannot know which of them were revoked or deleted after the backup, so each
/// stays suspended until an operator lifts its suspension.
#[utoipa::path(
    get, path = "/v1/cluster/suspensions", tag = "Cluster", operation_id = "listSuspensions",
    params(Page),
    responses(
        (status = 200, description = "A page of suspended API keys, agents and trust anchors.",
         body = List<Suspended>),
    ),
    security(("operator_key" = [])),
)]
async fn list(operator: Operator, Query(span): Query<Span<SuspendedId>>) -> ApiResult<Response> {
    operator
        .list(move |state| {
            let (api_keys, agents) = state.suspended();
            let total = api_keys + agents + state.suspended_anchors.len() as u64;
            let page = span.cut(Suspended::after(state, span.after), Some(total));
            List::of(&span, page, |suspended| suspended)
        })
        .await
}

/// Lift suspensions
///
/// Lifts the suspension of one API key, agent or trust anchor, or of all of them. Each then works
/// as it did at the time of the backup, so first redo every revocation, rotation and deletion made
/// since then.
///
/// Fails with 404 `not_found` if there is no such API key, agent or trust anchor.
#[utoipa::path(
    post, path = "/v1/cluster/suspensions/lift", tag = "Cluster", operation_id = "liftSuspensions",
    request_body = LiftSuspension,
    responses(
        (status = 200, description = "The number of suspensions lifted and remaining.",
         body = SuspensionsLifted),
    ),
    security(("operator_key" = [])),
)]
async fn lift(
    operator: Operator,
    Json(Lift(suspension)): Json<Lift>,
) -> WriteResult<SuspensionsLifted> {
    let completed = operator.propose(authrai_core::cluster::LiftSuspension(suspension)).await?;
    Ok(Reply::ok(completed.map(SuspensionsLifted::from)))
}
