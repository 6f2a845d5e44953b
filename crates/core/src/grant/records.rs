//! Grants as the state keeps them, and the rules for their codes and refresh tokens.

use std::sync::Arc;

use authrai_token::NamedKey;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::{
    Backers, GrantRefusal, Hash, Millis, Sponsor,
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
    /// The URI that received the code.
    pub redirect_uri: String,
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
    /// SHA-256 of the presented code, or of the random secret in the presented refresh token.
    pub presented_hash: Hash,
    /// SHA-256 of the random secret in the refresh token that the client receives.
    pub refresh_hash: Hash,
    /// The version of the key that authenticates the presented code or token.
    pub key_version: u32,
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
    /// The agent's token epoch at the consent, so that revoking its tokens also ends the grant.
    pub agent_epoch: u32,
    pub client: GrantClient,
    /// The service for which the tokens are intended.
    pub resource: ResourceId,
    /// The scopes that its tokens can have.
    pub scope: Vec<String>,
    /// The scopes that only an exchange of such a token can request, each time with an approval.
    pub on_approval: Vec<String>,
    /// SHA-256 of the code.
    pub code_hash: Hash,
    /// SHA-256 of the random secret that all refresh tokens contain; `None` until the code is used.
    pub refresh_hash: Option<Hash>,
    /// The active key version when the previous and the current generation began. Tokens survive a key file
    /// rotation, but a retired key cannot authenticate a later generation.
    pub key_versions: [u32; 2],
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

    /// Returns whether `hash` identifies the grant's code or its refresh tokens.
    pub fn has_secret(&self, hash: Hash) -> bool {
        hash == self.code_hash || Some(hash) == self.refresh_hash
    }

    /// Returns whether the client can have received what it presents. The key file alone must not suffice.
    pub fn has_issued(&self, used: &GrantUse) -> bool {
        match used.presented {
            Presented::Code(()) => used.presented_hash == self.code_hash,
            Presented::RefreshToken(generation) => {
                let oldest_key = match self.generation.checked_sub(generation) {
                    None => return false,
                    Some(0) => self.key_versions[1],
                    Some(1) => self.key_versions[0],
                    // These only end the grant.
                    Some(_) => 0,
                };
                generation > 0
                    && Some(used.presented_hash) == self.refresh_hash
                    && used.key_version >= oldest_key
            }
        }
    }

    /// Returns the grant after its client has got a token at `at`, while `active_key` is the key version.
    ///
    /// The processes of one host share a refresh token and race. So the generation advances only once in
    /// [`limits::REFRESH_GENERATION_S`], and the previous one works for as long again.
    ///
    /// # Errors
    ///
    /// Why the client gets no token.
    pub fn used(&self, used: &GrantUse, at: Millis, active_key: u32) -> Result<Self, GrantRefusal> {
        let is_young =
            at < self.generation_since.saturating_add(limits::REFRESH_GENERATION_S * 1000);
        let advances = match used.presented {
            _ if !self.has_issued(used) => return Err(GrantRefusal::Ended),
            _ if at >= self.ends_at() => return Err(GrantRefusal::Expired),
            Presented::Code(()) if self.generation == 0 => true,
            Presented::RefreshToken(it) if it == self.generation => !is_young,
            Presented::RefreshToken(it) if it + 1 == self.generation && is_young => false,
            Presented::Code(()) | Presented::RefreshToken(_) => return Err(GrantRefusal::Reused),
        };
        // A node chooses the key for the first refresh token before it proposes the use of the code.
        let key_versions = match advances && self.generation > 0 {
            true => [self.key_versions[1], active_key],
            false => self.key_versions,
        };
        Ok(Self {
            refresh_hash: self.refresh_hash.or(Some(used.refresh_hash)),
            key_versions,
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
    by_agent: OrdSet<(AgentId, u32, GrantId)>,
}

deref_to_table!(Grants, Grant);

impl Grants {
    /// Returns the grants of a person in both environments, the oldest first.
    pub fn of_person(&self, person: PersonId) -> impl DoubleEndedIterator<Item = &Arc<Grant>> {
        let [first, last] = [0, u8::MAX].map(|byte| (person, GrantId([byte; 16])));
        self.by_person.range(first..=last).filter_map(|(_, id)| self.get(id))
    }

    /// Returns whether an agent has a grant from this token epoch.
    pub(crate) fn any_of_agent(&self, agent: AgentId, epoch: u32) -> bool {
        let [first, last] = [0, u8::MAX].map(|byte| (agent, epoch, GrantId([byte; 16])));
        self.by_agent.range(first..=last).next().is_some()
    }

    pub(crate) fn insert(&mut self, grant: Arc<Grant>) {
        self.by_agent.insert((grant.agent, grant.agent_epoch, grant.id));
        self.by_person.insert((grant.person, grant.id));
        self.table.insert(grant);
    }

    pub(super) fn remove(&mut self, id: GrantId) {
        if let Some(old) = self.table.remove(&id) {
            self.by_person.remove(&(old.person, id));
            self.by_agent.remove(&(old.agent, old.agent_epoch, id));
        }
    }
}
