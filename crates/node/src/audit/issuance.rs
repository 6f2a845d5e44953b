//! Finds a token's events, since tokens are not indexed in the journal.
//!
//! A token id embeds the time of the request, so the token's `token.issued` event is near that time
//! in the chain. That event identifies the agent. The search for the token's remaining events can
//! then be limited to that agent's calls and a few rare event types.

use std::ops::Range;

use authrai_core::{
    audit::{
        chain::split,
        tags::{agent_tag, name_tag},
    },
    id::TokenId,
};

use super::{
    selection::Key,
    source::{AuditError, Chain, EventReader},
};
use crate::limits::{AUDIT_CHUNK_MAX_RECORDS, AUDIT_ISSUANCE_MAX_RECORDS};

/// The events with a `token_id`, except `token.issued`.
const OTHER_EVENTS: [&str; 5] = [
    "approval.consumed",
    "call.allowed",
    "call.denied",
    "grant.upstream_token_released",
    "token.revoked",
];

/// Returns conditions that match all of `token`'s events, and possibly unrelated events too.
/// Returns no conditions if the token's `token.issued` event is not among the
/// [`AUDIT_ISSUANCE_MAX_RECORDS`] events around position `near`.
pub fn conditions(chain: &Chain, token: TokenId, near: u64) -> Result<Vec<Vec<Key>>, AuditError> {
    let id = token.to_string();
    let step = AUDIT_CHUNK_MAX_RECORDS as u64;
    // Search outward from `near`, alternating between later and earlier events.
    let windows = (0..AUDIT_ISSUANCE_MAX_RECORDS / 2 / step).flat_map(|nth| {
        let later = near + nth * step;
        let earlier = near.saturating_sub(nth * step);
        [later..later + step, earlier.saturating_sub(step)..earlier]
    });

    let mut reader = EventReader::new(chain.clone());
    for window in windows {
        for seq in find_mentions(chain, window, &id)? {
            let fields = reader.entry(seq)?.fields().map_err(|what| chain.damaged(seq, what))?;
            if fields.event == "token.issued" && fields.token_id.as_ref() == Some(&id) {
                let events = OTHER_EVENTS.map(|name| Key::Tag(name_tag(name)));
                let mut conditions = vec![events.into_iter().chain([Key::At(seq)]).collect()];
                if let Some(agent) = fields.agent_id.and_then(|id| id.parse().ok()) {
                    conditions.push(vec![Key::Tag(agent_tag(agent))]);
                }
                return Ok(conditions);
            }
        }
    }
    Ok(Vec::new())
}

/// Returns the events in `window` that contain `id`. Their hashes are not checked. If the token is
/// missed because a record is damaged, the caller falls back to a full scan, which reports the
/// damage.
fn find_mentions(chain: &Chain, window: Range<u64>, id: &str) -> Result<Vec<u64>, AuditError> {
    let end = window.end.min(chain.state.head.seq + 1);
    let mut next = window.start.max(chain.state.first_seq());
    let mut seqs = Vec::new();

    while next < end {
        if let Some(gap) = chain.gap_at(next) {
            next = gap.last + 1;
            continue;
        }

        for (seq, record) in chain.read(next, (end - next) as usize)? {
            if split(&record).is_ok_and(|(_, text)| text.contains(id)) {
                seqs.push(seq);
            }
            next = seq + 1;
        }
    }
    Ok(seqs)
}

#[cfg(test)]
mod tests {
    use authrai_core::catalog::EVENT_TYPES;

    use super::OTHER_EVENTS;

    #[test]
    fn only_events_of_tokens_calls_and_approvals_name_a_token() {
        let events =
            EVENT_TYPES.iter().filter(|it| it.shape.subjects.iter().any(|it| it.0 == "token_id"));
        // An approval has a token only once it is consumed.
        let is_early = |name: &str| name.starts_with("approval.") && name != "approval.consumed";
        let mut names: Vec<_> = events.map(|event| event.name).collect();
        names.retain(|name| !is_early(name) && *name != "token.issued");
        names.sort_unstable();
        assert_eq!(names, OTHER_EVENTS);
    }
}
