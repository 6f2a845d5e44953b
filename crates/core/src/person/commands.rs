//! Commands on people.

use serde::{Deserialize, Serialize};

use super::{KnownPerson, PersonEvent, PersonId};
use crate::{
    Decide, Decided, Decision, Millis, State, authority::caller::Caller, reply::PersonRevoked,
};

/// Revokes every token on behalf of a person. Tokens that are granted later are valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokePerson(pub PersonId);

impl Decide for RevokePerson {
    type Reply = PersonRevoked;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<PersonRevoked> {
        let tenant = caller.tenant()?;
        // A person without tokens has nothing to revoke, and needs no record.
        let Some(known) = state.persons.known.get(&(tenant, self.0)) else {
            return Ok(Decision::unchanged(PersonRevoked { id: self.0, at }));
        };
        if known.granted_at <= known.revoked_through {
            return Ok(Decision::unchanged(PersonRevoked {
                id: self.0,
                at: known.revoked_through,
            }));
        }
        let revoked_through = at.max(known.granted_at);
        let known = KnownPerson { revoked_through, ..*known };
        let event = PersonEvent::Revoked(tenant, self.0, known);
        Ok(Decision::one(tenant, event, PersonRevoked { id: self.0, at: revoked_through }))
    }
}
