//! Sessions as the state keeps them.

use serde::{Deserialize, Serialize};

use crate::{
    Backers, Hash, Millis, Party, Sponsor, codec,
    collections::{Record, Table},
    id::{OrgId, PersonId, SessionId},
    limits,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub id: SessionId,
    pub org: OrgId,
    pub person: PersonId,
    /// The epoch of the person at the sign-in.
    pub epoch: u64,
    /// SHA-256 of the secret.
    pub secret_hash: Hash,
    /// The parties that have seen the sign-in link, if the person has used one.
    pub link_issuers: Backers,
    /// That link's sponsors. The session ends with any of them.
    pub sponsors: Vec<Sponsor>,
    pub created_at: Millis,
    pub expires_at: Millis,
}

impl Session {
    /// Returns the people on whom an API key created in this session depends. Deleting the key that
    /// invited the first administrator must not stop production.
    pub(crate) fn key_sponsors(&self) -> Vec<Sponsor> {
        let own = Sponsor { party: Party::Person(self.person), epoch: self.epoch };
        self.sponsors.iter().copied().filter(|it| it.person().is_some()).chain([own]).collect()
    }
}

impl Record for Session {
    type Id = SessionId;
    type List = PersonId;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.person, self.id)
    }

    fn due_at(&self) -> Option<Millis> {
        Some(self.expires_at)
    }

    fn secrets(&self) -> [Option<Hash>; 2] {
        [Some(self.secret_hash), None]
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

/// All sessions until they expire, including those that have ended with their person.
pub type Sessions = Table<Session>;
