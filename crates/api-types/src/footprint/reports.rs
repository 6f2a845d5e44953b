//! The previews and results of updating or offboarding a person, and of containing a leaked key.

use std::sync::Arc;

use authrai_api_base::{
    extract::{FromQuery, Parameters, request_body, rules},
    objects::Object,
};
use authrai_core::{
    Millis, Party, Sponsor,
    grant::Grant,
    id::{Environment, PersonId},
    person,
    session::Session,
};
use serde::Serialize;
use utoipa::{IntoParams, ToSchema};

use super::{
    Footprint,
    seen_secrets::{AffectedObject, SeenSecrets, capped},
    suspensions::Contained,
};
use crate::{audit::time_in_query, person::Person, schema, timestamp};

request_body! {
    /// Parameters for offboarding a person.
    pub struct OffboardPerson {
        /// Whether to also suspend everything in `secrets_seen` that can be suspended, and revoke the
        /// tokens that the person requested. Requires all permissions. Defaults to false.
        optional contain: bool,
    }
}

/// A person after an update.
#[derive(Debug, Serialize, ToSchema)]
pub struct UpdatedPerson {
    #[serde(flatten)]
    pub person: Person,
    /// Secrets that the person has seen, and that stay valid after they leave.
    pub secrets_seen: SeenSecrets,
}

/// What offboarding a person revokes, and what it leaves for you to rotate.
#[derive(Debug, Serialize, ToSchema)]
pub struct Offboarding {
    #[serde(flatten)]
    pub person: Person,
    /// What is revoked, in both environments.
    pub revokes: RevokedAccess,
    /// What to rotate or review afterward.
    pub secrets_seen: SeenSecrets,
    /// What was suspended or, in a preview, what `contain` would suspend.
    pub contains: Contained,
}

request_body! {
    /// Parameters for containing a leaked key.
    pub struct ContainApiKey {
        /// The earliest time the key may have leaked. Its earlier actions are trusted, except for
        /// secrets that it could still retrieve by replaying an `Idempotency-Key`. By default, none
        /// are trusted.
        optional since: Millis as schema::GivenTimestamp = timestamp,
    }
}

request_body! {
    /// Parameters for containing a key or person as an operator.
    pub struct ContainActor {
        /// The ID of the API key or person, as in the organization's audit log.
        required actor: Party as schema::KeyOrPersonId = rules::parsed("an API key ID or a person ID"),
        /// The earliest time the actor may have been compromised. By default, none of its actions
        /// are trusted.
        optional since: Millis as schema::GivenTimestamp = timestamp,
    }
}

/// Parameters for previewing a containment.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LeakedSince {
    /// The earliest time the key may have leaked. Its earlier actions are trusted, except for
    /// secrets that it could still retrieve by replaying an `Idempotency-Key`. By default, none are
    /// trusted.
    #[param(value_type = Option<schema::Timestamp>, nullable = false)]
    pub since: Option<Millis>,
}

impl FromQuery for LeakedSince {
    fn read(parameters: &mut Parameters) -> Self {
        Self { since: parameters.read_with("since", time_in_query) }
    }
}

/// What containing a leaked key revokes and suspends, and what it leaves for you to rotate.
#[derive(Debug, Serialize, ToSchema)]
pub struct Containment {
    /// The ID of the key, or of the person that an operator contained.
    pub id: schema::KeyOrPersonId,
    /// Its name.
    pub name: String,
    /// The access that is revoked along with the key.
    pub revokes: RevokedAccess,
    /// What to rotate or review afterward.
    pub secrets_seen: SeenSecrets,
    /// What is suspended.
    pub contains: Contained,
}

/// The access that is revoked along with a person or key. Tokens issued on the person's behalf are
/// revoked too.
#[derive(Debug, Serialize, ToSchema)]
pub struct RevokedAccess {
    /// The number of the person's active sessions. 0 for a key.
    pub sessions: usize,
    /// The number of the person's active grants. 0 for a key.
    pub grants: usize,
    /// The API keys that depend on the person or key. To keep a person's key, adopt it first.
    pub api_keys: Vec<AffectedObject>,
    /// People who lose a session, grant or unused link because this person or key issued their
    /// sign-in link.
    pub signs_out: Vec<AffectedObject>,
    /// Whether any list was truncated to 100 items.
    pub has_more: bool,
}

impl RevokedAccess {
    /// Describes the access that depends on the party.
    pub fn of(footprint: Footprint<'_>) -> Self {
        let keys = footprint
            .usable_keys()
            .filter(|key| footprint.sponsors(key))
            .map(|key| AffectedObject::new(Object::ApiKey(key), key.tenant.environment));
        let people = footprint
            .other_people()
            .filter(|person| footprint.signs_out(person))
            .map(|person| AffectedObject::new(Object::Person(person), Environment::Live));
        let person = match footprint.party {
            Party::Person(id) => Some(id),
            Party::ApiKey(_) => None,
        };

        let mut has_more = false;
        Self {
            sessions: person.map_or(0, |id| footprint.live_sessions(id).count()),
            grants: person.map_or(0, |id| footprint.live_grants(id).count()),
            api_keys: capped(keys, &mut has_more),
            signs_out: capped(people, &mut has_more),
            has_more,
        }
    }
}

impl<'a> Footprint<'a> {
    /// Returns whether revoking the party would end a local person's link, session or grant.
    fn signs_out(self, person: &person::Person) -> bool {
        if person.link.is_some() {
            return false;
        }

        person
            .sign_in_link
            .as_ref()
            .is_some_and(|link| self.at < link.expires_at && self.would_end(&link.sponsors))
            || self.live_sessions(person.id).any(|session| self.would_end(&session.sponsors))
            || self.live_grants(person.id).any(|grant| self.would_end(&grant.sponsors))
    }

    /// Returns whether revoking the party would invalidate a working credential with these
    /// sponsors.
    fn would_end(self, sponsors: &[Sponsor]) -> bool {
        self.backs_any(sponsors) && self.state.sponsors_hold(sponsors)
    }

    fn live_sessions(self, person: PersonId) -> impl Iterator<Item = &'a Arc<Session>> {
        self.state
            .sessions
            .list(&person)
            .filter(move |session| self.state.person_of(session, self.at).is_some())
    }

    fn live_grants(self, person: PersonId) -> impl Iterator<Item = &'a Arc<Grant>> {
        self.state.grants.of_person(person).filter(move |grant| self.state.is_live(grant, self.at))
    }
}
