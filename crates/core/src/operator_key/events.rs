//! Operator key events.

use std::sync::Arc;

use serde_json::json;

use crate::{
    Data, Millis, State,
    audited::{events, object},
    capacity::stored::Size,
    id::OrgId,
    operator_key::OperatorKey,
};

events! {
    pub enum OperatorKeyEvent {
        /// The key was created.
        Created(key: Arc<OperatorKey>) = "operator_key.created", data(key);
        /// The key was deleted at this time.
        Deleted(key: Arc<OperatorKey>, at: Millis) = "operator_key.deleted", data(key);
    }
    bookkeeping {}
}

fn data(key: &OperatorKey) -> Data {
    object(json!({
        "operator_key_id": key.id.to_string(),
        "name": key.name,
        "last_four": key.last_four,
        "role": key.role.as_str(),
    }))
}

impl OperatorKeyEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Created(key) => Size::uncounted("name", key),
            Self::Deleted(..) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Created(key) => {
                state.operator_keys.insert(Arc::clone(key));
            }
            Self::Deleted(key, at) => {
                state.operator_keys.remove(&key.id);
                state.retire_secret(key.secret_hash, *at, OrgId::SYSTEM);
            }
        }
    }
}
