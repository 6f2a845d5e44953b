//! Routes for audit log proofs: checkpoints, receipts, consistency proofs and verifier keys.
//!
//! The formats follow C2SP (`signed-note`, `tlog-checkpoint`, `tlog-proof`) and RFC 9162.

use authrai_api_base::{
    app::App,
    auth::Operator,
    extract::{Json, Query, Reply, WriteResult},
    freshness::{catch_up::catch_up, last_known::Stale},
    problem::{ApiResult, Problem, ProblemBody},
    request::client::Client,
};
use authrai_api_types::audit::{
    ChainQuery,
    proof::{ConsistencyProof, ConsistencyQuery, LogKeys, ReceiptQuery},
};
use authrai_core::Head;
use authrai_node::audit::SignError;
use authrai_tlog::Receipt;
use axum::{
    extract::State,
    http::{header, request::Parts},
    response::IntoResponse,
};

use crate::{
    endpoint::{Endpoint, Retry, Routes, Urgency, routes},
    routes::audit::{Auditor, checkpoints},
};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(checkpoint), Endpoint::READ)
        .route(routes!(receipt), Endpoint::READ)
        .route(routes!(consistency), Endpoint::READ)
        .route(routes!(keys), Endpoint::READ)
        .route(routes!(rotate_key), Endpoint::write(Urgency::Urgent, Retry::Never))
}

/// Returns the chain's head, which must cover at least `size` events. `parameter` names the source
/// of `size` in errors.
fn head_from(auditor: &Auditor, parameter: &str, size: u64) -> Result<Head, Problem> {
    let head = auditor.view().state.chain(auditor.tenant).head.clone();
    if head.seq < size {
        let message = format!("is {size}, but the log has only {} events", head.seq);
        return Err(Problem::invalid_field(parameter, message));
    }
    Ok(head)
}

/// Get a checkpoint
///
/// Returns the audit log's size and Merkle root, signed with the log key (C2SP `tlog-checkpoint`).
/// Store it where the cluster's operators cannot change it, so that you can prove any later rewrite
/// of the events it covers. `authrai audit monitor` does this for you.
///
/// The first line is the origin, `{cluster id}/{organization id}/{environment}`. One key signs for
/// all organizations, so always check the origin too.
#[utoipa::path(
    get, path = "/v1/audit/checkpoint", tag = "Audit Log", operation_id = "getAuditCheckpoint",
    params(ChainQuery),
    responses((status = 200, description = "The checkpoint, as a signed note.",
               body = String, content_type = "text/plain")),
    security(("api_key" = ["audit:read"]), ("operator_key" = [])),
)]
async fn checkpoint(auditor: Auditor, Query(chain): Query<ChainQuery>) -> ApiResult<String> {
    let auditor = auditor.of(&chain)?;
    let chain = auditor.view().state.chain(auditor.tenant);
    checkpoints::sign_checkpoint(&auditor.app, auditor.tenant, &chain.head).await
}

/// Get an event's receipt
///
/// Returns a file that proves one event to anyone who has the verifier key (C2SP `tlog-proof`). It
/// contains the event as extra data, its inclusion proof and the latest checkpoint, and reveals no
/// other events. `authrai audit verify` checks it offline.
///
/// The extra data is not signed. A verifier must recompute the event's `hash`, check that the index
/// is `seq` − 1, and prove the leaf SHA-256(0x00 ‖ `hash`) against a checkpoint with the expected
/// origin.
#[utoipa::path(
    get, path = "/v1/audit/proof", tag = "Audit Log", operation_id = "getAuditProof",
    params(ReceiptQuery, ChainQuery),
    responses(
        (status = 200, description = "The receipt.", body = String, content_type = "text/plain"),
        (status = 410, description = "The event was pruned. The error identifies the archive.",
         body = ProblemBody, content_type = "application/problem+json"),
    ),
    security(("api_key" = ["audit:read"]), ("operator_key" = [])),
)]
async fn receipt(
    auditor: Auditor,
    Query((chain, event)): Query<(ChainQuery, ReceiptQuery)>,
) -> ApiResult<String> {
    let auditor = auditor.of(&chain)?;
    let seq = event.seq;
    let head = head_from(&auditor, "seq", seq)?;

    let Auditor { app, tenant, .. } = auditor;
    let _permit = app.audit.waiting_permit(tenant)?;
    let (entry, path) = app.audit.receipt(tenant, seq, head.seq).await?;
    let checkpoint = checkpoints::sign_checkpoint(&app, tenant, &head).await?;
    Ok(Receipt { extra: entry.json().into_bytes(), index: seq - 1, path, checkpoint }.to_string())
}

/// Get a consistency proof
///
/// Proves that the audit log at size `to` starts with exactly the `from` events of an older
/// checkpoint, so none of them was changed, reordered or removed.
#[utoipa::path(
    get, path = "/v1/audit/consistency", tag = "Audit Log", operation_id = "getAuditConsistency",
    params(ConsistencyQuery, ChainQuery),
    responses(
        (status = 200, description = "The proof.", body = ConsistencyProof),
        (status = 410, description = "Events after `from` were pruned. The error identifies the archive.",
         body = ProblemBody, content_type = "application/problem+json"),
    ),
    security(("api_key" = ["audit:read"]), ("operator_key" = [])),
)]
async fn consistency(
    auditor: Auditor,
    Query((chain, sizes)): Query<(ChainQuery, ConsistencyQuery)>,
) -> ApiResult<Json<ConsistencyProof>> {
    let auditor = auditor.of(&chain)?;
    head_from(&auditor, "to", sizes.to)?;
    let _permit = auditor.app.audit.waiting_permit(auditor.tenant)?;
    let hashes = auditor.app.audit.consistency(auditor.tenant, sizes.from, sizes.to).await?;
    Ok(Json(ConsistencyProof::new(sizes, &hashes)))
}

/// Get the audit keys
///
/// Returns the keys that verify checkpoints and receipts, one per line, as C2SP `signed-note`
/// verifier keys. The current key comes first, followed by those it replaced. Pin a key when you
/// first see it: a key fetched together with a proof gives no protection against the operator.
///
/// A node that cannot catch up returns its last known keys, with the header `AuthRAI-Stale: true`.
#[utoipa::path(
    get, path = "/.well-known/audit-keys", tag = "Audit Log", operation_id = "getAuditKeys",
    responses((status = 200, description = "The keys.", body = String, content_type = "text/plain")),
    security(()),
)]
async fn keys(State(app): State<App>, parts: Parts) -> ApiResult<impl IntoResponse> {
    let client = Client::anonymous(&parts.extensions);
    let is_current = app.handle.may_serve() && catch_up(&app, client).await.is_ok();

    let LogKeys { keys } = app.views.without_lease().state.log_keys.as_ref().into();
    if keys.is_empty() {
        return Err(SignError::NoKey.into());
    }

    let lines: String = keys.into_iter().map(|key| key.verifier_key + "\n").collect();
    Ok((Stale(!is_current), [(header::CACHE_CONTROL, "no-cache")], lines))
}

/// Rotate the log key
///
/// Creates a new key for signing audit log checkpoints. The old key co-signs for 90 days, so any
/// monitor that runs in that time learns the new key from a checkpoint it already trusts.
#[utoipa::path(
    post, path = "/v1/cluster/log-key/rotate", tag = "Cluster", operation_id = "rotateLogKey",
    responses((status = 200, description = "The new key and the previous ones.", body = LogKeys)),
    security(("operator_key" = [])),
)]
async fn rotate_key(operator: Operator) -> WriteResult<LogKeys> {
    let app = &operator.app;
    let register = app.log_signer.new_key(&operator.view().state, &app.key_file.active()?);
    let completed = app.requests.propose(operator.context(), register).await?;
    Ok(Reply::ok(completed.map(|keys| keys.as_ref().into())))
}
