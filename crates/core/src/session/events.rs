//! Events of sessions, and the rule by which a session works.

use std::sync::Arc;

use serde_json::json;

use super::Session;
use crate::{
    Data, Millis, State,
    audited::{events, object},
    capacity::stored::Size,
    id::SessionId,
    person::Person,
};

events! {
    /// An event of a session.
    pub enum SessionEvent {
        /// The person has signed in.
        Started(session: Arc<Session>) = "person.signed_in", data(session);
        /// The person has signed out, or has started too many newer sessions.
        Ended(session: Arc<Session>) = "person.signed_out", data(session);
    }
    bookkeeping {
        /// The session has expired, or has ended with its person.
        Forgotten(SessionId);
    }
}

fn data(session: &Session) -> Data {
    object(json!({ "person_id": session.person.to_string(), "session_id": session.id.to_string() }))
}

impl SessionEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Started(session) => Size::new("session", session),
            Self::Ended(_) | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Started(session) => state.sessions.insert(Arc::clone(session)),
            Self::Ended(session) => state.sessions.remove(&session.id),
            Self::Forgotten(id) => state.sessions.remove(id),
        };
    }
}

impl State {
    /// Returns the person of a session, if the session works at `at`.
    pub fn person_of(&self, session: &Session, at: Millis) -> Option<&Arc<Person>> {
        let is_valid = at < session.expires_at && self.sponsors_hold(&session.sponsors);
        self.person_at(session.person, session.epoch).filter(|_| is_valid)
    }
}
