//! Decides whether a token is valid.
//!
//! **Hit** (the common case): the record for the token's id holds the token's SHA-256. Every byte
//! is therefore authentic, and no signature check is needed. The verdict depends on the status of
//! the signing key, token and agent, the time, and the request's conditions.
//!
//! **Miss**: there is no matching record, so the signature is checked to find out why. An
//! unexpired, validly signed token is [`Verdict::Unseen`]: either it is newer than the view, or a
//! signing key has leaked. The caller waits once for a newer view and calls [`decide_settled`],
//! which returns `not_issued` if the token is still missing. If the token has claims that this
//! cluster would never produce, the result is `not_issued` immediately.
//!
//! The caller supplies the time.

use std::sync::Arc;

use authrai_token::{Claims, ParsedToken, scope};

use super::{Reason, View};
use crate::{
    State, Target,
    agent::{Agent, AgentStatus},
    id::{AgentId, Environment, OrgId, PersonId, SigningKeyId, Tenant, TokenId},
    limits::{TOKEN_MAX_BYTES, TTL_MAX_S},
    organization::OrganizationStatus,
    token::{
        ANY_TARGET, DelegationChain, EffectiveStatus, LiveToken, TokenAccess, TokenFingerprint,
        TokenRecord,
    },
};

/// A token and the conditions it must meet.
#[derive(Debug, Clone, Copy, Default)]
pub struct VerifyRequest<'a> {
    /// The token, including the prefix.
    pub token: &'a str,
    /// Scopes that the token must cover.
    pub required_scope: &'a [String],
    /// The resource receiving the token. With `None`, a token for a registered resource is
    /// rejected, as is a token for any specific target if its environment requires one. Passing
    /// `any` does not act as a wildcard: it does not match a token for a specific target.
    pub target_service: Option<&'a str>,
    /// The expected environment. `None` means live.
    pub environment: Option<Environment>,
    /// The expected organization. `None` means the cluster's default.
    pub organization: Option<OrgId>,
    /// Whether a condition that is `None` goes unchecked instead. This is for callers that only
    /// identify the token's holder, or that check the rest themselves.
    pub skips_omitted: bool,
}

impl<'a> VerifyRequest<'a> {
    /// Returns a request with the default conditions.
    pub fn of(token: &'a str) -> Self {
        Self { token, ..Self::default() }
    }
}

/// A valid token's data. Borrows from the view, because cloning an `Arc` would make all threads
/// contend on its reference count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Valid<'a> {
    pub token_id: TokenId,
    /// The current record of the token's agent.
    pub agent: &'a Agent,
    /// The token's scopes and target.
    pub access: &'a TokenAccess,
    /// The intent stated in the request.
    pub intent: Option<&'a str>,
    /// Time of issue, in seconds since the Unix epoch.
    pub issued_at: u64,
    /// Expiry, in seconds since the Unix epoch.
    pub expires_at: u64,
    /// The token's delegation chain, if it has a context.
    pub delegation_chain: Option<DelegationChain>,
    /// An agent other than the holder that may exchange the token.
    pub may_act: Option<AgentId>,
    /// Further scopes that the token's calls may use, each time with an approval.
    pub on_approval: &'a [String],
}

/// The result of verifying a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The token is valid and meets all conditions.
    Valid(Valid<'a>),
    /// The token is invalid, and a newer view would not change that.
    Invalid(Reason),
    /// The token has a valid signature and has not expired, but is not in this view.
    Unseen,
}

/// Verifies a token. `now_ms` is a bound on cluster time in Unix milliseconds, delivered by the
/// leader's leases. This node's wall clock is not used.
pub fn decide<'a>(
    view: &'a View,
    issuer: &str,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Verdict<'a> {
    if let Some(verdict) = decide_hit(view, now_ms, request) {
        return verdict;
    }

    explain_miss(&view.state, issuer, now_s(view, now_ms), request.token)
        .unwrap_or_else(Verdict::Invalid)
}

/// Verifies an issued token without checking its signature. Returns `None` if it is not in the
/// view.
pub fn decide_hit<'a>(
    view: &'a View,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Option<Verdict<'a>> {
    if request.token.len() > TOKEN_MAX_BYTES {
        return Some(Verdict::Invalid(Reason::Malformed));
    }

    let issued = view.state.tokens.find(&TokenFingerprint::of(request.token))?;
    Some(decide_record(view, issued, now_ms, request))
}

/// Like [`decide_hit`], for a token that is already known to be the one that `issued` describes.
pub fn decide_record<'a>(
    view: &'a View,
    issued: &'a TokenRecord,
    now_ms: u64,
    request: &VerifyRequest<'_>,
) -> Verdict<'a> {
    match check_issued(&view.state, issued, now_s(view, now_ms), request) {
        Ok(valid) => Verdict::Valid(valid),
        Err(reason) => Verdict::Invalid(reason),
    }
}

/// Returns the later of `now_ms` and the timestamp of the view's newest log entry, in seconds.
fn now_s(view: &View, now_ms: u64) -> u64 {
    now_ms.max(view.state.clock) / 1_000
}

/// Verifies a token against a view that contains every token issued before the request, so a
/// missing token was never issued.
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
    let agent = check_status(state, issued, now_s)?;
    let access = check_conditions(state, issued, agent, request)?;

    Ok(Valid {
        token_id: issued.live.id,
        agent,
        access,
        intent: issued.intent.as_deref(),
        issued_at: issued.issued_at.into(),
        expires_at: issued.live.expires_at.into(),
        delegation_chain: issued.context.is_some().then(|| issued.delegation_chain()),
        may_act: issued.context.as_ref().and_then(|context| context.may_act),
        on_approval: state.on_approval(issued),
    })
}

/// Checks that the token is not revoked, expired or paused, and returns its agent.
fn check_status<'a>(
    state: &'a State,
    issued: &TokenRecord,
    now_s: u64,
) -> Result<&'a Agent, Reason> {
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

    let context = state.context_status(issued);
    if context == EffectiveStatus::Ended {
        let is_own = state.is_target_revoked(issued);
        return Err(if is_own { Reason::Revoked } else { Reason::OriginRevoked });
    }
    if u64::from(live.expires_at) <= now_s {
        return Err(Reason::Expired);
    }

    if agent.status == AgentStatus::Paused {
        return Err(Reason::AgentPaused);
    }
    if context == EffectiveStatus::Paused {
        return Err(Reason::OriginPaused);
    }
    Ok(agent)
}

/// Checks the request's environment, organization, target and scopes, and returns the token's
/// access.
fn check_conditions<'a>(
    state: &State,
    issued: &'a TokenRecord,
    agent: &Agent,
    request: &VerifyRequest<'_>,
) -> Result<&'a TokenAccess, Reason> {
    let mut environment = request.environment;
    let mut organization = request.organization;
    if !request.skips_omitted {
        environment = environment.or(Some(Environment::Live));
        organization = organization.or_else(|| state.organizations.default_id());
    }

    if environment.is_some_and(|required| required != agent.tenant.environment) {
        return Err(Reason::WrongEnvironment);
    }
    if organization.is_some_and(|required| required != agent.tenant.org) {
        return Err(Reason::WrongOrganization);
    }

    // `access` is only missing for tokens revoked before the state was loaded from a snapshot.
    let access = issued.access.as_ref().ok_or(Reason::Revoked)?;
    let target = &access.target_service;
    if target.as_str() != ANY_TARGET {
        let is_expected = match request.target_service {
            #[expect(clippy::disallowed_methods, reason = "a verification is not in the log")]
            Some(expected) => target.is_spelled(expected),
            None => request.skips_omitted || !must_be_named(state, agent.tenant, target),
        };
        if !is_expected {
            return Err(Reason::WrongTarget);
        }
    }

    for required in request.required_scope {
        if !access.scope.iter().any(|granted| scope::covers(granted, required)) {
            return Err(Reason::InsufficientScope);
        }
    }
    Ok(access)
}

/// Whether a token for `target` is valid only for a request that names it.
fn must_be_named(state: &State, tenant: Tenant, target: &Target) -> bool {
    state.organizations.settings(tenant).verify_requires_target
        || state.resources.of(tenant, target).is_some()
}

/// Checks the token epoch, which advances when an agent's tokens are all revoked or the agent
/// itself is revoked. Only tokens from the last epoch before the agent's revocation report
/// `agent_revoked`; older ones had already been revoked.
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
    let parsed = authrai_token::parse(token).map_err(|_| Reason::Malformed)?;
    let kid = parsed.kid.parse::<SigningKeyId>().map_err(|_| Reason::UnknownKey)?;
    let key = state.signing_keys.by_id(kid).ok_or(Reason::UnknownKey)?;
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

/// Whether this cluster could have produced these claims. `agent` is the agent they name, if it is
/// in the view.
fn could_be_issued_here(parsed: &ParsedToken<'_>, issuer: &str, agent: Option<&Agent>) -> bool {
    let Claims { iss, sub, client_id, aud, iat, exp, jti, org, .. } = &parsed.claims;
    let is_well_formed = iss.starts_with(issuer)
        && !aud.is_empty()
        && client_id.parse::<AgentId>().is_ok()
        && (sub.parse::<AgentId>().is_ok() || sub.parse::<PersonId>().is_ok())
        && jti.parse::<TokenId>().is_ok()
        && org.parse::<OrgId>().is_ok()
        && exp.checked_sub(*iat).is_some_and(|ttl| (1..=TTL_MAX_S).contains(&ttl));
    if !is_well_formed {
        return false;
    }
    let Some(agent) = agent else { return true };

    // One organization may use the cluster's root issuer.
    let is_issuer = iss == issuer || *iss == agent.tenant.issuer(issuer);
    is_issuer
        && *org == agent.tenant.org.to_string()
        && parsed.prefix == agent.tenant.environment.prefix()
}
