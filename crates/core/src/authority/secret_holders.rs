//! Secret holders: everyone who may know the secret of a caller or credential.
//!
//! Two callers are independent if they share no secret holder, and only an independent caller may
//! approve a request. Each credential records its holders when its secret is set, so deleting a key
//! does not erase that history. A root key that sets a secret matters only if it leaks; if it
//! counted toward independence, no two callers in an organization would be independent.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::{
    codec::stored_enum,
    id::{ApiKeyId, PersonId},
};

stored_enum! {
    /// A caller that has permissions. Displays as its id.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Party {
        1 => ApiKey(ApiKeyId),
        2 => Person(PersonId),
    }
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ApiKey(id) => id.fmt(f),
            Self::Person(id) => id.fmt(f),
        }
    }
}

/// A party that a credential depends on. The party either created the credential or issued the
/// sign-in link used to obtain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sponsor {
    pub party: Party,
    /// The person's epoch when they became a sponsor, or 0 for an API key.
    pub epoch: u64,
}

impl Sponsor {
    /// Returns the sponsor's id if it is a person.
    pub const fn person(&self) -> Option<PersonId> {
        match self.party {
            Party::Person(id) => Some(id),
            Party::ApiKey(_) => None,
        }
    }
}

/// The parties who may know a secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHolders {
    direct: BTreeSet<Party>,
    /// Parties included only because they issued a sign-in link.
    link_issuers: BTreeSet<Party>,
    /// The root keys that set a secret. Only [`Self::includes`] sees them.
    roots: BTreeSet<ApiKeyId>,
}

impl SecretHolders {
    /// Returns this set with `party`.
    pub fn with(mut self, party: Party) -> Self {
        self.direct.insert(party);
        self
    }

    /// Returns this set with the root key `id`.
    pub(crate) fn with_root(mut self, id: ApiKeyId) -> Self {
        self.roots.insert(id);
        self
    }

    /// Returns the union of both sets.
    pub(crate) fn and(mut self, other: &Self) -> Self {
        self.direct.extend(&other.direct);
        self.link_issuers.extend(&other.link_issuers);
        self.roots.extend(&other.roots);
        self
    }

    /// Converts these parties into the secret holders of a sign-in link they issued.
    pub(crate) fn into_link_issuers(mut self) -> Self {
        self.link_issuers.append(&mut self.direct);
        self
    }

    /// Returns the parties. The issuers of sign-in links are left out if `allow_local` is true.
    pub fn parties(&self, allow_local: bool) -> impl Iterator<Item = Party> {
        let issuers = self.link_issuers.iter().filter(move |_| !allow_local);
        self.direct.iter().chain(issuers).copied()
    }

    /// Returns the people in the set, including link issuers.
    pub fn people(&self) -> impl Iterator<Item = PersonId> {
        self.parties(false).filter_map(|party| match party {
            Party::Person(person) => Some(person),
            Party::ApiKey(_) => None,
        })
    }

    /// Returns whether `party` may know the secret.
    pub fn includes(&self, party: Party) -> bool {
        self.direct.contains(&party)
            || self.link_issuers.contains(&party)
            || matches!(party, Party::ApiKey(id) if self.roots.contains(&id))
    }

    /// Returns the number of entries.
    pub(crate) fn count(&self) -> usize {
        self.direct.len() + self.link_issuers.len() + self.roots.len()
    }

    /// Returns a party present in both sets, if any.
    pub(crate) fn shared_with(&self, other: &Self, allow_local: bool) -> Option<Party> {
        self.parties(allow_local).find(|party| {
            other.direct.contains(party) || !allow_local && other.link_issuers.contains(party)
        })
    }

    /// Returns the size charged against quotas, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.count() as u64 * size_of::<Party>() as u64
    }
}
