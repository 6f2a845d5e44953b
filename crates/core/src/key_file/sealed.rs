//! Finds and replaces every ciphertext encrypted with the key file.
//!
//! An idempotency record can hold a copy of another record, encoded as an [`Outcome`]. Every record
//! is converted to an `Outcome` here, so that the same code handles originals and copies.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{Sealed, SecretOwner};
use crate::{
    Hash, State,
    codec::{self, stored_enum},
    grant::Grant,
    id::{GrantId, ProviderId, ResourceId, WebhookId},
    idempotency::ReplyCharge,
    protected_resource::ProtectedResource,
    reply::Outcome,
    webhook::Webhook,
};

stored_enum! {
    /// A record that can contain encrypted secrets.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum SecretLocation {
        1 => LogKeys,
        2 => Webhook(WebhookId),
        3 => Provider(ProviderId),
        /// An idempotency record.
        4 => Reply(Hash),
        5 => Resource(ResourceId),
        6 => Grant(GrantId),
    }
}

/// An encrypted secret in the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSecret {
    pub location: SecretLocation,
    pub owner: SecretOwner,
    pub sealed: Vec<u8>,
}

/// A new ciphertext for an unchanged secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resealed {
    pub location: SecretLocation,
    pub old: Vec<u8>,
    /// The same length as `old`, so that no record grows.
    pub new: Vec<u8>,
}

impl fmt::Debug for Resealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resealed").field("location", &self.location).finish_non_exhaustive()
    }
}

/// Returns the encrypted secrets in a record.
fn secrets_in(record: &mut Outcome) -> Vec<(SecretOwner, &mut Vec<u8>)> {
    match record {
        Outcome::LogKeys(log) => {
            let keys = Arc::make_mut(log).keys.iter_mut();
            keys.map(|key| (SecretOwner::LogKey(key.public_key), &mut key.sealed)).collect()
        }
        Outcome::Webhook(webhook) => {
            let Webhook { tenant, id, secret, previous, .. } = Arc::make_mut(webhook);
            previous
                .iter_mut()
                .map(|previous| &mut previous.secret)
                .chain([secret])
                .map(|secret| {
                    (SecretOwner::Webhook(*tenant, *id, secret.version), &mut secret.sealed)
                })
                .collect()
        }
        Outcome::IdentityProvider(provider) => {
            let owner = SecretOwner::Provider(provider.id);
            let secret = &mut Arc::make_mut(provider).settings.sealed_client_secret;
            secret.iter_mut().map(|sealed| (owner, sealed)).collect()
        }
        Outcome::Resource(resource) => {
            let ProtectedResource { id, upstream, .. } = Arc::make_mut(resource);
            let Some(upstream) = upstream.as_mut().map(Arc::make_mut) else { return Vec::new() };
            let owner = upstream.settings.client_secret_owner(*id);
            upstream.client_secret.iter_mut().map(|Sealed(bytes)| (owner, bytes)).collect()
        }
        Outcome::Grant(grant) => {
            let Grant { tenant, id, account, .. } = Arc::make_mut(grant);
            let Some(account) = account.as_mut().map(Arc::make_mut) else { return Vec::new() };
            let Sealed(bytes) = &mut account.sealed;
            vec![(SecretOwner::Account(*tenant, *id, account.upstream), bytes)]
        }
        _ => Vec::new(),
    }
}

impl State {
    /// Returns all encrypted secrets. This decodes every idempotency record, so it can be slow.
    pub fn stored_secrets(&self) -> impl Iterator<Item = StoredSecret> {
        let resources = self.resources.values().filter(|resource| resource.upstream.is_some());
        let grants = self.grants.values().filter(|grant| grant.account.is_some());
        // Most replies are for tokens, which hold no such secret.
        let replies =
            self.replies.iter().filter(|record| !matches!(record.charge, ReplyCharge::Writer(_)));

        std::iter::once(SecretLocation::LogKeys)
            .chain(self.webhooks.values().map(|webhook| SecretLocation::Webhook(webhook.id)))
            .chain(
                self.identity_providers
                    .values()
                    .map(|provider| SecretLocation::Provider(provider.id)),
            )
            .chain(resources.map(|resource| SecretLocation::Resource(resource.id)))
            .chain(grants.map(|grant| SecretLocation::Grant(grant.id)))
            .chain(replies.map(|record| SecretLocation::Reply(record.id)))
            .flat_map(|location| self.secrets_at(location))
    }

    fn secrets_at(&self, location: SecretLocation) -> Vec<StoredSecret> {
        let Some(mut record) = self.record_at(location) else { return Vec::new() };
        secrets_in(&mut record)
            .into_iter()
            .map(|(owner, sealed)| StoredSecret { location, owner, sealed: sealed.clone() })
            .collect()
    }

    fn record_at(&self, location: SecretLocation) -> Option<Outcome> {
        Some(match location {
            SecretLocation::LogKeys => Arc::clone(&self.log_keys).into(),
            SecretLocation::Webhook(id) => Arc::clone(self.webhooks.get(&id)?).into(),
            SecretLocation::Provider(id) => Arc::clone(self.identity_providers.get(&id)?).into(),
            SecretLocation::Resource(id) => Arc::clone(self.resources.get(&id)?).into(),
            SecretLocation::Grant(id) => Arc::clone(self.grants.get(&id)?).into(),
            SecretLocation::Reply(id) => self.replies.get(&id)?.reply.outcome().ok()?,
        })
    }

    /// Replaces a ciphertext. Returns `None` if the secret was changed or deleted in the meantime.
    pub(super) fn reseal(&mut self, Resealed { location, old, new }: &Resealed) -> Option<()> {
        let mut record = self.record_at(*location)?;
        let (_, sealed) =
            secrets_in(&mut record).into_iter().find(|(_, sealed)| **sealed == *old)?;
        sealed.clone_from(new);

        match (location, record) {
            (SecretLocation::Reply(id), record) => {
                let mut stored = Arc::clone(self.replies.get(id)?);
                Arc::make_mut(&mut stored).reply.outcome = codec::encode(&record);
                self.replies.insert(stored);
            }
            (_, Outcome::LogKeys(keys)) => self.log_keys = keys,
            (_, Outcome::Webhook(webhook)) => self.webhooks.insert(webhook),
            (_, Outcome::IdentityProvider(provider)) => {
                self.identity_providers.insert(provider);
            }
            (_, Outcome::Resource(resource)) => self.resources.insert(resource),
            (_, Outcome::Grant(grant)) => self.grants.insert(grant),
            _ => return None,
        }
        Some(())
    }
}
