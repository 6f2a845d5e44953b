//! Decides commands that carry an idempotency claim.

use std::sync::Arc;

use super::{IdempotencyClaim, IdempotencyEvent, IdempotencyRecord, ReplyCharge, StoredReply};
use crate::{
    Command, Decided, Decision, Event, Hash, Millis, Rejection, State,
    authority::caller::Caller,
    billing::{self, Quota},
    capacity::admission::Write,
    codec,
    id::Tenant,
    limits,
    reply::Outcome,
};

/// Returns the stored reply if there is one. Otherwise calls `decide` and stores its reply.
pub(crate) fn decide_once(
    state: &State,
    at: Millis,
    caller: Caller<'_>,
    command: &Command,
    claim: &IdempotencyClaim,
    decide: impl FnOnce() -> Decided<Outcome>,
) -> Decided<Outcome> {
    let tenant = caller.tenant().unwrap_or(Tenant::SYSTEM);
    if let Some(record) = state.replies.get(&claim.record)
        && at < record.expires_at
    {
        let replayed = if record.request == claim.request && record.org == tenant.org {
            Ok(Decision::unchanged(Outcome::Replayed(record.reply.clone())))
        } else {
            Err(Rejection::IdempotencyKeyReused)
        };
        // A replay has no effect, except that a signed request must still consume its nonce. Decide
        // the command only to get that event.
        let nonce = decide().ok().and_then(Decision::into_nonce);
        return Decision::with_nonce(nonce, replayed);
    }

    let mut decision = decide()?;
    let outcome = match &decision.reply {
        Ok(outcome) if outcome.is_kept() => outcome,
        Ok(_) | Err(_) => return Ok(decision),
    };

    let charge = match decision.events.iter().find_map(|event| event.fact.requester()) {
        Some(writer) => ReplyCharge::Writer(writer),
        None if command.action.is_urgent() && !has_room(state, at, tenant) => {
            ReplyCharge::Reserve(caller.party())
        }
        None => ReplyCharge::Objects,
    };
    let encoded = codec::encode_exact(outcome);
    let record = IdempotencyRecord {
        id: claim.record,
        org: tenant.org,
        request: claim.request,
        reply: StoredReply { outcome: encoded, sealed: claim.sealed.clone() },
        stored_at: at,
        expires_at: expires_at(outcome, at),
        charge,
    };

    let chain = Tenant::live(tenant.org);
    for id in evicted_by(state, &record) {
        decision.events.push(Event::new(chain, IdempotencyEvent::ReplyForgotten(id)));
    }
    decision.events.push(Event::new(chain, IdempotencyEvent::ReplyKept(Arc::new(record))));
    Ok(decision)
}

/// Returns when a reply that is stored `at` expires. A token's reply ends with the token's record.
fn expires_at(outcome: &Outcome, at: Millis) -> Millis {
    if let Outcome::TokenIssued(token) = outcome {
        return token.expires_at.saturating_add(limits::EXPIRY_MARGIN_S).saturating_mul(1000);
    }
    at.saturating_add(limits::IDEMPOTENCY_MEMORY_S * 1000)
}

/// Whether an ordinary command of `tenant` could add an object. Beyond that point, replies would
/// use up the headroom that urgent commands rely on.
fn has_room(state: &State, at: Millis, tenant: Tenant) -> bool {
    let write = Write::of(tenant, None);
    write.check_object(state, at).is_ok()
        && billing::check(state, at, tenant.org, Quota::StateBytes, write.allowance).is_ok()
}

/// Returns the replies that must leave the reserve for `new` to fit: its caller's oldest first, and
/// then the oldest of other callers.
fn evicted_by(state: &State, new: &IdempotencyRecord) -> Vec<Hash> {
    let ReplyCharge::Reserve(_) = new.charge else { return Vec::new() };
    let (own, others): (Vec<_>, Vec<_>) =
        state.replies.reserved(new.org).partition(|old| old.charge == new.charge);

    let mut used: u64 = state.replies.reserved(new.org).map(|old| old.memory_bytes()).sum();
    let mut evicted = Vec::new();
    for old in own.into_iter().chain(others) {
        if used + new.memory_bytes() <= limits::IDEMPOTENCY_RESERVE_BYTES {
            break;
        }
        used -= old.memory_bytes();
        evicted.push(old.id);
    }
    evicted
}
