//! Identifiers: a resource-type prefix followed by a ULID, which sorts by creation time.
//!
//! An id is 16 bytes in memory and in the log; the prefix appears only in its string form. Nodes
//! generate ids outside the core and pass them in commands.

use std::{cmp::Ordering, fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use ulid::{ULID_LEN, Ulid};

use crate::{ShortText, codec::stored_tags};

/// The string is not an id of the expected type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not an id of the form {0}_<26 lowercase ULID characters>")]
pub struct ParseIdError(pub &'static str);

/// The string form of [`OrgId::SYSTEM`], the only id not written as a ULID.
const SYSTEM_TEXT: &str = "org_system";

const PREFIX_MAX_BYTES: usize = 5;

/// Crockford's base 32. The `ulid` crate writes only uppercase, and converting that doubles the cost.
const DIGITS: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";

#[inline]
fn write_id(prefix: &str, id: [u8; 16]) -> ShortText {
    if prefix == "org" && id == OrgId::SYSTEM.0 {
        return ShortText::of([SYSTEM_TEXT.as_bytes()]);
    }

    let mut ulid = [0; ULID_LEN];
    let mut rest = u128::from_be_bytes(id);
    for digit in ulid.iter_mut().rev() {
        *digit = DIGITS[(rest % 32) as usize];
        rest /= 32;
    }
    ShortText::of([prefix.as_bytes(), b"_", &ulid])
}

fn read_id(prefix: &str, text: &str) -> Option<[u8; 16]> {
    if prefix == "org" && text == SYSTEM_TEXT {
        return Some(OrgId::SYSTEM.0);
    }

    let text = text.strip_prefix(prefix)?.strip_prefix('_')?;
    let ulid = Ulid::from_string(text).ok()?;
    // The `ulid` crate also accepts uppercase letters and values over 128 bits (a first digit above
    // 7). Reject both, so that each id has only one spelling.
    let has_capitals = text.bytes().any(|byte| byte.is_ascii_uppercase());
    (text.as_bytes()[0] <= b'7' && !has_capitals).then(|| ulid.to_bytes())
}

/// An id without its type, which sorts like the id. A table's indexes hold these, so that all
/// tables share the indexes' code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RawId([u8; 16]);

impl Ord for RawId {
    fn cmp(&self, other: &Self) -> Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for RawId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

// Signing keys are stored under their numbers.
impl From<u32> for RawId {
    fn from(number: u32) -> Self {
        Self(u128::from(number).to_be_bytes())
    }
}

impl From<RawId> for u32 {
    fn from(RawId([.., a, b, c, d]): RawId) -> Self {
        Self::from_be_bytes([a, b, c, d])
    }
}

macro_rules! ids {
    ($( $(#[$meta:meta])* $name:ident = $prefix:literal, )+) => {
        $(
            $(#[$meta])*
            #[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
            pub struct $name(pub [u8; 16]);

            const _: () = assert!($prefix.len() <= PREFIX_MAX_BYTES);

            impl $name {
                /// Returns the id with this 128-bit ULID.
                pub const fn from_ulid(value: u128) -> Self {
                    Self(value.to_be_bytes())
                }

                /// Formats the id as its prefix, an underscore and the lowercase ULID.
                pub fn text(self) -> ShortText {
                    write_id($prefix, self.0)
                }

                /// Returns the ULID's time, in milliseconds since the Unix epoch.
                pub fn minted_at_ms(self) -> u64 {
                    Ulid::from_bytes(self.0).timestamp_ms()
                }
            }

            /// Orders ids by their bytes. Comparing them as integers avoids the `memcmp` call that
            /// a derived impl would make.
            impl Ord for $name {
                fn cmp(&self, other: &Self) -> Ordering {
                    u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
                }
            }

            impl PartialOrd for $name {
                fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                    Some(self.cmp(other))
                }
            }

            impl From<$name> for RawId {
                fn from(id: $name) -> Self {
                    Self(id.0)
                }
            }

            impl From<RawId> for $name {
                fn from(id: RawId) -> Self {
                    Self(id.0)
                }
            }

            impl fmt::Display for $name {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    f.write_str(&self.text())
                }
            }

            impl fmt::Debug for $name {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    fmt::Display::fmt(self, f)
                }
            }

            impl FromStr for $name {
                type Err = ParseIdError;

                fn from_str(text: &str) -> Result<Self, ParseIdError> {
                    read_id($prefix, text).map(Self).ok_or(ParseIdError($prefix))
                }
            }
        )+
    };
}

ids! {
    /// An organization: `org_…`, or `org_system` for the cluster's own events.
    OrgId = "org",
    /// An agent: `agent_…`.
    #[derive(Default)]
    AgentId = "agent",
    /// A token: `tok_…`, also its `jti` claim. The default is the lowest id, which is never
    /// assigned.
    #[derive(Default)]
    TokenId = "tok",
    /// An API key: `key_…`.
    ApiKeyId = "key",
    /// An operator key: `op_…`.
    OperatorKeyId = "op",
    /// A node's signing key: `sig_…`, also the `kid` of the tokens it signs.
    SigningKeyId = "sig",
    /// A policy: `pol_…`.
    PolicyId = "pol",
    /// An approval: `apr_…`.
    ApprovalId = "apr",
    /// An audit event: `evt_…`.
    EventId = "evt",
    /// A webhook endpoint: `wh_…`.
    #[derive(Default)]
    WebhookId = "wh",
    /// A webhook delivery: `dlv_…`.
    DeliveryId = "dlv",
    /// A domain: `dom_…`.
    DomainId = "dom",
    /// A protected resource: `res_…`.
    #[derive(Default)]
    ResourceId = "res",
    /// A trusted issuer: `tis_…`.
    #[derive(Default)]
    TrustedIssuerId = "tis",
    /// An agent's identity at a trusted issuer: `idn_…`.
    IdentityId = "idn",
    /// An identity provider: `idp_…`.
    ProviderId = "idp",
    /// A person: `usr_…`.
    PersonId = "usr",
    /// A person's session: `ses_…`.
    SessionId = "ses",
    /// A grant: `grt_…`.
    GrantId = "grt",
    /// A SCIM user: `scim_…`.
    ScimUserId = "scim",
}

impl OrgId {
    /// Owns the cluster's own audit chain. No tenant has this id.
    pub const SYSTEM: Self = Self([0; 16]);

    /// Returns the organization's two environments.
    pub fn tenants(self) -> [Tenant; 2] {
        Environment::ALL.map(|environment| Tenant { org: self, environment })
    }
}

stored_tags! {
    /// An organization's environment. Environments are fully isolated from each other.
    pub enum Environment {
        /// Production.
        1 => Live = "live",
        2 => Test = "test",
    }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// One environment of one organization. API keys, agents and audit chains belong to a tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tenant {
    pub org: OrgId,
    pub environment: Environment,
}

impl Tenant {
    /// Owns the cluster's own audit chain.
    pub const SYSTEM: Self = Self { org: OrgId::SYSTEM, environment: Environment::Live };

    /// Returns `org`'s live environment, whose audit chain also holds organization-level events.
    pub const fn live(org: OrgId) -> Self {
        Self { org, environment: Environment::Live }
    }

    /// Returns the tenant's token issuer under the cluster issuer `base`. Each tenant has its own,
    /// so that offline verifiers reject other tenants' tokens.
    pub fn issuer(self, base: &str) -> String {
        [base.trim_end_matches('/'), "/o/", &self.org.text(), "/", self.environment.as_str()]
            .concat()
    }

    /// Returns the journal key of the tenant's audit chain: 16 bytes of organization and 1 of
    /// environment.
    pub fn chain_key(self) -> Vec<u8> {
        [self.org.0.as_slice(), &[self.environment.into()]].concat()
    }

    /// Returns the tenant whose chain has this key.
    pub fn of_chain_key(key: &[u8]) -> Option<Self> {
        let (org, _) = key.split_first_chunk()?;
        OrgId(*org).tenants().into_iter().find(|tenant| tenant.chain_key() == key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_round_trips_through_a_string() {
        for value in [0, 1, 0x0191_8f00_1122_3344_5566_7788_99aa_bbcc, u128::MAX] {
            let id = AgentId::from_ulid(value);
            let text = id.to_string();
            assert_eq!(text.len(), "agent_".len() + 26);
            assert_eq!(text.parse(), Ok(id));
        }
    }

    #[test]
    fn only_lowercase_ulids_with_the_right_prefix_are_ids() {
        let good = AgentId::from_ulid(u128::MAX).to_string();
        assert_eq!(good, "agent_7zzzzzzzzzzzzzzzzzzzzzzzzz");
        for bad in [
            "",
            "agent_",
            "agent_8zzzzzzzzzzzzzzzzzzzzzzzzz",
            "agent_7zzzzzzzzzzzzzzzzzzzzzzzz",
            "agent_7zzzzzzzzzzzzzzzzzzzzzzzzzz",
            "agent_7ZZZZZZZZZZZZZZZZZZZZZZZZZ",
            "agent_7zzzzzzzzzzzzzzzzzzzzzzzzu",
            "tok_7zzzzzzzzzzzzzzzzzzzzzzzzz",
            "agent_é0000000000000000000000000",
        ] {
            assert_eq!(bad.parse::<AgentId>(), Err(ParseIdError("agent")), "{bad}");
        }
    }

    #[test]
    fn system_organization_id_has_a_special_string_form() {
        assert_eq!(OrgId::SYSTEM.to_string(), "org_system");
        assert_eq!("org_system".parse(), Ok(OrgId::SYSTEM));
    }

    /// Events hold the text, and records the bytes. Python decoded these as Crockford's base 32.
    #[test]
    fn the_bytes_and_time_of_an_id_never_change() {
        for (text, value, minted_at_ms) in [
            (
                "agent_0123456789abcdefghjkmnpqrs",
                0x0110_c853_1d09_52d8_d73e_1194_e95b_5f19,
                1_171_591_994_633,
            ),
            (
                "agent_7zyxwvtsrqpnmkjhgfedcba987",
                0xfff7_79bd_6717_b569_3946_0f73_58b5_2507,
                281_438_364_460_823,
            ),
        ] {
            let id = AgentId::from_ulid(value);
            assert_eq!(id.to_string(), text);
            assert_eq!(text.parse(), Ok(id));
            assert_eq!(id.minted_at_ms(), minted_at_ms);
        }
    }
}
