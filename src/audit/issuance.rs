//! Finds the events of one token, which has no tag in the journal.
//!
//! The id of a token contains the time of its request, so its `token.issued` is near that place of the chain. That
//! event names the agent, and all other events of the token have rare names. This module does not know filters.

use authrai_core::{
    audit::tags::{agent_tag, name_tag},
    id::TokenId,
};

use super::{
    selection::Key,
    source::{AuditError, Chain, EventReader},
};
use crate::limits::audit::{AUDIT_CHUNK_MAX_RECORDS, AUDIT_SCAN_MAX_RECORDS};

/// The events with a `token_id`, except `token.issued`.
const OTHER_EVENTS: [&str; 5] = [
    "approval.canceled",
    "approval.consumed",
    "approval.denied",
    "token.consumed",
    "token.revoked",
];

/// Returns conditions that all events of `token` meet, and few others. There are none unless its `token.issued` is
/// among the [`AUDIT_SCAN_MAX_RECORDS`] events around the position `near`.
pub fn conditions(chain: &Chain, token: TokenId, near: u64) -> Result<Vec<Vec<Key>>, AuditError> {
    let (id, step) = (token.to_string(), AUDIT_CHUNK_MAX_RECORDS as u64);
    let mut reader = EventReader::new(chain.clone());
    let seqs = (0..AUDIT_SCAN_MAX_RECORDS / 2 / step).flat_map(|nth| {
        let (later, earlier) = (near + nth * step, near.saturating_sub(nth * step));
        (later..later + step).chain(earlier.saturating_sub(step)..earlier)
    });
    for seq in seqs.filter(|seq| (chain.state.first_seq()..=chain.state.head.seq).contains(seq)) {
        let entry = reader.entry(seq)?;
        if !entry.text.contains(&id) {
            continue;
        }
        let fields = entry.fields().map_err(|what| chain.damaged(seq, what))?;
        if fields.event == "token.issued" && fields.token_id.as_ref() == Some(&id) {
            let events = OTHER_EVENTS.map(|name| Key::Tag(name_tag(name)));
            let mut conditions = vec![events.into_iter().chain([Key::At(seq)]).collect()];
            let agent = fields.agent_id.and_then(|id| id.parse().ok());
            conditions.extend(agent.map(|agent| vec![Key::Tag(agent_tag(agent))]));
            return Ok(conditions);
        }
    }
    Ok(Vec::new())
}

#[cfg(test)]
mod tests {
    use authrai_core::event_shapes::SHAPES;

    use super::OTHER_EVENTS;

    #[test]
    fn only_events_of_tokens_and_of_approvals_name_a_token() {
        let shapes = SHAPES.iter().filter(|it| it.subjects.iter().any(|it| it.0 == "token_id"));
        // An approval has a token only once it is consumed.
        let is_early = |name: &str| {
            ["approval.requested", "approval.reviewed", "approval.approved"].contains(&name)
        };
        let mut names: Vec<_> = shapes.flat_map(|shape| shape.events).copied().collect();
        names.retain(|name| !is_early(name) && *name != "token.issued");
        names.sort_unstable();
        assert_eq!(names, OTHER_EVENTS);
    }
}
