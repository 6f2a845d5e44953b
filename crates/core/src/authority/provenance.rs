//! Traces where a caller's access came from, so that the credentials it creates can record it.

use super::{
    caller::Caller,
    secret_holders::{Party, SecretHolders, Sponsor},
};
use crate::{
    Millis, Rejection, Role, State, api_key::ApiKey, id::PersonId, limits, session::Session,
};

impl State {
    /// Returns the key and every party that its access derives from.
    pub fn holders_of_key(&self, key: &ApiKey) -> SecretHolders {
        self.holders_behind_key(key).with(Party::ApiKey(key.id))
    }

    /// Returns the session's person and every party that their access derives from.
    pub fn holders_of_session(&self, session: &Session) -> SecretHolders {
        session
            .link_issuers
            .clone()
            .with(Party::Person(session.person))
            .and_provenance_of(&self.provenance_of_access(session.person))
            .and_provenance_of(&self.provenance_of_issuing_key(&session.sponsors))
    }

    /// Returns the current provenance of the API key that sponsors a sign-in link, session or
    /// grant.
    ///
    /// Only a key matters here, because re-enabling it makes those credentials work again.
    /// Reactivating a person who sponsors them does not.
    pub fn provenance_of_issuing_key(&self, sponsors: &[Sponsor]) -> SecretHolders {
        let key = sponsors.iter().find_map(|sponsor| self.api_keys.get(&sponsor.party.api_key()?));
        let Some(key) = key else { return SecretHolders::default() };

        SecretHolders::default().and_provenance_of(&self.holders_behind_key(key))
    }

    fn holders_behind_key(&self, key: &ApiKey) -> SecretHolders {
        let mut holders = key.secret_set_by.clone().and_parties_of(&key.creators);
        holders = holders.and_provenance_of(&self.provenance_of_ancestors(key));
        holders.expires_at = self.api_keys.expiry(key);
        holders.and_provenance_of(&self.provenance_of_sponsors(key))
    }

    /// Returns the parties who granted the key's sponsors their current access.
    pub(crate) fn provenance_of_sponsors(&self, key: &ApiKey) -> SecretHolders {
        let mut holders = SecretHolders::default();
        let sponsors = self.api_keys.sponsors(key.id);
        for person in sponsors.iter().filter_map(|sponsor| sponsor.party.person()) {
            holders = holders.and_provenance_of(&self.provenance_of_access(person));
        }
        holders
    }

    /// Returns the provenance of the keys that `key` depends on. Whoever turned one of them back on
    /// also revived `key`.
    pub(crate) fn provenance_of_ancestors(&self, key: &ApiKey) -> SecretHolders {
        let mut holders = SecretHolders::default();
        for ancestor in self.api_keys.ancestors(key.id).filter_map(|id| self.api_keys.get(&id)) {
            holders = holders.and_provenance_of(&ancestor.secret_set_by);
        }
        holders
    }

    /// Returns who gave a person their current access. A session does not store this, because a new
    /// role or role mapping also applies to older sessions and keys.
    pub(crate) fn provenance_of_access(&self, id: PersonId) -> SecretHolders {
        let holders = self.provenance_of_person(id);
        match self.people.get(&id).and_then(|person| self.provider_of(person)) {
            Some(provider) => holders.and_provenance_of(&provider.keys_set_by),
            None => holders,
        }
    }

    /// Returns who readmitted a person or assigned their roles.
    pub(crate) fn provenance_of_person(&self, id: PersonId) -> SecretHolders {
        let Some(person) = self.people.get(&id) else { return SecretHolders::default() };

        let mut holders = SecretHolders::default().and_provenance_of(&person.readmitted_by);
        for (role, assigners) in &person.roles_set_by {
            // An administrator gains nothing from another role.
            if *role == Role::Admin || !self.roles_of(person).contains(&Role::Admin) {
                holders = holders.and_provenance_of(assigners);
            }
        }
        holders
    }
}

impl SecretHolders {
    /// Returns the set if it is small enough to store, and an error otherwise. Truncating the set
    /// would be unsafe: an attacker could add holders until their own entry was dropped.
    pub(crate) fn bounded(self) -> Result<Self, Rejection> {
        self.check_at_most(limits::SECRET_HOLDERS_MAX)
    }

    /// Like [`Self::bounded`], but with a lower limit that leaves room for the callers who inherit
    /// these holders.
    pub(crate) fn bounded_for_sharing(self) -> Result<Self, Rejection> {
        self.check_at_most(limits::SHARED_SECRET_HOLDERS_MAX)
    }

    fn check_at_most(self, max: usize) -> Result<Self, Rejection> {
        if self.count() <= max {
            return Ok(self);
        }
        let what = "keys and people linked to one credential or request";
        Err(Rejection::too_many(what, max as u64, "Create the credential or request anew."))
    }
}

impl Caller<'_> {
    /// Returns the caller and its secret holders. The result does not depend on the current time,
    /// so all of a caller's tokens can share one copy.
    pub(crate) fn secret_holders(self, state: &State) -> SecretHolders {
        match self {
            Self::ApiKey(key, _) => state.holders_of_key(key),
            Self::Person(session, ..) => state.holders_of_session(session),
            Self::Provider(provider) => provider.scim_secret_set_by.clone(),
            Self::SigningIn(_)
            | Self::Agent(_)
            | Self::Operator
            | Self::BackupOperator
            | Self::Node(_)
            | Self::Setup => SecretHolders::default(),
        }
    }

    /// Returns the secret holders to record for a key, URL or permission that the caller sets at
    /// `at`.
    pub(crate) fn holders_of_change(self, state: &State, at: Millis) -> SecretHolders {
        // A root key is recorded only in the provenance. If it also counted as a party, no two
        // callers that it set up would be independent.
        let holders = match self.api_key().filter(|key| key.created_by.is_none()) {
            Some(root) => state.holders_behind_key(root).with_source(Party::ApiKey(root.id)),
            None => self.secret_holders(state),
        };
        holders.exposed_until(at)
    }

    /// Returns the holders of a secret that the caller receives at `at`. Whoever steals the
    /// caller's credential can read that secret for as long as the response can be replayed.
    pub(crate) fn holders_of_new_secret(self, state: &State, at: Millis) -> SecretHolders {
        let replay_ms = if self.can_replay() { limits::IDEMPOTENCY_MEMORY_S * 1000 } else { 0 };
        self.holders_of_change(state, at.saturating_add(replay_ms))
    }

    /// Returns a credential's holders after the caller re-enables it at `at`.
    ///
    /// The credential may have been disabled because it leaked. The caller is therefore added to
    /// its provenance, so that a containment of the caller disables the credential again. The
    /// credential does not inherit the caller's expiry.
    pub(crate) fn holders_of_revived(
        self,
        state: &State,
        at: Millis,
        holders: SecretHolders,
    ) -> Result<SecretHolders, Rejection> {
        let mut reviver = self.holders_of_change(state, at);
        reviver.expires_at = None;
        holders.and_provenance_of(&reviver).bounded()
    }

    /// Rejects a key or person whose access is about to be revoked by a containment in progress.
    /// Otherwise a thief could create new credentials as fast as the containment finds the old
    /// ones.
    pub(crate) fn check_quarantine(self, state: &State, at: Millis) -> Result<(), Rejection> {
        if self.party().is_none() {
            return Ok(());
        }
        let Some(org) = state.organizations.get(&self.tenant()?.org) else { return Ok(()) };

        for (leak, ends_at) in &org.quarantines {
            if at < *ends_at && leak.reaches(&self.secret_holders(state)) {
                return Err(Rejection::forbidden(format!(
                    "your access came from {}, which is being contained; use an unrelated key or \
                     administrator",
                    leak.party
                )));
            }
        }
        Ok(())
    }
}
