//! Routes that undo what a leaked API key did, and the steps that they share with offboarding.

use authrai_core::{
    Millis, Party, State,
    api_key::DeleteApiKey,
    id::{ApiKeyId, Tenant},
};
use authrai_http::{
    app::App,
    auth::{Caller, perm},
    extract::{Id, Json, OptionalBody, PathId, Query, Reply, WriteResult},
    freshness::{catch_up::catch_up, serving::now_ms},
    problem::{ApiResult, Code, Problem, error::not_found},
    request::client::Client,
    schema,
};
use authrai_node::actors::{CommandError, Completed};
use authrai_wire::footprint::{
    Footprint,
    reports::{ContainApiKey, Containment, LeakedSince, RevokedAccess},
    suspensions::{Contained, Suspensions},
};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::audit::name_of_deleted_key;

/// How far a client's clock may be ahead.
const CLOCK_SKEW_MS: Millis = 60_000;

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(preview, contain_key))
}

/// Preview containing a leaked key
///
/// Lists what the key created or may know, in both environments, and counts what containing it would
/// suspend. Changes nothing. It also works for a deleted key, and shows what is left to rotate.
#[utoipa::path(
    get, path = "/v1/api-keys/{id}/contain", tag = "API Keys", operation_id = "previewContainment",
    params(("id" = schema::ApiKeyId, Path, description = "The key's ID."), LeakedSince),
    responses((status = 200, description = "The preview.", body = Containment)),
    security(("api_key" = ["api_keys:write"])),
)]
async fn preview(
    caller: Caller<(perm::ApiKeysWrite, perm::Live)>,
    Query(LeakedSince { since }): Query<LeakedSince>,
    Id(id): Id<ApiKeyId>,
) -> ApiResult<Json<Containment>> {
    let (name, scope) = (name_of(&caller, id).await?, Scope::of_key(&caller, id, since)?);
    let report = scope.inspect(&caller, move |now| Containment {
        id: schema::ApiKeyId(id.to_string()),
        name,
        revokes: RevokedAccess::of(now),
        secrets_seen: now.secrets_seen(),
        contains: Contained::default().and(&Suspensions::of(now)),
    });
    report.await.map(Json)
}

/// Contain a leaked key
///
/// Deletes the key, and suspends everything through which a thief could keep access, in both
/// environments. It follows every credential that derives from the key, even through deleted objects. It
/// revokes the tokens that those requested or approved, and cancels their unused approvals. It pauses such
/// agents, disables such keys, trusted issuers, identity providers and webhooks, removes such workload
/// identities, SCIM secrets and roles, and suspends reactivated people again. Once you have the response,
/// no node accepts any of them.
/// If more than 10,000 tokens are affected, their agents lose all of their tokens and grants.
///
/// It does not undo other changes, such as to policies: find those with `GET /v1/audit?actor=`. You can
/// repeat the request, even after the key is deleted.
///
/// Fails with 403 `forbidden` if your own access came from the key.
#[utoipa::path(
    post, path = "/v1/api-keys/{id}/contain", tag = "API Keys", operation_id = "containApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's ID.")),
    request_body = Option<ContainApiKey>,
    responses((status = 200, description = "The key was contained.", body = Containment)),
    security(("api_key" = ["*"])),
)]
async fn contain_key(
    caller: Caller<perm::All>,
    Id(id): Id<ApiKeyId>,
    OptionalBody(ContainApiKey { since }): OptionalBody<ContainApiKey>,
) -> WriteResult<Containment> {
    let (name, scope) = (name_of(&caller, id).await?, Scope::of_key(&caller, id, since)?);
    scope.check_independent(&caller)?;
    let before = caller.view();
    match caller.app.requests.propose(caller.context(), DeleteApiKey(id)).await {
        Ok(_) | Err(CommandError::Refused(authrai_core::Rejection::NotFound(_))) => {}
        Err(error) => return Err(error.into()),
    }
    let Completed { index, value: contains, replayed } = scope.contain(&caller).await?;
    let report = scope.inspect(&caller, move |after| Containment {
        id: schema::ApiKeyId(id.to_string()),
        name,
        revokes: RevokedAccess::of(Footprint { state: &before.state, ..after }),
        secrets_seen: after.secrets_seen(),
        contains,
    });
    Ok(Reply::ok(Completed { index, value: report.await?, replayed }))
}

/// Returns the name of one of the organization's keys, even a deleted one.
async fn name_of<P>(caller: &Caller<P>, id: ApiKeyId) -> ApiResult<String> {
    catch_up(&caller.app, Client::Urgent(caller.org())).await?;
    let find = |state: &State| {
        state.api_keys.get(&id).filter(|it| it.tenant.org == caller.org()).map(|it| it.name.clone())
    };
    if let Some(name) = find(&caller.view().state) {
        return Ok(name);
    }
    let name =
        name_of_deleted_key(&caller.app.audit.urgent(), Tenant::live(caller.org()), id).await?;
    if let Some(name) = name {
        return Ok(name);
    }

    // The event may have been pruned, and a key that was revoked with its creator has none.
    let scope = Scope { party: Party::ApiKey(id), since: 0 };
    let name = scope.inspect(caller, move |now| now.has_traces().then(|| id.to_string())).await?;
    name.ok_or_else(|| not_found(ApiKeyId::KIND))
}

/// Whose footprint to find, and from when.
#[derive(Clone, Copy)]
pub(super) struct Scope {
    pub(super) party: Party,
    pub(super) since: Millis,
}

impl Scope {
    fn of_key<P>(caller: &Caller<P>, id: ApiKeyId, since: Option<Millis>) -> ApiResult<Self> {
        let now = now_ms(&caller.app, &caller.view().state);
        if since > Some(now + CLOCK_SKEW_MS) {
            return Err(Problem::invalid_field(
                "since",
                "is in the future, which would spare everything",
            ));
        }
        Ok(Self { party: Party::ApiKey(id), since: since.unwrap_or(0).min(now) })
    }

    /// Builds a report on the current footprint, off the serving threads.
    pub(super) async fn inspect<P, T: Send + 'static>(
        self,
        caller: &Caller<P>,
        report: impl FnOnce(Footprint<'_>) -> T + Send + 'static,
    ) -> ApiResult<T> {
        let (Self { party, since }, view, org) = (self, caller.view(), caller.org());
        let at = now_ms(&caller.app, &view.state);
        let work = move || report(Footprint { state: &view.state, org, party, since, at });
        caller.app.cpu_pool.run_urgent(caller.queue_key(), work).await
    }

    /// Rejects a caller who could be the thief, and who would lose access halfway.
    pub(super) fn check_independent<P>(self, caller: &Caller<P>) -> ApiResult<()> {
        let Self { party, since } = self;
        let view = caller.view();
        let footprint =
            Footprint { state: &view.state, org: caller.org(), party, since, at: view.state.clock };

        let is_cut_off = match caller.reader().party {
            Some(Party::ApiKey(id)) => {
                view.state.api_keys.get(&id).is_some_and(|key| footprint.cuts_off_key(key))
            }
            Some(Party::Person(_)) | None => {
                caller.session().is_some_and(|session| footprint.cuts_off_session(session))
            }
        };
        if !is_cut_off {
            return Ok(());
        }

        Err(Code::FORBIDDEN.problem(format!(
            "You would lose access yourself, because your key, sign-in link, role or identity provider came \
             from {party}. No changes were made. Use an unrelated administrator, or have an operator create a \
             key: `authrai org create-key ORG --name responder --environment live --permissions '*'`."
        )))
    }

    /// Suspends the footprint. The party itself must already be cut off.
    ///
    /// A credential can be used between being found and being suspended, so this repeats until it
    /// finds none. The first entry quarantines every key and person that could make more.
    pub(super) async fn contain<P>(self, caller: &Caller<P>) -> ApiResult<Completed<Contained>> {
        let (agents, mut contained) = (caller.app.requests.agents(), Contained::default());
        loop {
            let found = self.inspect(caller, Suspensions::of).await?;
            contained = contained.and(&found);
            let (parts, last) = found.commands();
            for part in parts {
                agents.change(caller.context(), part).await?;
            }
            let completed = agents.change(caller.context(), last).await?;
            if !found.has_credentials {
                return Ok(completed.map(|()| contained));
            }
        }
    }
}
