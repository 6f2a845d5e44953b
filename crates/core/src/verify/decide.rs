//! Decides whether a token is valid.
//!
//! **Hit**, the common case: the record with the token's id has the SHA-256 of the token. So every
//! byte of the token is authentic, and no signature check is needed. The result depends on the
//! states of signing key, token and agent, on the time, and on the conditions of the request.
//!
//! **Miss**: a signature check finds the reason. A token with a valid signature that has not
//! expired but is not in this view is [`Verdict::Unseen`]: either it is newer than the view, or
//! someone else has a signing key. The caller waits once for a newer view and calls
//! [`decide_settled`], which returns `not_issued`. Claims that this cluster never creates are
//! `not_issued` at once.
//!
//! The caller passes the time. This module must not know clocks or leases, or how a view is
//! published.

use std::sync::Arc;

use authrai_token::{Claims, OpaqueToken, ParsedToken, scope, target::is_same};

use super::{Reason, View};
use crate::{
    Hash, State,
    agent::{Agent, AgentStatus},
    id::{AgentId, Environment, OrgId, PersonId, SigningKeyId, TokenId},
    limits::{TOKEN_MAX_BYTES, TTL_MAX_S},
    organization::OrganizationStatus,
    signing_key::SigningKey,
    token::{
        ANY_TARGET, Lineage, LiveToken, OriginStatus, TokenAccess, TokenFingerprint, TokenRecord,
    },
};

/// A token and the conditions that it must meet.
#[derive(Debug, Clone, Copy, Default)]
pub struct VerifyRequest<'a> {
    /// The token, including the prefix.
    pub token: &'a str,
    /// Scopes that the token must cover.
    pub required_scope: &'a [String],
    /// The service that receives the token. `None` skips the check, unless the environment requires
    /// it. The value `any` is not special here: a token for one service does not match it.
    pub target_service: Option<&'a str>,
    /// Whether the caller compares the target itself, as after an introspection. Then `target_service` has no effect.
    pub is_for_any_target: bool,
    /// The environment of the token; `None` skips the check.
    pub environment: Option<Environment>,
    /// The organisation of the token; `None` skips the check.
    pub organization: Option<OrgId>,
    /// The action that the service is asked to do, in the form of RFC 8785. The token must have exactly these
    /// details, or none if this is `None`.
    pub details: Option<&'a str>,
    /// The attempt to consume the token; `None` for any other verification.
    pub attempt: Option<Hash>,
}

impl<'a> VerifyRequest<'a> {
    /// Returns a request without conditions.
    pub fn of(token: &'a str) -> Self {
        Self { token, ..Self::default() }
    }
}

/// The data of a valid token. It borrows from the view, because all threads would share the count of a reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Valid<'a> {
    pub token_id: TokenId,
    /// The current data of the agent that the token was issued to.
    pub agent: &'a Agent,
    /// The scopes, and the service that the token is for.
    pub access: &'a TokenAccess,
    /// The purpose of the token, as stated in the request.
    pub intent: Option<&'a str>,
    /// Time of issue, in seconds since the Unix epoch.
    pub issued_at: u64,
    /// Expiry, in seconds since the Unix epoch.
    pub expires_at: u64,
    /// The parties of the token, if it has an origin.
    pub lineage: Option<Lineage>,
    /// An agent that can exchange the token, although it does not hold it.
    pub may_act: Option<AgentId>,
    /// Whether the token is for single use and nobody has consumed it. It is then valid only if the attempt
    /// wins in the log.
    pub is_unconsumed: bool,
}

/// The result of verifying a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The token is valid and meets all conditions.
    Valid(Valid<'a>),
    /// The token is not valid. A newer view does not change that.
    Invalid(Reason),
    /// The token has a valid signature and has not expired, but is not in this view.
    Unseen,
}

/// Verifies a token. `now_ms` is a bound of the cluster's time, which leases carry from the leader, in
/// milliseconds since the Unix epoch. The wall clock of this node has no influence.
pub fn decide<'a>(
    view: &'a View,
    issuer: &str,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Verdict<'a> {
    decide_hit(view, now_ms, request).unwrap_or_else(|| {
        let missed = explain_miss(&view.state, issuer, now_s(view, now_ms), request.token);
        missed.unwrap_or_else(Verdict::Invalid)
    })
}

/// Verifies an issued token, without a signature check. Returns `None` if the view does not contain
/// the token.
pub fn decide_hit<'a>(
    view: &'a View,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Option<Verdict<'a>> {
    if request.token.len() > TOKEN_MAX_BYTES {
        return Some(Verdict::Invalid(Reason::Malformed));
    }
    let issued = view.state.tokens.find(&TokenFingerprint::of(request.token))?;
    let result = check_issued(&view.state, issued, now_s(view, now_ms), request);
    Some(result.map_or_else(Verdict::Invalid, Verdict::Valid))
}

/// Returns the later of `now_ms` and the timestamp of the view's newest log entry, in seconds.
fn now_s(view: &View, now_ms: u64) -> u64 {
    now_ms.max(view.state.clock) / 1_000
}

/// Verifies a token with a view that contains every token issued before the request. A token that
/// is not in the view was never issued.
pub fn decide_settled<'a>(
    view: &'a View,
    issuer: &str,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Verdict<'a> {
    match decide(view, issuer, now_ms, request) {
        Verdict::Unseen => Verdict::Invalid(Reason::NotIssued),
        verdict => verdict,
    }
}

fn check_issued<'a>(
    state: &'a State,
    issued: &'a TokenRecord,
    now_s: u64,
    request: &VerifyRequest<'_>,
) -> Result<Valid<'a>, Reason> {
    let live = &issued.live;
    let key = state.signing_keys.get(&live.signing_key).ok_or(Reason::UnknownKey)?;
    let agent = state.agents.get(&live.agent).ok_or(Reason::AgentRevoked)?;
    let status = state.organizations.status(agent.tenant.org);
    let is_deleted = status == OrganizationStatus::Deleted;
    if key.revoked_at.is_some() || live.revoked || is_deleted {
        return Err(Reason::Revoked);
    }
    check_epoch(live, agent)?;
    if status == OrganizationStatus::Suspended {
        return Err(Reason::OrganizationSuspended);
    }
    let origin = state.origin_status(issued);
    if origin == OriginStatus::Ended {
        return Err(Reason::OriginRevoked);
    }
    if u64::from(live.expires_at) <= now_s {
        return Err(Reason::Expired);
    }
    if agent.status == AgentStatus::Paused {
        return Err(Reason::AgentPaused);
    }
    if origin == OriginStatus::Paused {
        return Err(Reason::OriginPaused);
    }
    if request.environment.is_some_and(|required| required != agent.tenant.environment) {
        return Err(Reason::WrongEnvironment);
    }
    if request.organization.is_some_and(|required| required != agent.tenant.org) {
        return Err(Reason::WrongOrganization);
    }
    // Only a token that was revoked before a restore has no access.
    let access = issued.access.as_ref().ok_or(Reason::Revoked)?;
    let target = &*access.target_service;
    let is_target = || match request.target_service {
        Some(own) => is_same(target, own),
        None => !state.organizations.settings(agent.tenant).verify_requires_target,
    };
    if target != ANY_TARGET && !request.is_for_any_target && !is_target() {
        return Err(Reason::WrongTarget);
    }
    let is_granted =
        |required: &String| access.scope.iter().any(|one| scope::covers(one, required));
    if !request.required_scope.iter().all(is_granted) {
        return Err(Reason::InsufficientScope);
    }
    Ok(Valid {
        is_unconsumed: check_action(state, issued, request)?,
        token_id: live.id,
        agent,
        access,
        intent: issued.intent.as_deref(),
        issued_at: issued.issued_at.into(),
        expires_at: live.expires_at.into(),
        lineage: issued.origin.is_some().then(|| issued.lineage()),
        may_act: issued.origin.as_ref().and_then(|origin| origin.may_act),
    })
}

/// Checks the details and the single use of a token. Returns [`Valid::is_unconsumed`].
fn check_action(
    state: &State,
    issued: &TokenRecord,
    request: &VerifyRequest<'_>,
) -> Result<bool, Reason> {
    match (issued.is_single_use(), request.attempt) {
        (true, None) => Err(Reason::SingleUse),
        (false, Some(_)) => Err(Reason::NotSingleUse),
        _ if issued.details_bound().map(|it| it.json.as_str()) != request.details => {
            Err(Reason::WrongDetails)
        }
        (false, None) => Ok(false),
        (true, Some(attempt)) => match state.tokens.consumed.get(&issued.live.id) {
            Some(winner) if *winner != attempt => Err(Reason::Consumed),
            winner => Ok(winner.is_none()),
        },
    }
}

/// Checks the token epoch, which increases when all tokens of an agent are revoked, and once more
/// when the agent is. Only a token of the epoch just before was still valid until the agent was
/// revoked.
fn check_epoch(live: &LiveToken, agent: &Agent) -> Result<(), Reason> {
    let is_current = live.token_epoch == agent.token_epoch;
    let was_valid = is_current || live.token_epoch.checked_add(1) == Some(agent.token_epoch);
    match agent.status {
        AgentStatus::Revoked if was_valid => Err(Reason::AgentRevoked),
        _ if is_current => Ok(()),
        _ => Err(Reason::Revoked),
    }
}

fn explain_miss(
    state: &State,
    issuer: &str,
    now_s: u64,
    token: &str,
) -> Result<Verdict<'static>, Reason> {
    if let Some(opaque) = OpaqueToken::parse(token) {
        return explain_opaque_miss(state, now_s, &opaque);
    }
    let parsed = authrai_token::parse(token).map_err(|_| Reason::Malformed)?;
    let key = signing_key(state, &parsed.kid)?;
    if !parsed.is_signed_by(&key.public_key) {
        return Err(Reason::BadSignature);
    }
    let agent =
        parsed.claims.client_id.parse::<AgentId>().ok().and_then(|id| state.agents.get(&id));
    let status = agent.map(|agent| state.organizations.status(agent.tenant.org));
    if key.revoked_at.is_some() || status == Some(OrganizationStatus::Deleted) {
        return Err(Reason::Revoked);
    }
    if agent.is_some_and(|agent| agent.status == AgentStatus::Revoked) {
        return Err(Reason::AgentRevoked);
    }
    if status == Some(OrganizationStatus::Suspended) {
        return Err(Reason::OrganizationSuspended);
    }
    if parsed.claims.exp <= now_s {
        return Err(Reason::Expired);
    }
    if !could_be_issued_here(&parsed, issuer, agent.map(Arc::as_ref)) {
        return Err(Reason::NotIssued);
    }
    Ok(Verdict::Unseen)
}

/// Does the same for a token that names no agent.
fn explain_opaque_miss(
    state: &State,
    now_s: u64,
    token: &OpaqueToken<'_>,
) -> Result<Verdict<'static>, Reason> {
    let key = signing_key(state, token.kid)?;
    if !token.is_signed_by(&key.public_key) {
        return Err(Reason::BadSignature);
    }
    if key.revoked_at.is_some() {
        return Err(Reason::Revoked);
    }
    if token.exp <= now_s {
        return Err(Reason::Expired);
    }
    token.id.parse::<TokenId>().map(|_| Verdict::Unseen).map_err(|_| Reason::NotIssued)
}

fn signing_key<'a>(state: &'a State, kid: &str) -> Result<&'a SigningKey, Reason> {
    let id = kid.parse::<SigningKeyId>().map_err(|_| Reason::UnknownKey)?;
    Ok(state.signing_keys.by_id(id).ok_or(Reason::UnknownKey)?)
}

/// Returns whether this cluster can have created these claims. `agent` is the agent that they name,
/// if the view contains it.
fn could_be_issued_here(parsed: &ParsedToken<'_>, issuer: &str, agent: Option<&Agent>) -> bool {
    let Claims { iss, sub, client_id, aud, iat, exp, jti, org, .. } = &parsed.claims;
    // One organisation can have the issuer of the cluster itself.
    let is_issuer = |agent: &Agent| iss == issuer || *iss == agent.tenant.issuer(issuer);
    iss.starts_with(issuer)
        && !aud.is_empty()
        && client_id.parse::<AgentId>().is_ok()
        && (sub.parse::<AgentId>().is_ok() || sub.parse::<PersonId>().is_ok())
        && jti.parse::<TokenId>().is_ok()
        && org.parse::<OrgId>().is_ok()
        && exp.checked_sub(*iat).is_some_and(|ttl| (1..=TTL_MAX_S).contains(&ttl))
        && agent.is_none_or(|agent| {
            is_issuer(agent)
                && *org == agent.tenant.org.to_string()
                && parsed.prefix == agent.tenant.environment.prefix()
        })
}
