//! Permissions for API keys and roles. A permission's tag is its bit in the stored set, so never
//! change a tag.

use serde::{Deserialize, Serialize};

use crate::codec::stored_tags;

stored_tags! {
    /// A permission, written `noun:verb` in the API.
    pub enum Permission {
        0 => AgentsRead = "agents:read",
        /// Create, update and revoke agents.
        1 => AgentsWrite = "agents:write",
        2 => TokensIssue = "tokens:issue",
        /// Read live tokens.
        3 => TokensRead = "tokens:read",
        4 => TokensRevoke = "tokens:revoke",
        /// Read policies and simulate decisions.
        5 => PoliciesRead = "policies:read",
        /// Create, update and delete policies.
        6 => PoliciesWrite = "policies:write",
        7 => ApprovalsRead = "approvals:read",
        /// Approve and deny token requests.
        8 => ApprovalsWrite = "approvals:write",
        /// Read, export and verify the audit log.
        9 => AuditRead = "audit:read",
        /// Read masked API keys.
        10 => ApiKeysRead = "api_keys:read",
        /// Create, rotate and delete API keys.
        11 => ApiKeysWrite = "api_keys:write",
        12 => WebhooksRead = "webhooks:read",
        /// Manage webhooks.
        13 => WebhooksWrite = "webhooks:write",
        14 => DomainsRead = "domains:read",
        /// Add, verify and delete domains.
        15 => DomainsWrite = "domains:write",
        /// Read plan and usage.
        16 => BillingRead = "billing:read",
        /// Change the plan.
        17 => BillingWrite = "billing:write",
        /// Read protected resources.
        18 => ResourcesRead = "resources:read",
        /// Manage protected resources.
        19 => ResourcesWrite = "resources:write",
        20 => TrustedIssuersRead = "trusted_issuers:read",
        /// Manage trusted issuers.
        21 => TrustedIssuersWrite = "trusted_issuers:write",
        /// Read and test identity providers. Changing them requires every permission.
        22 => IdentityProvidersRead = "identity_providers:read",
        23 => PeopleRead = "people:read",
        /// Assign roles, and suspend and erase people.
        24 => PeopleWrite = "people:write",
        25 => GrantsRead = "grants:read",
        /// Revoke other people's grants.
        26 => GrantsWrite = "grants:write",
    }
}

impl Permission {
    /// Whether the permission modifies organization-wide resources, which test keys may not do.
    pub const fn requires_live_key(self) -> bool {
        match self {
            Self::DomainsWrite | Self::BillingWrite | Self::PeopleWrite => true,
            Self::AgentsRead
            | Self::AgentsWrite
            | Self::TokensIssue
            | Self::TokensRead
            | Self::TokensRevoke
            | Self::PoliciesRead
            | Self::PoliciesWrite
            | Self::ApprovalsRead
            | Self::ApprovalsWrite
            | Self::AuditRead
            | Self::ApiKeysRead
            | Self::ApiKeysWrite
            | Self::WebhooksRead
            | Self::WebhooksWrite
            | Self::DomainsRead
            | Self::BillingRead
            | Self::ResourcesRead
            | Self::ResourcesWrite
            | Self::TrustedIssuersRead
            | Self::TrustedIssuersWrite
            | Self::IdentityProvidersRead
            | Self::PeopleRead
            | Self::GrantsRead
            | Self::GrantsWrite => false,
        }
    }

    fn bit(self) -> u32 {
        1 << u8::from(self)
    }
}

impl std::str::FromStr for Permission {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|permission| permission.as_str() == text)
            .ok_or_else(|| format!("unknown permission {text:?}"))
    }
}

/// A set of permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Permissions(u32);

impl Permissions {
    /// Returns the set of all permissions.
    pub fn all() -> Self {
        Permission::ALL.into_iter().collect()
    }

    /// Returns the permissions that make a caller an administrator. The `billing:*` permissions are
    /// the only ones not required, because they only give access to the plan.
    pub fn administrative() -> Self {
        Self(Self::all().0 & !Permission::BillingRead.bit() & !Permission::BillingWrite.bit())
    }

    /// Returns whether `permission` is in the set.
    pub fn contains(self, permission: Permission) -> bool {
        self.0 & permission.bit() != 0
    }

    /// Returns whether every permission of `other` is in this set.
    pub const fn covers(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    /// Iterates over the permissions in bit order.
    pub fn iter(self) -> impl Iterator<Item = Permission> {
        Permission::ALL.into_iter().filter(move |permission| self.contains(*permission))
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(members: I) -> Self {
        Self(members.into_iter().fold(0, |bits, permission| bits | permission.bit()))
    }
}
