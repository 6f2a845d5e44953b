//! Identifies the objects that configuration files can describe.

use super::records::{Digest, Mark, MarkKey, MarkTarget, Marks, ObjectKind, digest};
use crate::{
    agent::Agent, id::Tenant, policy::Policy, protected_resource::ProtectedResource,
    trust::TrustedIssuer, webhook::Webhook,
};

/// An object that configuration files can describe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigObject {
    pub kind: ObjectKind,
    /// The object's ID, or `settings`.
    pub id: String,
    /// The name that people see.
    pub name: String,
    /// The name or URL by which an entry matches the object.
    pub(super) matched_by: Digest,
}

impl ConfigObject {
    fn new(kind: ObjectKind, id: String, name: &str, matched_by: &str) -> Self {
        Self { kind, id, name: name.to_owned(), matched_by: digest(matched_by) }
    }

    pub fn settings() -> Self {
        let name = ObjectKind::Settings.as_str();
        Self::new(ObjectKind::Settings, name.to_owned(), name, name)
    }

    pub fn agent(agent: &Agent) -> Self {
        Self::new(ObjectKind::Agent, agent.id.to_string(), &agent.name, &agent.name)
    }

    pub fn resource(resource: &ProtectedResource) -> Self {
        let name = &resource.name;
        Self::new(ObjectKind::Resource, resource.id.to_string(), name, &resource.folded_name())
    }

    pub fn policy(policy: &Policy) -> Self {
        Self::new(ObjectKind::Policy, policy.id.to_string(), &policy.name, &policy.name)
    }

    pub fn webhook(webhook: &Webhook) -> Self {
        let name = webhook.name.clone().unwrap_or_else(|| webhook.id.to_string());
        Self::new(ObjectKind::Webhook, webhook.id.to_string(), &name, &name)
    }

    pub fn issuer(issuer: &TrustedIssuer) -> Self {
        Self::new(ObjectKind::TrustedIssuer, issuer.id.to_string(), &issuer.name, &issuer.issuer)
    }

    pub(crate) fn key(&self) -> MarkKey {
        MarkKey { kind: self.kind, target: MarkTarget::Object(digest(&self.id)) }
    }

    pub(super) const fn name_key(&self) -> MarkKey {
        MarkKey { kind: self.kind, target: MarkTarget::Name(self.matched_by) }
    }

    /// Returns the marks on this existing object and on its name.
    pub fn marks(&self, marks: &Marks, tenant: Tenant) -> Vec<Mark> {
        [self.key(), self.name_key()].into_iter().filter_map(|key| marks.get(tenant, key)).collect()
    }
}
