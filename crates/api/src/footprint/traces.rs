//! Finds the keys and people that depend on a party.

use std::sync::Arc;

use authrai_core::{
    Leak, Millis, Party, SecretHolders, Sponsor, State,
    api_key::{ApiKey, ApiKeyStatus},
    id::{OrgId, Tenant},
    person::{Person, PersonStatus},
    session::Session,
    token::TokenRecord,
};

/// Everything in an organization that derives from a party (a person or an API key), as of `at`.
///
/// A credential *derives from* the party if whoever controls the party could have obtained it. It
/// *depends on* the party if it stops working when the party is revoked.
///
/// The methods scan the whole organization, so they must not run on a thread that serves requests.
#[derive(Clone, Copy)]
pub struct Footprint<'a> {
    pub state: &'a State,
    pub org: OrgId,
    pub party: Party,
    /// The party's actions before this time are trusted.
    pub since: Millis,
    pub at: Millis,
}

impl<'a> Footprint<'a> {
    pub(super) const fn leak(self) -> Leak {
        Leak { party: self.party, since: self.since }
    }

    /// Returns whether a credential with these holders derives from the party.
    pub(super) fn reaches(self, holders: &SecretHolders) -> bool {
        self.leak().reaches(holders)
    }

    /// Returns whether a link, session or grant derives from the party, or was revived by it.
    pub(super) fn reaches_sign_in(self, issuers: &SecretHolders, sponsors: &[Sponsor]) -> bool {
        self.reaches(issuers) || self.reaches(&self.state.provenance_of_issuing_key(sponsors))
    }

    /// Returns whether the party could have requested, approved or replayed the token.
    pub(super) fn reaches_token(self, token: &TokenRecord) -> bool {
        // `requesters` is shared between tokens, so check this token's issue time separately.
        let is_recent = u64::from(token.issued_at) >= self.since / 1000;
        token.access.as_ref().is_some_and(|access| {
            (is_recent || access.is_replayable) && self.reaches(&access.requesters)
        })
    }

    /// Returns whether the key derives from the party, or depends on something that does.
    pub fn cuts_off_key(self, key: &ApiKey) -> bool {
        let keys = &self.state.api_keys;
        let mut ancestors = keys.ancestors(key.id).filter_map(|id| keys.get(&id));

        self.reaches(&self.state.holders_of_key(key))
            || self.sponsors(key)
            || ancestors.any(|ancestor| self.reaches(&ancestor.secret_set_by))
    }

    /// Returns whether the session derives from the party, or depends on something that does.
    pub fn cuts_off_session(self, session: &Session) -> bool {
        self.reaches(&self.state.holders_of_session(session)) || self.backs_any(&session.sponsors)
    }

    /// Returns the organization's other keys that work, or could work again.
    pub(super) fn usable_keys(self) -> impl Iterator<Item = &'a Arc<ApiKey>> {
        self.tenants().flat_map(move |tenant| self.state.api_keys.list(&tenant)).filter(
            move |key| {
                let status = self.state.key_status(key, self.at);
                self.party != Party::ApiKey(key.id)
                    && !matches!(status, ApiKeyStatus::Expired | ApiKeyStatus::Revoked)
            },
        )
    }

    /// Returns whether the key depends on the party.
    pub(super) fn sponsors(self, key: &ApiKey) -> bool {
        let keys = &self.state.api_keys;
        match self.party {
            Party::ApiKey(id) => keys.descends_from(key.id, id),
            Party::Person(_) => {
                keys.sponsors(key.id).iter().any(|sponsor| sponsor.party == self.party)
            }
        }
    }

    /// Returns whether revoking the party would also invalidate one of `sponsors`.
    pub(super) fn backs_any(self, sponsors: &[Sponsor]) -> bool {
        sponsors.iter().any(|sponsor| match sponsor.party {
            party if party == self.party => true,
            Party::ApiKey(id) => self.state.api_keys.get(&id).is_some_and(|key| self.sponsors(key)),
            Party::Person(_) => false,
        })
    }

    /// Returns the organization's active people, excluding the party.
    pub(super) fn other_people(self) -> impl Iterator<Item = &'a Arc<Person>> {
        let active = self.state.people.list(&(self.org, PersonStatus::Active));
        active.filter(move |person| Party::Person(person.id) != self.party)
    }

    pub(super) fn tenants(self) -> impl Iterator<Item = Tenant> {
        self.org.tenants().into_iter()
    }
}
