//! Maps a trusted issuer's token to the agent running as that workload.
//!
//! The node finds the issuer, fetches its keys if needed, and checks the token. The core then
//! checks that the issuer and identity have not changed.

use std::sync::Arc;

use authrai_api_base::{
    app::App,
    auth::signatures::is_signed_by_named,
    freshness::{
        catch_up::{catch_up, find},
        serving::serve,
    },
    problem::{Code, Problem},
    request::client::RateLimitKey,
};
use authrai_core::{
    Hash, State,
    agent::Agent,
    id::{IdentityId, Tenant},
    trust::{IssuerKind, TrustedIssuer, WorkloadProof},
};
use authrai_node::actors::{CacheError, CommandError, KeySource};
use authrai_protocol::oauth::{Bounds, IssuerTenancy, Jws, is_workload_grant, problems};
use sha2::{Digest, Sha256};

use super::{
    error::{as_error, invalid_client},
    request::Request,
};
use crate::{oauth::identities::match_identities, providers::client::too_many_fetches};

/// An agent authenticated by a trusted issuer.
pub struct WorkloadAgent {
    pub agent: Arc<Agent>,
    /// Whether the issuer's token is single-use.
    pub has_single_use: bool,
    /// The proof that the core rechecks.
    pub proof: WorkloadProof,
    /// The access limits that the issuer imposes.
    pub bounds: Bounds,
}

/// Returns the enabled trusted issuer for a token. An issuer that matches `iss` takes precedence
/// over a SPIFFE trust domain that matches `sub`.
pub fn issuer_of(state: &State, tenant: Tenant, jws: &Jws<'_>) -> Option<Arc<TrustedIssuer>> {
    state
        .trusted_issuers
        .list(&tenant)
        .filter(|issuer| issuer.enabled && names_issuer(jws, issuer))
        .min_by_key(|issuer| issuer.kind == IssuerKind::Spiffe)
        .cloned()
}

fn names_issuer(jws: &Jws<'_>, trusted: &TrustedIssuer) -> bool {
    match trusted.kind {
        IssuerKind::Workload => jws.text("iss") == Some(&trusted.issuer),
        IssuerKind::Spiffe => {
            let subject = jws.text("sub").unwrap_or_default();
            subject.strip_prefix(trusted.issuer.as_str()).is_some_and(|path| path.starts_with('/'))
        }
    }
}

/// Removes matches whose identity is too wide for the issuer's current settings. If none remain,
/// returns the reason, without a final period.
pub fn remove_wide(
    state: &State,
    issuer: &TrustedIssuer,
    matches: &mut Vec<(Arc<Agent>, IdentityId)>,
) -> Option<String> {
    let tenancy = IssuerTenancy::of(&issuer.issuer, issuer.dedicated);
    let mut last_removed = None;
    matches.retain(|(_, id)| {
        if let Some(identity) = state.identities.get(id)
            && let Err(reason) = tenancy.check_specificity(&identity.claims)
        {
            last_removed = Some((*id, reason));
            return false;
        }
        true
    });

    if !matches.is_empty() {
        return None;
    }
    let (id, reason) = last_removed?;
    Some(format!("the identity {id} matches but is too wide. {reason}"))
}

/// The error for an unknown issuer or an invalid signature. It does not reveal which.
const NOT_TRUSTED: &str = "The token is not signed by a known agent or trusted issuer. Run \
    `authrai org issuer check` or `authrai org provider check` for details.";

fn rejected(detail: impl Into<String>) -> Problem {
    as_error(Code::ASSERTION_REJECTED.problem(detail.into()), 401, "invalid_client")
}

/// Checks a token's signature and that it currently has no `problems`. The issuer's requirements
/// are revealed only to the holder of a validly signed token.
pub async fn check(
    request: &Request<'_>,
    keys: KeySource<'_>,
    jws: &Jws<'_>,
    problems: impl FnOnce(u64) -> Vec<String>,
) -> Result<(), Problem> {
    let is_signed = is_signed(request.app, request.limit_key(), keys, jws).await?;
    let problems = problems(serve(request.app)?.now().latest_ms / 1000).join("; ");

    match is_signed {
        Ok(true) if problems.is_empty() => Ok(()),
        Ok(true) => Err(rejected(format!("The token is not valid: {problems}."))),
        Err(error) if problems.is_empty() => Err(no_keys(&error)),
        // If the claims are also wrong, do not report unavailable keys, since a retry could not
        // succeed.
        Ok(false) | Err(_) => Err(rejected(NOT_TRUSTED)),
    }
}

/// Returns whether any of the keys signed the token, or why they are unavailable.
pub async fn is_signed(
    app: &App,
    limit_key: RateLimitKey,
    keys: KeySource<'_>,
    jws: &Jws<'_>,
) -> Result<Result<bool, CacheError>, Problem> {
    match app.trusted_keys.of(keys, jws.key_id.as_deref()).await {
        Ok(keys) => is_signed_by_named(app, limit_key, jws, &keys).await.map(Ok),
        Err(error) => Ok(Err(error)),
    }
}

/// Returns the error for unavailable issuer keys.
pub fn no_keys(error: &CacheError) -> Problem {
    match error {
        CacheError::Full(full) => too_many_fetches(*full),
        // Reveal the cause, but not the keys' URL, to an unauthenticated client.
        CacheError::Fetch(failure) if failure.is_permanent => rejected(format!(
            "The trusted issuer's keys cannot be fetched: {}. Run `authrai org issuer check` or \
             `authrai org provider check` to see what to fix.",
            failure.cause
        )),
        CacheError::Fetch(failure) => Code::ISSUER_UNREACHABLE.problem(format!(
            "The trusted issuer's keys cannot be fetched right now: {}. Retry shortly. If this \
             persists, run `authrai org issuer check` or `authrai org provider check`.",
            failure.cause
        )),
    }
}

/// Finds the agent for a workload token. If several match, `client_id` selects one.
pub async fn identify(
    request: &Request<'_>,
    jws: &Jws<'_>,
    client_id: Option<&str>,
) -> Result<WorkloadAgent, Problem> {
    jws.check_verifiable().map_err(|why| rejected(format!("The token is not valid: {why}.")))?;
    let issuer = find(request.app, request.client(), || {
        Ok(issuer_of(&serve(request.app)?.view().state, request.server.tenant, jws))
    })
    .await?
    .ok_or_else(|| rejected(NOT_TRUSTED))?;
    check(request, issuer.as_ref().into(), jws, |now_s| problems(jws, &issuer, now_s)).await?;

    let (agent, identity) = match_agent(request, &issuer, jws, client_id).await?;
    let proof = proof(&issuer, jws, identity);

    // The core also rejects replays, but without this check anyone who saw the token could flood
    // the log.
    let serving = serve(request.app)?;
    if let Some(why) = suspension(&serving.view().state, &proof) {
        return Err(rejected(format!("The token was rejected: {why}.")));
    }
    proof
        .check(&serving.view().state, serving.now().latest_ms, &agent)
        .map_err(CommandError::Rejected)?;

    let bounds = Bounds::of_workload(jws)
        .map_err(|why| rejected(format!("The grant is not valid: {why}.")))?;
    let has_single_use = proof.single_use || issuer.single_use;
    Ok(WorkloadAgent { agent, has_single_use, proof, bounds })
}

/// Returns the only agent whose identity matches a verified token, and that identity.
async fn match_agent(
    request: &Request<'_>,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
    client_id: Option<&str>,
) -> Result<(Arc<Agent>, IdentityId), Problem> {
    let app = request.app;
    let mut matches = match_identities(app, request.limit_key(), issuer, jws, client_id).await?;
    if matches.is_empty() {
        catch_up(app, request.client()).await?;
        matches = match_identities(app, request.limit_key(), issuer, jws, client_id).await?;
    }

    if let Some(why) = remove_wide(&app.views.without_lease().state, issuer, &mut matches) {
        return Err(rejected(format!("The token was rejected: {why}.")));
    }
    let [(agent, identity), others @ ..] = matches.as_slice() else {
        return Err(rejected("No agent identity matches the token's claims."));
    };
    if others.iter().any(|(other, _)| other.id != agent.id) {
        return Err(invalid_client("Several agents match the token. Choose one with client_id."));
    }

    Ok((Arc::clone(agent), *identity))
}

/// Returns the cause and fix if a restore suspended the proof's issuer or identity.
pub fn suspension(state: &State, proof: &WorkloadProof) -> Option<String> {
    proof.suspended(state).map(|anchor| {
        format!(
            "{anchor} is suspended because the cluster was restored from a backup, until an operator \
             runs `authrai backup lift --trust-anchor {anchor}`"
        )
    })
}

/// Builds the proof that a command carries to the core for a verified token.
pub fn proof(issuer: &TrustedIssuer, jws: &Jws<'_>, identity: IdentityId) -> WorkloadProof {
    WorkloadProof {
        issuer: issuer.id,
        epoch: issuer.epoch,
        identity,
        subject: jws.text("sub").unwrap_or_default().to_owned(),
        nonce: nonce(issuer.tenant, &issuer.issuer, jws),
        issued_s: jws.time("iat"),
        expires_s: jws.time("exp").unwrap_or_default(),
        single_use: is_workload_grant(jws),
    }
}

/// Returns a hash that identifies a token cluster-wide, even if its issuer is deleted and added
/// again. It includes the tenant, so it cannot collide with another tenant's. The 0xff prefix is
/// never valid UTF-8, so it cannot collide with the `jti` of an agent's own assertion either.
pub fn nonce(tenant: Tenant, issuer: &str, jws: &Jws<'_>) -> Hash {
    let name = tenant.issuer(issuer);
    Sha256::digest([&[0xff], name.as_bytes(), &jws.nonce()].concat()).into()
}
