//! People as the state keeps them.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{
    Millis, Seconds,
    collections::{Expires, Expiring},
    id::Tenant,
    limits,
};

/// The alphabet of RFC 4648, section 6, in lower case.
const BASE32: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
const PREFIX: &str = "usr_";

/// The id of a person: `usr_` and 26 characters, which follow from the issuer and the subject.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PersonId([u8; 26]);

impl PersonId {
    /// Returns the id of the person whom `issuer` calls `subject`.
    pub fn of(issuer: &str, subject: &str) -> Self {
        let digest = Sha256::digest(format!("{issuer}\n{subject}"));
        // Each character has 5 bits.
        Self(std::array::from_fn(|place| {
            let (byte, bit) = (place * 5 / 8, place * 5 % 8);
            let pair = u16::from_be_bytes([digest[byte], digest[byte + 1]]);
            BASE32[usize::from(pair >> (11 - bit) & 31)]
        }))
    }
}

impl fmt::Display for PersonId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(PREFIX)?;
        f.write_str(std::str::from_utf8(&self.0).unwrap_or_default())
    }
}

impl fmt::Debug for PersonId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for PersonId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let id: [u8; 26] =
            text.strip_prefix(PREFIX).ok_or(())?.as_bytes().try_into().map_err(|_| ())?;
        if id.iter().all(|byte| BASE32.contains(byte)) { Ok(Self(id)) } else { Err(()) }
    }
}

/// A person, as an identity provider names them (RFC 9493, section 3.2.4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub id: PersonId,
    /// The URL of the identity provider.
    pub issuer: String,
    /// The `sub` there.
    pub subject: String,
}

impl Person {
    /// Returns the person whom `issuer` calls `subject`.
    pub fn new(issuer: &str, subject: &str) -> Self {
        let id = PersonId::of(issuer, subject);
        Self { id, issuer: issuer.to_owned(), subject: subject.to_owned() }
    }
}

/// The state's memory of a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownPerson {
    /// The end of this memory, after the last token on behalf of the person.
    pub until: Millis,
    /// The time of the last grant on behalf of the person.
    pub granted_at: Millis,
    /// Tokens that were granted at this time or earlier are revoked; 0 if none are.
    pub revoked_through: Millis,
}

impl Expires for KnownPerson {
    fn expires_at(&self) -> Millis {
        self.until
    }
}

/// The people on whose behalf agents hold tokens.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Persons {
    pub known: Expiring<(Tenant, PersonId), KnownPerson>,
}

impl Persons {
    /// Returns whether a token that was granted at `granted_at` on behalf of the person is revoked.
    pub fn is_revoked(&self, tenant: Tenant, id: PersonId, granted_at: Millis) -> bool {
        self.known.get(&(tenant, id)).is_some_and(|known| granted_at <= known.revoked_through)
    }

    /// Returns the time of a grant at `at`. It is later than every revocation, even if one has the
    /// same timestamp.
    pub(crate) fn grant_time(&self, tenant: Tenant, id: PersonId, at: Millis) -> Millis {
        let known = self.known.get(&(tenant, id));
        at.max(known.map_or(0, |known| known.revoked_through.saturating_add(1)))
    }

    /// Remembers a person until a margin after the expiry of a token that was granted at
    /// `granted_at`.
    pub(crate) fn note(
        &mut self,
        tenant: Tenant,
        id: PersonId,
        granted_at: Millis,
        expires_at: Seconds,
    ) {
        let until = expires_at.saturating_add(limits::EXPIRY_MARGIN_S).saturating_mul(1000);
        let known = self.known.get(&(tenant, id)).copied();
        let known = known.unwrap_or(KnownPerson { until, granted_at, revoked_through: 0 });
        let new = KnownPerson {
            until: known.until.max(until),
            granted_at: known.granted_at.max(granted_at),
            ..known
        };
        self.known.insert((tenant, id), new);
    }
}
