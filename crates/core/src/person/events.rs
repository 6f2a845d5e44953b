//! Events of people.

use serde_json::json;

use super::{KnownPerson, PersonId};
use crate::{
    State,
    audited::{events, object, time},
    capacity::stored::Size,
    id::Tenant,
};

events! {
    pub enum PersonEvent {
        /// All tokens on behalf of the person were revoked.
        Revoked(tenant: Tenant, id: PersonId, known: KnownPerson) = "subject.revoked",
            object(json!({
                "subject": id.to_string(),
                "revoked_at": time(known.revoked_through),
            }));
    }
    bookkeeping {
        /// The last token on behalf of the person has expired.
        Forgotten(Tenant, PersonId);
    }
}

impl PersonEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Revoked(..) | Self::Forgotten(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Revoked(tenant, id, known) => {
                state.persons.known.insert((*tenant, *id), *known);
            }
            Self::Forgotten(tenant, id) => {
                state.persons.known.remove(&(*tenant, *id));
            }
        }
    }
}
