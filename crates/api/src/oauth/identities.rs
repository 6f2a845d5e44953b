//! Matches a JWT's claims against a trusted issuer's identities.
//!
//! Matching can be expensive: the tenant controls the number of identities, and anyone can send a
//! JWT. Small jobs are queued on the request threads, and larger ones run on the CPU pool.

use std::sync::Arc;

use authrai_api_base::{
    app::App, freshness::serving::serve, problem::Problem, request::client::RateLimitKey,
};
use authrai_core::{
    State,
    agent::{Agent, AgentStatus},
    id::{AgentId, IdentityId, TrustedIssuerId},
    trust::{Identity, TrustedIssuer},
};
use authrai_protocol::oauth::{Jws, matches};
use serde_json::{Map, Value};

use crate::limits;

/// Returns the unrevoked agents whose identities match the token, each with the matching identity.
/// With a `client_id`, checks only that agent.
///
/// # Errors
///
/// If the client has too many requests in flight.
pub async fn match_identities(
    app: &App,
    limit_key: RateLimitKey,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
    client_id: Option<&str>,
) -> Result<Vec<(Arc<Agent>, IdentityId)>, Problem> {
    let Ok(agent) = client_id.map(str::parse::<AgentId>).transpose() else { return Ok(Vec::new()) };
    serve(app)?;
    let view = app.views.without_lease();
    let issuer = issuer.id;

    // Worst case, each identity claim is compared with an array as large as the token.
    let max_claims = limits::SHORT_MATCH_MAX_BYTES / jws.compact.len();
    let identities = candidates(&view.state, issuer, agent, max_claims + 1);
    if identities.iter().map(|identity| identity.claims.len()).sum::<usize>() <= max_claims {
        return app
            .signature_checks
            .run(limit_key, || filter_by_claims(&view.state, &identities, &jws.claims))
            .await;
    }

    // Reload the view when the job runs, so that a queued request does not pin an old state in
    // memory.
    drop(identities);
    drop(view);
    let views = app.views.clone();
    let claims = jws.claims.clone();
    Box::pin(app.input_queue.run(limit_key, move || {
        let state = &views.without_lease().state;
        filter_by_claims(state, &candidates(state, issuer, agent, usize::MAX), &claims)
    }))
    .await
}

/// Returns up to `limit` of the issuer's identities, optionally for one agent.
fn candidates(
    state: &State,
    issuer: TrustedIssuerId,
    agent: Option<AgentId>,
    limit: usize,
) -> Vec<Arc<Identity>> {
    match agent {
        None => state.identities.at(issuer).take(limit).cloned().collect(),
        Some(agent) => state
            .identities
            .list(&agent)
            .filter(|identity| identity.issuer == issuer)
            .take(limit)
            .cloned()
            .collect(),
    }
}

fn filter_by_claims(
    state: &State,
    candidates: &[Arc<Identity>],
    claims: &Map<String, Value>,
) -> Vec<(Arc<Agent>, IdentityId)> {
    candidates
        .iter()
        .filter(|identity| matches(&identity.claims, claims))
        .filter_map(|identity| Some((state.agents.get(&identity.agent)?, identity.id)))
        .filter(|(agent, _)| agent.status != AgentStatus::Revoked)
        .map(|(agent, id)| (Arc::clone(agent), id))
        .collect()
}
