//! A person's effective status, and whether access they granted earlier is still valid.
//!
//! A person's access is revoked when their epoch advances. It is also revoked when they lose their
//! last role or their provider is disabled.
//!
//! A change to a provider can affect many people at once, so it does not update their records.
//! Instead, each record stores a provider revision, and access is valid only if the provider has
//! granted it continuously since that revision. If there was a gap, the next write to the record
//! advances the epoch, so revoked access never comes back.

use std::{collections::BTreeSet, sync::Arc};

use authrai_token::{PersonClaims, SubjectId};

use super::{OnBehalfOf, Person, PersonFacts, PersonStatus, UnknownGroups};
use crate::{
    Gate, Millis, Party, Permissions, Roles, Sponsor, State,
    cluster::TrustAnchor,
    id::{Environment, PersonId, ProviderId, Tenant},
    identity_provider::IdentityProvider,
    limits,
    protected_resource::PersonClaim,
};

impl State {
    /// Returns the provider if it is enabled and not suspended by a restore.
    pub fn working_provider(&self, id: ProviderId) -> Option<&Arc<IdentityProvider>> {
        let provider = self.identity_providers.get(&id)?;
        let works = provider.settings.enabled && !self.is_suspended(TrustAnchor::Provider(id));
        works.then_some(provider)
    }

    /// Returns a person's provider, or `None` if they are local or it was deleted.
    pub fn provider_of(&self, person: &Person) -> Option<&Arc<IdentityProvider>> {
        self.identity_providers.get(&person.link.as_ref()?.provider)
    }

    /// Returns whether the person is active and their provider, if they have one, is enabled.
    /// Returns `false` while a restore has suspended either of them.
    pub fn can_act(&self, person: &Person) -> bool {
        if person.status != PersonStatus::Active {
            return false;
        }

        match &person.link {
            Some(link) => self.working_provider(link.provider).is_some(),
            None => !self.is_suspended(TrustAnchor::Person(person.id)),
        }
    }

    /// Returns a person's assigned roles plus those granted by their provider.
    pub fn roles_of(&self, person: &Person) -> Roles {
        let Some(provider) = self.provider_of(person) else { return person.roles.clone() };

        let mut roles = provider.settings.roles_of(&person.groups);
        roles.extend(&person.roles);
        roles
    }

    /// Returns the permissions a person's roles grant in an environment.
    pub fn permissions_of(&self, person: &Person, environment: Environment) -> Permissions {
        Permissions::of_roles(&self.roles_of(person), environment, self.version)
    }

    /// Returns a person's current roles and groups.
    pub fn facts_of(&self, person: &Person) -> PersonFacts {
        let groups = self.groups_of(person).cloned();
        PersonFacts { id: person.id, roles: self.roles_of(person), groups }
    }

    /// Like [`Self::facts_of`], for a token that acts with this `authority`.
    ///
    /// Only a sign-in updates groups. A grant needs a sign-in and expires, but assertions could
    /// keep relying on the same groups forever, so without a grant they expire too.
    pub fn facts_under(&self, authority: &OnBehalfOf) -> Option<PersonFacts> {
        let person = self.people.get(&authority.person)?;
        let mut facts = self.facts_of(person);

        let age = self.clock.saturating_sub(person.last_sign_in_at.unwrap_or(self.clock));
        let is_outdated = age > limits::ASSERTED_GROUPS_MAX_AGE_S * 1000;
        if Gate::OutdatedGroups.is_open(self.version) && authority.grant.is_none() && is_outdated {
            facts.groups = facts.groups.and(Err(UnknownGroups::Outdated));
        }
        Some(facts)
    }

    /// Returns all of a person's groups. A local person has none.
    ///
    /// # Errors
    ///
    /// If the groups are unknown.
    pub fn groups_of<'a>(&self, person: &'a Person) -> Result<&'a BTreeSet<String>, UnknownGroups> {
        let Some(reason) = person.unknown_groups else { return Ok(&person.groups) };

        let means_empty = reason == UnknownGroups::Absent
            && self
                .provider_of(person)
                .is_some_and(|provider| provider.settings.absent_groups_are_empty);
        if means_empty { Ok(&person.groups) } else { Err(reason) }
    }

    /// Whether the person has continuously had a role and an enabled provider since their record
    /// was written.
    pub(super) fn has_kept_access(&self, person: &Person) -> bool {
        let has_own_role = !person.roles.is_empty();
        let Some(link) = &person.link else { return has_own_role };
        self.provider_of(person).is_some_and(|provider| {
            provider.is_enabled_since(link.revision)
                && (has_own_role || provider.gives_role_since(link.revision, &person.groups))
        })
    }

    /// Returns the person if access they granted at `epoch` is still valid.
    pub fn person_at(&self, id: PersonId, epoch: u64) -> Option<&Arc<Person>> {
        let person = self.people.get(&id).filter(|person| person.epoch == epoch)?;
        (self.can_act(person) && self.has_kept_access(person)).then_some(person)
    }

    /// Returns whether a token can still act on behalf of its person.
    pub fn holds(&self, on_behalf_of: &OnBehalfOf) -> bool {
        let Some(person) = self.person_at(on_behalf_of.person, on_behalf_of.epoch) else {
            return false;
        };
        let Some(id) = on_behalf_of.grant else { return true };
        let Some(grant) = self.grants.get(&id) else { return false };

        // Only local people have sponsors. For everyone else, it is enough that the grant exists.
        person.link.is_some() || self.sponsors_hold(&grant.sponsors)
    }

    /// Returns whether all these sponsors still have the access they had when they were recorded.
    pub fn sponsors_hold(&self, sponsors: &[Sponsor]) -> bool {
        self.sponsors_hold_at(sponsors, self.clock)
    }

    /// Like [`Self::sponsors_hold`], but checks API key expiry against `at`. The state's own clock
    /// would miss a key that expired after the newest log entry.
    pub(crate) fn sponsors_hold_at(&self, sponsors: &[Sponsor], at: Millis) -> bool {
        sponsors.iter().all(|sponsor| match sponsor.party {
            Party::Person(id) => self.person_at(id, sponsor.epoch).is_some(),
            Party::ApiKey(id) => self.api_keys.get(&id).is_some_and(|key| self.key_works(key, at)),
        })
    }

    /// Brings a person's record up to date with their provider, advancing the epoch if they lost
    /// access in the meantime. Every change to a person must start from this record.
    pub(crate) fn renewed(&self, old: &Person) -> Person {
        let mut new = old.clone();
        if !self.has_kept_access(old) {
            new.revoke_all_access();
        }
        if let Some(link) = &mut new.link
            && let Some(provider) = self.provider_of(old)
        {
            link.revision = provider.revision;
        }
        new
    }

    /// Returns the person's groups, or `None` if they are unknown or too large for the claim. The
    /// list is never truncated, because a resource would mistake a partial list for the full one.
    fn groups_claim(&self, authority: &OnBehalfOf) -> Option<Vec<String>> {
        let groups = self.facts_under(authority)?.groups.ok()?;
        let bytes: usize = groups.iter().map(|name| name.len() + r#""","#.len()).sum();
        (bytes <= limits::GROUPS_CLAIM_MAX_BYTES).then(|| groups.into_iter().collect())
    }

    /// Returns the claims about the person that the resource at `target` is configured to receive
    /// in its `person_claims`.
    pub fn revealed(
        &self,
        tenant: Tenant,
        target: &str,
        on_behalf_of: Option<OnBehalfOf>,
    ) -> PersonClaims {
        let mut claims = PersonClaims::default();
        let Some(on_behalf_of) = on_behalf_of else { return claims };
        let Some(person) = self.people.get(&on_behalf_of.person) else { return claims };
        let Some(resource) = self.resources.with_identifier(tenant, target) else { return claims };

        for claim in &resource.person_claims {
            match claim {
                PersonClaim::Email => claims.email = person.email.clone(),
                PersonClaim::Name => claims.name = person.name.clone(),
                PersonClaim::Groups => claims.groups = self.groups_claim(&on_behalf_of),
                PersonClaim::SubId => claims.sub_id = self.subject_id(person),
            }
        }
        claims
    }

    /// Identifies the person by their provider's issuer and subject.
    fn subject_id(&self, person: &Person) -> Option<SubjectId> {
        let link = person.link.as_ref()?;
        let provider = self.provider_of(person)?;
        Some(SubjectId {
            format: "iss_sub",
            iss: provider.issuer.clone(),
            sub: link.subject.clone(),
        })
    }
}
