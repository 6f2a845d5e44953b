//! Compares an object's terms before and after an event.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    records::{Fingerprint, ObjectKey, TERMS_MAX, Withdrawal},
    terms::{self, EXISTENCE, IS_ACTIVE, Terms},
};
use crate::{
    Event, Fact, State,
    agent::{AgentEvent, AgentStatus},
    id::{AgentId, Tenant, TrustedIssuerId, WebhookId},
    organization::OrganizationEvent,
    policy::PolicyEvent,
    protected_resource::ProtectedResourceEvent,
    trust::{Identity, TrustEvent},
    webhook::{DisabledReason, Webhook, WebhookEvent},
};

/// A change that would restore access that was withdrawn by hand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    pub object: ObjectKey,
    /// The object's display name.
    pub name: String,
    /// The object's ID, or `None` for the environment's settings.
    pub id: Option<String>,
    /// What the change would do, as a clause that follows "would".
    pub effect: String,
}

/// An object's terms before and after an event. `old` is `None` if the event creates the object,
/// and `new` is `None` if the event removes it.
struct Transition {
    old: Option<Terms>,
    new: Option<Terms>,
}

impl Transition {
    fn between<T>(
        old: Option<&Arc<T>>,
        new: Option<&Arc<T>>,
        terms: impl Fn(&T, Option<&T>) -> Terms,
    ) -> Self {
        let old = old.map(AsRef::as_ref);
        let new = new.map(AsRef::as_ref);
        Self { old: old.map(|old| terms(old, new)), new: new.map(|new| terms(new, old)) }
    }

    /// Returns `None` unless `fact` changes an object that configuration files can describe.
    fn of(state: &State, fact: &Fact) -> Option<Self> {
        if let Fact::Agent(event) = fact {
            Self::of_agent(state, event)
        } else if let Fact::Trust(event) = fact {
            Self::of_trust(state, event)
        } else if let Fact::Policy(event) = fact {
            Self::of_policy(state, event)
        } else if let Fact::Resource(event) = fact {
            Self::of_resource(event)
        } else if let Fact::Webhook(event) = fact {
            Self::of_webhook(state, event)
        } else if let Fact::Organization(OrganizationEvent::Configured(_, new, old, _)) = fact {
            Some(Self { old: Some(terms::settings(old)), new: Some(terms::settings(new)) })
        } else {
            None
        }
    }

    fn of_agent(state: &State, event: &AgentEvent) -> Option<Self> {
        let (agent, remains) = match event {
            AgentEvent::Created(agent)
            | AgentEvent::Updated(agent, ..)
            | AgentEvent::Paused(agent)
            | AgentEvent::Activated(agent)
            | AgentEvent::KeyRotated(agent, _) => (agent, true),
            AgentEvent::Revoked(agent, _) => (agent, false),
            AgentEvent::TokensRevoked(..)
            | AgentEvent::SuspensionLifted(_)
            | AgentEvent::Forgotten(_)
            | AgentEvent::RedirectsNoted(_) => return None,
        };
        if agent.is_host {
            return None;
        }

        let old = state.agents.get(&agent.id);
        let new = remains.then_some(agent);
        Some(Self::between(old, new, |agent, other| terms::agent(state, agent, other)))
    }

    fn of_trust(state: &State, event: &TrustEvent) -> Option<Self> {
        let (old, new) = match event {
            TrustEvent::Created(new) => (None, Some(new)),
            TrustEvent::Updated(new, old, _) => (Some(old), Some(new)),
            TrustEvent::Deleted(old) => (Some(old), None),
            TrustEvent::IdentityAdded(identity) => return Self::of_new_identity(state, identity),
            TrustEvent::IdentityRemoved(identity) => {
                let added = Self::of_new_identity(state, identity)?;
                return Some(Self { old: added.new, new: added.old });
            }
            TrustEvent::Forgotten(_) => return None,
        };
        Some(Self::between(old, new, terms::issuer))
    }

    fn of_new_identity(state: &State, identity: &Identity) -> Option<Self> {
        let agent = state.agents.get(&identity.agent).filter(|agent| agent.revoked_at.is_none())?;
        let mut new = terms::bare_agent(agent);
        new.permit_identity(state, identity);
        Some(Self { old: Some(terms::bare_agent(agent)), new: Some(new) })
    }

    fn of_policy(state: &State, event: &PolicyEvent) -> Option<Self> {
        let (old, new) = match event {
            PolicyEvent::Created(new)
            | PolicyEvent::Updated(new, ..)
            | PolicyEvent::Activated(new)
            | PolicyEvent::Deactivated(new) => (state.policies.get(&new.id), Some(new)),
            PolicyEvent::Deleted(old) => (Some(old), None),
            PolicyEvent::ThrottleCounted(..)
            | PolicyEvent::ThrottleForgotten(_)
            | PolicyEvent::Forgotten(_) => return None,
        };
        Some(Self::between(old, new, terms::policy))
    }

    fn of_resource(event: &ProtectedResourceEvent) -> Option<Self> {
        let (old, new) = match event {
            ProtectedResourceEvent::Created(new) => (None, Some(new)),
            ProtectedResourceEvent::Updated(new, old, _) => (Some(old), Some(new)),
            ProtectedResourceEvent::Deleted(old) => (Some(old), None),
            ProtectedResourceEvent::Forgotten(_)
            | ProtectedResourceEvent::RevocationForgotten(..) => return None,
        };
        Some(Self::between(old, new, terms::resource))
    }

    fn of_webhook(state: &State, event: &WebhookEvent) -> Option<Self> {
        let (old, new) = match event {
            // Treat the endpoint as if it had been disabled manually, whatever the stored reason.
            // An attacker can influence that reason by making their endpoint fail.
            WebhookEvent::Enabled(new, _) => {
                let disabled = Some((DisabledReason::Requested, new.updated_at));
                let old = Arc::new(Webhook { disabled, ..Webhook::clone(new) });
                return Some(Self::between(Some(&old), Some(new), terms::webhook));
            }
            WebhookEvent::Created(new, _)
            | WebhookEvent::Updated(new, ..)
            | WebhookEvent::Disabled(new) => (state.webhooks.get(&new.id), Some(new)),
            WebhookEvent::Deleted(old, _) => (Some(old), None),
            WebhookEvent::SecretRotated(_)
            | WebhookEvent::DeliveriesRecorded(..)
            | WebhookEvent::PreviousSecretForgotten(_) => return None,
        };
        Some(Self::between(old, new, terms::webhook))
    }
}

/// Returns the permits gained and the restrictions lost between `from` and `to`.
fn find_loosened_terms(
    from: Option<&Terms>,
    to: Option<&Terms>,
) -> BTreeMap<Fingerprint, &'static str> {
    let gained = to
        .into_iter()
        .flat_map(|to| &to.permits)
        .filter(|(term, _)| from.is_none_or(|from| !from.permits.contains_key(*term)));
    let lost = from
        .into_iter()
        .flat_map(|from| &from.restrictions)
        .filter(|(term, _)| to.is_none_or(|to| !to.restrictions.contains_key(*term)));
    gained.chain(lost).map(|(term, field)| (*term, *field)).collect()
}

fn is_restricting_policy(terms: &Terms) -> bool {
    terms.restrictions.values().any(|field| *field == IS_ACTIVE)
}

impl State {
    /// Returns the event that stops an apply from resuming a paused agent, if one is needed.
    pub(crate) fn keep_agent_off(&self, tenant: Tenant, id: AgentId) -> Option<Event> {
        let agent = self.agents.get(&id).filter(|agent| agent.tenant == tenant)?;
        if agent.status != AgentStatus::Paused || agent.is_host {
            return None;
        }

        self.keep_off(tenant, &terms::bare_agent(agent))
    }

    /// Like [`State::keep_agent_off`], for a disabled issuer.
    pub(crate) fn keep_issuer_off(&self, tenant: Tenant, id: TrustedIssuerId) -> Option<Event> {
        let issuer = self.trusted_issuers.find(tenant, id).filter(|issuer| !issuer.enabled)?;
        self.keep_off(tenant, &terms::issuer(issuer, None))
    }

    /// Like [`State::keep_agent_off`], for a disabled webhook.
    pub(crate) fn keep_webhook_off(&self, tenant: Tenant, id: WebhookId) -> Option<Event> {
        let webhook =
            self.webhooks.find(tenant, id).filter(|webhook| webhook.disabled.is_some())?;
        self.keep_off(tenant, &terms::webhook(webhook, None))
    }

    fn keep_off(&self, tenant: Tenant, terms: &Terms) -> Option<Event> {
        let permit = terms.permit_to_be_on();
        if self.withdrawn_terms(tenant, terms.object).contains(&permit) {
            return None;
        }

        Some(Event::new(tenant, OrganizationEvent::KeptOff(terms.object, permit)))
    }

    /// Returns a conflict if `event` would restore withdrawn access. Call this before applying the
    /// event.
    pub(crate) fn conflict_of(&self, event: &Event) -> Option<Conflict> {
        let Transition { old, new } = Transition::of(self, &event.fact)?;
        let loosened = find_loosened_terms(old.as_ref(), new.as_ref());
        let fields: BTreeSet<&str> = old
            .iter()
            .chain(&new)
            .flat_map(|side| self.withdrawn_terms(event.chain, side.object))
            .filter_map(|term| loosened.get(term).copied())
            .filter(|field| new.as_ref().is_none_or(|new| !new.no_wider.contains(field)))
            .collect();
        if fields.is_empty() {
            return None;
        }

        // Deleting a policy first emits a deactivation, so describe both events the same way.
        let is_lifted = old.as_ref().is_some_and(is_restricting_policy)
            && !new.as_ref().is_some_and(is_restricting_policy);
        let effect = if new.is_none() || is_lifted {
            "remove restrictions that no apply wrote".to_owned()
        } else if old.is_none() && fields.contains(EXISTENCE) {
            "create it again, although it was revoked, deleted or renamed by hand".to_owned()
        } else {
            let fields: Vec<_> = fields.into_iter().collect();
            format!("undo a change to its {} that was made by hand", fields.join(" and "))
        };

        let Terms { object, name, id, .. } = new.or(old)?;
        Some(Conflict { object, name, id, effect })
    }

    /// Updates the records of withdrawn access. Call this before applying `event`.
    pub(crate) fn track_withdrawals(&mut self, event: &Event) {
        if let Fact::Organization(OrganizationEvent::KeptOff(object, permit)) = &event.fact {
            let is_gone = false;
            self.update_withdrawal(
                event.chain,
                *object,
                is_gone,
                &BTreeMap::new(),
                BTreeSet::from([*permit]),
            );
            return;
        }

        let Some(Transition { old, new }) = Transition::of(self, &event.fact) else { return };

        if let Some(old) = &old
            && let Some(new) = &new
            && old.object != new.object
        {
            // The object was renamed, so copy its record to the new name. Keep a record under the
            // old name too, because configuration files may still use that name.
            let inherited = self.withdrawn_terms(event.chain, old.object).iter().copied().collect();
            let is_gone = false;
            self.update_withdrawal(event.chain, new.object, is_gone, &BTreeMap::new(), inherited);
            self.track(event, Some(old), None);
        }
        self.track(event, old.as_ref(), new.as_ref());
    }

    /// Records the terms that a change withdraws, and forgets those that it *settles*, meaning that
    /// they no longer need protection from an apply.
    fn track(&mut self, event: &Event, old: Option<&Terms>, new: Option<&Terms>) {
        let Some(object) = new.or(old).map(|side| side.object) else { return };
        let mut settled = find_loosened_terms(old, new);
        let mut withdrawn = BTreeMap::new();

        if event.is_from_apply {
            // These restrictions now come from the configuration files, so a later apply may remove
            // them.
            if let Some(new) = new {
                settled.extend(&new.restrictions);
            }

            // Permits that an updated object already has are no longer withdrawn. Skip a deleted
            // object, because the record may belong to another one with the same name.
            if let Some(updated) = old
                && new.is_some()
            {
                settled.extend(&updated.permits);
            }
        } else {
            // The record may belong to another object with the same name, so settle only the term
            // that includes this object's ID.
            let own_term = new.map(Terms::permit_to_be_on);
            settled.retain(|term, _| Some(*term) == own_term);

            withdrawn = find_loosened_terms(new, old);
            if let Some(removed) = old
                && new.is_none()
            {
                // IDs are never reused, so nothing would settle this term.
                withdrawn.remove(&removed.permit_to_be_on());
            }

            // If a policy was created manually, an apply may take it over and edit its rules, so
            // protect only its active status. If it replaces a removed policy of the same name,
            // protect its rules too.
            let record = self.withdrawals.get(event.chain, object);
            if old.is_none() && !record.is_some_and(|record| record.is_gone) {
                withdrawn.retain(|_, field| *field == IS_ACTIVE);
            }
        }

        self.update_withdrawal(
            event.chain,
            object,
            new.is_none(),
            &settled,
            withdrawn.into_keys().collect(),
        );
    }

    /// Removes the `settled` terms from an object's record, and appends the `added` ones.
    fn update_withdrawal(
        &mut self,
        tenant: Tenant,
        object: ObjectKey,
        is_gone: bool,
        settled: &BTreeMap<Fingerprint, &str>,
        added: BTreeSet<Fingerprint>,
    ) {
        let mut terms = self.withdrawn_terms(tenant, object).to_vec();
        if terms.is_empty() && added.is_empty() {
            return;
        }

        terms.retain(|term| !settled.contains_key(term) && !added.contains(term));
        terms.extend(added);
        terms.drain(..terms.len().saturating_sub(TERMS_MAX));
        terms.shrink_to_fit();

        let record = Withdrawal { object, terms, is_gone, updated_at: self.clock };
        self.withdrawals.insert(tenant, Arc::new(record));
    }

    fn withdrawn_terms(&self, tenant: Tenant, object: ObjectKey) -> &[Fingerprint] {
        self.withdrawals.get(tenant, object).map_or(&[], |record| &record.terms)
    }
}
