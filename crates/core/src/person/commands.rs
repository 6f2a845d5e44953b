//! Administrative commands for people.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{Person, PersonEvent, PersonStatus, SignInLink};
use crate::{
    Decide, Decided, Decision, Fact, Gate, Hash, Millis, Party, Permissions, PersonRejection,
    Rejection, ResourceKind, Roles, Since, Sponsor, State,
    authority::caller::Caller,
    id::{Environment, OrgId, PersonId, ScimUserId},
    limits,
    reply::Deleted,
    scim_user::ScimUserEvent,
    text,
};

const KIND: ResourceKind = ResourceKind::Person;

fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: PersonId,
) -> Result<&'a Arc<Person>, Rejection> {
    state
        .people
        .get(&id)
        .filter(|person| caller.sees(person.org) && person.status != PersonStatus::Erased)
        .ok_or(Rejection::NotFound(KIND))
}

pub(super) fn check_room(state: &State, org: OrgId) -> Result<(), Rejection> {
    let max = limits::PEOPLE_PER_ORGANIZATION_MAX;
    if state.people.count_all(org) >= max {
        let remedy = "Erase people who have left, and then unblock them.";
        return Err(Rejection::too_many("people in this organization", max as u64, remedy));
    }
    Ok(())
}

/// Checks that the caller holds every permission that `roles` grant. Administrators are exempt,
/// because they could assign any role through an identity provider anyway.
fn check_can_assign(state: &State, caller: Caller<'_>, roles: &Roles) -> Result<(), Rejection> {
    let granted = Environment::ALL
        .map(|environment| Permissions::of_roles(roles, environment, state.version));
    if caller.is_administrator() || granted.into_iter().all(|granted| caller.holds(granted)) {
        return Ok(());
    }
    Err(Rejection::forbidden(
        "you can only assign roles whose permissions you hold yourself, including the roles a \
         suspended person would regain",
    ))
}

/// Creates a local person, who signs in with links.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePerson {
    pub id: PersonId,
    pub org: OrgId,
    /// 1 to 100 characters.
    pub name: String,
    pub email: Option<String>,
    /// At least one role.
    pub roles: Roles,
    /// SHA-256 of the first sign-in link's secret.
    pub link_hash: Hash,
}

impl Decide for CreatePerson {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        if !caller.sees(self.org) {
            return Err(Rejection::NotFound(ResourceKind::Organization));
        }
        state.organizations.open(self.org)?;
        if let Some(existing) = state.people.get(&self.id) {
            let is_same = existing.org == self.org && existing.link.is_none();
            return Decision::repeated(existing, is_same, KIND);
        }

        text::person(Some(&self.name), self.email.as_deref())?;
        if self.roles.is_empty() {
            return Err(text::invalid("roles", "must have at least one role"));
        }
        check_room(state, self.org)?;

        let (link, mut facts) = new_link(state, at, caller, self.id, self.link_hash)?;
        let person = Arc::new(Person {
            name: Some(self.name.clone()),
            email: self.email.clone(),
            roles: self.roles.clone(),
            sign_in_link: Some(link),
            ..Person::new(self.id, self.org, at)
        });
        facts.push(PersonEvent::Created(Arc::clone(&person), self.roles.clone()).into());
        Ok(Decision::all(person.chain(), facts, person))
    }
}

/// Builds a sign-in link for `recipient`. Also returns events that bring the epochs of the link's
/// sponsors up to date. A stored epoch is out of date if the sponsor's provider was disabled and
/// then re-enabled.
fn new_link(
    state: &State,
    at: Millis,
    caller: Caller<'_>,
    recipient: PersonId,
    secret_hash: Hash,
) -> Result<(SignInLink, Vec<Fact>), Rejection> {
    if state.people.by_secret(&secret_hash).is_some() {
        return Err(Rejection::IdTaken(KIND));
    }

    let issuers = caller.holders_of_new_secret(state, at).into_link_issuers().bounded()?;
    let mut sponsors: Vec<_> = issuing_key(caller).into_iter().collect();
    let mut renewals = Vec::new();
    for id in issuers.people().filter(|id| *id != recipient) {
        let Some(old) = state.people.get(&id) else { continue };
        if !state.can_act(old) || state.roles_of(old).is_empty() {
            continue;
        }

        let new = state.renewed(old);
        sponsors.push(Sponsor { party: Party::Person(new.id), epoch: new.epoch });
        if new.epoch != old.epoch {
            renewals.push(PersonEvent::Renewed(Arc::new(new)).into());
        }
    }

    let expires_at = at.saturating_add(limits::SIGN_IN_LINK_TTL_S * 1000);
    let link =
        SignInLink { secret_hash, created_by: caller.party(), issuers, sponsors, expires_at };
    Ok((link, renewals))
}

/// Returns the API key that sponsors a new sign-in link. This is either the caller's own key, or
/// the key that issued the link that the caller signed in with.
fn issuing_key(caller: Caller<'_>) -> Option<Sponsor> {
    if let Some(key) = caller.api_key() {
        return Some(Sponsor { party: Party::ApiKey(key.id), epoch: 0 });
    }
    caller.session()?.sponsors.iter().copied().find(|sponsor| sponsor.party.person().is_none())
}

/// Issues a new sign-in link for a local person, replacing any unused one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateSignInLink {
    pub id: PersonId,
    /// SHA-256 of the link's secret.
    pub link_hash: Hash,
}

impl Decide for CreateSignInLink {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        if old.link.is_some() {
            return Err(Rejection::forbidden(
                "this person signs in through an identity provider, so they cannot be issued a \
                 sign-in link",
            ));
        }
        if !state.can_act(old) {
            return Err(Rejection::PersonRejected(PersonRejection::Suspended));
        }
        if old.roles.is_empty() {
            return Err(Rejection::PersonRejected(PersonRejection::NoRole));
        }

        let (link, mut facts) = new_link(state, at, caller, self.id, self.link_hash)?;
        let new = Arc::new(Person { sign_in_link: Some(link), ..state.renewed(old) });
        facts.push(PersonEvent::LinkCreated(Arc::clone(&new)).into());
        Ok(Decision::all(old.chain(), facts, new))
    }
}

/// Updates a person's assigned roles or status. `None` leaves a field unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdatePerson {
    pub id: PersonId,
    /// The new assigned roles.
    pub roles: Option<Roles>,
    /// `Some(true)` suspends the person, `Some(false)` reactivates them.
    pub suspended: Option<bool>,
}

impl Decide for UpdatePerson {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let mut person = Arc::clone(find(state, caller, self.id)?);
        let mut facts: Vec<Fact> = Vec::new();
        if let Some(roles) = self.roles.clone().filter(|roles| *roles != person.roles) {
            check_can_assign(state, caller, &roles.difference(&person.roles).copied().collect())?;

            let mut new = state.renewed(&person);
            new.roles_set_by.retain(|role, _| roles.contains(role));
            for role in roles.difference(&person.roles) {
                new.roles_set_by
                    .insert(*role, caller.holders_of_change(state, at).bounded_for_sharing()?);
            }

            let edits = new.edits.next(state.version);
            person = Arc::new(Person { roles, updated_at: at, edits, ..new });
            facts.push(PersonEvent::updated(state, &person).into());
        }

        if let Some(suspended) = self.suspended {
            if !suspended && person.status == PersonStatus::Suspended {
                check_can_assign(state, caller, &state.roles_of(&person))?;
                Arc::make_mut(&mut person).readmitted_by =
                    caller.holders_of_change(state, at).bounded_for_sharing()?;
            }
            let by_scim = false;
            facts.extend(set_suspended(state, at, &mut person, suspended, by_scim));
        }
        Ok(Decision::all(person.chain(), facts, person))
    }
}

/// Suspends or reactivates `person`, and returns an event if anything changed.
///
/// SCIM can only lift its own suspensions. Once an administrator has also suspended the person,
/// SCIM can no longer reactivate them.
pub(crate) fn set_suspended(
    state: &State,
    at: Millis,
    person: &mut Arc<Person>,
    suspended: bool,
    by_scim: bool,
) -> Option<Fact> {
    let was_by_scim = person.is_suspended_by_scim;
    let is_unconfirmed = was_by_scim || *person.is_matched_by_email;
    let (status, event): (_, fn(_) -> _) = match (person.status, suspended) {
        (PersonStatus::Active, true) => (PersonStatus::Suspended, PersonEvent::Suspended),
        (PersonStatus::Suspended, true) if is_unconfirmed && !by_scim => {
            (PersonStatus::Suspended, PersonEvent::Suspended)
        }
        (PersonStatus::Suspended, false) if was_by_scim || !by_scim => {
            (PersonStatus::Active, PersonEvent::Reactivated)
        }
        (PersonStatus::Active | PersonStatus::Suspended | PersonStatus::Erased, _) => return None,
    };

    let is_suspended_by_scim = suspended && by_scim;
    let mut new = Person { status, is_suspended_by_scim, updated_at: at, ..state.renewed(person) };
    new.edits = new.edits.next_with_status(state.version, !suspended);
    new.awaits_sign_in = by_scim && !suspended;
    new.is_matched_by_email = Since::default();
    new.revoke_all_access();

    *person = Arc::new(new);
    Some(event(Arc::clone(person)).into())
}

/// Suspends an active person because the deactivated SCIM `user` has their email address.
///
/// An address can pass to someone else, so this does not count as SCIM's own suspension. SCIM can
/// then neither lift it, nor treat the person as rehired.
pub(crate) fn suspend_by_email(state: &State, at: Millis, old: &Person, user: ScimUserId) -> Fact {
    let mut person = Person {
        status: PersonStatus::Suspended,
        is_matched_by_email: Since::new(true),
        edits: old.edits.next(state.version),
        updated_at: at,
        ..state.renewed(old)
    };
    person.revoke_all_access();
    PersonEvent::MatchedByEmail(Arc::new(person), user).into()
}

/// Revokes all of a person's current sessions, grants and tokens. New ones are unaffected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokePersonTokens(pub PersonId);

impl Decide for RevokePersonTokens {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        let mut person = Person { updated_at: at, ..state.renewed(old) };
        person.revoke_all_access();
        if old.is_offboarded() && Gate::LastingOffboarding.is_open(state.version) {
            person.offboarded_epoch = person.epoch;
        }
        Ok(Decision::storing(person.chain(), person, PersonEvent::TokensRevoked))
    }
}

/// Revokes everything that could be on a person's device: their sessions, grants and tokens, and
/// every API key that depends on them. Their status is unchanged, so they can sign in again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportLostDevice(pub PersonId);

impl Decide for ReportLostDevice {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        let mut person = Person { updated_at: at, ..state.renewed(old) };
        person.revoke_all_access();
        person.offboarded_epoch = person.epoch;
        Ok(Decision::storing(person.chain(), person, PersonEvent::DeviceLost))
    }
}

/// Suspends a person and permanently revokes every API key that depends on them. SCIM cannot lift
/// this suspension.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OffboardPerson(pub PersonId);

impl Decide for OffboardPerson {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let mut person = Arc::clone(find(state, caller, self.0)?);
        let mut facts = Vec::new();
        let suspended = true;
        let by_scim = false;
        facts.extend(set_suspended(state, at, &mut person, suspended, by_scim));

        if person.offboarded_epoch != person.epoch {
            let offboarded_epoch = person.epoch;
            person =
                Arc::new(Person { offboarded_epoch, updated_at: at, ..Person::clone(&person) });
            facts.push(PersonEvent::Offboarded(Arc::clone(&person)).into());
        }
        Ok(Decision::all(person.chain(), facts, person))
    }
}

/// Revokes all of a person's access and erases their data. Only the provider link's MAC is kept, to
/// block them from signing in again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasePerson(pub PersonId);

impl Decide for ErasePerson {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let old = find(state, caller, self.0)?;
        let mut person = Person {
            name: None,
            email: None,
            groups: BTreeSet::new(),
            unknown_groups: None,
            roles: Roles::new(),
            roles_set_by: BTreeMap::new(),
            status: PersonStatus::Erased,
            is_suspended_by_scim: false,
            is_matched_by_email: Since::default(),
            last_sign_in_at: None,
            updated_at: at,
            ..Person::clone(old)
        };
        person.revoke_all_access();

        let mut facts = Vec::new();
        if let Some(link) = &mut person.link {
            link.subject = String::new();
            if let Some(user) = state.scim_users.by_secret(&link.mac) {
                facts.push(ScimUserEvent::Forgotten(user.id).into());
            }
        }

        facts.push(PersonEvent::Erased(Arc::new(person)).into());
        Ok(Decision::all(old.chain(), facts, Deleted))
    }
}

/// Removes the record of an erased person. The next sign-in with that account creates a new person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnblockPerson(pub PersonId);

impl Decide for UnblockPerson {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let erased = (caller.tenant()?.org, PersonStatus::Erased);
        let person = state.people.find(erased, self.0).ok_or(Rejection::NotFound(KIND))?;

        let author = caller.holders_of_change(state, at);
        let mut facts: Vec<Fact> = vec![PersonEvent::Unblocked(person.id).into()];
        for provider in state.identity_providers.list(&person.org) {
            // If the person's provider was deleted, any remaining provider may have replaced it, so
            // record the unblocking on all of them.
            if state.provider_of(person).is_none_or(|linked| linked.id == provider.id) {
                facts.push(provider.note_unblocking(&author)?.into());
            }
        }
        Ok(Decision::all(person.chain(), facts, Deleted))
    }
}
