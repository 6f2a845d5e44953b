//! Verification of tokens over HTTP: without a key, and from the memory of this node.
//!
//! This module must not know how a verdict is found.

use authrai_core::{
    id::Tenant,
    token::{self, TokenFingerprint},
    verify::Verdict,
};
use axum::{extract::State, http::Extensions, response::Response};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::api::{
    admission::budget::ChangesNothing,
    app::App,
    extract::{
        Answer, Anyone, Json,
        body::{ANSWER_USUAL_BYTES, json_answer},
    },
    freshness::{
        serving::unavailable,
        verdicts::{Finding, Verifier},
    },
    layers::request_id::RequestId,
    wire::token::{
        consumption::ConsumeToken,
        verdict::{self, BatchVerdicts, VerdictBody},
        verification::{VerifyBatch, VerifyToken},
    },
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(verify))
        .routes(routes!(verify_batch))
        .routes(routes!(consume))
}

/// A batch yields to other tasks after this number of verdicts, because a token can have many
/// scopes.
const VERDICTS_BEFORE_YIELD: usize = 8;

/// Verify a token
///
/// Checks whether a token is valid and meets the given conditions. Services call this endpoint for
/// each token that they receive; it needs no API key. A token that is not valid is not an error:
/// the response is a 200 with `"valid": false` and a `reason`.
///
/// Fails with 503 `verification_unavailable` if the node cannot be sure that it knows the newest
/// revocations. Try again or use another node, and until then treat the token as not valid. A
/// service that prefers an outdated answer to none can send `max_staleness`.
#[utoipa::path(
    post, path = "/v1/tokens/verify", tag = "Tokens", operation_id = "verifyToken",
    responses((status = 200, description = "The result of the verification.", body = VerdictBody)),
    security(()),
)]
pub(crate) async fn verify(
    Anyone(client): Anyone,
    State(app): State<App>,
    Json(request): Json<VerifyToken>,
) -> Answer<Response> {
    Verifier::new(&app, client).verify(request.as_question(), show).await.map(ChangesNothing::mark)
}

fn show(finding: Finding<'_>) -> Response {
    let mut text = Vec::with_capacity(ANSWER_USUAL_BYTES);
    verdict::write(&mut text, finding);
    json_answer(text)
}

/// Verify several tokens
///
/// Verifies up to 100 tokens in one request. The response contains one result for each token, in
/// the same order. Fails in the same cases as the verification of a single token.
#[utoipa::path(
    post, path = "/v1/tokens/verify/batch", tag = "Tokens", operation_id = "verifyTokenBatch",
    responses((status = 200, description = "The results, in order.", body = BatchVerdicts)),
    security(()),
)]
pub(crate) async fn verify_batch(
    Anyone(client): Anyone,
    State(app): State<App>,
    Json(batch): Json<VerifyBatch>,
) -> Answer<Response> {
    let (mut verifier, mut text) = (Verifier::new(&app, client), Vec::from(br#"{"results":"#));
    for (place, request) in batch.into_requests().iter().enumerate() {
        if place % VERDICTS_BEFORE_YIELD == VERDICTS_BEFORE_YIELD - 1 {
            tokio::task::yield_now().await;
        }
        // A batch is never empty.
        text.push(if place == 0 { b'[' } else { b',' });
        verifier
            .verify(request.as_question(), |finding| verdict::write(&mut text, finding))
            .await?;
    }
    text.extend_from_slice(b"]}");
    Ok(ChangesNothing::mark(json_answer(text)))
}

/// Consume a token for single use
///
/// Verifies a token for single use, and uses it up. In the whole cluster, it is valid for at most one
/// `attempt_id`; every other attempt gets the reason `consumed`. A token that fails a condition is not used up.
/// The endpoint needs no API key.
///
/// After a 503, or without an answer, the token can be used up or not. Do not act, and repeat the request with the
/// same `attempt_id`: it is valid again, unless the token has been revoked or has expired.
#[utoipa::path(
    post, path = "/v1/tokens/consume", tag = "Tokens", operation_id = "consumeToken",
    responses((status = 200, description = "The result of the attempt.", body = VerdictBody)),
    security(()),
)]
async fn consume(
    Anyone(client): Anyone,
    State(app): State<App>,
    extensions: Extensions,
    Json(body): Json<ConsumeToken>,
) -> Answer<Response> {
    let (request, attempt) = body.into_attempt();
    let mut question = request.as_question();
    question.request.attempt = Some(attempt);
    let tenant = match Verifier::new(&app, client).verify(question, show_consumed).await? {
        Ok(answer) => return Ok(answer),
        Err(tenant) => tenant,
    };
    let command = token::ConsumeToken { token: TokenFingerprint::of(&request.token), attempt };
    app.requests.consume(tenant, RequestId::of(&extensions), command).await?;
    // The log can have refused the token for a cause that has passed, such as a pause.
    let answer = Verifier::new(&app, client).verify(question, show_consumed).await?;
    answer.map_err(|_| unavailable(&app))
}

/// Returns the answer, or the tenant of a token that is valid only if the attempt wins in the log.
fn show_consumed(finding: Finding<'_>) -> Result<Response, Tenant> {
    match &finding.verdict {
        Verdict::Valid(valid) if valid.is_unconsumed => Err(valid.agent.tenant),
        Verdict::Valid(_) | Verdict::Invalid(_) | Verdict::Unseen => Ok(show(finding)),
    }
}
