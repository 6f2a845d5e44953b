//! Finds the keys and people that depend on a party.

use std::sync::Arc;

use authrai_core::{
    Millis, Party, SecretHolders, State,
    api_key::{ApiKey, ApiKeyStatus},
    id::{OrgId, Tenant},
    person::{Person, PersonStatus},
};

/// A party's traces in an organization as of `at`. Finding them scans the organization, so it must
/// not run on a serving thread.
#[derive(Clone, Copy)]
pub struct Footprint<'a> {
    pub state: &'a State,
    pub org: OrgId,
    pub party: Party,
    /// Ignore objects that have not changed since this time, and tokens issued before it.
    pub since: Millis,
    pub at: Millis,
}

impl<'a> Footprint<'a> {
    /// Returns whether the party set a secret on an object that last changed at `updated_at`.
    pub(super) fn knows(self, set_by: &SecretHolders, updated_at: Millis) -> bool {
        updated_at >= self.since && self.is_among(set_by)
    }

    /// Returns whether the party is one of `holders`. A leaked key also counts as anyone it could sign
    /// in as. A person does not, or whoever set up single sign-on would know every secret.
    pub(super) fn is_among(self, holders: &SecretHolders) -> bool {
        holders.includes(self.party)
            || matches!(self.party, Party::ApiKey(_)) && self.controls_provider_of(holders)
    }

    /// Returns whether containment would disable the identity provider of one of `holders`.
    pub fn controls_provider_of(self, holders: &SecretHolders) -> bool {
        let mut providers =
            holders.people().filter_map(|id| self.state.provider_of(self.state.people.get(&id)?));
        providers.any(|it| it.updated_at >= self.since && it.keys_set_by.includes(self.party))
    }

    /// Returns the organization's other keys that work, or could work again.
    pub(super) fn usable_keys(self) -> impl Iterator<Item = &'a Arc<ApiKey>> {
        self.tenants().flat_map(move |it| self.state.api_keys.list(&it)).filter(move |key| {
            let status = self.state.key_status(key, self.at);
            self.party != Party::ApiKey(key.id)
                && !matches!(status, ApiKeyStatus::Expired | ApiKeyStatus::Revoked)
        })
    }

    /// Returns whether the key depends on the party.
    pub(super) fn sponsors(self, key: &ApiKey) -> bool {
        let keys = &self.state.api_keys;
        match self.party {
            Party::ApiKey(id) => keys.descends_from(key.id, id),
            Party::Person(_) => keys.sponsors(key.id).iter().any(|it| it.party == self.party),
        }
    }

    /// Returns whether `sponsor` stops working when the party does.
    pub(super) fn backs(self, sponsor: Party) -> bool {
        let is_dependent = |id| self.state.api_keys.get(&id).is_some_and(|key| self.sponsors(key));
        sponsor == self.party || matches!(sponsor, Party::ApiKey(id) if is_dependent(id))
    }

    /// Returns the other active people who sign in with links.
    pub(super) fn local_people(self) -> impl Iterator<Item = &'a Arc<Person>> {
        let active = self.state.people.list(&(self.org, PersonStatus::Active));
        active.filter(move |it| it.link.is_none() && Party::Person(it.id) != self.party)
    }

    pub(super) fn tenants(self) -> impl Iterator<Item = Tenant> {
        self.org.tenants().into_iter()
    }
}
