//! Suspends trust anchors after a restore, and reinstates them.
//!
//! Deleting an anchor also clears its suspension.

use std::sync::Arc;

use super::TrustAnchor;
use crate::{
    Rejection, ResourceKind, State,
    id::{AgentId, OrgId, ResourceId, Tenant},
    protected_resource::ProtectedResource,
    webhook::DisabledReason,
};

impl State {
    /// Whether `anchor` is still suspended from a restore.
    pub fn is_suspended(&self, anchor: TrustAnchor) -> bool {
        self.suspended_anchors.contains(&anchor)
    }

    /// Returns a trust anchor's tenant and display name.
    ///
    /// # Errors
    ///
    /// [`Rejection::NotFound`] if there is no such anchor.
    pub fn find_anchor(&self, anchor: TrustAnchor) -> Result<(Tenant, String), Rejection> {
        let (description, kind) = match anchor {
            TrustAnchor::Issuer(id) => (
                self.trusted_issuers.get(&id).map(|issuer| (issuer.tenant, issuer.issuer.clone())),
                ResourceKind::TrustedIssuer,
            ),
            TrustAnchor::Identity(id) => (
                self.identities.get(&id).map(|identity| {
                    (identity.tenant, format!("{} at {}", identity.agent, identity.issuer))
                }),
                ResourceKind::Identity,
            ),
            TrustAnchor::Resource(id) => (
                self.resources
                    .get(&id)
                    .map(|resource| (resource.tenant, resource.identifier.to_string())),
                ResourceKind::ProtectedResource,
            ),
            TrustAnchor::Domain(id) => (
                self.domains.get(&id).map(|domain| (domain.chain(), domain.name.to_string())),
                ResourceKind::Domain,
            ),
            TrustAnchor::Provider(id) => (
                self.identity_providers
                    .get(&id)
                    .map(|provider| (Tenant::live(provider.org), provider.issuer.clone())),
                ResourceKind::IdentityProvider,
            ),
            TrustAnchor::Person(id) => (
                self.people
                    .get(&id)
                    .map(|person| (person.chain(), person.name.clone().unwrap_or_default())),
                ResourceKind::Person,
            ),
            // The URL's path and query may contain a secret.
            TrustAnchor::Webhook(id) => (
                self.webhooks
                    .get(&id)
                    .map(|webhook| (webhook.tenant, host_of(&webhook.url).to_owned())),
                ResourceKind::Webhook,
            ),
        };

        description.ok_or(Rejection::NotFound(kind))
    }

    /// Whether the resource with this identifier names `agent` as its own agent and is not
    /// suspended.
    pub fn is_service_at(&self, tenant: Tenant, identifier: &str, agent: AgentId) -> bool {
        self.resources
            .with_identifier(tenant, identifier)
            .is_some_and(|resource| self.serves(agent, resource))
    }

    /// Whether any of `tenant`'s unsuspended resources names `agent` as its own agent.
    pub fn is_service(&self, tenant: Tenant, agent: AgentId) -> bool {
        self.resources.of_agent.get(&agent) > 0
            && (self.suspended_anchors.is_empty()
                || self.resources.list(&tenant).any(|resource| self.serves(agent, resource)))
    }

    /// Rejects a resource that a restore suspended: its upstream or gateway secret may have been
    /// removed after the backup.
    pub fn check_upstream_reinstated(&self, id: ResourceId) -> Result<(), Rejection> {
        if self.is_suspended(TrustAnchor::Resource(id)) {
            return Err(Rejection::forbidden(format!(
                "a restore from backup suspended the resource {id}. An operator must review its \
                 upstream and gateway secret, and lift the suspension"
            )));
        }
        Ok(())
    }

    fn serves(&self, agent: AgentId, resource: &ProtectedResource) -> bool {
        resource.agent == Some(agent) && !self.is_suspended(TrustAnchor::Resource(resource.id))
    }

    /// Returns the sorted domain names that verdicts show for `org`.
    pub fn shown_domains(&self, org: OrgId) -> impl Iterator<Item = &str> {
        let verified = self.domains.verified(org).into_iter().flat_map(|names| names.iter());
        verified.map(AsRef::as_ref).filter(|name| self.is_domain_shown(name))
    }

    fn is_domain_shown(&self, name: &str) -> bool {
        if self.suspended_anchors.is_empty() {
            return true;
        }
        self.domains
            .holders
            .get(name)
            .is_some_and(|id| !self.is_suspended(TrustAnchor::Domain(*id)))
    }

    /// Returns every anchor that a restore suspends. Webhooks that were disabled for another reason
    /// are left out, so that lifting the suspensions does not enable them.
    pub(super) fn anchors(&self) -> impl Iterator<Item = TrustAnchor> {
        let services = self.resources.values().filter(|resource| {
            resource.agent.is_some()
                || resource.upstream.is_some()
                || resource.gateway_secret.is_some()
        });
        let webhooks = self.webhooks.values().filter(|webhook| {
            webhook.disabled.is_none_or(|(reason, _)| reason == DisabledReason::Restored)
        });
        let local_people = self.people.values().filter(|person| person.link.is_none());

        self.trusted_issuers
            .values()
            .map(|issuer| TrustAnchor::Issuer(issuer.id))
            .chain(self.identities.values().map(|identity| TrustAnchor::Identity(identity.id)))
            .chain(services.map(|resource| TrustAnchor::Resource(resource.id)))
            .chain(self.domains.values().map(|domain| TrustAnchor::Domain(domain.id)))
            .chain(webhooks.map(|webhook| TrustAnchor::Webhook(webhook.id)))
            .chain(
                self.identity_providers.values().map(|provider| TrustAnchor::Provider(provider.id)),
            )
            .chain(local_people.map(|person| TrustAnchor::Person(person.id)))
    }

    /// Lifts `anchor`'s suspension.
    pub(super) fn reinstate(&mut self, anchor: TrustAnchor) {
        self.suspended_anchors.remove(&anchor);

        let TrustAnchor::Webhook(id) = anchor else { return };
        let Some(webhook) = self.webhooks.get(&id) else { return };
        let Some(outbox) = self.webhooks.outbox(&id) else { return };

        let chain = self.chain(webhook.tenant);
        let (webhook, outbox) =
            webhook.enabled(outbox, self.clock, chain.head.seq, chain.pruned.seq);
        self.webhooks.insert(Arc::new(webhook));
        self.webhooks.insert_outbox(id, Arc::new(outbox));
    }
}

/// Returns a URL's host and port.
fn host_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split(['/', '?', '#']).next().unwrap_or_default()
}
