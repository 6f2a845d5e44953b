//! Decides commands that carry an idempotency claim.

use std::sync::Arc;

use super::{IdempotencyClaim, IdempotencyEvent, IdempotencyRecord, StoredReply};
use crate::{
    Decided, Decision, Event, Millis, Rejection, State,
    authority::caller::Caller,
    capacity::{
        Writer,
        shares::{self, Bound},
    },
    codec,
    id::{OrgId, Tenant},
    limits,
    reply::Outcome,
    text::invalid,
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
    if let Err(rejection) = check_room(state, org, writer, reply.bytes()) {
        return decision.reject(rejection);
    }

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

fn check_room(
    state: &State,
    org: OrgId,
    writer: Option<Writer>,
    more: u64,
) -> Result<(), Rejection> {
    let max = limits::IDEMPOTENCY_REPLY_MAX_BYTES;
    if more > max {
        let message = format!(
            "cannot be used here: the response would be {more} bytes, but at most {max} can be \
             stored"
        );
        return Err(invalid("Idempotency-Key", message));
    }

    let replies = &state.replies;
    let org_records = Bound {
        used: replies.counts.get(&org),
        max: limits::IDEMPOTENCY_KEYS_PER_ORGANIZATION_MAX,
        what: "idempotency keys in this organization in 24 hours",
    };
    let org_bytes = Bound {
        used: replies.bytes.get(&org),
        max: limits::IDEMPOTENCY_BYTES_PER_ORGANIZATION_MAX,
        what: "bytes of responses stored for idempotency keys in this organization",
    };
    let cluster_records = Bound {
        used: replies.records.len() as u64,
        max: limits::IDEMPOTENCY_KEYS_MAX,
        what: "idempotency keys in the cluster in 24 hours",
    };
    let cluster_bytes = Bound {
        used: replies.bytes.total(),
        max: limits::IDEMPOTENCY_BYTES_MAX,
        what: "bytes of responses stored for idempotency keys in the cluster",
    };

    shares::check(1, &org_records, &cluster_records)?;
    shares::check(more, &org_bytes, &cluster_bytes)?;

    let Some(writer) = writer else { return Ok(()) };
    shares::check_writer(writer, org_bytes.used, org_bytes.max, |writer| {
        // `writer_memory` estimates memory use, which is about twice the stored size.
        replies.writer_memory.get(writer) / 2
    })
    .map_err(|excess| excess.too_many("bytes of responses stored under idempotency keys"))
}
