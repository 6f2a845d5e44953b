//! Commands an identity provider uses to manage its SCIM users.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{ScimStatus, ScimUser, ScimUserEvent};
use crate::{
    Decide, Decided, Decision, Fact, Hash, MatchKey, Millis, PersonRejection, Rejection,
    ResourceKind, Roles, Since, State,
    authority::caller::{Caller, check_organization},
    cluster::TrustAnchor,
    id::{PersonId, ProviderId, ScimUserId, Tenant},
    identity_provider::IdentityProvider,
    limits,
    person::{Person, PersonEvent, PersonStatus, UnknownGroups, set_suspended, suspend_by_email},
    reply::Deleted,
    text,
};

const KIND: ResourceKind = ResourceKind::ScimUser;

/// Creates or replaces a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutScimUser {
    pub id: ScimUserId,
    /// The version the new attributes are based on. `None` creates the user.
    pub replaces: Option<u64>,
    pub user_name: String,
    /// From [`crate::spelling::current::user_name_key`].
    pub user_name_key: Since<3, MatchKey>,
    /// The `externalId`, and the provider link MAC for a person with that subject.
    pub external_id: Option<(String, Hash)>,
    pub active: bool,
    /// See [`ScimUser::attributes`].
    pub attributes: String,
    /// See [`EndScimUser::same_email`].
    pub same_email: Since<2, BTreeSet<PersonId>>,
}

impl Decide for PutScimUser {
    type Reply = Arc<ScimUser>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let provider = caller.provider()?;
        if self.active {
            check_organization(state, provider.org)?;
            // A restore can revive a leaked secret, so SCIM may only revoke access until an
            // operator lifts the suspension.
            if state.is_suspended(TrustAnchor::Provider(provider.id)) {
                return Err(Rejection::CallerSuspended);
            }
        }
        self.check_texts()?;

        let old = self.replaced_user(state, caller)?;
        let mut user = self.to_user(at, provider, old);
        // Reject users linked to an erased person, or the provider's next sync would bring back the
        // erased data.
        let person = user.link.and_then(|link| state.people.by_secret(&link));
        if person.is_some_and(|person| person.status == PersonStatus::Erased) {
            return Err(Rejection::PersonRejected(PersonRejection::Erased));
        }

        let mut facts: Vec<Fact> = make_room(state, &user)?.into_iter().collect();
        let mut person = person_of(state, &user);
        if let Some(person) = &mut person
            && old.is_none_or(|old| old.link != user.link)
            && has_left(state, person)
        {
            facts.extend(reset_rehired_person(state, at, person));
        }
        let status_change = person.and_then(|person| sync_status(state, at, &user, person));
        user.has_reactivated |= self.active && status_change.is_some();

        let is_changed = old.is_none_or(|old| **old != user);
        if is_changed {
            user.version = user.version.saturating_add(1);
            user.updated_at = at;
        }
        let user = Arc::new(user);
        if is_changed {
            let event = match old {
                Some(old) => ScimUserEvent::Updated(Arc::clone(&user), Arc::clone(old)),
                None => ScimUserEvent::Created(Arc::clone(&user)),
            };
            facts.push(event.into());
        }
        facts.extend(status_change);
        if !self.active && old.is_none_or(|old| old.status == ScimStatus::Active) {
            facts.extend(suspend_unlinked(state, at, &user, &self.same_email)?);
        }
        facts.extend(update_blocks(state, at, caller, old, &user)?);

        Ok(Decision::all(Tenant::live(provider.org), facts, user))
    }
}

impl PutScimUser {
    /// Returns the user that the command replaces, provided that its version is unchanged.
    fn replaced_user<'a>(
        &self,
        state: &'a State,
        caller: Caller<'_>,
    ) -> Result<Option<&'a Arc<ScimUser>>, Rejection> {
        let Some(version) = self.replaces else {
            if state.scim_users.contains(&self.id) {
                return Err(Rejection::IdTaken(KIND));
            }
            return Ok(None);
        };

        let old = find(state, caller, self.id)?;
        if old.version != version {
            return Err(Rejection::Stale);
        }
        Ok(Some(old))
    }

    /// Builds the new record, keeping the version and timestamps of `old`.
    fn to_user(
        &self,
        at: Millis,
        provider: &IdentityProvider,
        old: Option<&Arc<ScimUser>>,
    ) -> ScimUser {
        let (external_id, link) = self.external_id.clone().unzip();
        // Keep the old link if `externalId` is removed, so that the user can still block that
        // account.
        let link = link.or(old.and_then(|old| old.link));
        // An unchanged name keeps its key, so that a repeated sync changes nothing.
        let user_name_key = match old {
            Some(old) if old.user_name == self.user_name => &old.user_name_key,
            Some(_) | None => &self.user_name_key,
        };

        ScimUser {
            id: self.id,
            org: provider.org,
            provider: provider.id,
            user_name: self.user_name.clone(),
            user_name_key: user_name_key.clone(),
            external_id,
            link,
            has_reactivated: old.is_some_and(|old| old.has_reactivated && old.link == link),
            status: if self.active { ScimStatus::Active } else { ScimStatus::Inactive },
            attributes: self.attributes.clone(),
            version: self.replaces.unwrap_or(0),
            created_at: old.map_or(at, |old| old.created_at),
            updated_at: old.map_or(at, |old| old.updated_at),
        }
    }

    fn check_texts(&self) -> Result<(), Rejection> {
        let max = limits::SUBJECT_MAX_BYTES;
        text::filled("userName", &self.user_name, max)?;
        if let Some((id, _)) = &self.external_id {
            text::filled("externalId", id, max)?;
        }

        let max = limits::SCIM_ATTRIBUTES_MAX_BYTES;
        if self.attributes.len() > max {
            return Err(text::invalid(
                "attributes",
                format!("must be at most {max} bytes in total"),
            ));
        }
        Ok(())
    }
}

/// Returns the events for any sign-in block that is lifted or added when `new` replaces `old`.
fn update_blocks(
    state: &State,
    at: Millis,
    caller: Caller<'_>,
    old: Option<&Arc<ScimUser>>,
    new: &ScimUser,
) -> Result<Vec<Fact>, Rejection> {
    let provider = caller.provider()?;
    let mut facts = Vec::new();

    if new.status == ScimStatus::Active
        && let Some(link) = &new.link
        && state.scim_users.blocks(provider.id, link)
        && state.people.linked(provider.id, link).is_none()
    {
        facts.push(provider.note_unblocking(&caller.holders_of_change(state, at))?.into());
    }

    // When Okta reassigns an email address, it first reactivates the old user and only then sends
    // the new subject. Block the previous subject again.
    if let Some(old) = old
        && let Some(previous) = old.link
        && old.link != new.link
        && (old.status == ScimStatus::Inactive || old.has_reactivated)
    {
        facts.extend(block(state, at, provider, previous)?);
    }
    Ok(facts)
}

fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: ScimUserId,
) -> Result<&'a Arc<ScimUser>, Rejection> {
    state.scim_users.of(caller.provider()?.id, id).ok_or(Rejection::NotFound(KIND))
}

/// Checks that no other user has the same `userName`, `externalId` or link as `user`.
///
/// A link can be taken over if its current owner is deleted, belongs to a deleted provider, or is
/// inactive and being replaced. In that case, this returns the event that removes the current
/// owner.
fn make_room(state: &State, user: &ScimUser) -> Result<Option<Fact>, Rejection> {
    let users = &state.scim_users;
    let replaced = user
        .link
        .and_then(|link| users.linked(user.provider, &link))
        .filter(|old| old.status == ScimStatus::Inactive && !users.contains(&user.id));

    let own_id = replaced.map_or(user.id, |old| old.id);
    if users.namesakes(user).any(|other| other.id != own_id) {
        return Err(Rejection::Exists(KIND));
    }
    if let Some(old) = replaced {
        let removed = ScimUser { link: None, ..build_tombstone(state, old) };
        return Ok(Some(ScimUserEvent::Deleted(Arc::new(removed)).into()));
    }

    match user.link.and_then(|link| users.by_secret(&link)).filter(|other| other.id != user.id) {
        Some(other) if other.provider == user.provider && other.status == ScimStatus::Deleted => {
            Ok(Some(ScimUserEvent::Forgotten(other.id).into()))
        }
        Some(other) if !state.identity_providers.contains(&other.provider) => {
            Ok(Some(ScimUserEvent::Forgotten(other.id).into()))
        }
        Some(_) => Err(Rejection::Exists(KIND)),
        None if users.contains(&user.id) => Ok(None),
        None => check_room(state, user.provider).map(|()| None),
    }
}

fn check_room(state: &State, provider: ProviderId) -> Result<(), Rejection> {
    let max = limits::PEOPLE_PER_ORGANIZATION_MAX;
    if state.scim_users.count_all(provider) >= max {
        let remedy = "Erase people who have left. Deleted users count until then.";
        return Err(Rejection::too_many("SCIM users of this provider", max as u64, remedy));
    }
    Ok(())
}

fn person_of(state: &State, user: &ScimUser) -> Option<Arc<Person>> {
    state.people.linked(user.provider, &user.link?).cloned()
}

/// Returns whether the person is suspended, and their provider has deprovisioned them.
fn has_left(state: &State, person: &Person) -> bool {
    let is_blocked =
        person.link.as_ref().is_some_and(|link| state.scim_users.blocks(link.provider, &link.mac));
    person.status == PersonStatus::Suspended && (person.is_suspended_by_scim || is_blocked)
}

/// Permanently removes a rehired person's old API keys, assigned roles and groups. The suspension
/// only blocked these, so they would otherwise come back when the person is reactivated.
fn reset_rehired_person(state: &State, at: Millis, person: &mut Arc<Person>) -> Vec<Fact> {
    let mut facts = Vec::new();
    if person.offboarded_epoch != person.epoch {
        *person = Arc::new(Person {
            offboarded_epoch: person.epoch,
            updated_at: at,
            ..Person::clone(person)
        });
        facts.push(PersonEvent::Offboarded(Arc::clone(person)).into());
    }

    let unknown_groups = Some(UnknownGroups::NeverSignedIn);
    if !person.roles.is_empty() || person.unknown_groups != unknown_groups {
        *person = Arc::new(Person {
            roles: Roles::new(),
            roles_set_by: BTreeMap::new(),
            groups: BTreeSet::new(),
            unknown_groups,
            updated_at: at,
            ..Person::clone(person)
        });
        facts.push(PersonEvent::updated(state, person).into());
    }
    facts
}

/// Returns the event that syncs the linked person's status with `user`, if needed.
fn sync_linked_person(state: &State, at: Millis, user: &ScimUser) -> Option<Fact> {
    sync_status(state, at, user, person_of(state, user)?)
}

fn sync_status(
    state: &State,
    at: Millis,
    user: &ScimUser,
    mut person: Arc<Person>,
) -> Option<Fact> {
    let set_by = &state.identity_providers.get(&user.provider)?.scim_secret_set_by;
    let knows_secret = set_by.people().any(|holder| holder == person.id);
    let by_scim = true;

    match user.status {
        // Never reactivate someone who knows the SCIM secret. A former administrator could use it
        // to reactivate themselves.
        ScimStatus::Active if knows_secret => None,
        // Without an `externalId`, the request may refer to a new owner of the email address.
        ScimStatus::Active if user.external_id.is_none() => None,
        ScimStatus::Active => {
            // Keep the record of who readmitted the person earlier. Otherwise that record could be
            // cleared by suspending the person and letting the next sync reactivate them.
            let author = set_by.clone().exposed_until(at);
            let holders = person.readmitted_by.clone().and_provenance_of(&author);
            Arc::make_mut(&mut person).readmitted_by = holders.bounded().ok()?;

            let suspended = false;
            set_suspended(state, at, &mut person, suspended, by_scim)
        }
        ScimStatus::Inactive | ScimStatus::Deleted => {
            let suspended = true;
            set_suspended(state, at, &mut person, suspended, by_scim)
        }
    }
}

/// Suspends the people in `same_email` if nothing else connects them and `user`, which has just
/// turned inactive. That is the case if the provider's `externalId` is not its sign-in subject.
fn suspend_unlinked(
    state: &State,
    at: Millis,
    user: &ScimUser,
    same_email: &BTreeSet<PersonId>,
) -> Result<Vec<Fact>, Rejection> {
    let max = limits::SAME_EMAIL_MAX;
    if same_email.len() > max {
        return Err(text::invalid("emails", format!("must match at most {max} people")));
    }
    if person_of(state, user).is_some() {
        return Ok(Vec::new());
    }

    let people = same_email.iter().filter_map(|id| state.people.get(id));
    let unlinked = people.filter(|person| state.lacks_scim_user(user.provider, person));
    Ok(unlinked.map(|person| suspend_by_email(state, at, person, user.id)).collect())
}

impl State {
    /// Whether `person` is an active person of `provider` to whom no SCIM user is linked.
    pub fn lacks_scim_user(&self, provider: ProviderId, person: &Person) -> bool {
        person.status == PersonStatus::Active
            && person.link.as_ref().is_some_and(|link| {
                link.provider == provider && self.scim_users.linked(provider, &link.mac).is_none()
            })
    }
}

/// Deactivates or deletes a user and suspends its person. Never blocked by a quota or a concurrent
/// change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndScimUser {
    pub id: ScimUserId,
    /// Whether to delete the user rather than just deactivate it.
    pub deletes: bool,
    /// The people who have one of the user's email addresses. The node finds them, because that
    /// takes a scan of the organization.
    pub same_email: Since<2, BTreeSet<PersonId>>,
}

impl Decide for EndScimUser {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        let chain = Tenant::live(old.org);
        if !self.deletes && old.status == ScimStatus::Inactive {
            return Ok(Decision::all(chain, sync_linked_person(state, at, old), Deleted));
        }

        let inactive = ScimUser {
            status: ScimStatus::Inactive,
            version: old.version.saturating_add(1),
            updated_at: at,
            ..ScimUser::clone(old)
        };
        let suspension = sync_linked_person(state, at, &inactive);
        let event = if self.deletes {
            ScimUserEvent::Deleted(Arc::new(build_tombstone(state, &inactive)))
        } else {
            ScimUserEvent::Updated(Arc::new(inactive), Arc::clone(old))
        };

        let mut facts: Vec<Fact> = [event.into()].into_iter().chain(suspension).collect();
        // Providers delete a user weeks after deactivating it, when its address may have passed on.
        if old.status == ScimStatus::Active {
            facts.extend(suspend_unlinked(state, at, old, &self.same_email)?);
        }
        Ok(Decision::all(chain, facts, Deleted))
    }
}

/// Deactivates the subject with this link MAC, whether or not a SCIM user exists for it.
///
/// This is the fallback when a request with `active: false` cannot be stored, for example because
/// the cluster was restored from a backup that predates the user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndScimSubject(pub Hash);

impl Decide for EndScimSubject {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let Self(link) = *self;
        let provider = caller.provider()?;

        match state.scim_users.linked(provider.id, &link) {
            Some(user) if user.status == ScimStatus::Deleted => Ok(Decision::unchanged(Deleted)),
            Some(user) => {
                let end = EndScimUser { id: user.id, deletes: false, same_email: Since::default() };
                end.decide(state, at, caller)
            }
            None => {
                let blocked = block(state, at, provider, link)?;
                Ok(Decision::all(Tenant::live(provider.org), blocked, Deleted))
            }
        }
    }
}

/// Locks out a subject that has no SCIM user. If the person exists, they are suspended. Otherwise a
/// tombstone is stored to block their first sign-in.
fn block(
    state: &State,
    at: Millis,
    provider: &IdentityProvider,
    link: Hash,
) -> Result<Option<Fact>, Rejection> {
    if let Some(person) = state.people.linked(provider.id, &link) {
        let suspended = true;
        let by_scim = true;
        return Ok(set_suspended(state, at, &mut Arc::clone(person), suspended, by_scim));
    }
    check_room(state, provider.id)?;

    // The link is a keyed MAC, so a part of it is as unique as a random id.
    let id = ScimUserId(std::array::from_fn(|index| link[index]));
    // Ticks may still be removing the users of a deleted provider with the same issuer.
    let is_link_taken =
        state.scim_users.by_secret(&link).is_some_and(|user| user.provider != provider.id);
    if state.scim_users.contains(&id) || is_link_taken {
        return Err(Rejection::IdTaken(KIND));
    }

    let tombstone = ScimUser {
        id,
        org: provider.org,
        provider: provider.id,
        user_name: String::new(),
        user_name_key: Since::default(),
        external_id: None,
        link: Some(link),
        status: ScimStatus::Deleted,
        has_reactivated: false,
        attributes: String::new(),
        version: 0,
        created_at: at,
        updated_at: at,
    };
    Ok(Some(ScimUserEvent::Blocked(Arc::new(tombstone)).into()))
}

/// Builds the tombstone for a deleted user. If the linked person does not exist yet, the tombstone
/// keeps the link to block their first sign-in. An existing person is blocked by their suspension
/// instead.
fn build_tombstone(state: &State, user: &ScimUser) -> ScimUser {
    ScimUser {
        user_name: String::new(),
        user_name_key: Since::default(),
        external_id: None,
        link: user.link.filter(|link| state.people.linked(user.provider, link).is_none()),
        status: ScimStatus::Deleted,
        attributes: String::new(),
        ..*user
    }
}
