//! The parties that stand behind a caller or a credential: all who can know its secret.
//!
//! Two callers are independent if no party stands behind both, and only an independent caller can
//! approve a request. Each credential records its backers when it gets its secret, so that the
//! deletion of a key hides nothing. A root key stands behind itself only, because otherwise no two
//! callers of an organisation would be independent. This module must not know approvals.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::{
    codec::stored_enum,
    id::{ApiKeyId, PersonId},
};

stored_enum! {
    /// A caller that has permissions. Its text is its id.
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

/// A party on which a credential depends, because the party created it or issued the sign-in link behind it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sponsor {
    pub party: Party,
    /// A person's epoch at that time; 0 for a key.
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

/// A set of parties.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backers {
    direct: BTreeSet<Party>,
    /// The parties that count only because they have issued a sign-in link.
    link_issuers: BTreeSet<Party>,
}

impl Backers {
    /// Returns this set with `party`.
    pub fn with(mut self, party: Party) -> Self {
        self.direct.insert(party);
        self
    }

    /// Returns the union of both sets.
    pub(crate) fn and(mut self, other: &Self) -> Self {
        self.direct.extend(&other.direct);
        self.link_issuers.extend(&other.link_issuers);
        self
    }

    /// Returns the backers of a sign-in link that these parties have issued.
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

    /// Returns whether `person` is in the set.
    pub fn includes(&self, person: PersonId) -> bool {
        self.people().any(|it| it == person)
    }

    /// Returns a party that stands behind both sets, if there is one.
    pub(crate) fn shared_with(&self, other: &Self, allow_local: bool) -> Option<Party> {
        self.parties(allow_local).find(|party| {
            other.direct.contains(party) || !allow_local && other.link_issuers.contains(party)
        })
    }

    /// Returns the bytes that the set counts towards a quota.
    pub(crate) fn bytes(&self) -> u64 {
        self.parties(false).count() as u64 * size_of::<Party>() as u64
    }
}
