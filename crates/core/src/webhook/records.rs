//! Webhook endpoints as the state keeps them.

use std::{collections::BTreeSet, sync::Arc};

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::Outbox;
use crate::{
    Backers, Millis,
    codec::{self, stored_tags},
    collections::{Record, Table, deref_to_table},
    id::{OrgId, Tenant, WebhookId},
    limits,
};

/// Chooses every event of the audit log, and so no checkpoints.
pub const EVERY_EVENT: &str = "*";

stored_tags! {
    /// The reason why an endpoint is disabled.
    pub enum DisabledReason {
        /// A request disabled the endpoint.
        1 => Requested = "requested",
        /// Every attempt failed for days.
        2 => Failing = "failing",
        /// The cluster was restored from a backup.
        3 => Restored = "restored",
    }
}

/// A signing secret, sealed outside the core for its tenant, endpoint and version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSecret {
    /// Counts the secrets of the endpoint, from 1.
    pub version: u32,
    /// The sealed bytes.
    pub sealed: Vec<u8>,
}

/// The secret before the last rotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousSigningSecret {
    pub secret: SealedSecret,
    /// The end of the grace period, in which messages are signed with both secrets.
    pub works_until: Millis,
}

/// An earlier choice of events; no events, if the endpoint was disabled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastChoice {
    /// Names of events, or [`EVERY_EVENT`].
    pub events: Arc<BTreeSet<String>>,
    /// The last event in the chain to which the choice applies, unless an earlier choice applies.
    pub through: u64,
}

/// A URL of a tenant that receives its events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub id: WebhookId,
    /// The tenant whose events the endpoint receives.
    pub tenant: Tenant,
    pub url: String,
    /// A [valid choice](super::is_valid_choice) of events.
    pub events: Arc<BTreeSet<String>>,
    /// The earlier choices that apply to events not yet sent, the oldest first.
    pub past: Vec<PastChoice>,
    /// What the endpoint is for, in words.
    pub description: Option<String>,
    /// The secret that signs messages.
    pub secret: SealedSecret,
    /// The secret before the last rotation, while it signs too.
    pub previous: Option<PreviousSigningSecret>,
    /// Why and since when the endpoint is disabled; `None` while it is enabled.
    pub disabled: Option<(DisabledReason, Millis)>,
    /// The time of creation.
    pub created_at: Millis,
    /// The time of the last change.
    pub updated_at: Millis,
    /// The first and the last event of the range in which the endpoint can have missed some: they
    /// still waited when it was disabled, and were pruned before it was last enabled.
    pub missed: Option<(u64, u64)>,
    /// The parties that chose the URL.
    pub url_set_by: Backers,
    /// The parties that have seen the current secret.
    pub secret_set_by: Backers,
}

impl Webhook {
    /// Returns whether the endpoint had chosen this event when the event happened.
    pub fn chose(&self, seq: u64, event: &str) -> bool {
        let past = self.past.iter().find(|past| seq <= past.through);
        let events = past.map_or(&self.events, |past| &past.events);
        events.contains(EVERY_EVENT) || events.contains(event)
    }

    /// Keeps the present choice for events up to `through`, before the choice changes. `position`
    /// is the position of the endpoint's outbox. If there are too many choices, the two oldest are
    /// merged: the endpoint rather receives too many events than too few.
    pub(super) fn keep_choice(&mut self, through: u64, position: u64) {
        self.past.retain(|past| past.through > position);
        let enabled = self.disabled.is_none();
        let events = if enabled { Arc::clone(&self.events) } else { Arc::default() };
        self.past.push(PastChoice { events, through });
        if self.past.len() > limits::WEBHOOK_PAST_CHOICES_MAX {
            let oldest = self.past.remove(0);
            Arc::make_mut(&mut self.past[0].events).extend(oldest.events.iter().cloned());
        }
    }

    /// Disables the endpoint at `at`, after event `through` of its chain.
    pub(crate) fn disable(
        &mut self,
        reason: DisabledReason,
        at: Millis,
        through: u64,
        position: u64,
    ) {
        self.keep_choice(through, position);
        self.disabled = Some((reason, at));
        self.updated_at = at;
    }

    /// Returns the endpoint and its outbox as they are once it is enabled at `at`, after event
    /// `through` of its chain. The events up to `pruned` have left the nodes.
    pub(crate) fn enabled(
        &self,
        outbox: &Outbox,
        at: Millis,
        through: u64,
        pruned: u64,
    ) -> (Self, Outbox) {
        let missed = self.waiting_up_to(outbox, pruned);
        let mut outbox = outbox.clone();
        outbox.progress.failing_since = None;
        outbox.skip_pruned(pruned);
        let mut webhook = self.clone();
        webhook.keep_choice(through, outbox.progress.position);
        (Self { disabled: None, updated_at: at, missed, ..webhook }, outbox)
    }

    /// Returns the first and the last event up to `last` that can wait for this disabled endpoint.
    fn waiting_up_to(&self, outbox: &Outbox, last: u64) -> Option<(u64, u64)> {
        let position = outbox.progress.position;
        let chosen = self.past.iter().rfind(|past| !past.events.is_empty());
        let unread = chosen.map(|past| past.through.min(last)).filter(|end| *end > position);
        let retries = outbox.open_events().take_while(|seq| *seq <= last);
        let ends = unread.into_iter().flat_map(|end| [position + 1, end]);
        let waiting: BTreeSet<u64> = retries.chain(ends).collect();
        waiting.first().copied().zip(waiting.last().copied())
    }

    /// Returns the secrets that sign messages at `at`, the newest first.
    pub fn secrets_at(&self, at: Millis) -> impl Iterator<Item = &SealedSecret> {
        let previous = self.previous.as_ref().filter(|previous| at < previous.works_until);
        std::iter::once(&self.secret).chain(previous.map(|previous| &previous.secret))
    }
}

impl Record for Webhook {
    type Id = WebhookId;
    type List = Tenant;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.tenant, self.id)
    }

    fn due_at(&self) -> Option<Millis> {
        self.previous.as_ref().map(|previous| previous.works_until)
    }

    fn quota(&self) -> (OrgId, u64) {
        let own = codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES;
        (self.tenant.org, own + limits::OUTBOX_BYTES)
    }
}

/// All endpoints and their outboxes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Webhooks {
    pub(crate) table: Table<Webhook>,
    pub outboxes: OrdMap<WebhookId, Arc<Outbox>>,
}

deref_to_table!(Webhooks, Webhook);

impl Webhooks {
    /// Returns the outbox of an endpoint.
    pub fn outbox(&self, id: &WebhookId) -> Option<&Arc<Outbox>> {
        self.outboxes.get(id)
    }

    pub(crate) fn insert(&mut self, webhook: Arc<Webhook>) {
        self.table.insert(webhook);
    }

    pub(crate) fn insert_outbox(&mut self, id: WebhookId, outbox: Arc<Outbox>) {
        if self.contains(&id) {
            self.outboxes.insert(id, outbox);
        }
    }

    pub(crate) fn remove(&mut self, id: WebhookId) {
        self.table.remove(&id);
        self.outboxes.remove(&id);
    }
}
