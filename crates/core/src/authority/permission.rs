//! Permissions for API keys and roles. A permission's tag is its bit in the stored set, so never
//! change a tag.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Version, codec::stored_tags};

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

    fn bit(self) -> u64 {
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

/// The bits of all permissions after the first release's, including those not assigned yet.
const LATER_BITS: u64 = u64::MAX << 27;

const _: () = assert!(Permission::ALL.len() < 64, "the last bit must stay unassigned");

/// A set of permissions.
///
/// A set built from a list holds exactly those permissions, forever. [`Permissions::all`] also sets
/// the unassigned bits, so every release agrees that it holds permissions that are added later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Permissions(u64);

impl Permissions {
    /// Returns the set of all present and future permissions, written `*` in the API.
    pub const fn all() -> Self {
        Self(u64::MAX)
    }

    /// Returns the permissions that make a caller an administrator: those of the first release,
    /// except `billing:*`, which only give access to the plan. The set never grows, because an
    /// upgrade must not demote anyone.
    pub fn administrative() -> Self {
        Self(!LATER_BITS).without(Permission::BillingRead).without(Permission::BillingWrite)
    }

    /// Returns this set without `permission`.
    #[must_use]
    pub fn without(self, permission: Permission) -> Self {
        Self(self.0 & !permission.bit())
    }

    /// Returns whether the set holds every permission that is added after the first release.
    pub const fn gains_new_permissions(self) -> bool {
        self.0 & LATER_BITS == LATER_BITS
    }

    /// Iterates over the permissions that exist in `version`, in bit order.
    pub fn in_version(self, version: Version) -> impl Iterator<Item = Permission> {
        self.iter().filter(move |permission| permission.added_in() <= version)
    }

    /// Returns the oldest version that can represent the set.
    pub(crate) fn version(self) -> Version {
        if self.gains_new_permissions() {
            return Version::FIRST;
        }
        self.iter().map(Permission::added_in).max().unwrap_or_default()
    }

    /// Returns whether `permission` is in the set.
    pub fn contains(self, permission: Permission) -> bool {
        self.0 & permission.bit() != 0
    }

    /// Returns whether every permission of `other` is in this set.
    pub const fn covers(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    /// Iterates over the permissions that this binary knows, in bit order. Decisions and events
    /// must use [`Permissions::in_version`] instead.
    pub fn iter(self) -> impl Iterator<Item = Permission> {
        Permission::ALL.into_iter().filter(move |permission| self.contains(*permission))
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(members: I) -> Self {
        Self(members.into_iter().fold(0, |bits, permission| bits | permission.bit()))
    }
}

impl Serialize for Permissions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.version().require();
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Permissions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let permissions = Self(u64::deserialize(deserializer)?);

        // A later release would give an unknown bit a meaning.
        let is_known = permissions == permissions.iter().collect();
        if !is_known && !permissions.gains_new_permissions() {
            return Err(serde::de::Error::custom("unknown permission"));
        }

        permissions.version().require();
        Ok(permissions)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    const UNASSIGNED: Permissions = Permissions(1 << 62);

    #[test]
    fn only_the_wildcard_holds_a_later_permission() {
        let listed = Permissions::from_iter(Permission::ALL);

        assert!(Permissions::all().covers(UNASSIGNED));
        assert!(Permissions::all().without(Permission::BillingWrite).covers(UNASSIGNED));
        assert!(!listed.covers(UNASSIGNED));
        assert!(!listed.covers(Permissions::all()));
    }

    #[test]
    fn an_administrator_of_the_first_release_stays_one() {
        let listed: Permissions = Permissions::all().in_version(Version::FIRST).collect();

        assert_eq!(listed, Permissions(!LATER_BITS), "mark a new permission `(since N)`");
        assert!(listed.covers(Permissions::administrative()));
    }

    #[test]
    fn a_set_has_the_version_of_its_newest_listed_permission() {
        assert_eq!(codec::version_of(&Permissions::all()), Version::FIRST);
        for permission in Permission::ALL {
            let set = Permissions::from_iter([permission]);
            assert_eq!(codec::version_of(&set), permission.added_in());
        }
    }

    #[test]
    fn an_unknown_permission_does_not_decode() {
        assert!(codec::decode::<Permissions>(&codec::encode(&UNASSIGNED)).is_err());
    }
}
