//! The rights that a person has now, and whether a right that the person has given still holds.
//!
//! A right ends when the epoch of its person advances. It also ends when the person loses the last
//! role or the provider is disabled, which can happen to many people in one command. The state then
//! changes no person: the provider shows that it has not given rights ever since the revision in the
//! person's record. The next write of that record advances the epoch, so nothing is ever revived.

use std::{collections::BTreeSet, sync::Arc};

use authrai_token::{PersonClaims, SubjectId};

use super::{Mandate, Person, PersonFacts, PersonStatus, UnknownGroups};
use crate::{
    Party, Permissions, Roles, Sponsor, State,
    cluster::TrustAnchor,
    id::{Environment, PersonId, ProviderId, Tenant},
    identity_provider::IdentityProvider,
    limits,
    protected_resource::PersonClaim,
};

impl State {
    /// Returns the provider with this id if it is enabled, and no restore has suspended it.
    pub fn working_provider(&self, id: ProviderId) -> Option<&Arc<IdentityProvider>> {
        let provider = self.identity_providers.get(&id).filter(|it| it.settings.enabled);
        provider.filter(|_| !self.is_suspended(TrustAnchor::Provider(id)))
    }

    /// Returns the provider of a person; `None` for a local person, or if it is deleted.
    pub fn provider_of(&self, person: &Person) -> Option<&Arc<IdentityProvider>> {
        self.identity_providers.get(&person.link.as_ref()?.provider)
    }

    /// Returns whether neither the person nor their provider is suspended, disabled or gone.
    pub fn can_act(&self, person: &Person) -> bool {
        person.status == PersonStatus::Active
            && match &person.link {
                Some(link) => self.working_provider(link.provider).is_some(),
                None => !self.is_suspended(TrustAnchor::Person(person.id)),
            }
    }

    /// Returns the roles that were assigned to a person, and those that their provider gives.
    pub fn roles_of(&self, person: &Person) -> Roles {
        let given = self.provider_of(person).map(|it| it.settings.roles_of(&person.groups));
        given.into_iter().flatten().chain(person.roles.iter().copied()).collect()
    }

    /// Returns the permissions that the roles of a person give in an environment.
    pub fn permissions_of(&self, person: &Person, environment: Environment) -> Permissions {
        Permissions::of_roles(&self.roles_of(person), environment)
    }

    /// Returns the current roles and groups of a person.
    pub fn facts_of(&self, person: &Person) -> PersonFacts {
        let groups = self.groups_of(person).cloned();
        PersonFacts { id: person.id, roles: self.roles_of(person), groups }
    }

    /// Returns all of a person's groups. A local person has none.
    ///
    /// # Errors
    ///
    /// Why the groups are unknown.
    pub fn groups_of<'a>(&self, person: &'a Person) -> Result<&'a BTreeSet<String>, UnknownGroups> {
        let omits_empty =
            || self.provider_of(person).is_some_and(|it| it.settings.absent_groups_are_empty);
        let unknown =
            person.unknown_groups.filter(|why| *why != UnknownGroups::Absent || !omits_empty());
        unknown.map_or(Ok(&person.groups), Err)
    }

    /// Returns whether the person has had a role and an enabled provider ever since their record was written.
    pub(super) fn has_kept_standing(&self, person: &Person) -> bool {
        let has_own_role = !person.roles.is_empty();
        let Some(link) = &person.link else { return has_own_role };
        self.provider_of(person).is_some_and(|provider| {
            provider.is_enabled_since(link.revision)
                && (has_own_role || provider.gives_role_since(link.revision, &person.groups))
        })
    }

    /// Returns the person if the rights that they gave at `epoch` still hold.
    pub fn person_at(&self, id: PersonId, epoch: u64) -> Option<&Arc<Person>> {
        let person = self.people.get(&id).filter(|person| person.epoch == epoch)?;
        (self.can_act(person) && self.has_kept_standing(person)).then_some(person)
    }

    /// Returns whether a token can still act on behalf of its person.
    pub fn holds(&self, mandate: &Mandate) -> bool {
        let Some(person) = self.person_at(mandate.person, mandate.epoch) else { return false };
        mandate.grant.is_none_or(|id| {
            // Only local people have sponsors, so other verifications never read the grant.
            let grant = self.grants.get(&id);
            grant.is_some_and(|it| person.link.is_some() || self.sponsors_hold(&it.sponsors))
        })
    }

    /// Returns whether none of these sponsors has had their access revoked since.
    pub fn sponsors_hold(&self, sponsors: &[Sponsor]) -> bool {
        sponsors.iter().all(|it| match it.party {
            Party::Person(id) => self.person_at(id, it.epoch).is_some(),
            Party::ApiKey(id) => {
                self.api_keys.get(&id).is_some_and(|key| self.key_works(key, self.clock))
            }
        })
    }

    /// Returns the record from which every change of a person must start.
    pub(crate) fn renewed(&self, old: &Person) -> Person {
        let mut new = old.clone();
        if !self.has_kept_standing(old) {
            new.end_mandates();
        }
        if let (Some(link), Some(provider)) = (&mut new.link, self.provider_of(old)) {
            link.revision = provider.revision;
        }
        new
    }

    /// Returns all groups or none, because a resource would mistake a partial list for the full one.
    fn groups_claim(&self, person: &Person) -> Option<Vec<String>> {
        let groups = self.groups_of(person).ok()?;
        let bytes: usize = groups.iter().map(|name| name.len() + r#""","#.len()).sum();
        (bytes <= limits::GROUPS_CLAIM_MAX_BYTES).then(|| groups.iter().cloned().collect())
    }

    /// Returns the facts about a person that the service `target` gets, as its `person_claims` say.
    pub fn revealed(&self, tenant: Tenant, target: &str, mandate: Option<Mandate>) -> PersonClaims {
        let person = mandate.and_then(|mandate| self.people.get(&mandate.person));
        let found = person.and_then(|it| Some((it, self.resources.named(tenant, target)?)));
        let Some((person, resource)) = found else { return PersonClaims::default() };
        let shows = |claim| resource.person_claims.contains(&claim);
        let link = person.link.as_ref().zip(self.provider_of(person));
        PersonClaims {
            email: person.email.clone().filter(|_| shows(PersonClaim::Email)),
            name: person.name.clone().filter(|_| shows(PersonClaim::Name)),
            groups: shows(PersonClaim::Groups).then(|| self.groups_claim(person)).flatten(),
            sub_id: link.filter(|_| shows(PersonClaim::SubId)).map(|(link, provider)| SubjectId {
                format: "iss_sub",
                iss: provider.issuer.clone(),
                sub: link.subject.clone(),
            }),
        }
    }
}
