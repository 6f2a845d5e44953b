//! Per-scope policy decisions for a grant, made at consent and on every refresh.
//!
//! Policies normally allow or deny a token request as a whole. A person's client instead gets the
//! allowed subset of its scopes.

use authrai_api_base::{app::App, problem::ApiResult};
use authrai_core::{
    policy::PolicyResult,
    token::{Parties, TokenRequest},
};

/// Evaluates each scope of `request` as if it were the token's only scope.
///
/// # Errors
///
/// If the organization has too many evaluations queued.
pub async fn decide_scopes(
    app: &App,
    request: &TokenRequest,
    parties: &Parties,
) -> ApiResult<Vec<(String, PolicyResult)>> {
    Ok(Box::pin(app.policies.decide_each_scope(request, parties)).await?)
}
