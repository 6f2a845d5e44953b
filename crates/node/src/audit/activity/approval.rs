//! Looks up how a held call's approval ended. Closed approvals are eventually removed from the
//! state, so this reads the audit log.

use std::ops::Range;

use authrai_audit::record::Entry;
use authrai_cluster::Direction;
use authrai_core::{approval::ApprovalStatus, audit::tags::about_tags, id::ApprovalId};
use serde::Deserialize;

use crate::audit::source::{AuditError, EventReader};

/// The current state of a call's approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovalOutcome {
    /// It is pending, or approved and not used yet.
    Open(ApprovalStatus),
    Ended(ApprovalEnd),
}

/// How an approval ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovalEnd {
    /// The event at this position allowed the call.
    Consumed(u64),
    /// The person or API key with the ID `by` denied it, or withdrew it.
    Denied {
        by: String,
        reason: Option<String>,
    },
    Canceled,
    /// It is still open, but a retry would not use it.
    Stale,
    /// No event is written when an approval expires. A closed approval is therefore assumed to have
    /// expired if no event says otherwise.
    Expired {
        was_approved: bool,
    },
}

impl ApprovalOutcome {
    /// Returns the approval's status.
    pub const fn status(&self) -> ApprovalStatus {
        match self {
            Self::Open(status) => *status,
            Self::Ended(ApprovalEnd::Consumed(_)) => ApprovalStatus::Consumed,
            Self::Ended(ApprovalEnd::Denied { .. }) => ApprovalStatus::Denied,
            Self::Ended(ApprovalEnd::Canceled) => ApprovalStatus::Canceled,
            Self::Ended(ApprovalEnd::Stale) => ApprovalStatus::Stale,
            Self::Ended(ApprovalEnd::Expired { .. }) => ApprovalStatus::Expired,
        }
    }
}

#[derive(Deserialize)]
struct Event {
    event: String,
    actor: Actor,
    data: Data,
}

#[derive(Deserialize)]
struct Actor {
    id: String,
}

#[derive(Deserialize)]
struct Data {
    reason: Option<String>,
}

/// Returns how the closed approval `id` ended, according to its last event in `seqs`. Returns `None`
/// if it has no event there.
pub(super) fn end_of(
    reader: &mut EventReader,
    id: ApprovalId,
    seqs: Range<u64>,
) -> Result<Option<ApprovalEnd>, AuditError> {
    let mut last = None;
    for tag in about_tags(&id.to_string()) {
        let newest = reader.chain.seqs(&tag, seqs.clone(), Direction::Backward, 0, 1)?.pop();
        last = last.max(newest);
    }
    let Some(seq) = last else { return Ok(None) };

    let Entry { text, .. } = reader.entry(seq)?;
    let Event { event, actor, data } = serde_json::from_str(&text)
        .map_err(|error| reader.chain.damaged(seq, error.to_string()))?;

    Ok(Some(match event.as_str() {
        "call.allowed" => ApprovalEnd::Consumed(seq),
        "approval.denied" => ApprovalEnd::Denied { by: actor.id, reason: data.reason },
        "approval.canceled" => ApprovalEnd::Canceled,
        other => ApprovalEnd::Expired { was_approved: other == "approval.approved" },
    }))
}
