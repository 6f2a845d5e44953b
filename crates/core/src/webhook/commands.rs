//! Webhook endpoint commands.

use std::{collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{
    CHECKPOINT_NAME, DisabledReason, Outbox, PreviousSigningSecret, SealedSecret, Selector,
    WebhookFormat, events::digest, is_valid_filter,
};
use crate::{
    Decide, Decided, Decision, Fact, Millis, Permission, Rejection, ResourceKind, State,
    audited::set,
    authority::caller::Caller,
    billing::{self, Quota},
    characters,
    cluster::TrustAnchor,
    id::{ResourceId, WebhookId},
    limits, origin_only,
    reply::Deleted,
    text::{self, invalid},
    webhook::{Webhook, WebhookEvent},
};

const KIND: ResourceKind = ResourceKind::Webhook;

/// Creates an endpoint, which receives events from then on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateWebhook {
    pub id: WebhookId,
    /// 1 to 100 characters.
    pub name: Option<String>,
    /// The URL, validated by a node. For a chat endpoint, this holds only the URL's origin.
    pub url: String,
    pub format: WebhookFormat,
    /// Whether chat messages show the arguments of calls.
    pub include_arguments: bool,
    /// An event filter accepted by [`is_valid_filter`].
    pub events: BTreeSet<String>,
    pub selector: Selector,
    /// Up to 1,000 characters.
    pub description: Option<String>,
    /// The signing secret or the chat's URL, sealed for this tenant, this id and version 1.
    pub sealed_secret: Vec<u8>,
}

impl Decide for CreateWebhook {
    type Reply = Arc<Webhook>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let existing = state.webhooks.get(&self.id);
        let created_at = existing.map_or(at, |existing| existing.created_at);
        let webhook = Webhook {
            id: self.id,
            tenant,
            name: self.name.clone(),
            url: self.url.clone(),
            format: self.format,
            include_arguments: self.include_arguments,
            events: Arc::new(self.events.clone()),
            selector: Arc::new(self.selector.clone()),
            past: Vec::new(),
            description: self.description.clone(),
            secret: SealedSecret { version: 1, sealed: self.sealed_secret.clone() },
            previous: None,
            disabled: None,
            created_at,
            updated_at: created_at,
            missed: None,
            url_set_by: caller.holders_of_change(state, created_at).bounded()?,
            secret_set_by: caller.holders_of_new_secret(state, created_at),
            edits: Default::default(),
        };

        check(&webhook)?;
        check_can_read_arguments(caller, &webhook)?;
        if let Some(existing) = existing {
            let changed_since = existing.updated_at != created_at;
            let is_same = existing.tenant == tenant && (changed_since || **existing == webhook);
            return Decision::repeated(existing, is_same, KIND);
        }

        self.selector.check(&state.resources, tenant)?;
        if state.retired_secrets.contains(&digest(&webhook.secret)) {
            return Err(Rejection::IdTaken(KIND));
        }
        billing::check(state, at, tenant.org, Quota::Webhooks, billing::Allowance::WHOLE)?;
        let used = state.webhooks.count_of(tenant.org);
        let max = limits::WEBHOOKS_PER_ORGANIZATION_MAX;
        Rejection::check_room(used, max, "webhooks in this organization")?;

        let webhook = Arc::new(webhook);
        // Skip the chain's next event, which is this endpoint's own creation.
        let outbox = Outbox::starting_after(state.chain_end(tenant).saturating_add(1));
        let event = WebhookEvent::Created(Arc::clone(&webhook), Arc::new(outbox));
        Ok(Decision::one(tenant, event, webhook))
    }
}

fn check(webhook: &Webhook) -> Result<(), Rejection> {
    let url = &webhook.url;
    if url.is_empty() || url.len() > limits::WEBHOOK_URL_MAX_BYTES {
        let max = limits::WEBHOOK_URL_MAX_BYTES;
        return Err(invalid("url", format!("must be 1 to {max} bytes")));
    }
    if url.chars().any(characters::is_control) {
        return Err(invalid("url", "contains a control character"));
    }

    if let Some(name) = &webhook.name {
        text::name("name", name)?;
    }
    text::description(webhook.description.as_deref())?;
    check_format(webhook)?;
    check_secret(&webhook.secret)?;
    if !is_valid_filter(&webhook.events) {
        return Err(invalid("events", "must be audit event names, or \"*\" for all"));
    }
    Ok(())
}

fn check_format(webhook: &Webhook) -> Result<(), Rejection> {
    if webhook.format.is_chat() {
        if webhook.url != origin_only(&webhook.url) {
            return Err(invalid("url", "must be sealed"));
        }
        if webhook.events.contains(CHECKPOINT_NAME) {
            let message = "can include audit.checkpoint only in the standard format";
            return Err(invalid("events", message));
        }
    } else if webhook.include_arguments {
        return Err(invalid(
            "include_arguments",
            "applies only to the slack and teams formats; standard messages have the audited \
             arguments",
        ));
    }
    Ok(())
}

/// Checks that the caller may read call arguments, if the endpoint includes them. Chat messages
/// take the arguments from approvals, which contain more detail than the audit log does.
fn check_can_read_arguments(caller: Caller<'_>, webhook: &Webhook) -> Result<(), Rejection> {
    if !webhook.include_arguments || caller.has(Permission::ApprovalsRead) {
        return Ok(());
    }
    Err(Rejection::forbidden("include_arguments also requires the approvals:read permission"))
}

fn check_secret(secret: &SealedSecret) -> Result<(), Rejection> {
    match secret.sealed.len() {
        1..=limits::WEBHOOK_SEALED_SECRET_MAX_BYTES => Ok(()),
        _ => Err(invalid("secret", "does not have the length of a sealed secret")),
    }
}

/// Looks up the endpoint in the caller's tenant.
pub(super) fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: WebhookId,
) -> Result<&'a Arc<Webhook>, Rejection> {
    state.webhooks.find(caller.tenant()?, id).ok_or(Rejection::NotFound(KIND))
}

/// Updates, enables or disables an endpoint. `None` leaves a field unchanged; `Some(None)` clears
/// it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateWebhook {
    pub id: WebhookId,
    pub name: Option<Option<String>>,
    /// The URL. For a chat endpoint, this holds only the URL's origin.
    pub url: Option<String>,
    /// A chat's full URL, sealed for this tenant, this id and the next version.
    pub sealed_url: Option<SealedSecret>,
    pub include_arguments: Option<bool>,
    /// An event filter accepted by [`is_valid_filter`].
    pub events: Option<BTreeSet<String>>,
    /// See [`Selector`] for this field and the next two.
    pub resources: Option<Option<BTreeSet<ResourceId>>>,
    pub approver_groups: Option<Option<BTreeSet<String>>>,
    pub include_self_confirmations: Option<bool>,
    pub description: Option<Option<String>>,
    /// Whether the endpoint receives events.
    pub enabled: Option<bool>,
}

impl UpdateWebhook {
    /// Whether the command only disables the endpoint.
    pub(crate) fn only_disables(&self) -> bool {
        *self == Self { id: self.id, enabled: Some(false), ..Self::default() }
    }

    /// Returns the updated selector, and the names of its fields that changed.
    fn change_selector(&self, old: &Selector) -> (Selector, Vec<&'static str>) {
        let mut selector = old.clone();
        let mut changed = Vec::new();
        set(&mut selector.resources, &self.resources, "resources", &mut changed);
        set(&mut selector.approver_groups, &self.approver_groups, "approver_groups", &mut changed);
        set(
            &mut selector.include_self_confirmations,
            &self.include_self_confirmations,
            "include_self_confirmations",
            &mut changed,
        );
        (selector, changed)
    }

    /// Updates every field except the selector and the status, and returns the names of those that
    /// changed.
    fn change_fields(&self, webhook: &mut Webhook) -> Result<Vec<&'static str>, Rejection> {
        if self.sealed_url.is_some() != (webhook.format.is_chat() && self.url.is_some()) {
            return Err(invalid("url", "must be sealed if and only if it belongs to a chat"));
        }
        let next = webhook.secret.version.saturating_add(1);
        if let Some(sealed) = &self.sealed_url
            && sealed.version != next
            && *sealed != webhook.secret
        {
            return Err(Rejection::WebhookSecretChanged);
        }

        let mut changed = Vec::new();
        set(&mut webhook.name, &self.name, "name", &mut changed);
        set(&mut webhook.url, &self.url, "url", &mut changed);
        set(&mut webhook.secret, &self.sealed_url, "url", &mut changed);
        set(&mut webhook.events, &self.events.clone().map(Arc::new), "events", &mut changed);
        let arguments = &mut webhook.include_arguments;
        set(arguments, &self.include_arguments, "include_arguments", &mut changed);
        set(&mut webhook.description, &self.description, "description", &mut changed);
        Ok(changed)
    }
}

impl Decide for UpdateWebhook {
    type Reply = Arc<Webhook>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        let outbox = state.webhooks.outbox(&old.id).ok_or(Rejection::NotFound(KIND))?;
        let end = state.chain_end(old.tenant);
        let position = outbox.progress.position;
        let mut webhook = Webhook::clone(old);

        let (selector, mut changed) = self.change_selector(&old.selector);
        if !changed.is_empty() || self.events.as_ref().is_some_and(|events| *events != *old.events)
        {
            webhook.preserve_filter(end, position);
        }
        if !changed.is_empty() {
            selector.check(&state.resources, old.tenant)?;
            webhook.selector = Arc::new(selector);
        }

        changed.extend(self.change_fields(&mut webhook)?);
        check(&webhook)?;
        if changed.contains(&"url") || changed.contains(&"include_arguments") {
            check_can_read_arguments(caller, &webhook)?;
        }
        if changed.contains(&"url") {
            webhook.url_set_by = caller.holders_of_change(state, at).bounded()?;
        }

        let mut facts: Vec<Fact> = Vec::new();
        if !changed.is_empty() {
            webhook.updated_at = at;
            webhook.edits = old.edits.next(state.version);
            let event = WebhookEvent::Updated(Arc::new(webhook.clone()), Arc::clone(old), changed);
            facts.push(event.into());
        }

        let end = end.saturating_add(facts.len() as u64);
        // A webhook that a restore suspended is already disabled, but is re-enabled when the
        // suspension is lifted. Record an explicit request to disable it anyway, so that it stays
        // off.
        let is_suspended = state.is_suspended(TrustAnchor::Webhook(webhook.id));
        match self.enabled {
            Some(true) if webhook.disabled.is_some() => {
                webhook.url_set_by = caller.holders_of_revived(state, at, webhook.url_set_by)?;
                // The endpoint does not receive the event that enables it.
                let through = end.saturating_add(1);
                let pruned = state.chain(old.tenant).pruned.seq;
                let (enabled, outbox) = webhook.enabled(outbox, at, through, pruned);
                webhook = enabled;
                webhook.edits = old.edits.next_with_status(state.version, true);
                let event = WebhookEvent::Enabled(Arc::new(webhook.clone()), Arc::new(outbox));
                facts.push(event.into());
            }
            Some(false) if webhook.disabled.is_none() || is_suspended => {
                webhook.disable(DisabledReason::Requested, at, end, position);
                webhook.edits = old.edits.next(state.version);
                facts.push(WebhookEvent::Disabled(Arc::new(webhook.clone())).into());
            }
            Some(_) | None => {}
        }

        Ok(Decision::all(webhook.tenant, facts, Arc::new(webhook)))
    }
}

/// Gives an endpoint a new signing secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateWebhookSecret {
    pub id: WebhookId,
    /// The new secret, sealed for this tenant, this id and the next version.
    pub secret: SealedSecret,
    /// The grace period in seconds, during which messages are also signed with the old secret. If
    /// 0, the old secret is revoked immediately.
    pub grace_s: u64,
}

impl Decide for RotateWebhookSecret {
    type Reply = Arc<Webhook>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        if old.format.is_chat() {
            return Err(Rejection::forbidden(
                "a Slack or Teams webhook has no signing secret; replace its url instead",
            ));
        }

        check_secret(&self.secret)?;
        if old.secret == self.secret {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        if self.secret.version != old.secret.version.saturating_add(1) {
            return Err(Rejection::WebhookSecretChanged);
        }

        text::grace(self.grace_s)?;
        let previous = (self.grace_s > 0).then(|| PreviousSigningSecret {
            secret: old.secret.clone(),
            works_until: at.saturating_add(self.grace_s * 1000),
        });

        let mut set_by = caller.holders_of_new_secret(state, at);
        if previous.is_some() {
            set_by = set_by.and(&old.secret_set_by);
        }

        let webhook = Webhook {
            secret: self.secret.clone(),
            secret_set_by: set_by.bounded()?,
            previous,
            updated_at: at,
            ..Webhook::clone(old)
        };
        Ok(Decision::storing(webhook.tenant, webhook, WebhookEvent::SecretRotated))
    }
}

/// Deletes an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteWebhook(pub WebhookId);

impl Decide for DeleteWebhook {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let webhook = find(state, caller, self.0)?;
        let event = WebhookEvent::Deleted(Arc::clone(webhook), at);
        Ok(Decision::one(webhook.tenant, event, Deleted))
    }
}
