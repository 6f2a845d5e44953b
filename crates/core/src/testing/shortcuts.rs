//! Helpers that let tests and benchmarks populate and read the state directly.

use std::sync::Arc;

use crate::{
    Hash, SecretHolders, State,
    collections::{Found, Record, Table},
    token::{LiveToken, TokenDetails},
};

impl State {
    /// Inserts the record of a token whose bytes have this hash, if its agent exists.
    pub fn insert_token(&mut self, hash: Hash, record: LiveToken) {
        if let Some(tenant) = self.agents.tenant_of(record.agent) {
            self.tokens.insert(tenant, hash, record);
        }
    }

    /// Lists an issued token, if its agent exists.
    pub fn list_token(&mut self, details: &TokenDetails) {
        if let Some(tenant) = self.agents.tenant_of(details.agent) {
            let access =
                details.access(SecretHolders::default(), false, self.policies.epoch(tenant));
            self.tokens.describe(tenant, details, access);
        }
    }
}

impl<Id: Clone, T> Found<Id, T> {
    /// Returns the ids on the page, and the total.
    pub(crate) fn ids(&self) -> (Vec<Id>, u64) {
        (self.page.iter().map(|(id, _)| id.clone()).collect(), self.total.expect("an exact total"))
    }
}

impl<R: Record> std::ops::Index<&R::Id> for Table<R> {
    type Output = Arc<R>;

    fn index(&self, id: &R::Id) -> &Arc<R> {
        self.get(id).expect("the table has the record")
    }
}
