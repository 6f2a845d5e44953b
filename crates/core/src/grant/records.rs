//! Grants as the state keeps them, and the rules for their codes and refresh tokens.

use std::sync::Arc;

use authrai_token::NamedKey;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::{
    Backers, GrantRefusal, Millis, Sponsor,
    codec::{self, stored_enum},
    collections::{Record, Table, deref_to_table},
    id::{AgentId, GrantId, OrgId, PersonId, ResourceId, Tenant},
    limits,
    person::Mandate,
};

stored_enum! {
    /// How the client of a grant authenticates itself at the token endpoint.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum ClientProof {
        /// Not at all: it is a public client.
        1 => None(()),
        /// With a credential of the grant's agent.
        2 => Agent(()),
        /// With an assertion that one of these keys has signed.
        3 => Keys(Vec<NamedKey>),
        /// With an assertion that a key from this URL has signed.
        4 => KeysAt(String),
    }
}

/// The client to which a person has consented.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantClient {
    /// The `client_id`: the id of an agent, the URL of a document, or that of a registered client.
    pub id: String,
    /// The name that the person has seen.
    pub name: String,
    pub proof: ClientProof,
}

stored_enum! {
    /// The code or the refresh token of a grant, whose MAC a node has checked.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Presented {
        1 => Code(()),
        /// The refresh token of this generation.
        2 => RefreshToken(u64),
    }
}

/// The use of a grant by its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantUse {
    pub grant: GrantId,
    pub presented: Presented,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub id: GrantId,
    pub tenant: Tenant,
    pub person: PersonId,
    /// The epoch of the person at the consent.
    pub epoch: u64,
    /// The parties that have seen the sign-in link of the session in which the person has consented.
    pub link_issuers: Backers,
    /// That link's sponsors. The grant ends with any of them.
    pub sponsors: Vec<Sponsor>,
    /// The agent that holds the tokens.
    pub agent: AgentId,
    pub client: GrantClient,
    /// The service for which the tokens are intended.
    pub resource: ResourceId,
    /// The scopes that its tokens can have.
    pub scope: Vec<String>,
    /// The scopes that only an exchange of such a token can request, each time with an approval.
    pub on_approval: Vec<String>,
    /// The generation of the current refresh token; 0 until the code is used.
    pub generation: u64,
    /// The time at which that generation began.
    pub generation_since: Millis,
    pub created_at: Millis,
    /// The time of the last token, or of the consent.
    pub last_used_at: Millis,
    pub expires_at: Millis,
}

impl Grant {
    /// Returns the right that each token of the grant carries.
    pub const fn mandate(&self) -> Mandate {
        Mandate { person: self.person, epoch: self.epoch, grant: Some(self.id) }
    }

    /// Returns the time from which the grant gives no token: a grant whose code is unused ends with the code.
    pub const fn ends_at(&self) -> Millis {
        match self.generation {
            0 => self.created_at.saturating_add(limits::CODE_TTL_S * 1000),
            _ => self.expires_at,
        }
    }

    /// Returns the grant after its client has got a token with `presented` at `at`.
    ///
    /// The processes of one host share a refresh token and race. So the generation advances only once in
    /// [`limits::REFRESH_GENERATION_S`], and the previous one works for as long again.
    ///
    /// # Errors
    ///
    /// Why the client gets no token.
    pub fn used(&self, presented: Presented, at: Millis) -> Result<Self, GrantRefusal> {
        let is_young =
            at < self.generation_since.saturating_add(limits::REFRESH_GENERATION_S * 1000);
        let advances = match presented {
            _ if at >= self.ends_at() => return Err(GrantRefusal::Expired),
            Presented::Code(()) if self.generation == 0 => true,
            Presented::RefreshToken(it) if it == 0 || it > self.generation => {
                return Err(GrantRefusal::Ended);
            }
            Presented::RefreshToken(it) if it == self.generation => !is_young,
            Presented::RefreshToken(it) if it + 1 == self.generation && is_young => false,
            Presented::Code(()) | Presented::RefreshToken(_) => return Err(GrantRefusal::Reused),
        };
        Ok(Self {
            generation: self.generation.saturating_add(advances.into()),
            generation_since: if advances { at } else { self.generation_since },
            last_used_at: at,
            ..self.clone()
        })
    }
}

impl Record for Grant {
    type Id = GrantId;
    type List = Tenant;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.tenant, self.id)
    }

    /// The record outlives the records of its tokens.
    fn due_at(&self) -> Option<Millis> {
        Some(self.ends_at().saturating_add(2 * limits::EXPIRY_MARGIN_S * 1000))
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

/// All grants until they expire, including those that have ended with their person or their agent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grants {
    table: Table<Grant>,
    by_person: OrdSet<(PersonId, GrantId)>,
}

deref_to_table!(Grants, Grant);

impl Grants {
    /// Returns the grants of a person in both environments, the oldest first.
    pub fn of_person(&self, person: PersonId) -> impl DoubleEndedIterator<Item = &Arc<Grant>> {
        let [first, last] = [0, u8::MAX].map(|byte| (person, GrantId([byte; 16])));
        self.by_person.range(first..=last).filter_map(|(_, id)| self.get(id))
    }

    pub(crate) fn insert(&mut self, grant: Arc<Grant>) {
        self.by_person.insert((grant.person, grant.id));
        self.table.insert(grant);
    }

    pub(super) fn remove(&mut self, id: GrantId) {
        if let Some(old) = self.table.remove(&id) {
            self.by_person.remove(&(old.person, id));
        }
    }
}
