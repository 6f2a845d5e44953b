//! The route at which a gateway exchanges its caller's token for that person's upstream token.

use std::{sync::Arc, time::Duration};

use authrai_api_base::{
    admission::purpose::Purpose,
    app::App,
    auth::gateway::Gateway,
    caller_rate::{self, RatedCaller},
    extract::{Json, Reply},
    freshness::{catch_up::catch_up, serving::now_ms},
    problem::{ApiResult, Code, Problem, internal_error},
    request::client::Client,
};
use authrai_api_types::upstream_token::{UpstreamToken, UpstreamTokenRequest};
use authrai_core::{
    Millis,
    grant::Grant,
    protected_resource::ProtectedResource,
    token::TokenFingerprint,
    upstream::{ClaimRefresh, NextStep, ReleaseRequest, ReleaseUpstreamToken},
};
use authrai_node::actors::CommandError;
use axum::{extract::State, http::Extensions};
use tokio::time::{sleep, timeout};

use crate::{
    endpoint::{Endpoint, Forwarding, Retry, Routes, Urgency, routes},
    limits::{REFRESH_POLL_MS, REFRESH_WAIT_MAX_S},
    upstreams::{
        account::{self, Credentials},
        refresh::Refresh,
    },
};

pub(crate) fn router() -> Routes {
    Routes::new()
        // A learner must not see upstream tokens.
        .route(
            routes!(release),
            Endpoint::write(Urgency::Ordinary, Retry::Safe)
                .with_purpose(Purpose::Call)
                .with_forwarding(Forwarding::Never),
        )
}

/// Release an upstream token
///
/// Gives a resource's gateway the upstream token of the person who is calling, after refreshing it
/// if necessary. Each release is an audit event. The gateway must still have every call decided.
///
/// Fails with 409 `upstream_mismatch` if `upstream_url` is not the resource's; with 403
/// `account_disconnected` if the token is invalid or its grant has ended; with 403
/// `account_not_connected` if the token does not come directly from a grant for this resource; and
/// with 503 `upstream_unavailable` if the refresh failed. Learners return 503 `voter_required`.
#[utoipa::path(
    post, path = "/v1/upstream-tokens", tag = "Calls", operation_id = "releaseUpstreamToken",
    request_body = UpstreamTokenRequest,
    responses((status = 200, description = "The upstream token.", body = UpstreamToken)),
    security(("gateway_secret" = [])),
)]
async fn release(
    State(app): State<App>,
    gateway: Gateway,
    extensions: Extensions,
    Json(body): Json<UpstreamTokenRequest>,
) -> ApiResult<Reply<UpstreamToken>> {
    let tenant = gateway.tenant;
    let request = ReleaseRequest {
        secret_hash: gateway.secret_hash,
        token: TokenFingerprint::of(&body.token),
        upstream_url: body.upstream_url,
    };
    let exchange =
        Exchange { app: &app, gateway, request, rejected_generation: body.rejected_generation };

    // The token or the rejected generation may come from a node that is ahead of this one.
    catch_up(&app, Client::Calls(tenant.org)).await?;
    let status = exchange.status()?;
    let caller = RatedCaller::ToolCaller(status.grant.person.0, tenant);
    let is_permitted = true;
    caller_rate::count(&app, caller, is_permitted, &extensions)?;

    if status.step != NextStep::Release {
        let _permit = app.upstreams.admit_waiter(tenant.org)?;
        let refreshed = Box::pin(exchange.wait_for_refresh(status.generation));
        timeout(Duration::from_secs(REFRESH_WAIT_MAX_S), refreshed).await.map_err(|_| {
            Code::UPSTREAM_UNAVAILABLE
                .problem("The upstream token is still being refreshed. Retry shortly.")
        })??;
    }

    let command = ReleaseUpstreamToken(exchange.request);
    let released = app.requests.propose(exchange.gateway.context, command).await?;
    Ok(Reply::ok(released.try_map(|grant| token_of(&app, &status.resource, &grant))?))
}

fn token_of(app: &App, resource: &ProtectedResource, grant: &Grant) -> ApiResult<UpstreamToken> {
    let credentials: Credentials = account::open(app, resource, grant)?;
    let account = grant.account.as_ref().ok_or_else(internal_error)?;
    let now = now_ms(app, &app.views.without_lease().state);

    Ok(UpstreamToken {
        access_token: credentials.access_token,
        generation: account.generation,
        refresh_in_ms: account.refresh_at.map(|at| at.saturating_sub(now)),
    })
}

/// An authenticated gateway's request.
struct Exchange<'a> {
    app: &'a App,
    gateway: Gateway,
    request: ReleaseRequest,
    rejected_generation: Option<u64>,
}

/// An account's status in this node's view. The status alone does not authorize releasing the
/// upstream token: that requires a command in the log.
struct AccountStatus {
    resource: Arc<ProtectedResource>,
    grant: Arc<Grant>,
    generation: u64,
    step: NextStep,
    at: Millis,
}

impl Exchange<'_> {
    fn status(&self) -> Result<AccountStatus, CommandError> {
        let view = self.app.views.without_lease();
        let state = &view.state;
        let at = now_ms(self.app, state);

        let resource =
            state.resource_of_gateway(&self.request.secret_hash).map_err(CommandError::Rejected)?;
        let (grant, account) = self.request.check(state, at).map_err(CommandError::Rejected)?;
        Ok(AccountStatus {
            resource: Arc::clone(resource),
            grant: Arc::clone(grant),
            generation: account.generation,
            step: account.next_step(at, self.rejected_generation),
            at,
        })
    }

    /// Waits until this request or another has replaced `generation`.
    async fn wait_for_refresh(&self, generation: u64) -> ApiResult<()> {
        loop {
            let status = self.status()?;
            match status.step {
                NextStep::Release => return Ok(()),
                // The token was refreshed, but is already due again. Release it anyway, or a very
                // short-lived token would be refreshed forever.
                NextStep::Refresh if status.generation > generation => return Ok(()),
                NextStep::Refresh => self.refresh(status).run().await?,
                NextStep::Wait(_) => {}
                NextStep::BackOff(until) => return Err(backing_off(until - status.at)),
                NextStep::Throttle(until) => return Err(throttled(until - status.at)),
            }

            if self.status()?.step != NextStep::Release {
                sleep(Duration::from_millis(REFRESH_POLL_MS)).await;
            }
        }
    }

    fn refresh(&self, status: AccountStatus) -> Refresh {
        Refresh {
            app: self.app.clone(),
            context: self.gateway.context.clone(),
            resource: status.resource,
            grant: status.grant.id,
            command: ClaimRefresh {
                request: self.request.clone(),
                generation: status.generation,
                rejected_generation: self.rejected_generation,
                claim: *authrai_secrets::random::<16>(),
            },
        }
    }
}

fn backing_off(wait_ms: Millis) -> Problem {
    let detail = "The last attempt to refresh the upstream token failed; the nodes' logs show why. \
                  The account is still connected. Retry after the delay in Retry-After.";
    Code::UPSTREAM_UNAVAILABLE.problem(detail).retry_after(wait_ms.div_ceil(1000))
}

fn throttled(wait_ms: Millis) -> Problem {
    let detail = "The upstream rejected a token that was just refreshed. Retry later, and check \
                  upstream.resource and upstream.scopes if this persists.";
    Code::RATE_LIMITED.problem(detail).retry_after(wait_ms.div_ceil(1000))
}
