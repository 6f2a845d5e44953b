//! API key commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Gate, Hash, Millis, Party, Permissions, Rejection, ResourceKind,
    State, Version,
    api_key::{ApiKey, ApiKeyEvent, PreviousSecret},
    audited::{marked, set},
    authority::{caller::Caller, secret_holders::outlives},
    id::{ApiKeyId, Environment, OrgId, Tenant},
    limits,
    reply::Deleted,
    rfc3339,
    session::Session,
    text,
};

const KIND: ResourceKind = ResourceKind::ApiKey;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateApiKey {
    pub id: ApiKeyId,
    /// The owning organization. An API key can only create keys in its own organization.
    pub org: OrgId,
    /// The environment the key can access.
    pub environment: Environment,
    /// 1 to 100 characters.
    pub name: String,
    /// The new key's permissions. If the caller is an API key, the caller must hold all of them.
    pub permissions: Permissions,
    /// SHA-256 of the secret.
    pub secret_hash: Hash,
    /// The secret's last four characters.
    pub last_four: String,
    /// When the key expires.
    pub expires_at: Option<Millis>,
}

impl Decide for CreateApiKey {
    type Reply = Arc<ApiKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        if !caller.sees(self.org) {
            return Err(Rejection::NotFound(ResourceKind::Organization));
        }
        state.organizations.open(self.org)?;
        text::name("name", &self.name)?;
        text::last_four(&self.last_four)?;

        let holders = caller.holders_of_new_secret(state, at).bounded()?;
        let inherited = holders.expires_at;
        let expires_at = self.expires_at.or(inherited);
        if let Some(key) = state.api_keys.get(&self.id) {
            return Decision::repeated(key, self.has_created(key, expires_at), KIND);
        }

        self.check_creator(state, caller)?;
        if let Some(limit) = inherited {
            self.check_expiry(at, limit)?;
        }
        check_new_secret(state, &self.secret_hash)?;
        if let Some(end) = self.expires_at
            && !(at.saturating_add(1)..=rfc3339::LAST_MS).contains(&end)
        {
            let message = "must be in the future and before the year 10000";
            return Err(text::invalid("expires_at", message));
        }

        let mut max = limits::API_KEYS_PER_ORGANIZATION_MAX;
        if matches!(caller, Caller::Operator) {
            max += limits::API_KEYS_OPERATOR_RESERVE;
        }
        let used = state.api_keys.count_of(self.org);
        Rejection::check_room(used, max, "API keys in this organization")?;

        let key = ApiKey {
            id: self.id,
            tenant: Tenant { org: self.org, environment: self.environment },
            name: self.name.clone(),
            permissions: self.permissions,
            secret_hash: self.secret_hash,
            last_four: self.last_four.clone(),
            previous: None,
            enabled: true,
            created_at: at,
            expires_at,
            last_used_at: None,
            created_by: caller.party(),
            is_adopted: false,
            creators: holders.clone(),
            secret_set_by: holders,
            sponsors: caller.session().map_or_default(Session::key_sponsors),
            ended_sessions: Default::default(),
            edits: Default::default(),
        };
        Ok(Decision::storing(Tenant::live(self.org), key, ApiKeyEvent::Created))
    }
}

impl CreateApiKey {
    /// Whether this command created `key`, judging by the secret and all immutable fields.
    fn has_created(&self, key: &ApiKey, expires_at: Option<Millis>) -> bool {
        key.tenant == (Tenant { org: self.org, environment: self.environment })
            && key.permissions == self.permissions
            && key.expires_at == expires_at
            && key.secret_hash == self.secret_hash
    }

    /// Checks that the caller may create a key with these permissions in this environment.
    fn check_creator(&self, state: &State, caller: Caller<'_>) -> Result<(), Rejection> {
        check_grant(caller, self.permissions)?;

        let is_test_caller =
            caller.tenant().is_ok_and(|tenant| tenant.environment == Environment::Test);
        if is_test_caller && self.environment != Environment::Test {
            return Err(Rejection::forbidden(
                "a test key can only create test keys; use a live key to create this one",
            ));
        }

        if let Some(creator) = caller.api_key() {
            check_depth(state, creator)?;
        }
        Ok(())
    }

    /// Ensures that the new key expires by `limit`, the expiry inherited from its creator.
    fn check_expiry(&self, at: Millis, limit: Millis) -> Result<(), Rejection> {
        let time = rfc3339::seconds(limit / 1000);
        if limit <= at {
            return Err(Rejection::forbidden(format!(
                "your access came from an API key that expired at {time}, and a new key cannot \
                 outlive it. An administrator whose access does not expire must undo and redo what \
                 that key did: assign your role, reactivate you, or enable your identity provider"
            )));
        }

        if self.expires_at.is_some_and(|requested| requested > limit) {
            let reason = format!(
                "must be no later than the expiry of the key that your access comes from, {time}"
            );
            return Err(text::invalid("expires_at", reason));
        }
        Ok(())
    }
}

fn check_depth(state: &State, creator: &ApiKey) -> Result<(), Rejection> {
    if state.api_keys.can_create(creator.id) {
        return Ok(());
    }

    let max = limits::API_KEY_GENERATIONS_MAX;
    Err(Rejection::forbidden(format!(
        "this key is at the end of a chain of {max} keys, each created by the previous one, which \
         is the limit; use a key higher up the chain"
    )))
}

/// Rejects granting permissions the caller does not hold.
fn check_grant(caller: Caller<'_>, granted: Permissions) -> Result<(), Rejection> {
    if caller.holds(granted) {
        return Ok(());
    }
    if granted.gains_new_permissions() && caller.holds(granted.in_version(Version::FIRST).collect())
    {
        return Err(Rejection::forbidden(
            "`*` includes the permissions of later releases, which your API key does not. List \
             the permissions, or use a key that was created with `*`",
        ));
    }
    Err(Rejection::forbidden("an API key cannot grant permissions that it does not hold"))
}

/// Rejects updating or deleting a key that has permissions the caller lacks, unless the caller is
/// an administrator.
fn check_control(caller: Caller<'_>, key: &ApiKey) -> Result<(), Rejection> {
    if caller.holds(key.permissions) || caller.is_administrator() {
        return Ok(());
    }
    Err(Rejection::forbidden("an API key cannot modify a key that has permissions it lacks"))
}

fn check_new_secret(state: &State, hash: &Hash) -> Result<(), Rejection> {
    if state.api_keys.by_secret(hash).is_some() || state.retired_secrets.contains(hash) {
        return Err(Rejection::IdTaken(KIND));
    }
    Ok(())
}

fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: ApiKeyId,
) -> Result<&'a Arc<ApiKey>, Rejection> {
    let key = state.api_keys.get(&id).ok_or(Rejection::NotFound(KIND))?;
    if caller.tenant().is_ok_and(|tenant| !key.is_seen_from(tenant)) {
        return Err(Rejection::NotFound(KIND));
    }
    Ok(key)
}

/// Renames, enables or disables an API key. `None` leaves a field unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateApiKey {
    pub id: ApiKeyId,
    pub name: Option<String>,
    /// Whether the key is enabled.
    pub enabled: Option<bool>,
}

impl UpdateApiKey {
    /// Whether the command only disables the key.
    pub(crate) fn only_disables(&self) -> bool {
        *self == Self { id: self.id, name: None, enabled: Some(false) }
    }
}

impl Decide for UpdateApiKey {
    type Reply = Arc<ApiKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        check_control(caller, old)?;
        if let Some(name) = &self.name {
            text::name("name", name)?;
        }

        let mut new = ApiKey::clone(old);
        let mut changed = Vec::new();
        set(&mut new.name, &self.name, "name", &mut changed);
        set(&mut new.enabled, &self.enabled, "enabled", &mut changed);
        if changed.is_empty() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        if new.enabled && !old.enabled {
            check_grant(caller, new.permissions)?;
            if outlives(state.api_keys.expiry(old), caller.secret_holders(state).expires_at) {
                return Err(Rejection::forbidden(
                    "your access comes from an API key that expires before this one, so you cannot \
                     enable it. Ask an administrator whose access does not expire",
                ));
            }
            new.secret_set_by = caller.holders_of_revived(state, at, new.secret_set_by)?;
        }

        new.edits = old.edits.next_with_status(state.version, new.enabled);
        Ok(Decision::storing(Tenant::live(new.tenant.org), new, |key| {
            ApiKeyEvent::Updated(key, Arc::clone(old), changed)
        }))
    }
}

/// Gives an API key a new secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateApiKey {
    pub id: ApiKeyId,
    /// SHA-256 of the new secret.
    pub secret_hash: Hash,
    /// The new secret's last four characters.
    pub last_four: String,
    /// Grace period in seconds during which the old secret still works. 0 revokes it immediately.
    pub grace_s: u64,
}

impl Decide for RotateApiKey {
    type Reply = Arc<ApiKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        if old.secret_hash == self.secret_hash {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        text::last_four(&self.last_four)?;
        text::grace(self.grace_s)?;
        check_takeover(state, caller, old)?;
        if outlives(state.api_keys.expiry(old), caller.secret_holders(state).expires_at) {
            return Err(Rejection::forbidden(
                "your access comes from an API key that expires before this one, so you cannot \
                 receive its secret. Disable the key, or have an administrator whose access does not \
                 expire rotate it",
            ));
        }
        check_new_secret(state, &self.secret_hash)?;

        let previous = (self.grace_s > 0).then(|| PreviousSecret {
            hash: old.secret_hash,
            works_until: at.saturating_add(self.grace_s * 1000),
        });
        let mut holders = caller.holders_of_new_secret(state, at);
        if previous.is_some() {
            holders = holders.and(&old.secret_set_by);
        }

        let key = ApiKey {
            secret_hash: self.secret_hash,
            last_four: self.last_four.clone(),
            secret_set_by: holders.bounded()?,
            previous,
            ..ApiKey::clone(old)
        };
        Ok(Decision::storing(Tenant::live(key.tenant.org), key, |key| {
            ApiKeyEvent::Rotated(key, old.secret_hash, at)
        }))
    }
}

/// Checks that the caller may rotate `key`.
///
/// An API key may rotate only itself and its descendants. Rotation returns the new secret, so a
/// caller that rotated an unrelated key would keep access after its own key was revoked.
///
/// A person may rotate the keys that depend on them. An administrator key may also rotate adopted
/// keys, which depend on no one, if it holds their permissions. A human administrator may rotate any
/// key.
fn check_takeover(state: &State, caller: Caller<'_>, key: &ApiKey) -> Result<(), Rejection> {
    let is_own = match caller.party() {
        Some(Party::ApiKey(id)) => id == key.id || state.api_keys.descends_from(key.id, id),
        Some(Party::Person(id)) => {
            let owns = state.api_keys.owner(key.id) == Some(id) && caller.holds(key.permissions);
            owns || caller.is_administrator()
        }
        None => true,
    };
    if is_own {
        return Ok(());
    }

    if key.is_adopted && caller.is_administrator() {
        if !Gate::RotationWithinPermissions.is_open(state.version) || caller.holds(key.permissions)
        {
            return Ok(());
        }
        return Err(Rejection::forbidden(
            "the new secret would have permissions that your API key lacks, such as those of later \
             releases in `*`. Sign in as an administrator, or use a key that has them",
        ));
    }

    Err(Rejection::forbidden(
        "an API key can rotate only itself and its descendants (keys it created, directly or \
         indirectly). Nothing was changed. Rotate the key using its own secret, or delete it and \
         create a new one",
    ))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteApiKey(pub ApiKeyId);

impl Decide for DeleteApiKey {
    type Reply = Deleted;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let key = find(state, caller, self.0)?;
        check_control(caller, key)?;
        let event = ApiKeyEvent::Deleted(Arc::clone(key), at);
        Ok(Decision::one(Tenant::live(key.tenant.org), event, Deleted))
    }
}

/// Transfers a key from a person to the organization, so that the key keeps working after the
/// person leaves. If the key inherited its expiry, that expiry is extended to when the caller's own
/// access ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptApiKey(pub ApiKeyId);

impl Decide for AdoptApiKey {
    type Reply = Arc<ApiKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        let adopter = caller.holders_of_change(state, at);
        let owner = state.api_keys.owner(old.id);
        let works = state.key_works(old, at);

        // Only an inherited expiry is extended, and only if the adopter's access lasts longer than
        // the key does.
        let extends = old.expires_at == old.creators.expires_at
            && outlives(adopter.expires_at, old.expires_at);
        if old.is_adopted && !extends {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        if old.expires_at.is_some_and(|end| end <= at) {
            return Err(Rejection::forbidden("this key has expired; create a new key"));
        }
        if owner.is_none() && !(extends && works) {
            return Err(Rejection::forbidden(
                "this key does not depend on a person, and is not an active key with an inherited \
                 expiry that you could extend, so there is nothing to adopt",
            ));
        }
        // If a key could adopt its descendants, a thief could use a stolen key to create keys that
        // keep working after the stolen one is deleted.
        if let Some(caller_key) = caller.api_key()
            && (caller_key.id == old.id || state.api_keys.descends_from(old.id, caller_key.id))
        {
            return Err(Rejection::forbidden(
                "an API key cannot adopt itself or its descendants; sign in as an administrator, \
                 or use another key",
            ));
        }
        if state.is_key_revoked(old) {
            return Err(Rejection::forbidden(
                "this key was revoked when a person it depends on was offboarded, was erased or lost a device; create a new key",
            ));
        }

        let access_ends_at = if works { state.holders_of_key(old).expires_at } else { Some(at) };
        if outlives(old.expires_at, access_ends_at) && outlives(old.expires_at, adopter.expires_at)
        {
            return Err(Rejection::forbidden(
                "this key is inactive or was revived by an expiring key, and adopting it would give it \
                 access that outlasts your own. Ask an administrator whose access does not expire",
            ));
        }

        // Adoption detaches the key from its sponsors and ancestors. Copy the provenance that they
        // share with the adopter, so that adopting a key cannot hide it from containment.
        let sponsors = state.provenance_of_sponsors(old).with_only_sources_of(&adopter);
        let mut holders = old.secret_set_by.clone().and_provenance_of(&sponsors);
        let revivers = state.provenance_of_ancestors(old).with_only_sources_of(&adopter);
        holders = holders.and_provenance_of(&revivers);
        if extends || !works {
            holders = holders.and_provenance_of(&adopter);
        }

        let mut key =
            ApiKey { is_adopted: true, secret_set_by: holders.bounded()?, ..ApiKey::clone(old) };
        if extends {
            key.expires_at = adopter.expires_at;
            key.creators.expires_at = adopter.expires_at;
        }

        let changed = marked(&[("adopted", !old.is_adopted), ("expires_at", extends)]);
        Ok(Decision::storing(Tenant::live(key.tenant.org), key, |key| {
            ApiKeyEvent::Updated(key, Arc::clone(old), changed)
        }))
    }
}

/// Records when API keys were last used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TouchApiKeys(pub Vec<(ApiKeyId, Millis)>);

impl Decide for TouchApiKeys {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let Self(uses) = self;
        let facts = uses.iter().filter_map(|&(id, used_at)| {
            let used_at = used_at.min(at);
            let is_newer = state.api_keys.get(&id)?.last_used_at < Some(used_at);
            is_newer.then(|| ApiKeyEvent::Used(id, used_at).into())
        });
        Ok(Decision::all(Tenant::SYSTEM, facts, ()))
    }
}
