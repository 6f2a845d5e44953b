//! Reads calls from the journal, along with their approvals, deciding rules and results.

use std::sync::Arc;

use authrai_audit::record::Entry;
use authrai_core::{
    Millis, State,
    approval::{Approval, ApprovalStatus},
    audit::tags::{about_tags, name_tag},
    id::{ApprovalId, EventId, ResourceId, Tenant},
    limits::DENIAL_DELAY_S,
    verify::View,
};

use super::{
    approval::{ApprovalEnd, ApprovalOutcome, end_of},
    event::{CallEvent, Decision},
    resources::{self, DeletedResource},
    results::{RecordedResult, ResultReader},
    rules::{DecidingRule, RuleHistory},
};
use crate::{
    audit::{
        log::AuditLog,
        query::first_seq_at,
        selection::{Key, Selection, Step},
        source::{AuditError, Chain, EventReader},
    },
    limits::AUDIT_SCAN_MAX_RECORDS,
};

/// The maximum delay before coalesced denials are written, plus a one-minute margin.
const REPEATS_WRITTEN_WITHIN_MS: u64 = (*DENIAL_DELAY_S.end() + 60) * 1000;

/// Returns the status to show for an approval in a state.
pub type StatusOf = Arc<dyn Fn(&State, &Approval) -> ApprovalStatus + Send + Sync>;

/// A call, with its outcome, approval and deciding rule.
#[derive(Debug)]
pub struct RecordedCall {
    pub event: CallEvent,
    /// The call's current outcome. For a held call, this may differ from the event's decision.
    pub decision: Decision,
    /// The state of the call's approval. `None` if the call has no approval, or if the call was a
    /// denied retry and the log does not show why its approval was unusable.
    pub approval: Option<ApprovalOutcome>,
    pub rule: Option<DecidingRule>,
    /// `None` unless the call was allowed and its result has been reported.
    pub result: Option<RecordedResult>,
    /// The name of the call's resource, if that has been deleted.
    pub deleted_resource: Option<String>,
}

/// Reads one tenant's calls as of one view. All methods block.
pub(super) struct CallReader {
    events: EventReader,
    view: Arc<View>,
    rules: RuleHistory,
    results: ResultReader,
    /// Read when it is first needed.
    deleted: Option<Vec<DeletedResource>>,
    status_of: StatusOf,
}

impl CallReader {
    pub fn new(log: &AuditLog, tenant: Tenant, status_of: StatusOf) -> Self {
        let view = log.view();
        let chain = log.chain_in(&view.state, tenant);
        Self {
            events: EventReader::new(chain.clone()),
            results: ResultReader::new(chain.clone()),
            deleted: None,
            rules: RuleHistory::new(chain, view.state.policies.clone()),
            view,
            status_of,
        }
    }

    pub const fn chain(&self) -> &Chain {
        &self.events.chain
    }

    /// Returns an approval's status, or `None` if it is no longer in the state.
    pub fn status_of(&self, id: ApprovalId) -> Option<ApprovalStatus> {
        let state = &self.view.state;
        state.approvals.get(&id).map(|approval| (self.status_of)(state, approval))
    }

    /// Returns whether a call consumed an approval, according to the log.
    pub fn was_consumed(&self, id: ApprovalId) -> Result<bool, AuditError> {
        let chain = self.chain();
        let about = about_tags(&id.to_string()).into_iter().map(Key::Tag).collect();
        let conditions = vec![about, vec![Key::Tag(name_tag("call.allowed"))]];
        let after = chain.state.pruned.seq;
        let mut allowed = Selection::new(chain.clone(), conditions, after, chain.state.head.seq)?;

        let mut budget = u64::MAX;
        Ok(allowed.next(&mut budget)? != Step::End)
    }

    /// Returns the ID of event `seq`, which need not be a call.
    pub fn id_at(&mut self, seq: u64) -> Result<EventId, AuditError> {
        let entry = self.events.entry(seq)?;
        let id = entry.fields().ok().and_then(|fields| fields.id.parse().ok());
        id.ok_or_else(|| self.chain().damaged(seq, "it has no ID"))
    }

    /// Returns the call that event `seq` records.
    pub fn call_at(&mut self, seq: u64) -> Result<RecordedCall, AuditError> {
        let entry = self.events.entry(seq)?;
        self.call_in(&entry)
    }

    /// Returns the call that an event or its preview records.
    pub fn call_in(&mut self, entry: &Entry) -> Result<RecordedCall, AuditError> {
        let Some(event) = CallEvent::read(self.chain(), entry)? else {
            return Err(self.chain().damaged(entry.seq, "it is not a call"));
        };
        self.add_details(event)
    }

    /// Looks up a call by its current ID or an earlier one.
    pub fn find(&mut self, id: EventId) -> Result<Option<RecordedCall>, AuditError> {
        let event = match self.find_written(id)? {
            None => self.find_coalesced_denials(id)?,
            Some(entry) => CallEvent::read(self.chain(), &entry)?,
        };
        let Some(event) = event else { return Ok(None) };

        let call = self.add_details(event)?;
        match call.approval {
            Some(ApprovalOutcome::Ended(ApprovalEnd::Consumed(seq)))
                if call.event.decision == Decision::Pending =>
            {
                self.call_at(seq).map(Some)
            }
            Some(_) | None => Ok(Some(call)),
        }
    }

    /// Returns the event with this ID. The timestamp in the ID narrows the search.
    pub fn find_written(&mut self, id: EventId) -> Result<Option<Entry>, AuditError> {
        let at = id.minted_at_ms();
        let first = first_seq_at(self.chain(), at)?;
        let end = first_seq_at(self.chain(), at + 1)?.min(first + AUDIT_SCAN_MAX_RECORDS);

        let text = id.to_string();
        for seq in first..end {
            let entry = self.events.entry(seq)?;
            if entry.text.contains(&text) && entry.fields().is_ok_and(|fields| fields.id == text) {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// Looks up coalesced denials by their provisional ID, even if they have since been written.
    fn find_coalesced_denials(&mut self, id: EventId) -> Result<Option<CallEvent>, AuditError> {
        let chain = self.chain().clone();
        let at = id.minted_at_ms();
        for entry in chain.unwritten(at..Millis::MAX) {
            let event = CallEvent::read(&chain, &entry)?;
            if event.as_ref().is_some_and(|event| event.had_id(id)) {
                return Ok(event);
            }
        }

        let denied = Key::Tag(name_tag("call.denied"));
        let after = first_seq_at(&chain, at)? - 1;
        let last = first_seq_at(&chain, at + REPEATS_WRITTEN_WITHIN_MS)? - 1;
        let mut denials = Selection::new(chain.clone(), vec![vec![denied]], after, last)?;

        let mut budget = AUDIT_SCAN_MAX_RECORDS;
        while budget > 0
            && let Step::At(seq) = denials.next(&mut budget)?
        {
            let before = self.events.records_read;
            let event = CallEvent::read(&chain, &self.events.entry(seq)?)?;
            if event.as_ref().is_some_and(|event| event.had_id(id)) {
                return Ok(event);
            }
            budget = budget.saturating_sub(self.events.records_read - before);
        }
        Ok(None)
    }

    fn add_details(&mut self, event: CallEvent) -> Result<RecordedCall, AuditError> {
        let approval = match event.approval() {
            Some(id) => self.outcome(&event, id)?,
            None => None,
        };
        let decision = match (event.decision, &approval) {
            (Decision::Pending, Some(ApprovalOutcome::Ended(_))) => Decision::Denied,
            (decision, _) => decision,
        };

        let is_allowed = decision == Decision::Allowed;
        Ok(RecordedCall {
            rule: self.rules.rule_of(&event)?,
            result: if is_allowed { self.results.result_of(event.seq)? } else { None },
            deleted_resource: self.name_if_deleted(event.data.resource_id)?,
            event,
            decision,
            approval,
        })
    }

    fn name_if_deleted(&mut self, id: Option<ResourceId>) -> Result<Option<String>, AuditError> {
        let Some(id) = id.filter(|id| !self.view.state.resources.contains(id)) else {
            return Ok(None);
        };
        if self.deleted.is_none() {
            self.deleted = Some(resources::deleted(self.chain())?);
        }

        let mut deleted = self.deleted.iter().flatten();
        Ok(deleted.find(|resource| resource.id == id).map(|resource| resource.name.clone()))
    }

    fn outcome(
        &mut self,
        event: &CallEvent,
        id: ApprovalId,
    ) -> Result<Option<ApprovalOutcome>, AuditError> {
        let first = self.chain().state.first_seq();
        let end = self.chain().state.head.seq + 1;

        let ended = match (event.decision, self.status_of(id)) {
            (
                Decision::Pending,
                Some(status @ (ApprovalStatus::Pending | ApprovalStatus::Approved)),
            ) => return Ok(Some(ApprovalOutcome::Open(status))),
            (Decision::Pending, Some(ApprovalStatus::Stale)) => Some(ApprovalEnd::Stale),
            (Decision::Pending | Decision::Allowed, _) => {
                end_of(&mut self.events, id, event.seq..end)?
            }
            // Only earlier events can explain a denial. If none of them closed the approval, don't
            // report the approval as expired, since it may have been invalidated instead.
            (Decision::Denied | Decision::Throttled, _) => {
                let before = event.data.repeat_of.unwrap_or(event.seq).max(first);
                let ended = end_of(&mut self.events, id, first..before)?;
                ended.filter(|ended| !matches!(ended, ApprovalEnd::Expired { .. }))
            }
        };
        Ok(ended.map(ApprovalOutcome::Ended))
    }
}
