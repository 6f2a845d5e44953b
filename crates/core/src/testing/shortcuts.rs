//! Helpers that let tests and benchmarks populate and read the state directly.

use std::sync::Arc;

use crate::{
    Hash, SecretHolders, State,
    collections::{Found, Record, Table},
    token::{LiveToken, TokenAccess, TokenDetails, TokenRecord},
};

impl State {
    /// Inserts an unlisted record for a token whose bytes have this hash, or updates the token's
    /// state. Does nothing if its agent does not exist.
    pub fn insert_token(&mut self, hash: Hash, live: LiveToken) {
        let Some(tenant) = self.agents.tenant_of(live.agent) else { return };
        if let Some(record) = self.tokens.records.get_mut(&live.id) {
            record.live = live;
            return;
        }

        self.tokens.records.insert(TokenRecord {
            live,
            hash,
            issued_at: 0,
            access: None,
            intent: None,
            context: None,
            charged_bytes: 0,
        });
        self.tokens.by_expiry.insert((live.expires_at, live.id));
        self.tokens.counts.add(tenant, 1);
    }

    /// Issues a token without a command, if its agent exists.
    pub fn list_token(&mut self, live: LiveToken, details: &TokenDetails) {
        if let Some(tenant) = self.agents.tenant_of(details.agent) {
            let access =
                details.access(SecretHolders::default(), false, self.policies.epoch(tenant));
            self.tokens.issue(tenant, live, details, access, None);
        }
    }
}

impl TokenDetails {
    /// Returns the token's access, given the fields that the API does not show.
    pub(crate) fn access(
        &self,
        requesters: SecretHolders,
        is_replayable: bool,
        policy_epoch: u64,
    ) -> TokenAccess {
        TokenAccess {
            target_service: self.target_service.clone(),
            scope: Arc::clone(&self.scope),
            requesters,
            is_replayable,
            policy_epoch,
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
