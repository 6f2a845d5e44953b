//! The operator route for key file rotation.

use authrai_api_base::{
    auth::Operator,
    extract::{Reply, WriteResult},
};
use authrai_api_types::cluster::key_file::KeyFileRotation;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new().route(routes!(rotate), Endpoint::write(Urgency::Urgent, Retry::Never))
}

/// Rotate the key file
///
/// Adds a new key to every voter's key file, re-encrypts the stored secrets with it, and replaces
/// the log key and the signing keys. Tokens and grants stay valid. Dashboard sessions that were
/// started with a key are signed out.
///
/// Save a new copy of the key file afterward: later backups need it, and it also restores earlier
/// ones. A voter that is down fetches the key when it returns. If the request is interrupted, retry
/// it.
///
/// Fails with 409 `conflict` if a voter cannot write its key file, or another rotation overtakes this one.
#[utoipa::path(
    post, path = "/v1/cluster/key-file/rotate", tag = "Cluster", operation_id = "rotateKeyFile",
    responses((status = 200, description = "The new key is active.", body = KeyFileRotation)),
    security(("operator_key" = [])),
)]
async fn rotate(operator: Operator) -> WriteResult<KeyFileRotation> {
    tracing::warn!(operator = %operator.id(), "an operator is rotating the key file");
    let completed = operator.app.requests.rotate_key_file(operator.context()).await?;
    Ok(Reply::ok(completed.map(KeyFileRotation::from)))
}
