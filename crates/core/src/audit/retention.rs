//! Commands that archive and prune audit events.
//!
//! The leader commits an object's range before uploading it, so that a new leader retries the same
//! range. An upload finishes once the object has been read back. The leader then proposes pruning
//! expired events, and the core rechecks every bound. A command with outdated positions is rejected
//! as [`Rejection::Stale`].

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{AuditEvent, Head, Retention};
use crate::{
    Decide, Decided, Decision, Gate, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    id::{OrgId, Tenant},
    limits,
    organization::{Organization, OrganizationEvent},
    text,
};

fn check_retention(retention: Retention) -> Result<(), Rejection> {
    match retention.seconds() {
        Some(seconds) if !(1..=limits::RETENTION_MAX_S).contains(&seconds) => {
            Err(text::invalid("audit_retention", "must be between 1 second and 100 years"))
        }
        Some(_) | None => Ok(()),
    }
}

/// Rejects a change that can delete events, unless the operator has confirmed it.
fn check_confirmed(is_destructive: bool, confirmed: bool) -> Result<(), Rejection> {
    if is_destructive && !confirmed {
        return Err(text::invalid("confirm", "must be true, because the change can delete events"));
    }
    Ok(())
}

/// Changes the cluster's archive and retention. `None` leaves a setting unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAuditSettings {
    /// `Some(None)` turns the archive off.
    pub archive_url: Option<Option<String>>,
    pub retention: Option<Retention>,
    /// Whether the operator confirmed shortening retention or turning off archiving.
    pub confirmed: bool,
}

impl SetAuditSettings {
    /// Returns the new retention if it is shorter than the current one.
    pub fn shortens_to(&self, state: &State) -> Option<Retention> {
        self.retention.filter(|new| new.is_shorter_than(state.audit.retention))
    }

    /// Returns whether the command turns an existing archive off.
    pub fn stops_archiving(&self, state: &State) -> bool {
        self.archive_url == Some(None) && state.audit.archive_url.is_some()
    }
}

impl Decide for SetAuditSettings {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<()> {
        let url = self.archive_url.as_ref().unwrap_or(&state.audit.archive_url);
        let retention = self.retention.unwrap_or(state.audit.retention);
        let old = (state.audit.archive_url.clone(), state.audit.retention);
        let new = (url.clone(), retention);
        if new == old {
            return Ok(Decision::unchanged(()));
        }

        check_retention(retention)?;
        if let Some(url) = url {
            text::filled("archive_url", url, limits::ARCHIVE_URL_MAX_CHARS)?;
        }

        // The initial settings from the configuration file need no confirmation, because a new
        // cluster has no events to lose.
        let is_seed = matches!(caller, Caller::Setup) && !state.is_set_up();
        let is_destructive = self.shortens_to(state).is_some() || self.stops_archiving(state);
        check_confirmed(is_destructive, self.confirmed || is_seed)?;

        Ok(Decision::one(Tenant::SYSTEM, AuditEvent::SettingsChanged(new, old), ()))
    }
}

/// Sets an organization's retention, even if it has been deleted. The event goes in the
/// organization's own chain, since the change affects its audit evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRetention {
    pub org: OrgId,
    /// `None` reverts to the cluster default.
    pub retention: Option<Retention>,
    /// Whether the operator accepts a shorter retention.
    pub confirmed: bool,
}

impl SetRetention {
    /// Returns the organization's new effective retention if it is shorter than the current one.
    pub fn shortens_to(&self, state: &State) -> Option<Retention> {
        let new = self.retention.unwrap_or(state.audit.retention);
        new.is_shorter_than(state.retention(self.org)).then_some(new)
    }
}

impl Decide for SetRetention {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let org = state.organizations.get(&self.org);
        let org = org.ok_or(Rejection::NotFound(ResourceKind::Organization))?;
        if state.audit.retention_of.get(&self.org) == self.retention.as_ref() {
            return Ok(Decision::unchanged(()));
        }

        if let Some(retention) = self.retention {
            check_retention(retention)?;
        }
        check_confirmed(self.shortens_to(state).is_some(), self.confirmed)?;

        let effective = self.retention.unwrap_or(state.audit.retention);
        let old = state.retention(self.org);
        let event = AuditEvent::RetentionChanged(self.org, self.retention, effective, old);
        let mut facts = vec![event.into()];
        if Gate::Revisions.is_open(state.version) {
            let edits = org.edits.next(state.version);
            let edited = Arc::new(Organization { edits, ..Organization::clone(org) });
            facts.push(OrganizationEvent::Edited(edited).into());
        }
        Ok(Decision::all(Tenant::live(self.org), facts, ()))
    }
}

/// Commits `first..=last` as the range of a chain's next archive object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginUpload {
    pub chain: Tenant,
    pub first: u64,
    pub last: u64,
}

impl Decide for BeginUpload {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let chain = state.chain(self.chain);
        let is_next = state.audit.archive_url.is_some()
            && self.first.checked_sub(1) == Some(chain.archived)
            && (self.first..=chain.head.seq).contains(&self.last);

        match chain.uploading {
            None if is_next => {
                Ok(Decision::one(self.chain, AuditEvent::UploadBegun(self.chain, self.last), ()))
            }
            Some(last) if is_next && last == self.last => Ok(Decision::unchanged(())),
            None | Some(_) => Err(Rejection::Stale),
        }
    }
}

/// Records that the object with the events `first..=last` was read back from the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishUpload {
    pub chain: Tenant,
    pub first: u64,
    pub last: u64,
}

impl Decide for FinishUpload {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let chain = state.chain(self.chain);
        if self.last <= chain.archived {
            return Ok(Decision::unchanged(()));
        }
        if self.first.checked_sub(1) != Some(chain.archived) || chain.uploading != Some(self.last) {
            return Err(Rejection::Stale);
        }

        Ok(Decision::one(self.chain, AuditEvent::UploadFinished(self.chain, self.last), ()))
    }
}

/// Removes the oldest events of a chain from every node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PruneAudit {
    pub chain: Tenant,
    /// The head of the chain at the last event to remove.
    pub through: Head,
    /// That event's timestamp.
    pub newest_at: Millis,
}

impl Decide for PruneAudit {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let first = state.chain(self.chain).first_seq();
        if self.through.seq < first {
            return Ok(Decision::unchanged(()));
        }

        let age_s = at.saturating_sub(self.newest_at) / 1_000;
        let is_old = state.retention(self.chain.org).seconds().is_some_and(|kept| age_s >= kept);
        let is_free = self.through.seq <= state.prunable_seq(self.chain);
        if !(is_old && is_free && self.through.is_well_formed()) {
            return Err(Rejection::Stale);
        }

        let is_archived = state.audit.archive_url.is_some();
        let event = AuditEvent::Pruned(
            self.chain,
            first,
            self.through.clone(),
            self.newest_at,
            is_archived,
        );
        Ok(Decision::one(self.chain, event, ()))
    }
}

impl State {
    /// Returns the number of events not yet archived, or 0 if there is no archive.
    pub fn archive_backlog(&self) -> u64 {
        if self.audit.archive_url.is_none() {
            return 0;
        }
        self.chains.values().map(|chain| chain.head.seq - chain.archived).sum()
    }

    /// Returns the sequence number up to which `tenant`'s events can be pruned. Later events are
    /// still needed by the archive or by an active webhook.
    pub fn prunable_seq(&self, tenant: Tenant) -> u64 {
        let chain = self.chain(tenant);
        let end = if self.audit.archive_url.is_some() { chain.archived } else { chain.head.seq };

        self.webhooks
            .list(&tenant)
            .filter(|webhook| webhook.disabled.is_none())
            .filter_map(|webhook| self.webhooks.outbox(&webhook.id))
            .map(|outbox| outbox.prunable_through())
            .fold(end, u64::min)
    }

    /// Restarts archiving from each chain's oldest event. A restored cluster uses a new archive
    /// prefix, which must receive every event still on the nodes.
    pub(crate) fn restart_archive(&mut self) {
        for tenant in self.chains.clone().keys() {
            let chain = self.chain_mut(*tenant);
            chain.archived = chain.pruned.seq;
            chain.uploading = None;
        }
    }
}
