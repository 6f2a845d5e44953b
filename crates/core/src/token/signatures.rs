//! Admission of signed token requests.
//!
//! The log's time decides whether a signature is current. A refused request uses up its nonce too,
//! unless the node itself has to try again. This module must not know how signatures are verified.

use super::{SignedRequest, TokenEvent};
use crate::{
    Millis, Refusal, State,
    agent::Agent,
    capacity::shares::{self, Bound},
    limits,
};

/// Checks an agent's signature on a request, and returns the event that uses up its nonce.
///
/// # Errors
///
/// If the signature is missing, made with another key, too old, from the future, or seen before.
pub(super) fn admit(
    state: &State,
    at: Millis,
    agent: &Agent,
    signed: Option<&SignedRequest>,
) -> Result<Option<TokenEvent>, Refusal> {
    let Some(signed) = signed else {
        return match agent.require_signature {
            true => Err(Refusal::SignatureRequired(())),
            false => Ok(None),
        };
    };
    if signed.key_epoch != agent.key_epoch {
        return Err(Refusal::AgentKeyReplaced(()));
    }
    let now = at / 1000;
    let from = signed.created_s.saturating_sub(limits::ISSUED_AT_SKEW_MAX_S);
    let window_ends = signed.created_s.saturating_add(limits::SIGNATURE_WINDOW_S);
    let is_current = (from..=window_ends).contains(&now)
        && signed.expires_s.is_none_or(|end| now < end)
        && was_signed_after_restoration(state, signed);
    if !is_current {
        return Err(Refusal::SignatureOutOfTime(now));
    }
    if state.nonces.is_used(agent.id, signed.nonce) {
        return Err(Refusal::NonceUsed(()));
    }
    check_room(state, agent)?;
    let latest = signed.created_s.saturating_add(limits::ASSERTION_TTL_MAX_S);
    let ends = signed.expires_s.map_or(window_ends, |end| window_ends.max(end.min(latest)));
    let until = ends.saturating_add(limits::NONCE_MARGIN_S).saturating_mul(1000);
    Ok(Some(TokenEvent::NonceUsed(agent.id, signed.nonce, until)))
}

/// A nonce from before a restoration could have been used after the backup was made.
fn was_signed_after_restoration(state: &State, signed: &SignedRequest) -> bool {
    state.restored.as_ref().is_none_or(|restored| {
        signed.created_s > (restored.at / 1000).saturating_add(limits::ISSUED_AT_SKEW_MAX_S)
    })
}

/// Checks that the state can remember one more request of the agent.
pub(super) fn check_room(state: &State, agent: &Agent) -> Result<(), Refusal> {
    if state.nonces.of_agent.get(&agent.id) >= limits::NONCES_PER_AGENT_MAX as u64 {
        return Err(Refusal::too_many(
            "signed requests of this agent in the last minutes",
            limits::NONCES_PER_AGENT_MAX as u64,
        ));
    }
    let own = Bound {
        used: state.nonces.of_tenant.get(&agent.tenant),
        most: limits::NONCES_PER_TENANT_MAX,
        what: "signed requests of this environment in the last minutes",
    };
    let all = Bound {
        used: state.nonces.used.len() as u64,
        most: limits::NONCES_MAX as u64,
        what: "signed requests in the cluster in the last minutes",
    };
    shares::check(1, &own, &all)
}
