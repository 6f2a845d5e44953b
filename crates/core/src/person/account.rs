//! Resolves a provider account, as described by a verified token, to a person.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Person, PersonEvent, PersonStatus, ProviderLink, UnknownGroups, commands::check_room};
use crate::{
    Decide, Decided, Decision, Fact, Hash, Millis, PersonRejection, Rejection, ResourceKind, State,
    authority::caller::Caller,
    id::{PersonId, ProviderId},
    limits, text,
};

/// Claims from a provider's token, verified by a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub provider: ProviderId,
    /// The provider's revision when the token was verified.
    pub revision: u64,
    /// The value of the provider's subject claim.
    pub subject: String,
    /// See [`ProviderLink::mac`].
    pub mac: Hash,
    pub name: Option<String>,
    pub email: Option<String>,
}

pub(crate) const fn rejected(why: PersonRejection) -> Rejection {
    Rejection::PersonRejected(why)
}

/// Returns the person who had this account at a since-deleted provider. If they were suspended or
/// erased, the account stays blocked.
fn find_former_person<'a>(state: &'a State, mac: &Hash) -> Option<&'a Arc<Person>> {
    let person = state.people.by_secret(mac)?;
    let provider = person.link.as_ref()?.provider;
    (!state.identity_providers.contains(&provider)).then_some(person)
}

/// Returns the event that unlinks the account from the person who had it before. The event must be
/// applied before the new person is created.
pub(crate) fn release(state: &State, account: &Account) -> Option<Fact> {
    let mut person = Person::clone(find_former_person(state, &account.mac)?);
    // Replace the MAC with a placeholder made by repeating the person's id. The placeholder is
    // unique and cannot collide with a real MAC.
    let unused = std::array::from_fn(|index| person.id.0[index % 16]);
    person.link.as_mut()?.mac = unused;
    Some(PersonEvent::Renewed(Arc::new(person)).into())
}

/// Looks up the person for `account`. Returns their stored record, if any, and an up-to-date copy
/// for the caller to modify. If the account is unknown, the copy is a new person with the given
/// `id` and no roles.
///
/// # Errors
///
/// [`Rejection::PersonRejected`] if the person has no access. [`Rejection::Stale`] if a concurrent
/// command created the person under a different id.
pub(crate) fn admit<'a>(
    state: &'a State,
    at: Millis,
    id: PersonId,
    account: &Account,
) -> Result<(Option<&'a Arc<Person>>, Person), Rejection> {
    let Account { provider, revision, subject, mac, name, email } = account;
    let provider = state
        .working_provider(*provider)
        .filter(|provider| provider.revision == *revision)
        .ok_or(rejected(PersonRejection::ProviderChanged))?;
    text::filled("subject", subject, limits::SUBJECT_MAX_BYTES)?;
    text::person(name.as_deref(), email.as_deref())?;

    let existing = state.people.linked(provider.id, mac);
    let former = find_former_person(state, mac);
    match existing.or(former).map(|person| person.status) {
        Some(PersonStatus::Suspended) => return Err(rejected(PersonRejection::Suspended)),
        Some(PersonStatus::Erased) => return Err(rejected(PersonRejection::Erased)),
        Some(PersonStatus::Active) | None => {}
    }
    match existing {
        Some(existing) if existing.id == id => {
            return Ok((Some(existing), state.renewed(existing)));
        }
        Some(_) => return Err(Rejection::Stale),
        None => {}
    }

    if state.people.contains(&id) || former.is_none() && state.people.by_secret(mac).is_some() {
        return Err(Rejection::IdTaken(ResourceKind::Person));
    }
    if state.scim_users.blocks(provider.id, mac) {
        return Err(rejected(PersonRejection::Deprovisioned));
    }
    check_room(state, provider.org)?;

    let link = ProviderLink {
        provider: provider.id,
        subject: subject.clone(),
        mac: *mac,
        revision: *revision,
    };

    let mut readmitted_by = provider.unblocked_by.clone();
    if let Some(former) = former {
        readmitted_by = readmitted_by.and(&former.readmitted_by).bounded()?;
    }

    let person = Person {
        link: Some(link),
        name: name.clone(),
        email: email.clone(),
        unknown_groups: Some(UnknownGroups::NeverSignedIn),
        readmitted_by,
        ..Person::new(id, provider.org, at)
    };
    Ok((None, person))
}

/// Resolves the person named in an assertion (ID-JAG) that an agent presented. An unknown person is
/// created if the provider has a default role.
///
/// The command never changes a person's groups. It usually produces no events, in which case the
/// node need not propose it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmitPerson {
    /// The id of the account's person, or a fresh one.
    pub id: PersonId,
    pub account: Account,
}

impl Decide for AdmitPerson {
    type Reply = Arc<Person>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let org = caller.tenant()?.org;
        let provider = state.identity_providers.find(org, self.account.provider);
        if !provider.is_some_and(|provider| provider.settings.accept_id_jag) {
            return Err(rejected(PersonRejection::ProviderChanged));
        }

        let (old, new) = admit(state, at, self.id, &self.account)?;
        let roles = state.roles_of(&new);
        if roles.is_empty() {
            return Err(rejected(PersonRejection::NoRole));
        }

        Ok(match old {
            Some(old) if old.epoch == new.epoch => Decision::unchanged(Arc::clone(old)),
            Some(_) => Decision::storing(new.chain(), new, PersonEvent::Renewed),
            None => {
                let person = Arc::new(new);
                let created = PersonEvent::Created(Arc::clone(&person), roles).into();
                let facts = release(state, &self.account).into_iter().chain([created]);
                Decision::all(person.chain(), facts, person)
            }
        })
    }
}
