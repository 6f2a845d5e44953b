//! Admission of signed token requests.
//!
//! Signature freshness is checked against cluster time. A rejected request still consumes its
//! nonce, unless the node itself has to retry.

use super::{SignedRequest, TokenEvent};
use crate::{
    Millis, Rejection, State,
    agent::Agent,
    capacity::{CapacityKind, Writer, admission::Write},
    limits,
};

/// Checks an agent's request signature and returns the event that consumes its nonce.
///
/// # Errors
///
/// If the signature is missing, made with another key, too old, in the future, or replayed.
pub(super) fn admit(
    state: &State,
    at: Millis,
    agent: &Agent,
    signed: Option<&SignedRequest>,
) -> Result<Option<TokenEvent>, Rejection> {
    let Some(signed) = signed else {
        if agent.require_signature {
            return Err(Rejection::SignatureRequired);
        }
        return Ok(None);
    };
    if signed.key_epoch != agent.key_epoch {
        return Err(Rejection::AgentKeyReplaced);
    }

    let now = at / 1000;
    let window_starts = signed.created_s.saturating_sub(limits::ISSUED_AT_SKEW_MAX_S);
    let window_ends = signed.created_s.saturating_add(limits::SIGNATURE_WINDOW_S);
    let is_current = (window_starts..=window_ends).contains(&now)
        && signed.expires_s.is_none_or(|end| now < end)
        && was_signed_after_restoration(state, signed);
    if !is_current {
        return Err(Rejection::SignatureOutsideWindow(now));
    }

    if state.nonces.is_used(agent.id, signed.nonce) {
        return Err(Rejection::NonceUsed);
    }
    check_room(state, at, agent)?;

    // Remember the nonce until the signature window has closed and the signer's claimed expiry has
    // passed. That expiry is capped, so that a signer cannot hold memory indefinitely.
    let latest = signed.created_s.saturating_add(limits::ASSERTION_TTL_MAX_S);
    let ends = signed.expires_s.map_or(window_ends, |end| window_ends.max(end.min(latest)));
    let until = ends.saturating_add(limits::NONCE_MARGIN_S).saturating_mul(1000);
    Ok(Some(TokenEvent::NonceUsed(agent.id, signed.nonce, until)))
}

/// Whether the request was signed after the restore, if any. An older request's nonce may have been
/// used without appearing in the backup.
fn was_signed_after_restoration(state: &State, signed: &SignedRequest) -> bool {
    state.restored.as_ref().is_none_or(|restored| {
        signed.created_s > (restored.at / 1000).saturating_add(limits::ISSUED_AT_SKEW_MAX_S)
    })
}

/// Checks that there is room to remember another of the agent's nonces.
pub(super) fn check_room(state: &State, at: Millis, agent: &Agent) -> Result<(), Rejection> {
    Write::of(agent.tenant, Some(Writer::Agent(agent.id))).check(CapacityKind::Nonces, state, at)
}
