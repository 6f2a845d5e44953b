//! Decides commands that carry an idempotency claim.

use std::sync::Arc;

use super::{IdempotencyClaim, IdempotencyEvent, IdempotencyRecord, StoredReply};
use crate::{
    Decided, Decision, Event, Millis, Rejection, State,
    authority::caller::Caller,
    codec,
    id::{OrgId, Tenant},
    limits,
    reply::Outcome,
};

/// Returns the stored reply if there is one. Otherwise calls `decide` and stores its reply.
pub(crate) fn decide_once(
    state: &State,
    at: Millis,
    caller: Caller<'_>,
    claim: &IdempotencyClaim,
    decide: impl FnOnce() -> Decided<Outcome>,
) -> Decided<Outcome> {
    let org = caller.tenant().map_or(OrgId::SYSTEM, |tenant| tenant.org);
    if let Some(record) = state.replies.get(&claim.record)
        && at < record.expires_at
    {
        let replayed = if record.request == claim.request && record.org == org {
            Ok(Decision::unchanged(Outcome::Replayed(record.reply.clone())))
        } else {
            Err(Rejection::IdempotencyKeyReused(()))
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

    let reply = StoredReply { outcome: codec::encode(outcome), sealed: claim.sealed.clone() };
    let writer = decision.events.iter().find_map(|event| event.fact.requester());

    let record = IdempotencyRecord {
        org,
        request: claim.request,
        reply,
        expires_at: at.saturating_add(limits::IDEMPOTENCY_MEMORY_S * 1000),
        writer,
    };
    let event = IdempotencyEvent::ReplyKept(claim.record, Arc::new(record));
    decision.events.push(Event::new(Tenant::live(org), event));
    Ok(decision)
}
