//! Dry-runs a trusted issuer's token, for administrators setting up the trust.
//!
//! A client sees only the first problem with its token, whereas this reports all of them. It never
//! writes.

use std::sync::Arc;

use authrai_core::{
    agent::{Agent, AgentStatus},
    id::IdentityId,
    trust::TrustedIssuer,
};
use authrai_http::{
    app::App, freshness::serving::serve, limits, problem::Problem, request::client::Client, schema,
};
use authrai_node::actors::CacheError;
use authrai_protocol::oauth::{Bounds, Jws, problems, type_mismatch};
use authrai_wire::trust::CheckedToken;
use serde_json::Map;

use super::workload::{self, is_signed, no_keys, proof, remove_wide};
use crate::api::oauth::identities::identified;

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
    problems.extend(jws.known_algorithm().and_then(|_| jws.check_verifiable().err()));
    match is_signed(app, client.into(), issuer.into(), &jws).await {
        Ok(Ok(true)) => {}
        Ok(Ok(false)) => {
            let key_id = jws.key_id.as_deref();
            let keys =
                app.trusted_keys.of(issuer.into(), key_id).await.map_err(|it| no_keys(&it))?;
            problems.extend(keys.explain(key_id));
            let failure = app.trusted_keys.last_failure(issuer.into());
            problems.extend(failure.map(|why| format!("newer keys may be missing: {why}")));
        }
        Ok(Err(CacheError::Fetch(why))) => problems.push(format!("its keys are missing: {why}")),
        Ok(Err(full @ CacheError::Full(_))) => return Err(no_keys(&full)),
        Err(problem) => return Err(problem),
    }
    let found = of_workload(app, client, issuer, &jws, &mut problems).await?;
    if let Some((agent, _)) = &found {
        if agent.status != AgentStatus::Active {
            problems.push(format!("its agent is {}", agent.status.as_str()));
        }
        if app.views.without_lease().state.agents.suspended.contains(&agent.id) {
            problems.push("its agent is suspended after a restore".into());
        }
        if agent.require_signature {
            problems.push("its agent has require_signature".into());
        }
    }
    if let Some((agent, identity)) = found.as_ref().filter(|_| problems.is_empty()) {
        let serving = serve(app)?;
        let (state, now_ms) = (&serving.view().state, serving.now().latest_ms);
        let chosen = workload::issuer_of(state, issuer.tenant, &jws);
        if let Some(other) = chosen.filter(|chosen| chosen.id != issuer.id) {
            problems.push(format!("its iss selects the trusted issuer {}", other.id));
        } else if let Some(why) = workload::suspension(state, &proof(issuer, &jws, *identity)) {
            problems.push(why);
        } else if proof(issuer, &jws, *identity).check(state, now_ms, agent).is_err() {
            problems.push("it is single-use, and was already used or may predate a restore".into());
        }
    }
    Ok(CheckedToken {
        ok: problems.is_empty(),
        claims: jws.claims,
        agent_id: found.map(|(agent, _)| schema::AgentId(agent.id.to_string())),
        problems,
    })
}

/// Returns the first agent that a workload token matches, with the matching identity.
async fn of_workload(
    app: &App,
    client: Client,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
    problems: &mut Vec<String>,
) -> Result<Option<(Arc<Agent>, IdentityId)>, Problem> {
    problems.extend(Bounds::of_workload(jws).err());
    let mut found = identified(app, client.into(), issuer, jws, None).await?;
    let state = &app.views.without_lease().state;
    let too_wide = remove_wide(state, issuer, &mut found);
    match found.first() {
        None => {
            let none = || "no agent identity matches its claims".into();
            problems.push(too_wide.unwrap_or_else(none));
            let mut identities = state.identities.at(issuer.id).take(limits::PAGE_MAX as usize);
            problems.extend(identities.find_map(|it| type_mismatch(&it.claims, &jws.claims)));
        }
        Some((first, _)) if found.iter().any(|(other, _)| other.id != first.id) => {
            problems.push("several agents match it: send client_id with it".into());
        }
        Some(_) => {}
    }
    Ok(found.into_iter().next())
}
