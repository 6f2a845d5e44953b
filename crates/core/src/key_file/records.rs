//! The key versions in the state, and the owners of encrypted secrets.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    Hash, Millis,
    id::{GrantId, ProviderId, ResourceId, Tenant, WebhookId},
};

/// The cluster's key file versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyVersions {
    /// The version that encrypts and authenticates new data.
    pub active: u32,
    /// The highest version that any rotation has reserved, whether or not it finished.
    pub reserved: u32,
    /// When `active` was activated; `None` before the first rotation.
    pub rotated_at: Option<Millis>,
}

impl Default for KeyVersions {
    fn default() -> Self {
        Self { active: 1, reserved: 1, rotated_at: None }
    }
}

/// Bytes encrypted with the key file. `Debug` shows only their length.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed(pub Vec<u8>);

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sealed({} bytes)", self.0.len())
    }
}

/// The record that an encrypted secret belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretOwner {
    /// The log key with this public key.
    LogKey([u8; 32]),
    /// A webhook endpoint, and the version of its signing secret.
    Webhook(Tenant, WebhookId, u32),
    /// The identity provider that issued this client secret.
    Provider(ProviderId),
    /// A resource's preregistered client, at the upstream whose settings have this digest.
    UpstreamClient(ResourceId, Hash),
    /// A grant's account, at the upstream whose settings have this digest.
    Account(Tenant, GrantId, Hash),
}

impl SecretOwner {
    /// Returns the associated data that binds a ciphertext to this owner.
    pub fn associated_data(self) -> Vec<u8> {
        match self {
            Self::LogKey(public_key) => [b"log key ".as_slice(), &public_key].concat(),
            Self::Webhook(tenant, id, version) => {
                let label = b"authrai webhook secret v1".as_slice();
                [label, &tenant.chain_key(), &id.0, &version.to_be_bytes()].concat()
            }
            Self::Provider(id) => [b"client secret".as_slice(), &id.0].concat(),
            Self::UpstreamClient(id, upstream) => {
                [b"upstream client secret".as_slice(), &id.0, &upstream].concat()
            }
            Self::Account(tenant, id, upstream) => {
                [b"upstream account".as_slice(), &tenant.chain_key(), &id.0, &upstream].concat()
            }
        }
    }
}
