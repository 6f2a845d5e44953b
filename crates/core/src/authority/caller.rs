//! Identifies and authorizes a command's caller.
//!
//! The API authenticated the caller against an older state, so the core checks again and rejects
//! the command if the key or session has since stopped working.

use core::net::IpAddr;

use super::credential::Credential;
use crate::{
    Millis, Permission, Permissions, Rejection, ShortText, State,
    agent::{Agent, AgentStatus},
    api_key::ApiKey,
    authority::secret_holders::Party,
    codec::stored_enum,
    fields::Fields,
    id::{
        AgentId, ApiKeyId, Environment, OperatorKeyId, OrgId, PersonId, ProviderId, SessionId,
        Tenant,
    },
    identity_provider::IdentityProvider,
    operator_key::OperatorRole,
    organization::OrganizationStatus,
    session::Session,
};

stored_enum! {
    /// Who submitted a command.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Actor {
        /// A tenant's service, using an API key.
        1 => ApiKey(ApiKeyId),
        2 => Operator(OperatorKeyId),
        /// A node acting on its own.
        3 => Node(u64),
        /// Initial cluster setup, before any keys exist.
        4 => Setup,
        /// An authenticated agent, or the client of one of its grants.
        5 => Agent(AgentId),
        /// A person who is signed in or signing in.
        6 => Person(PersonId),
        /// An identity provider that calls SCIM.
        7 => Provider(ProviderId),
    }
}

impl Actor {
    /// The actor types that appear in the audit log.
    pub const TYPES: [&'static str; 7] =
        ["api_key", "operator_key", "node", "setup", "agent", "person", "identity_provider"];

    /// Returns the audit log representation: `{"address":…,"id":…,"type":…}`.
    pub fn to_json(&self, address: Option<IpAddr>) -> Vec<u8> {
        let [api_key, operator_key, node, setup, agent, person, provider] = Self::TYPES;
        let kind = match self {
            Self::ApiKey(_) => api_key,
            Self::Operator(_) => operator_key,
            Self::Node(_) => node,
            Self::Setup => setup,
            Self::Agent(_) => agent,
            Self::Person(_) => person,
            Self::Provider(_) => provider,
        };

        let mut json = Fields::new();
        json.set_some("address", address);
        json.set_text("id", self.id());
        json.set("type", kind);
        json.into_json()
    }

    /// Returns the `id` that the audit log shows.
    pub(crate) fn id(&self) -> ShortText {
        match self {
            Self::ApiKey(id) => id.text(),
            Self::Operator(id) => id.text(),
            Self::Node(id) => ShortText::of([id.to_string().as_bytes()]),
            Self::Setup => ShortText::of([b"setup"]),
            Self::Agent(id) => id.text(),
            Self::Person(id) => id.text(),
            Self::Provider(id) => id.text(),
        }
    }
}

/// Whether a caller's response can be replayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    ShownOnce,
    /// The request has an `Idempotency-Key`.
    Replayable,
}

/// An actor that is authorized to run the command.
#[derive(Debug, Clone, Copy)]
pub enum Caller<'a> {
    ApiKey(&'a ApiKey, Response),
    /// A signed-in person, with the request's environment and the permissions their roles grant
    /// there.
    Person(&'a Session, Environment, Permissions, Response),
    /// A person whose command carries proof of their identity.
    SigningIn(PersonId),
    Provider(&'a IdentityProvider),
    Agent(&'a Agent),
    Operator,
    /// An operator key with the backup role.
    BackupOperator,
    Node(u64),
    Setup,
}

impl<'a> Caller<'a> {
    /// Returns the tenant the caller acts for.
    pub(crate) fn tenant(self) -> Result<Tenant, Rejection> {
        match self {
            Self::ApiKey(key, _) => Ok(key.tenant),
            Self::Person(session, environment, ..) => Ok(Tenant { org: session.org, environment }),
            Self::Provider(provider) => Ok(Tenant::live(provider.org)),
            Self::Agent(agent) => Ok(agent.tenant),
            Self::SigningIn(_)
            | Self::Operator
            | Self::BackupOperator
            | Self::Node(_)
            | Self::Setup => Err(Rejection::forbidden("this requires an API key")),
        }
    }

    /// Rejects an agent acting for a different agent.
    pub(crate) fn check_acts_for(self, agent: AgentId) -> Result<(), Rejection> {
        if self.agent().is_some_and(|caller| caller != agent) {
            return Err(Rejection::forbidden("an agent can do this only for itself"));
        }
        Ok(())
    }

    /// Returns the caller's id if it is an agent.
    pub(crate) fn agent(self) -> Option<AgentId> {
        if let Self::Agent(agent) = self { Some(agent.id) } else { None }
    }

    /// Returns the caller's API key, if it has one.
    pub(crate) fn api_key(self) -> Option<&'a ApiKey> {
        if let Self::ApiKey(key, _) = self { Some(key) } else { None }
    }

    /// Returns the caller's session, if it is a person.
    pub(crate) fn session(self) -> Option<&'a Session> {
        if let Self::Person(session, ..) = self { Some(session) } else { None }
    }

    /// Returns the id of the person signing in.
    pub(crate) fn signing_in(self) -> Result<PersonId, Rejection> {
        if let Self::SigningIn(id) = self { Ok(id) } else { Err(Rejection::CallerUnknown) }
    }

    /// Returns the provider that calls SCIM.
    pub(crate) fn provider(self) -> Result<&'a IdentityProvider, Rejection> {
        if let Self::Provider(provider) = self {
            Ok(provider)
        } else {
            Err(Rejection::CallerUnknown)
        }
    }

    /// Returns the caller if it is an API key or a person.
    pub(crate) fn party(self) -> Option<Party> {
        if let Some(key) = self.api_key() {
            return Some(Party::ApiKey(key.id));
        }
        self.session().map(|session| Party::Person(session.person))
    }

    /// Notes that the response is stored for retries.
    pub(crate) fn allow_replay(&mut self) {
        if let Self::ApiKey(.., response) | Self::Person(.., response) = self {
            *response = Response::Replayable;
        }
    }

    /// Returns whether the caller can read the response again, including its secret.
    pub(crate) fn can_replay(self) -> bool {
        matches!(
            self,
            Self::ApiKey(.., Response::Replayable) | Self::Person(.., Response::Replayable)
        )
    }

    /// Returns whether the caller has these permissions.
    pub(crate) fn holds(self, permissions: Permissions) -> bool {
        match self {
            Self::ApiKey(key, _) => key.permissions.covers(permissions),
            Self::Person(_, _, held, _) => held.covers(permissions),
            Self::Agent(_) | Self::SigningIn(_) | Self::Provider(_) | Self::BackupOperator => false,
            Self::Operator | Self::Node(_) | Self::Setup => true,
        }
    }

    /// Returns whether the caller has this permission.
    pub(crate) fn has(self, permission: Permission) -> bool {
        self.holds([permission].into_iter().collect())
    }

    /// Requires a permission.
    pub(crate) fn check_has(self, permission: Permission) -> Result<(), Rejection> {
        if self.has(permission) {
            return Ok(());
        }
        Err(Rejection::forbidden(format!("this requires the {} permission", permission.as_str())))
    }

    /// Returns whether the caller has [`Permissions::administrative`] in the live environment.
    pub(crate) fn is_administrator(self) -> bool {
        self.holds(Permissions::administrative()) && !self.is_in_test_environment()
    }

    fn is_in_test_environment(self) -> bool {
        self.tenant().is_ok_and(|tenant| tenant.environment == Environment::Test)
    }

    /// Requires `agents:write`. Call this when the new value of `field` lets another party act as
    /// an agent or use its tokens, since that amounts to giving the agent a new credential.
    pub(crate) fn check_can_vouch_for_agents(self, field: &str) -> Result<(), Rejection> {
        if self.has(Permission::AgentsWrite) {
            return Ok(());
        }
        Err(Rejection::forbidden(format!(
            "this value of {field} lets others act for agents, so it also requires the \
             agents:write permission"
        )))
    }

    /// Whether the caller may refer to resources of `org`.
    pub(crate) fn sees(self, org: OrgId) -> bool {
        self.tenant().map_or(true, |tenant| tenant.org == org)
    }
}

/// The callers allowed to run a command.
pub(crate) type Callers = &'static [Allowed];

/// A kind of caller allowed to run a command. A signed-in person counts as a key with their roles'
/// permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowed {
    /// Any API key. The command does its own authorization.
    AnyKey,
    /// An API key with this permission.
    Key(Permission),
    /// An API key with both permissions.
    KeyWithBoth(Permission, Permission),
    /// A live API key with this permission.
    LiveKey(Permission),
    /// A live API key with [`Permissions::administrative`].
    KeyWithAll,
    /// Any signed-in person. The command does its own authorization.
    Person,
    /// A person without a session.
    SigningIn,
    /// An identity provider, using its SCIM secret.
    Provider,
    /// An agent acting for itself.
    Agent,
    /// An operator key with the admin role.
    Operator,
    /// An operator key with the backup role.
    BackupOperator,
    Node,
    Setup,
}

impl Allowed {
    /// Returns the permissions a key needs, and whether it must be a live key.
    fn needs(self) -> Option<(Permissions, bool)> {
        match self {
            Self::AnyKey => Some((Permissions::default(), false)),
            Self::Key(needed) => Some(([needed].into_iter().collect(), needed.requires_live_key())),
            Self::KeyWithBoth(first, second) => {
                Some(([first, second].into_iter().collect(), first.requires_live_key()))
            }
            Self::LiveKey(needed) => Some(([needed].into_iter().collect(), true)),
            Self::KeyWithAll => Some((Permissions::administrative(), true)),
            Self::Person
            | Self::SigningIn
            | Self::Provider
            | Self::Agent
            | Self::Operator
            | Self::BackupOperator
            | Self::Node
            | Self::Setup => None,
        }
    }
}

/// Authorizes `actor` against `callers` at `at`, and checks that its session or SCIM secret is
/// still valid.
///
/// # Errors
///
/// [`Rejection::CallerUnknown`] if the key or session is invalid,
/// [`Rejection::OrganizationSuspended`] if the organization is suspended,
/// [`Rejection::CallerSuspended`] if an operator must first lift the caller's suspension, and
/// [`Rejection::Forbidden`] if the caller lacks permission.
pub(crate) fn admit<'a>(
    state: &'a State,
    at: Millis,
    actor: Actor,
    credential: Option<&Credential>,
    callers: Callers,
) -> Result<Caller<'a>, Rejection> {
    let unknown = Rejection::CallerUnknown;
    let (kind, caller, name) = match (actor, credential) {
        (Actor::ApiKey(id), _) => {
            return permit(admit_api_key(state, at, id)?, callers, "an API key");
        }
        (Actor::Person(id), Some(Credential::Session((session, environment)))) => {
            let caller = admit_person(state, at, id, *session, *environment)?;
            let is_for_all = callers.contains(&Allowed::Person);
            return if is_for_all { Ok(caller) } else { permit(caller, callers, "a person") };
        }
        (Actor::Person(id), _) => {
            (Allowed::SigningIn, Caller::SigningIn(id), "a person without a session")
        }
        (Actor::Provider(id), _) => {
            (Allowed::Provider, admit_provider(state, id, credential)?, "a provider")
        }
        (Actor::Agent(id), _) => {
            let agent = state
                .agents
                .get(&id)
                .filter(|agent| agent.status != AgentStatus::Revoked)
                .ok_or(unknown)?;
            check_organization(state, agent.tenant.org)?;
            (Allowed::Agent, Caller::Agent(agent), "an agent")
        }
        (Actor::Operator(id), _) => match state.operator_keys.get(&id).ok_or(unknown)?.role {
            OperatorRole::Admin => (Allowed::Operator, Caller::Operator, "an operator key"),
            OperatorRole::Backup => {
                (Allowed::BackupOperator, Caller::BackupOperator, "a backup key")
            }
        },
        (Actor::Node(id), _) => (Allowed::Node, Caller::Node(id), "a node"),
        (Actor::Setup, _) => (Allowed::Setup, Caller::Setup, "setup"),
    };

    if callers.contains(&kind) { Ok(caller) } else { Err(reject_caller(name)) }
}

fn reject_caller(caller: &str) -> Rejection {
    Rejection::forbidden(format!("{caller} cannot do this"))
}

/// Rejects callers from a suspended or deleted organization.
pub(crate) fn check_organization(state: &State, org: OrgId) -> Result<(), Rejection> {
    match state.organizations.status(org) {
        OrganizationStatus::Active => Ok(()),
        OrganizationStatus::Suspended => Err(Rejection::OrganizationSuspended),
        OrganizationStatus::Deleted => Err(Rejection::CallerUnknown),
    }
}

fn admit_api_key(state: &State, at: Millis, id: ApiKeyId) -> Result<Caller<'_>, Rejection> {
    let key = state
        .api_keys
        .get(&id)
        .filter(|key| state.key_works(key, at))
        .ok_or(Rejection::CallerUnknown)?;

    check_organization(state, key.tenant.org)?;
    if state.api_keys.is_suspended(id) {
        return Err(Rejection::CallerSuspended);
    }
    Ok(Caller::ApiKey(key, Response::ShownOnce))
}

fn admit_person(
    state: &State,
    at: Millis,
    id: PersonId,
    session: SessionId,
    environment: Environment,
) -> Result<Caller<'_>, Rejection> {
    let session = state.sessions.find(id, session).ok_or(Rejection::CallerUnknown)?;
    let person = state.person_of(session, at).ok_or(Rejection::CallerUnknown)?;
    check_organization(state, person.org)?;

    let permissions = state.permissions_of(person, environment);
    Ok(Caller::Person(session, environment, permissions, Response::ShownOnce))
}

/// Admits a provider even if it or its organization is suspended, so that it can still deprovision
/// users.
fn admit_provider<'a>(
    state: &'a State,
    id: ProviderId,
    credential: Option<&Credential>,
) -> Result<Caller<'a>, Rejection> {
    let provider = state.identity_providers.get(&id).ok_or(Rejection::CallerUnknown)?;
    let secret_hash = provider.scim_secret_hash.ok_or(Rejection::CallerUnknown)?;
    if credential != Some(&Credential::ScimSecret(secret_hash)) {
        return Err(Rejection::CallerUnknown);
    }

    if state.organizations.status(provider.org) == OrganizationStatus::Deleted {
        return Err(Rejection::CallerUnknown);
    }
    Ok(Caller::Provider(provider))
}

/// Checks an API key's or person's permissions and environment.
pub(crate) fn permit<'a>(
    caller: Caller<'a>,
    callers: Callers,
    name: &str,
) -> Result<Caller<'a>, Rejection> {
    let needs = callers.iter().find_map(|allowed| allowed.needs());
    let (needed, requires_live_key) = needs.ok_or_else(|| reject_caller(name))?;

    if !caller.holds(needed) {
        needed.iter().try_for_each(|permission| caller.check_has(permission))?;
    }
    if requires_live_key && caller.is_in_test_environment() {
        return Err(Rejection::forbidden(
            "this affects the whole organization, so it requires a live key",
        ));
    }
    Ok(caller)
}
