//! Tokens of trusted issuers: which agent runs as this workload, and which person an agent acts for.
//!
//! The node finds the issuer, fetches its keys if it must, and checks the token. The core then checks
//! that the issuer and the identity are still the same. This module must not know grants.

use std::sync::Arc;

use authrai_core::{
    Hash, State,
    agent::Agent,
    id::{IdentityId, Tenant},
    trust::{ForeignProof, IssuerKind, TrustedIssuer},
};
use authrai_token::NamedKey;
use sha2::{Digest, Sha256};

use super::{
    error::{as_error, invalid_client, invalid_grant},
    proofs::{identified, is_signed_by_any},
    request::Request,
};
use crate::{
    actors::{CommandError, KeysError},
    api::{
        app::App,
        extract::Payer,
        freshness::{
            catch_up::{catch_up, find},
            serving::serve,
        },
        problem::{Code, Problem},
    },
    oauth::{Bounds, Customers, Jws, is_workload_grant, problems},
};

/// An agent for which a trusted issuer vouches.
pub struct Vouched {
    pub agent: Arc<Agent>,
    /// Whether the token of the issuer works once.
    pub has_single_use: bool,
    /// The result, which the core checks again.
    pub proof: ForeignProof,
    /// The limits that the issuer sets to the access.
    pub bounds: Bounds,
}

/// Returns the enabled issuer of a token in a request: one for people, or one for workloads.
async fn find_issuer(
    request: &Request<'_>,
    jws: &Jws<'_>,
    is_for_people: bool,
) -> Result<Option<Arc<TrustedIssuer>>, Problem> {
    let tenant = request.server.tenant;
    let search = || Ok(issuer_of(&serve(request.app)?.view().state, tenant, jws, is_for_people));
    find(request.app, request.client(), search).await
}

/// Does the same in one state. The issuer that `iss` names precedes a trust domain, which only `sub` names.
pub fn issuer_of(
    state: &State,
    tenant: Tenant,
    jws: &Jws<'_>,
    is_for_people: bool,
) -> Option<Arc<TrustedIssuer>> {
    let (issuer, subject) = (jws.text("iss"), jws.text("sub").unwrap_or_default());
    let is_issuer = |known: &&Arc<TrustedIssuer>| match known.kind {
        IssuerKind::IdentityProvider => is_for_people && issuer == Some(&known.issuer),
        IssuerKind::Workload => !is_for_people && issuer == Some(&known.issuer),
        IssuerKind::Spiffe => {
            let path = subject.strip_prefix(known.issuer.as_str());
            !is_for_people && path.is_some_and(|path| path.starts_with('/'))
        }
    };
    let found = state.trusted_issuers.list(&tenant).filter(|known| known.enabled).filter(is_issuer);
    found.min_by_key(|known| known.kind == IssuerKind::Spiffe).cloned()
}

/// Removes the matches of identities that are too wide for the issuer as it is now. Returns why, if that leaves
/// none, as a sentence without a full stop.
pub fn remove_wide(
    state: &State,
    issuer: &TrustedIssuer,
    found: &mut Vec<(Arc<Agent>, IdentityId)>,
) -> Option<String> {
    let customers = Customers::of(&issuer.issuer, issuer.dedicated);
    let mut last = None;
    found.retain(|(_, id)| {
        let checked = state.identities.get(id).map(|it| customers.check_width(&it.claims));
        last = checked.and_then(Result::err).map(|why| (*id, why));
        last.is_none()
    });
    let (id, why) = last.filter(|_| found.is_empty())?;
    Some(format!("the identity {id} matches, but is too wide. {why}"))
}

/// The refusal of a token with an unknown issuer or a wrong signature. A stranger does not learn which.
const NOT_TRUSTED: &str = "Neither an agent nor a trusted issuer here has signed the token. `authrai \
                           issuer check` says why a token is refused.";

fn refused(detail: impl Into<String>) -> Problem {
    as_error(Code::ASSERTION_REFUSED.problem(detail.into()), 401, "invalid_client")
}

/// Checks the signature and the claims of a token of `issuer`. Only the holder of a signed token learns
/// what the issuer's record requires.
pub async fn check(
    request: &Request<'_>,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
) -> Result<(), Problem> {
    let is_signed = is_signed(request.app, request.payer(), issuer, jws).await?;
    let now_s = serve(request.app)?.now().latest_ms / 1000;
    let problems = problems(jws, issuer, now_s).join("; ");
    match is_signed {
        Ok(true) => {}
        Err(error) if problems.is_empty() => return Err(no_keys(&error)),
        // With wrong claims, another attempt would fail too.
        Ok(false) | Err(_) => return Err(refused(NOT_TRUSTED)),
    }
    match problems.is_empty() {
        true => Ok(()),
        false => Err(refused(format!("The token of {} is not valid: {problems}.", issuer.issuer))),
    }
}

/// Returns whether a key of `issuer` has signed the token, or why the keys are missing.
pub async fn is_signed(
    app: &App,
    payer: Payer,
    issuer: &TrustedIssuer,
    jws: &Jws<'_>,
) -> Result<Result<bool, KeysError>, Problem> {
    let key_id = jws.key_id.as_deref();
    let keys = match app.trusted_keys.of(issuer, key_id).await {
        Ok(keys) => keys,
        Err(error) => return Ok(Err(error)),
    };
    let is_named = |key: &&NamedKey| key_id.is_none() || key.id.as_deref() == key_id;
    let named = keys.iter().filter(is_named).map(|key| key.key.clone()).collect();
    is_signed_by_any(app, payer, jws, named).await.map(Ok)
}

/// Returns the refusal of a request whose keys are missing.
pub fn no_keys(error: &KeysError) -> Problem {
    match error {
        KeysError::Full(full) => Problem::limit_reached(
            *full,
            "This node has too many requests that wait for the keys of trusted issuers. Try again \
             shortly.",
            "Your organisation has too many requests on this node that wait for the keys of trusted \
             issuers. Wait until some are answered.",
        ),
        // A stranger learns the cause, but not the URL of the keys.
        KeysError::Fetch(failure) if failure.is_permanent => refused(format!(
            "The keys of the trusted issuer cannot be fetched: {}. `authrai issuer check` says what to \
             correct.",
            failure.cause
        )),
        KeysError::Fetch(failure) => Code::ISSUER_UNREACHABLE.problem(format!(
            "The keys of the trusted issuer cannot be fetched now: {}. Try again shortly. If this \
             continues, `authrai issuer check` says more.",
            failure.cause
        )),
    }
}

/// Finds the agent that runs as the workload with this token. `named` is the `client_id` of the
/// request, which chooses one of several.
pub async fn identify(
    request: &Request<'_>,
    jws: &Jws<'_>,
    named: Option<&str>,
) -> Result<Vouched, Problem> {
    jws.check_verifiable().map_err(|why| refused(format!("The token is not valid: {why}.")))?;
    let issuer = find_issuer(request, jws, false).await?.ok_or_else(|| refused(NOT_TRUSTED))?;
    check(request, &issuer, jws).await?;
    let identified = || identified(request.app, request.payer(), &issuer, jws, named);
    let mut found = identified().await?;
    if found.is_empty() {
        catch_up(request.app, request.client()).await?;
        found = identified().await?;
    }
    if let Some(why) = remove_wide(&request.app.views.without_lease().state, &issuer, &mut found) {
        return Err(refused(format!("The token is refused: {why}.")));
    }
    let [(agent, identity), others @ ..] = found.as_slice() else {
        return Err(refused("No identity of an agent matches the claims of the token."));
    };
    if others.iter().any(|(other, _)| other.id != agent.id) {
        return Err(invalid_client("Several agents match the token. Choose one with client_id."));
    }
    let proof = proof(&issuer, jws, Some(*identity));
    // The core refuses a replay too, but anyone who has seen the token could then fill the log.
    let serving = serve(request.app)?;
    if let Some(why) = suspension(&serving.view().state, &proof) {
        return Err(refused(format!("The token is refused: {why}.")));
    }
    proof
        .check(&serving.view().state, serving.now().latest_ms, agent)
        .map_err(CommandError::Refused)?;
    let bounds = Bounds::of_workload(jws);
    let bounds = bounds.map_err(|why| refused(format!("The grant is not valid: {why}.")))?;
    let has_single_use = proof.single_use || issuer.has_single_use();
    Ok(Vouched { agent: Arc::clone(agent), has_single_use, proof, bounds })
}

/// Checks an assertion about the person for whom `agent` acts.
///
/// # Errors
///
/// `invalid_grant` if the assertion is not valid.
pub async fn identify_person(
    request: &Request<'_>,
    jws: &Jws<'_>,
    agent: &Agent,
) -> Result<(Bounds, ForeignProof), Problem> {
    let not_valid = |why| invalid_grant(format!("The assertion is not valid: {why}."));
    jws.check_verifiable().map_err(not_valid)?;
    let issuer = find_issuer(request, jws, true).await?.ok_or_else(|| {
        invalid_grant("The issuer of the assertion is no trusted identity provider.")
    })?;
    check(request, &issuer, jws).await.map_err(|problem| match problem.code.status {
        401 => invalid_grant(problem.detail),
        _ => problem,
    })?;
    let bounds = Bounds::of_person(jws, &request.server.issuer, &agent.id.to_string());
    let bounds = bounds.map_err(not_valid)?;
    let proof = proof(&issuer, jws, None);
    if let Some(why) = suspension(&serve(request.app)?.view().state, &proof) {
        return Err(invalid_grant(format!("The assertion is refused: {why}.")));
    }
    Ok((bounds, proof))
}

/// Returns the cause and the remedy, if a restore has suspended the issuer or the identity of a proof.
pub fn suspension(state: &State, proof: &ForeignProof) -> Option<String> {
    proof.suspended(state).map(|anchor| {
        format!(
            "{anchor} is suspended because the cluster was restored from a backup, until an operator \
             runs `authrai backup lift --trust-anchor {anchor}`"
        )
    })
}

/// Returns the facts about a checked token that a command carries to the core.
pub fn proof(issuer: &TrustedIssuer, jws: &Jws<'_>, identity: Option<IdentityId>) -> ForeignProof {
    ForeignProof {
        issuer: issuer.id,
        epoch: issuer.epoch,
        identity,
        subject: jws.text("sub").unwrap_or_default().to_owned(),
        nonce: nonce(issuer, jws),
        issued_s: jws.time("iat"),
        expires_s: jws.time("exp").unwrap_or_default(),
        single_use: is_workload_grant(jws),
    }
}

/// Returns the hash that identifies a token in the cluster, also after its issuer is deleted and trusted again.
/// Nobody else can cause the same hash: it contains the tenant, and the `jti` of an agent's own assertion is text,
/// which never has the byte 0xff.
fn nonce(issuer: &TrustedIssuer, jws: &Jws<'_>) -> Hash {
    let name = issuer.tenant.issuer(&issuer.issuer);
    Sha256::digest([&[0xff], name.as_bytes(), &jws.nonce()].concat()).into()
}
