//! Authority: an API key or operator key, and its permissions.
//!
//! Authority is a type. A handler with a [`Caller`] runs only for a valid API key that has the
//! permissions, and one with an [`Operator`] only for a valid operator key. Both look the key up in
//! a [`crate::api::freshness::views::Serving`] view, as a verification does with a token. This module must not know
//! the work of a handler.

use std::{fmt::Display, marker::PhantomData, sync::Arc};

use authrai_core::{
    Action, Actor, Decide, Hash, Permission, ResourceKind, State,
    agent::Agent,
    api_key::ApiKey,
    cluster::ClusterOperation,
    collections::{Found, Span},
    id::{AgentId, Environment, OrgId, Tenant},
    operator_key::OperatorKey,
    organization::OrganizationStatus,
    verify::View,
};
use axum::{
    extract::FromRequestParts,
    http::{Extensions, HeaderMap, header, request::Parts},
    response::Response,
};
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::{
    client::Client,
    idempotency::IdempotencyKey,
    notes::Notes,
    pagination::List,
    reply::{Answer, PathId},
};
use crate::{
    actors::{Completed, Lane, RequestContext},
    api::{
        admission::{
            caller_rate::{self, Rated},
            purpose::Purpose,
        },
        app::App,
        freshness::{
            catch_up::{find, wait_for_min_index},
            serving::{serve, unavailable},
        },
        layers::request_id::RequestId,
        problem::{Code, Problem, error},
        wire::session::Identity,
    },
    secrets::{self, KeyKind},
    sys::clock,
};

/// A permission as a type, or a pair of them.
pub trait Requires: Send + Sync + 'static {
    /// Returns the permissions that an API key needs, all of them.
    fn permissions() -> impl Iterator<Item = Permission>;
}

impl<A: Requires, B: Requires> Requires for (A, B) {
    fn permissions() -> impl Iterator<Item = Permission> {
        A::permissions().chain(B::permissions())
    }
}

macro_rules! permissions {
    ($($name:ident),+ $(,)?) => {
        /// The permissions as types, for [`Caller`].
        pub mod perm {
            use authrai_core::Permission;

use crate::api::extract::auth::Requires;
            $(
                #[doc = concat!("See [`Permission::", stringify!($name), "`].")]
                pub enum $name {}

                impl Requires for $name {
                    fn permissions() -> impl Iterator<Item = Permission> {
                        std::iter::once(Permission::$name)
                    }
                }
            )+
        }
    };
}

permissions! {
    AgentsRead, AgentsWrite, TokensIssue, TokensRead, TokensRevoke, ApiKeysRead, ApiKeysWrite,
    AuditRead, PoliciesRead, PoliciesWrite, ApprovalsRead, ApprovalsWrite,
    DomainsRead, DomainsWrite,
    BillingRead, BillingWrite,
    WebhooksRead, WebhooksWrite,
    ResourcesRead, ResourcesWrite, TrustedIssuersRead, TrustedIssuersWrite,
}

/// The caller of a route, with a valid API key that has permission `P`, or both of a pair.
pub struct Caller<P, K = ApiKey> {
    /// The node that serves the request.
    pub app: App,
    pub key: Arc<K>,
    context: RequestContext,
    idempotency: Option<IdempotencyKey>,
    permission: PhantomData<P>,
}

/// The caller of a route for operators, with a valid operator key.
pub type Operator = Caller<(), OperatorKey>;

impl<P, K> Caller<P, K> {
    /// Waits for the log index that the request names, and reads its `Idempotency-Key`.
    async fn new(
        app: &App,
        parts: &Parts,
        credential: &Credential<'_>,
        key: Arc<K>,
        actor: Actor,
        org: OrgId,
        key_id: &[u8; 16],
    ) -> Result<Self, Problem> {
        let mut context = RequestContext::new(actor, org, RequestId::of(&parts.extensions));
        context.lane = Lane {
            is_agent: false,
            is_test: credential.kind == KeyKind::ApiTest,
            is_urgent: Purpose::of(&parts.extensions) == Purpose::Urgent,
        };
        if wait_for_min_index(app, waiter(&context), &parts.headers).await? {
            // The key can have been revoked during the wait.
            authenticate(app, credential)?;
        }
        let secret = authrai_core::Credential::ApiKeySecret(credential.hash);
        let secret = (credential.kind != KeyKind::Operator).then_some(secret);
        Ok(Self {
            app: app.clone(),
            key,
            context: RequestContext { credential: secret, ..context },
            idempotency: IdempotencyKey::read(parts, key_id, credential.text)?,
            permission: PhantomData,
        })
    }

    /// Returns the organisation of the key; [`OrgId::SYSTEM`] for an operator key.
    pub fn org(&self) -> OrgId {
        self.context.org
    }

    /// Returns the request context with the caller's authority.
    pub fn context(&self) -> RequestContext {
        self.context.clone()
    }

    /// Does the same for a command that is applied once for each `Idempotency-Key`.
    pub fn idempotent_context(&self) -> RequestContext {
        let idempotency = self.idempotency.as_ref().map(IdempotencyKey::request);
        RequestContext { idempotency, ..self.context() }
    }

    /// Proposes a command with the caller's authority.
    pub async fn propose<C>(&self, command: C) -> Answer<Completed<C::Reply>>
    where
        C: Decide + Into<Action>,
    {
        Ok(self.app.requests.propose(self.context(), command).await?)
    }

    /// Proposes a command that is applied once for each `Idempotency-Key`.
    pub async fn propose_once<C>(&self, command: C) -> Answer<Completed<C::Reply>>
    where
        C: Decide + Into<Action>,
    {
        Ok(self.app.requests.propose(self.idempotent_context(), command).await?)
    }

    /// Returns the result of `search` in the state of this node, which catches up if there is none.
    pub async fn find<T>(
        &self,
        kind: ResourceKind,
        search: impl Fn(&State) -> Option<T>,
    ) -> Answer<T> {
        let search = || Ok(search(&self.app.views.without_lease().state));
        let found = find(&self.app, waiter(&self.context), search).await?;
        found.ok_or_else(|| error::not_found(kind))
    }

    /// Renders the page that `make` selects from the state of this node.
    pub async fn list<T: Serialize>(
        &self,
        make: impl FnOnce(&State) -> List<T> + Send + 'static,
    ) -> Answer<Response> {
        let view = self.app.views.without_lease();
        self.app.pages.render(self.org(), move || make(&view.state)).await
    }

    /// Does the same for the records that `find` selects for `span`, each shown as a `T`.
    pub async fn page<T: Serialize + for<'a> From<&'a R>, Id: Display + Send + 'static, R>(
        &self,
        span: Span<Id>,
        find: impl FnOnce(&State) -> Found<Id, Arc<R>> + Send + 'static,
    ) -> Answer<Response> {
        self.list(move |state| List::of(&span, find(state), |record| T::from(&record))).await
    }
}

/// Returns the client whose share a request uses while it waits for this node to catch up.
fn waiter(context: &RequestContext) -> Client {
    if context.lane.is_urgent {
        Client::Urgent(context.org)
    } else {
        Client::Organization(context.org)
    }
}

impl Operator {
    /// Records an operation on the cluster, which must not start if this fails.
    pub async fn record(&self, operation: ClusterOperation) -> Answer<()> {
        Ok(self.app.requests.record_operation(self.context(), operation).await?)
    }
}

impl<P> Caller<P> {
    /// Returns the organisation and environment that the key belongs to.
    pub fn tenant(&self) -> Tenant {
        self.key.tenant
    }

    /// Returns the agent of the caller's tenant with this id.
    pub async fn find_agent(&self, id: AgentId) -> Answer<Arc<Agent>> {
        self.find(AgentId::KIND, |state| {
            state.agents.get(&id).filter(|agent| agent.tenant == self.tenant()).cloned()
        })
        .await
    }

    /// Checks that this node can hold another unread answer for the caller's organisation. A write
    /// with a large answer calls this first. An urgent request always passes.
    ///
    /// # Errors
    ///
    /// [`Code::LIMIT_REACHED`] if the organisation does not read its answers.
    pub fn check_unread_answers(&self) -> Result<(), Problem> {
        match self.context.lane.is_urgent {
            true => Ok(()),
            false => self.app.budgets.check_unread_answers(Client::Organization(self.org())),
        }
    }
}

impl<P: Requires> FromRequestParts<App> for Caller<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let credential = Credential::read(&parts.headers)?;
        let permits = |key: &ApiKey| P::permissions().all(|it| key.permissions.contains(it));
        let ValidKey::ApiKey(key) = admit(app, &credential, &parts.extensions, permits)? else {
            return Err(wrong_kind("an API key (rai_pk_…)", "an operator key"));
        };
        if let Some(missing) = P::permissions().find(|needed| !key.permissions.contains(*needed)) {
            return Err(lacks(missing));
        }
        let takes_live = P::permissions().any(Permission::takes_a_live_key);
        if takes_live && key.tenant.environment == Environment::Test {
            return Err(wrong_kind("a live API key (rai_pk_live_…)", "a test key"));
        }
        let (id, org) = (key.id, key.tenant.org);
        let caller = Self::new(app, parts, &credential, key, Actor::ApiKey(id), org, &id.0).await?;
        app.key_use.note(id, clock::now_ms());
        Ok(caller)
    }
}

impl FromRequestParts<App> for Operator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let credential = Credential::read(&parts.headers)?;
        let ValidKey::Operator(key) = admit(app, &credential, &parts.extensions, |_| false)? else {
            return Err(wrong_kind("an operator key (rai_op_…)", "an API key"));
        };
        let id = key.id;
        let actor = Actor::Operator(id);
        Self::new(app, parts, &credential, key, actor, OrgId::SYSTEM, &id.0).await
    }
}

/// Returns the client of a request to a route that takes no key, or whose key is not checked yet.
pub fn client_of(app: &App, headers: &HeaderMap, extensions: &Extensions) -> Client {
    let has_key = headers.contains_key(header::AUTHORIZATION);
    let credential = has_key.then(|| Credential::read(headers).ok()).flatten();
    let key = credential.and_then(|credential| authenticate(app, &credential).ok());
    key.map_or_else(|| Client::anonymous(extensions), |key| key.client())
}

/// Returns the id of the key in `headers`, if it is valid. Does not count as a request.
pub fn key_id(app: &App, headers: &HeaderMap) -> Option<[u8; 16]> {
    Some(match authenticate(app, &Credential::read(headers).ok()?).ok()? {
        ValidKey::ApiKey(key) => key.id.0,
        ValidKey::Operator(key) => key.id.0,
    })
}

/// Returns the key in `headers`, whatever it permits.
///
/// # Errors
///
/// If the key is missing or not valid.
pub fn identify(
    app: &App,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Identity, Problem> {
    Ok(match admit(app, &Credential::read(headers)?, extensions, |_| true)? {
        ValidKey::ApiKey(key) => {
            let view = app.views.without_lease();
            let organization = view.state.organizations.get(&key.tenant.org);
            let name = organization.map_or_else(String::new, |it| it.name.clone());
            let issuer = app.root.issuer(&view.state, key.tenant, &app.issuer);
            Identity::of_api_key(&key, name, issuer)
        }
        ValidKey::Operator(key) => Identity::of_operator_key(&key),
    })
}

/// Whether the key in `headers` is valid and has permission `P`, or is an operator key. Does not
/// count as a request.
pub fn is_still_permitted<P: Requires>(app: &App, headers: &HeaderMap) -> bool {
    let key = Credential::read(headers).and_then(|credential| authenticate(app, &credential));
    key.is_ok_and(|key| match key {
        ValidKey::ApiKey(key) => P::permissions().all(|needed| key.permissions.contains(needed)),
        ValidKey::Operator(_) => true,
    })
}

/// Checks the key in `headers` again, for a request with a slow body or a long answer. Needs no
/// lease, unlike [`is_still_permitted`], so that a long download survives a change of leader.
///
/// # Errors
///
/// If this node knows that the key is no longer valid.
pub fn recheck(app: &App, headers: &HeaderMap) -> Result<(), Problem> {
    look_up(&app.views.without_lease(), 0, &Credential::read(headers)?).map(drop)
}

/// Checks, without a lease, that this node knows the operator key of a request, then its rate limit.
pub fn admit_known_operator(app: &App, parts: &Parts) -> Result<(), Problem> {
    match look_up(&app.views.without_lease(), 0, &Credential::read(&parts.headers)?) {
        Ok(ValidKey::Operator(key)) => {
            caller_rate::count(app, Rated::Operator(&key), true, &parts.extensions)
        }
        Ok(ValidKey::ApiKey(_)) | Err(_) => Err(unavailable(app)),
    }
}

/// The key in the `Authorization` header, with a correct checksum. Nothing is known of its
/// validity.
struct Credential<'a> {
    kind: KeyKind,
    hash: Hash,
    text: &'a str,
}

impl<'a> Credential<'a> {
    fn read(headers: &'a HeaderMap) -> Result<Self, Problem> {
        let mut values = headers.get_all(header::AUTHORIZATION).iter();
        let value = values.next().ok_or_else(missing)?;
        if values.next().is_some() {
            return Err(invalid("There is more than one Authorization header. Send one."));
        }
        let (scheme, text) = value
            .to_str()
            .ok()
            .and_then(|value| value.trim().split_once(' '))
            .ok_or_else(missing)?;
        if !scheme.eq_ignore_ascii_case("bearer") {
            return Err(missing());
        }
        let text = text.trim();
        if authrai_token::Prefix::split(text).is_some() {
            return Err(invalid(
                "This is an agent's token, not an API key. POST /v1/tokens/verify checks tokens; \
                 to call this API, send an API key (rai_pk_…).",
            ));
        }
        // The checksum detects a truncated or mistyped key without a lookup.
        let (kind, _) = secrets::parse(text)
            .map_err(|why| invalid(format!("This is not a complete key: {why}.")))?;
        match kind {
            KeyKind::AgentLive | KeyKind::AgentTest => Err(invalid(
                "This is an agent's secret key, with which the agent signs token requests. To call \
                 this API, send an API key (rai_pk_…).",
            )),
            KeyKind::ApiLive | KeyKind::ApiTest | KeyKind::Operator => {
                Ok(Self { kind, hash: Sha256::digest(text).into(), text })
            }
        }
    }
}

#[derive(Debug)]
enum ValidKey {
    ApiKey(Arc<ApiKey>),
    Operator(Arc<OperatorKey>),
}

impl ValidKey {
    fn client(&self) -> Client {
        Client::Organization(match self {
            Self::ApiKey(key) => key.tenant.org,
            Self::Operator(_) => OrgId::SYSTEM,
        })
    }
}

/// Checks the key, then its rate limit. `permits` says whether an API key can make the request.
fn admit(
    app: &App,
    credential: &Credential<'_>,
    extensions: &Extensions,
    permits: impl Fn(&ApiKey) -> bool,
) -> Result<ValidKey, Problem> {
    let key = authenticate(app, credential)?;
    let _ = Notes::of(extensions).client.set(key.client());
    let (caller, is_permitted) = match &key {
        ValidKey::ApiKey(key) => (Rated::ApiKey(key), permits(key)),
        ValidKey::Operator(key) => (Rated::Operator(key), true),
    };
    if Purpose::of(extensions) != Purpose::Introspection {
        caller_rate::count(app, caller, is_permitted, extensions)?;
    }
    Ok(key)
}

/// Returns the valid key, from a view with a lease.
fn authenticate(app: &App, credential: &Credential<'_>) -> Result<ValidKey, Problem> {
    let serving = serve(app)?;
    look_up(serving.view(), serving.now().latest_ms, credential)
}

/// Returns the key of `view` that matches the credential and has not expired at `now_ms`.
fn look_up(view: &View, now_ms: u64, credential: &Credential<'_>) -> Result<ValidKey, Problem> {
    let state = &view.state;
    let key = if credential.kind == KeyKind::Operator {
        state.operator_keys.by_secret(&credential.hash).cloned().map(ValidKey::Operator)
    } else {
        let at = now_ms.max(state.clock);
        state.api_keys.authenticate(&credential.hash, at).cloned().map(ValidKey::ApiKey)
    };
    let status = |key: &ApiKey| state.organizations.status(key.tenant.org);
    match key {
        Some(ValidKey::ApiKey(key)) if status(&key) == OrganizationStatus::Suspended => {
            Err(error::organization_suspended())
        }
        Some(ValidKey::ApiKey(key)) if state.api_keys.is_suspended(key.id) => {
            Err(error::api_key_suspended())
        }
        Some(ValidKey::ApiKey(key)) if status(&key) == OrganizationStatus::Deleted => {
            Err(unknown())
        }
        Some(key) => Ok(key),
        None => Err(unknown()),
    }
}

fn unknown() -> Problem {
    invalid(
        "This key is not valid: it never existed here, it has expired, it was deleted, disabled or \
         rotated, or its organisation was deleted.",
    )
}

fn missing() -> Problem {
    Code::MISSING_API_KEY.problem(
        "Send the header Authorization: Bearer <key>, with an API key (rai_pk_…) or, on the \
         routes for operators, an operator key (rai_op_…).",
    )
}

fn invalid(detail: impl Into<std::borrow::Cow<'static, str>>) -> Problem {
    let challenge = Some("Bearer realm=\"authrai\", error=\"invalid_token\"");
    Problem { challenge, ..Code::INVALID_API_KEY.problem(detail) }
}

fn wrong_kind(wanted: &str, got: &str) -> Problem {
    Code::WRONG_KIND_OF_KEY.problem(format!("This route takes {wanted}; this is {got}."))
}

fn lacks(permission: Permission) -> Problem {
    let permission = permission.as_str();
    Code::MISSING_PERMISSION.problem(format!(
        "This key does not have the permission {permission}. Use a key that has it."
    ))
}
