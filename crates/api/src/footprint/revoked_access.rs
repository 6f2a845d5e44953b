//! Finds the access that ends along with a person or an API key.

use std::sync::Arc;

use authrai_api_base::objects::Object;
use authrai_api_types::footprint::{AffectedObject, RevokedAccess};
use authrai_core::{
    Party, Sponsor,
    grant::Grant,
    id::{Environment, PersonId},
    person,
    session::Session,
};

use super::{Footprint, seen_secrets::capped};

impl<'a> Footprint<'a> {
    /// Describes the access that depends on the party.
    pub fn revoked_access(self) -> RevokedAccess {
        let keys = self
            .usable_keys()
            .filter(|key| self.sponsors(key))
            .map(|key| AffectedObject::new(Object::ApiKey(key), key.tenant.environment));
        let people = self
            .other_people()
            .filter(|person| self.signs_out(person))
            .map(|person| AffectedObject::new(Object::Person(person), Environment::Live));
        let person = match self.party {
            Party::Person(id) => Some(id),
            Party::ApiKey(_) => None,
        };

        let mut has_more = false;
        RevokedAccess {
            sessions: person.map_or(0, |id| self.live_sessions(id).count()),
            grants: person.map_or(0, |id| self.live_grants(id).count()),
            api_keys: capped(keys, &mut has_more),
            signs_out: capped(people, &mut has_more),
            has_more,
        }
    }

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
