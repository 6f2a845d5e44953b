//! Dry-runs a trusted issuer's token, for administrators setting up the trust.
//!
//! A client sees only the first problem with its token, whereas this reports all of them. It never
//! writes.

use std::sync::Arc;

use authrai_api_base::{
    app::App, freshness::serving::serve, limits, problem::Problem, request::client::Client, schema,
};
use authrai_api_types::trust::CheckedToken;
use authrai_core::{
    agent::{Agent, AgentStatus},
    id::IdentityId,
    trust::TrustedIssuer,
};
use authrai_node::actors::CacheError;
use authrai_protocol::oauth::{Bounds, Jws, problems, type_mismatch};
use serde_json::Map;

use super::workload::{self, is_signed, no_keys, proof, remove_wide};
use crate::oauth::identities::match_identities;

/// Returns all problems with a token from `issuer`, and the agent that could use it.
pub async fn try_token(
    app: &App,
    client: Client,
    issuer: &TrustedIssuer,
    text: &str,
) -> Result<CheckedToken, Problem> {
    let Some(jws) = Jws::read(text, limits::ASSERTION_MAX_BYTES) else {
        let problems = vec!["it is not a signed JWT".to_owned()];
        return Ok(CheckedToken { ok: false, claims: Map::new(), agent_id: None, problems });
    };

    let mut problems = problems(&jws, issuer, serve(app)?.now().latest_ms / 1000);
    if !issuer.enabled {
        problems.push("the trusted issuer is disabled".into());
    }
    // An unknown algorithm is already reported.
    if jws.known_algorithm().is_some() {
        problems.extend(jws.check_verifiable().err());
    }
    problems.extend(signature_problems(app, client, issuer, &jws).await?);

    let matched = match_workload(app, client, issuer, &jws, &mut problems).await?;
    if let Some((agent, identity)) = &matched {
        problems.extend(agent_problems(app, agent));
        if problems.is_empty() {
            problems.extend(proof_problem(app, issuer, &jws, agent, *identity)?);
        }
    }

    Ok(CheckedToken {
        ok: problems.is_empty(),
        claims: jws.claims,
        agent_id: matched.map(|(agent, _)| schema::AgentId(agent.id.to_string())),
        problems,
    })
}

async fn signature_problems(
    app: &App,
    client: Client,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
) -> Result<Vec<String>, Problem> {
    let mut problems = Vec::new();
    match is_signed(app, client.into(), issuer.into(), jws).await? {
        Ok(true) => {}
        Ok(false) => {
            let key_id = jws.key_id.as_deref();
            let keys = app
                .trusted_keys
                .of(issuer.into(), key_id)
                .await
                .map_err(|error| no_keys(&error))?;
            problems.extend(keys.explain(key_id));

            if let Some(failure) = app.trusted_keys.last_failure(issuer.into()) {
                problems.push(format!("newer keys may be missing: {failure}"));
            }
        }
        Err(CacheError::Fetch(failure)) => {
            problems.push(format!("its keys are missing: {failure}"));
        }
        Err(full @ CacheError::Full(_)) => return Err(no_keys(&full)),
    }
    Ok(problems)
}

fn agent_problems(app: &App, agent: &Agent) -> Vec<String> {
    let mut problems = Vec::new();
    if agent.status != AgentStatus::Active {
        problems.push(format!("its agent is {}", agent.status.as_str()));
    }
    if app.views.without_lease().state.agents.suspended.contains(&agent.id) {
        problems.push("its agent is suspended after a restore".into());
    }
    if agent.require_signature {
        problems.push("its agent has require_signature".into());
    }
    problems
}

/// Returns why an otherwise valid token would still be rejected.
fn proof_problem(
    app: &App,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
    agent: &Agent,
    identity: IdentityId,
) -> Result<Option<String>, Problem> {
    let serving = serve(app)?;
    let state = &serving.view().state;
    if let Some(selected) = workload::issuer_of(state, issuer.tenant, jws)
        && selected.id != issuer.id
    {
        return Ok(Some(format!("its iss selects the trusted issuer {}", selected.id)));
    }

    let proof = proof(issuer, jws, identity);
    if let Some(suspension) = workload::suspension(state, &proof) {
        return Ok(Some(suspension));
    }
    if proof.check(state, serving.now().latest_ms, agent).is_err() {
        return Ok(Some("it is single-use, and was already used or may predate a restore".into()));
    }
    Ok(None)
}

/// Returns the first agent that a workload token matches, with the matching identity.
async fn match_workload(
    app: &App,
    client: Client,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
    problems: &mut Vec<String>,
) -> Result<Option<(Arc<Agent>, IdentityId)>, Problem> {
    problems.extend(Bounds::of_workload(jws).err());
    let mut matches = match_identities(app, client.into(), issuer, jws, None).await?;
    let state = &app.views.without_lease().state;
    let too_wide = remove_wide(state, issuer, &mut matches);

    match matches.first() {
        None => {
            problems
                .push(too_wide.unwrap_or_else(|| "no agent identity matches its claims".into()));
            let mut identities = state.identities.at(issuer.id).take(limits::PAGE_MAX as usize);
            problems.extend(
                identities.find_map(|identity| type_mismatch(&identity.claims, &jws.claims)),
            );
        }
        Some((first, _)) if matches.iter().any(|(other, _)| other.id != first.id) => {
            problems.push("several agents match it: send client_id with it".into());
        }
        Some(_) => {}
    }

    Ok(matches.into_iter().next())
}
