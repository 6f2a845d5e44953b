//! Secret holders: everyone who may know the secret of a caller or credential.
//!
//! Each credential copies its creator's holders. The relation is therefore transitive, and survives
//! the deletion of a key, person or provider. Secret holders answer three questions:
//!
//! - **Who may review a request?** Only a caller who has no [`SecretHolders::parties`] in common
//!   with the requesters. Root keys do not count as parties, nor does whoever set up a provider or
//!   assigned a role. If they did, no two callers in an organization would be independent.
//! - **What does a [`Leak`] reach?** Every credential that has the leaked party in its
//!   *provenance*, which is the complete list of keys and people that the credential's access came
//!   from.
//! - **When must a new API key expire?** No later than any key that its creator's access came from.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use serde::{Deserialize, Serialize};

use crate::{
    Millis,
    codec::stored_enum,
    id::{ApiKeyId, ParseIdError, PersonId},
};

stored_enum! {
    /// A caller that has permissions. Displays as its id.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Party {
        1 => ApiKey(ApiKeyId),
        2 => Person(PersonId),
    }
}

impl Party {
    pub const fn api_key(self) -> Option<ApiKeyId> {
        if let Self::ApiKey(id) = self { Some(id) } else { None }
    }

    pub const fn person(self) -> Option<PersonId> {
        if let Self::Person(id) = self { Some(id) } else { None }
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

impl FromStr for Party {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self::ApiKey).or_else(|_| text.parse().map(Self::Person))
    }
}

/// Whether `expiry` is later than `other`. `None` means that something never expires.
pub(crate) fn outlives(expiry: Option<Millis>, other: Option<Millis>) -> bool {
    expiry.unwrap_or(Millis::MAX) > other.unwrap_or(Millis::MAX)
}

/// A party that a credential depends on. The party either created the credential or issued the
/// sign-in link used to obtain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sponsor {
    pub party: Party,
    /// The person's epoch when they became a sponsor, or 0 for an API key.
    pub epoch: u64,
}

/// A key or person that can no longer be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Leak {
    pub party: Party,
    /// The start of the compromise. The party's earlier actions are still trusted.
    pub since: Millis,
}

impl Leak {
    /// Returns whether whoever controls the party could have a credential with these holders.
    pub fn reaches(self, holders: &SecretHolders) -> bool {
        holders.provenance.get(&self.party).is_some_and(|until| *until >= self.since)
    }
}

/// The parties who may know a secret, and those through whom it was obtained.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHolders {
    direct: BTreeSet<Party>,
    /// Parties included only because they issued a sign-in link.
    link_issuers: BTreeSet<Party>,
    /// Maps each party that the credential derives from to the end of its exposure window.
    /// Compromising the party after that time does not expose this credential.
    provenance: BTreeMap<Party, Millis>,
    /// The earliest expiry of the API keys that the credential derives from.
    pub(crate) expires_at: Option<Millis>,
}

impl SecretHolders {
    /// Returns this set with `party`.
    pub fn with(mut self, party: Party) -> Self {
        self.direct.insert(party);
        self.with_source(party)
    }

    /// Adds `party` to the provenance only.
    pub(crate) fn with_source(mut self, party: Party) -> Self {
        self.provenance.insert(party, Millis::MAX);
        self
    }

    /// Returns the union of both sets.
    pub(crate) fn and(self, other: &Self) -> Self {
        self.and_parties_of(other).and_provenance_of(other)
    }

    /// Adds the parties of `other`, but not its provenance or expiry.
    pub(crate) fn and_parties_of(mut self, other: &Self) -> Self {
        self.direct.extend(&other.direct);
        self.link_issuers.extend(&other.link_issuers);
        self
    }

    /// Adds only the provenance and the expiry of `other`.
    pub(crate) fn and_provenance_of(mut self, other: &Self) -> Self {
        for (party, until) in &other.provenance {
            let latest = self.provenance.entry(*party).or_default();
            *latest = (*latest).max(*until);
        }

        self.expires_at = self.expires_at.into_iter().chain(other.expires_at).min();
        self
    }

    /// Returns whether every leak that reaches `other` also reaches these holders.
    pub fn derives_from(&self, other: &Self) -> bool {
        other.provenance.iter().all(|(&party, &since)| Leak { party, since }.reaches(self))
    }

    /// Keeps only the provenance shared with `other`.
    pub(crate) fn with_only_sources_of(mut self, other: &Self) -> Self {
        self.provenance.retain(|party, _| other.provenance.contains_key(party));
        self
    }

    /// Caps every party's exposure window at `end`.
    pub(crate) fn exposed_until(mut self, end: Millis) -> Self {
        for until in self.provenance.values_mut() {
            *until = (*until).min(end);
        }
        self
    }

    /// Converts these parties into the secret holders of a sign-in link they issued.
    pub(crate) fn into_link_issuers(mut self) -> Self {
        self.link_issuers.append(&mut self.direct);
        self
    }

    /// Returns the parties. The issuers of sign-in links are left out if `allow_local` is true.
    pub fn parties(&self, allow_local: bool) -> impl Iterator<Item = Party> {
        let issuers = if allow_local { None } else { Some(&self.link_issuers) };
        self.direct.iter().chain(issuers.into_iter().flatten()).copied()
    }

    /// Returns the people in the set, including link issuers.
    pub fn people(&self) -> impl Iterator<Item = PersonId> {
        self.parties(false).filter_map(Party::person)
    }

    /// Returns the size of the largest of the three sets: direct holders, link issuers and
    /// provenance.
    pub(crate) fn count(&self) -> usize {
        self.provenance.len().max(self.direct.len()).max(self.link_issuers.len())
    }

    /// Returns a party present in both sets, if any.
    pub(crate) fn shared_with(&self, other: &Self, allow_local: bool) -> Option<Party> {
        self.parties(allow_local).find(|party| {
            other.direct.contains(party) || !allow_local && other.link_issuers.contains(party)
        })
    }

    /// Returns the size charged against quotas, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let parties = self.direct.len() + self.link_issuers.len() + self.provenance.len();
        parties as u64 * crate::limits::PARTY_BYTES
    }
}
