//! The decision of the policies on each scope of a grant, at the consent and at every refresh.
//!
//! Policies decide on a token request as a whole. A person's client gets the scopes that they allow instead.

use authrai_core::{
    policy::PolicyDecision,
    token::{Parties, TokenRequest},
};

use crate::api::{app::App, extract::Answer};

/// Returns each scope of `request` with the decision on a token that has only this scope.
///
/// # Errors
///
/// If too many requests of the organisation wait for an evaluation.
pub async fn decide_scopes(
    app: &App,
    request: &TokenRequest,
    parties: &Parties,
) -> Answer<Vec<(String, PolicyDecision)>> {
    Ok(Box::pin(app.policies.decide_each_scope(request, parties)).await?)
}
