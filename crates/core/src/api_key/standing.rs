//! Whether an API key works, which depends on the keys and the person above it.

use std::sync::Arc;

use super::ApiKey;
use crate::{Hash, Millis, Party, State, limits};

impl State {
    /// Returns the key that the secret with this hash authenticates at `at`.
    pub fn authenticate_key(&self, hash: &Hash, at: Millis) -> Option<&Arc<ApiKey>> {
        self.api_keys
            .by_secret(hash)
            .filter(|key| key.has_secret(hash, at) && self.key_works(key, at))
    }

    /// Returns whether the key and all on whom it depends work at `at`.
    pub fn key_works<'a>(&'a self, mut key: &'a ApiKey, at: Millis) -> bool {
        for _ in 0..limits::API_KEY_GENERATIONS_MAX {
            match key.depends_on() {
                _ if !key.is_alive(at) => return false,
                None => return true,
                Some(Party::Person(id)) => {
                    let person = self.people.get(&id).filter(|person| self.can_act(person));
                    let held = person.map(|it| self.permissions_of(it, key.tenant.environment));
                    return held.is_some_and(|held| held.covers(key.permissions));
                }
                Some(Party::ApiKey(id)) => match self.api_keys.get(&id) {
                    Some(creator) => key = creator,
                    None => return false,
                },
            }
        }
        false
    }
}
