//! Authenticates callers and checks their permissions.
//!
//! Authorization is expressed in types. A handler that takes a [`Caller`] runs only for a valid API
//! key or session with the required permissions. A handler that takes an [`Operator`] runs only for
//! a valid operator key with the admin role.

use std::{fmt::Display, marker::PhantomData, sync::Arc};

use authrai_core::{
    Action, Decide, Gate, Permission, Permissions, ResourceKind, State, Version,
    agent::Agent,
    cluster::ClusterOperation,
    collections::{Found, Span},
    id::{AgentId, Environment, OperatorKeyId, OrgId, Tenant},
    person::Person,
    session::Session,
};
use authrai_node::actors::{Completed, RequestContext};
use authrai_sys::clock;
use axum::{
    extract::FromRequestParts,
    http::{Extensions, HeaderMap, header, request::Parts},
    response::Response,
};
use serde::Serialize;

use super::{
    cookies,
    credential::{Claim, Credential},
    permissions::{Requires, perm},
    principal::{Principal, SignedIn},
};
use crate::{
    app::{App, views::LatestView},
    extract::{idempotency::IdempotencyKey, pagination::List, reply::PathId},
    freshness::{
        catch_up::{find, wait_for_min_index},
        last_known::is_removed,
        serving::unavailable,
    },
    objects::Reader,
    problem::{ApiResult, Code, Problem, error, internal_error},
    request::client::Client,
};

/// A valid API key or session with permissions `P`. `K` is the tenant it acts in, or an operator
/// key ID.
pub struct Caller<P, K = Tenant> {
    /// The node that serves the request.
    pub app: App,
    principal: Principal,
    scope: K,
    context: RequestContext,
    idempotency: Option<IdempotencyKey>,
    permission: PhantomData<P>,
}

/// A caller with a valid operator key that has the admin role.
pub type Operator = Caller<(), OperatorKeyId>;

/// A caller with a valid operator key that has the admin or the backup role.
pub struct BackupOperator(pub Operator);

/// A caller with any valid credential. The route filters its response by the caller's permissions.
pub type AnyCaller = Caller<(), ()>;

// Not generic over the permissions, so that it is not compiled again for each of them.
impl<K> Caller<(), K> {
    /// Admits a caller with the `needed` permissions, waits for the requested log index, and reads
    /// the `Idempotency-Key`. `check` rejects principals that the route does not accept.
    async fn new(
        app: &App,
        parts: &Parts,
        credential: Credential<'_>,
        needed: Permissions,
        check: fn(&Principal) -> ApiResult<K>,
    ) -> ApiResult<Self> {
        let mut principal = Principal::authenticate(app, &credential)?;
        principal.count(app, needed, &parts.extensions)?;
        let scope = check(&principal)?;

        let mut context = principal.context(credential.hash, &parts.extensions);
        if let Some(session) = credential.key_session
            && Gate::KeySessions.is_open(app.views.without_lease().state.version)
        {
            context.credential =
                Some(authrai_core::Credential::KeySession((credential.hash, session)));
        }
        if wait_for_min_index(app, client_to_charge(&context), &parts.headers).await? {
            // The caller may have lost a permission while waiting.
            principal = Principal::authenticate(app, &credential)?;
            check(&principal)?;
        }

        let idempotency =
            IdempotencyKey::read(parts, &idempotency_namespace(&principal), credential.text)?;
        if let Principal::ApiKey(key) = &principal {
            app.key_use.note(key.id, clock::now_ms());
        }
        Ok(Self {
            app: app.clone(),
            principal,
            scope,
            context,
            idempotency,
            permission: PhantomData,
        })
    }

    /// Records that `check` has required the permissions `P`.
    fn permitted<P>(self) -> Caller<P, K> {
        let Self { app, principal, scope, context, idempotency, permission: _ } = self;
        Caller { app, principal, scope, context, idempotency, permission: PhantomData }
    }
}

impl<P, K> Caller<P, K> {
    /// Returns the caller's organization, or [`OrgId::SYSTEM`] for an operator key.
    pub fn org(&self) -> OrgId {
        self.context.org
    }

    /// Returns the [`Reader`] that determines which objects the caller can see.
    pub fn reader(&self) -> Reader {
        self.principal.reader()
    }

    /// Loads the latest view. Views only advance, so it is at least as new as the leased view that
    /// authenticated the caller. `Caller` does not hold on to a view, so a slow request does not
    /// pin old state in memory.
    pub fn view(&self) -> LatestView {
        self.app.views.without_lease()
    }

    /// Returns the cluster's active version.
    pub fn version(&self) -> Version {
        self.view().state.version
    }

    /// Returns the request context with the caller's authority.
    pub fn context(&self) -> RequestContext {
        self.context.clone()
    }

    /// Makes the caller's edits fail unless their object still has `revision`, if one is given.
    #[must_use]
    pub fn at_revision(mut self, revision: Option<u64>) -> Self {
        self.context.revision = revision;
        self
    }

    /// Returns the request context for a command that runs once per `Idempotency-Key`.
    pub fn idempotent_context(&self) -> RequestContext {
        let idempotency = self.idempotency.as_ref().map(IdempotencyKey::request);
        RequestContext { idempotency, ..self.context() }
    }

    /// Proposes a command with the caller's authority.
    pub async fn propose<C>(&self, command: C) -> ApiResult<Completed<C::Reply>>
    where
        C: Decide + Into<Action>,
    {
        Ok(self.app.requests.propose(self.context(), command).await?)
    }

    /// Proposes a command that runs once per `Idempotency-Key`.
    pub async fn propose_once<C>(&self, command: C) -> ApiResult<Completed<C::Reply>>
    where
        C: Decide + Into<Action>,
    {
        Ok(self.app.requests.propose(self.idempotent_context(), command).await?)
    }

    /// Returns the client that this request is charged to in the node's queues.
    pub fn client(&self) -> Client {
        client_to_charge(&self.context)
    }

    /// Returns whether the request revokes or restricts access.
    pub fn is_urgent(&self) -> bool {
        self.context.lane.is_urgent
    }

    /// Returns the caller's key for queues that serve an organization's callers round-robin.
    pub fn queue_key(&self) -> [u8; 16] {
        self.principal.id()
    }

    /// Runs `work` that could hold up a revocation. Fails if `work` panics.
    pub async fn run_urgent<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        let lane = authrai_scheduling::Lane::Urgent { caller: Some(self.queue_key()) };
        self.app.scheduler.run(lane, self.client(), work).await.map_err(|_| internal_error())
    }

    /// Runs `work`, which scans many records. It shares the queue for list pages, unless the
    /// request is urgent.
    pub async fn scan<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        if self.is_urgent() {
            return self.run_urgent(work).await;
        }
        self.app.pages.run(self.org(), work).await
    }

    /// Runs `search` on this node's state, catching up and retrying if it finds nothing.
    pub async fn find<T>(
        &self,
        kind: ResourceKind,
        search: impl Fn(&State) -> Option<T>,
    ) -> ApiResult<T> {
        find(&self.app, client_to_charge(&self.context), || Ok(search(&self.view().state)))
            .await?
            .ok_or_else(|| error::not_found(kind))
    }

    /// Renders the large response that `make` builds from the latest view, in the queue for pages.
    pub async fn render<T: Serialize>(
        &self,
        make: impl FnOnce(&State, &Reader) -> T + Send + 'static,
    ) -> ApiResult<Response> {
        let view = self.view();
        let reader = self.reader();
        self.app.pages.render(self.org(), move || make(&view.state, &reader)).await
    }

    /// Renders the page that `make` builds, adding the display names that the caller may see.
    pub async fn list<T: Serialize>(
        &self,
        make: impl FnOnce(&State) -> List<T> + Send + 'static,
    ) -> ApiResult<Response> {
        self.render(move |state, reader| make(state).named(state, reader)).await
    }

    /// Renders the records that `find` selects for `span`, each as a `T`.
    pub async fn page<T: Serialize + for<'a> From<&'a R>, Id: Display + Send + 'static, R>(
        &self,
        span: Span<Id>,
        find: impl FnOnce(&State) -> Found<Id, Arc<R>> + Send + 'static,
    ) -> ApiResult<Response> {
        self.list(move |state| List::of(&span, find(state), |record| T::from(&record))).await
    }
}

/// Returns the client to charge while a request waits for this node to catch up.
fn client_to_charge(context: &RequestContext) -> Client {
    if context.lane.is_urgent {
        Client::Urgent(context.org)
    } else {
        Client::Organization(context.org)
    }
}

/// Returns the namespace for a principal's `Idempotency-Key`s. A person has a separate namespace in
/// each environment, so a test response is never replayed for a live request, or vice versa.
fn idempotency_namespace(principal: &Principal) -> Vec<u8> {
    match principal {
        Principal::Person(_, environment, _) => {
            [principal.id().as_slice(), environment.as_str().as_bytes()].concat()
        }
        Principal::ApiKey(_) | Principal::Operator(_) => principal.id().into(),
    }
}

impl Operator {
    /// Returns the operator key's ID.
    pub fn id(&self) -> OperatorKeyId {
        self.scope
    }

    /// Audits a cluster operation. The operation must not start if this fails.
    pub async fn record(&self, operation: ClusterOperation) -> ApiResult<()> {
        Ok(self.app.requests.record_operation(self.context(), operation).await?)
    }
}

impl<P> Caller<P> {
    /// Returns the organization and environment that the caller acts in.
    pub fn tenant(&self) -> Tenant {
        self.scope
    }

    /// Returns the key's permissions, or those that the person's roles grant in this environment.
    pub fn permissions(&self) -> Permissions {
        self.principal.permissions()
    }

    /// Requires permissions that depend on the request.
    ///
    /// # Errors
    ///
    /// [`Code::MISSING_PERMISSION`], naming the first permission that the caller lacks.
    pub fn require(&self, needed: impl IntoIterator<Item = Permission>) -> ApiResult<()> {
        for permission in needed {
            if !self.permissions().contains(permission) {
                let requires_all = false;
                return Err(missing_permission(&self.principal, permission, requires_all));
            }
        }
        Ok(())
    }

    /// Returns the `iss` of the tenant's tokens.
    pub fn issuer(&self) -> String {
        self.app.issuer_of(&self.view().state, self.tenant())
    }

    /// Whether the request comes from a browser's session, whether a person's or a key's.
    pub const fn is_in_session(&self) -> bool {
        use authrai_core::Credential::{KeySession, Session};
        matches!(self.context.credential, Some(Session(_) | KeySession(_)))
    }

    /// Returns the caller if it is a person.
    pub fn person(&self) -> Option<&Arc<Person>> {
        self.principal.signed_in().map(|signed_in| &signed_in.person)
    }

    /// Returns the caller's session, if it is a person.
    pub fn session(&self) -> Option<&Arc<Session>> {
        self.principal.signed_in().map(|signed_in| &signed_in.session)
    }

    /// Looks up an agent in the caller's tenant.
    pub async fn find_agent(&self, id: AgentId) -> ApiResult<Arc<Agent>> {
        self.find(AgentId::KIND, |state| {
            state.agents.get(&id).filter(|agent| agent.tenant == self.tenant()).cloned()
        })
        .await
    }

    /// Checks that the caller's organization has room for another unread response. Writes with
    /// large responses call this first. Urgent requests always pass.
    ///
    /// # Errors
    ///
    /// [`Code::LIMIT_REACHED`] if the organization has too many unread responses.
    pub fn check_unread_responses(&self) -> Result<(), Problem> {
        if self.is_urgent() {
            return Ok(());
        }
        self.app.budgets.check_unread_responses(Client::Organization(self.org()))
    }
}

impl<P: Requires> Caller<perm::OrNamed<P>> {
    /// Checks that the caller has the permissions `P`. The extractor admits any person, so the
    /// handler must call this unless the requested record names that person.
    ///
    /// # Errors
    ///
    /// If the caller lacks a permission.
    pub fn check_permitted(&self) -> ApiResult<()> {
        require_permissions::<P>(&self.principal).map(drop)
    }
}

impl Caller<perm::AnyPerson> {
    /// Returns the person and their session.
    ///
    /// # Panics
    ///
    /// Never: the extractor admits only people.
    pub fn signed_in(&self) -> &SignedIn {
        self.principal.signed_in().expect("only a person is admitted")
    }
}

impl<P: Requires> FromRequestParts<App> for Caller<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let credential = credential_of(app, parts)?;
        let needed = P::permissions().collect();
        let caller = Caller::new(app, parts, credential, needed, require_permissions::<P>).await?;
        Ok(caller.permitted())
    }
}

impl FromRequestParts<App> for Operator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let credential = credential_of(app, parts)?;
        Self::new(app, parts, credential, Permissions::all(), require_operator).await
    }
}

impl FromRequestParts<App> for BackupOperator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let credential = credential_of(app, parts)?.for_backup();
        Operator::new(app, parts, credential, Permissions::all(), require_operator).await.map(Self)
    }
}

impl FromRequestParts<App> for AnyCaller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let credential = credential_of(app, parts)?;
        Self::new(app, parts, credential, Permissions::default(), |_| Ok(())).await
    }
}

/// Reads a request's credential. Sessions are accepted only under `/v1/`, and only if the request
/// passes the CSRF check.
fn credential_of<'a>(app: &App, parts: &'a Parts) -> ApiResult<Credential<'a>> {
    if !parts.uri.path().starts_with("/v1/") {
        return Credential::of_key(&parts.headers);
    }

    let credential = Credential::read(app, &parts.headers)?;
    if let Claim::Session(_) = credential.claim {
        cookies::check_proof(&parts.method, &parts.headers)?;
    }
    Ok(credential)
}

fn require_operator(principal: &Principal) -> ApiResult<OperatorKeyId> {
    match principal {
        Principal::Operator(key) => Ok(key.id),
        other => Err(wrong_kind("an operator key (rai_op_…)", kind_of(other))),
    }
}

/// Returns the principal's tenant if it has the permissions `P`.
fn require_permissions<P: Requires>(principal: &Principal) -> ApiResult<Tenant> {
    let is_person = principal.signed_in().is_some();
    if P::TAKES_A_PERSON && !is_person {
        return Err(wrong_kind("a person's session (see /sign-in)", kind_of(principal)));
    }
    if let Principal::Operator(_) = principal {
        return Err(wrong_kind("an API key (rai_pk_…)", kind_of(principal)));
    }

    let held = principal.permissions();
    let is_exempt = P::ADMITS_ANY_PERSON && is_person;
    if !is_exempt && let Some(missing) = P::permissions().find(|needed| !held.contains(*needed)) {
        let requires_all =
            P::permissions().collect::<Permissions>() == Permissions::administrative();
        return Err(missing_permission(principal, missing, requires_all));
    }

    let tenant = principal.tenant();
    let reads_people =
        !is_person && P::permissions().any(|needed| needed == Permission::PeopleRead);
    let requires_live =
        P::TAKES_LIVE || reads_people || P::permissions().any(Permission::requires_live_key);
    if requires_live && tenant.environment == Environment::Test {
        return Err(if is_person {
            wrong_kind("AuthRAI-Environment: live", "the test environment")
        } else {
            wrong_kind("a live API key (rai_pk_live_…)", "a test key")
        });
    }
    Ok(tenant)
}

/// Returns the principal if `headers` carry a valid credential. Does not count toward rate limits.
fn principal_in(app: &App, headers: &HeaderMap) -> Option<Principal> {
    if !headers.contains_key(header::AUTHORIZATION) && !headers.contains_key(header::COOKIE) {
        return None;
    }
    Principal::authenticate(app, &Credential::read(app, headers).ok()?).ok()
}

/// Identifies the client on a route that needs no credential, or before authentication.
pub fn client_of(app: &App, headers: &HeaderMap, extensions: &Extensions) -> Client {
    match principal_in(app, headers) {
        Some(principal) => principal.client(),
        None => Client::anonymous(extensions),
    }
}

/// Returns the key or person ID if `headers` carry a valid credential.
pub fn caller_id(app: &App, headers: &HeaderMap) -> Option<[u8; 16]> {
    principal_in(app, headers).map(|principal| principal.id())
}

/// Authenticates the caller without checking permissions.
///
/// # Errors
///
/// If the credential is missing or invalid.
pub fn identify(app: &App, parts: &Parts) -> ApiResult<Principal> {
    let principal = Principal::authenticate(app, &credential_of(app, parts)?)?;
    principal.count(app, Permissions::default(), &parts.extensions)?;
    Ok(principal)
}

/// Authenticates the caller again and returns their current read access. Returns `None` if the
/// credential is no longer valid or lacks the permissions `P`. Operator keys need no permissions.
pub fn still_permitted<P: Requires>(app: &App, headers: &HeaderMap) -> Option<Reader> {
    let principal = principal_in(app, headers)?;
    require_unless_operator::<P>(&principal).is_ok().then(|| principal.reader())
}

/// Rechecks permissions during a slow upload or long download. Unlike [`still_permitted`], this
/// needs no lease, so a download survives a leader change.
///
/// # Errors
///
/// If this node knows that the credential is no longer valid, or that a person has lost the
/// permission.
pub fn recheck_permitted<P: Requires>(app: &App, headers: &HeaderMap) -> ApiResult<()> {
    require_unless_operator::<P>(&last_known(app, &Credential::read(app, headers)?)?)
}

/// Rechecks the key of a [`BackupOperator`].
///
/// # Errors
///
/// If this node knows that the key is no longer valid.
pub fn recheck_backup(app: &App, headers: &HeaderMap) -> ApiResult<()> {
    last_known(app, &Credential::read(app, headers)?.for_backup()).map(drop)
}

/// Checks an operator key against local state without a lease, then applies its rate limit.
pub fn admit_known_operator(app: &App, parts: &Parts) -> ApiResult<Principal> {
    if app.handle.reasons_not_ready().iter().any(is_removed) {
        return Err(unavailable(app));
    }

    match last_known(app, &Credential::of_key(&parts.headers)?) {
        Ok(operator @ Principal::Operator(_)) => {
            operator.count(app, Permissions::default(), &parts.extensions)?;
            Ok(operator)
        }
        Ok(Principal::ApiKey(_) | Principal::Person(..)) | Err(_) => Err(unavailable(app)),
    }
}

/// Authenticates without a lease. There is no cluster time then, and passing 0 makes `look_up` check
/// expiry against the state's own clock.
fn last_known(app: &App, credential: &Credential<'_>) -> ApiResult<Principal> {
    Principal::look_up(&app.views.without_lease().state, 0, credential)
}

fn require_unless_operator<P: Requires>(principal: &Principal) -> ApiResult<()> {
    match principal {
        Principal::Operator(_) => Ok(()),
        other => require_permissions::<P>(other).map(drop),
    }
}

const fn kind_of(principal: &Principal) -> &'static str {
    match principal {
        Principal::ApiKey(_) => "an API key",
        Principal::Person(..) => "a person's session",
        Principal::Operator(_) => "an operator key",
    }
}

fn wrong_kind(expected: &str, actual: &str) -> Problem {
    Code::WRONG_KIND_OF_KEY
        .problem(format!("This operation requires {expected}, but you used {actual}."))
}

fn missing_permission(
    principal: &Principal,
    permission: Permission,
    requires_all: bool,
) -> Problem {
    let permission = permission.as_str();
    Code::MISSING_PERMISSION.problem(match (principal.signed_in(), requires_all) {
        (None, false) => {
            format!("This key does not have the permission {permission}. Use a key that has it.")
        }
        (None, true) => format!(
            "This operation requires all permissions except billing:*, and this key lacks \
             {permission}. Use a live key that has them (an operator can create one), or sign in \
             as an administrator."
        ),
        (Some(_), false) => format!(
            "Your roles do not give you the permission {permission} in the {} environment. Ask an \
             administrator for a role that does.",
            principal.tenant().environment.as_str()
        ),
        (Some(_), true) => "This operation requires the admin role. Ask an administrator.".into(),
    })
}
