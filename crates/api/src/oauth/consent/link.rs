//! Connects a person's account at an upstream, after they have consented here.
//!
//! The grant stays pending while the person signs in at the upstream. The callback requires the
//! same session that gave the consent, so an attacker cannot start a flow and trick a victim into
//! completing it. Each resource has its own callback path, so a code for one resource is never sent
//! to another resource's token endpoint (RFC 9700, section 4.4.2).

use authrai_api_base::{
    app::App,
    auth::{cookies, session::SignedIn},
    extract::Id,
    freshness::catch_up::{catch_up, find},
    problem::{ApiResult, Problem},
    request::client::Client,
};
use authrai_core::{
    Rejection,
    grant::{EndGrant, Grant},
    id::{GrantId, PersonId, ResourceId},
    protected_resource::ProtectedResource,
    upstream::{ClaimCallback, LinkAccount},
};
use authrai_node::actors::{CommandError, RequestContext};
use authrai_protocol::oauth::{
    Form,
    code_flow::{CallbackError, ClientCredentials, random_string, read_code},
    grant_secrets::{Binding, GrantSecret},
};
use axum::{
    extract::State,
    http::request::Parts,
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use url::Url;

use super::link_error::{LinkError, not_pending};
use crate::{
    pages::layout::see_other,
    providers::client::quote,
    upstreams::{account, client::UpstreamClient, response::UpstreamError},
};

/// The parts of the host's authorization request that are needed to issue its code later.
#[derive(Serialize, Deserialize)]
pub struct HostRequest {
    pub issuer: String,
    pub challenge: String,
    /// The host's redirect URI, with `state` and `iss` in its query.
    pub return_to: String,
}

/// The state of an ongoing sign-in at an upstream. It is stored, encrypted, in the pending grant.
#[derive(Serialize, Deserialize)]
pub struct Attempt {
    host: HostRequest,
    verifier: String,
    /// The client that was registered for this grant.
    client: Option<ClientCredentials>,
}

impl Attempt {
    /// Starts a sign-in, registering a client unless one is preregistered.
    pub async fn start(
        app: &App,
        upstream: &UpstreamClient<'_>,
        resource: &ProtectedResource,
        person: PersonId,
        host: HostRequest,
    ) -> Result<Self, LinkError> {
        // In development, upstreams run on loopback, where session proofs protect the cookie.
        let is_development = app.trusted_keys.private_hosts().allows_all();
        if !is_development && cookies::would_leak_to(app, &upstream.settings.authorization_endpoint)
        {
            return Err(LinkError::SharedHost);
        }

        let mut attempt = Self { host, verifier: random_string(), client: None };
        if upstream.settings.client_id.is_none() {
            // Skip the registration limit in development. Developers reconnect often, and nobody
            // else depends on their quota at the upstream.
            if !is_development {
                app.upstreams.count_registration(person, resource.id)?;
            }
            let _slot = app.upstreams.slot(resource).await?;
            attempt.client = Some(upstream.register().await.map_err(LinkError::Registration)?);
        }
        Ok(attempt)
    }

    /// Returns the URL at which the person signs in.
    pub fn url(&self, upstream: &UpstreamClient<'_>, state: &str) -> Result<Url, LinkError> {
        upstream
            .authorization_url(self.client.as_ref(), state, &self.verifier)
            .map_err(LinkError::SignIn)
    }
}

/// Generates the `state` parameter that identifies `grant` in the callback.
pub fn new_state(grant: GrantId) -> String {
    format!("{grant}.{}", random_string())
}

fn claim_of(query: &Form, resource: ResourceId) -> Option<ClaimCallback> {
    let state = query.get("state")?;
    let (grant, _) = state.split_once('.')?;
    Some(ClaimCallback {
        grant: grant.parse().ok()?,
        resource,
        state_hash: Sha256::digest(state).into(),
    })
}

/// `GET /upstreams/{id}/callback`
pub async fn callback(
    State(app): State<App>,
    Id(id): Id<ResourceId>,
    parts: Parts,
) -> ApiResult<Response> {
    let response = Box::pin(respond(&app, id, &parts)).await?;
    Ok(match response {
        Some(response) => response,
        // Redirect to remove the code from the address bar. If a victim sent this URL to the
        // attacker who started the flow, the attacker could still use it. The empty fragment stops
        // browsers from keeping the previous fragment.
        None if parts.uri.query() != Some("ended") => {
            see_other(&format!("{}?ended#", parts.uri.path()))
        }
        None => not_pending().into_response(),
    })
}

/// Returns `None` if no grant is waiting for this callback.
async fn respond(app: &App, id: ResourceId, parts: &Parts) -> ApiResult<Option<Response>> {
    // A response with duplicate parameters is treated as empty.
    let query = Form::read(parts.uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
    let Some(claim) = claim_of(&query, id) else { return Ok(None) };

    let resource = find(app, Client::anonymous(&parts.extensions), || {
        Ok(app.views.without_lease().state.resources.get(&id).cloned())
    })
    .await?;
    let Some(resource) = resource else { return Ok(None) };
    let tenant = resource.tenant;
    let Some(signed_in) = SignedIn::find(app, parts, tenant.org)? else { return Ok(None) };
    let Some(upstream) = UpstreamClient::of(app, &resource)? else { return Ok(None) };

    // Run the steps that can fail temporarily before consuming the `state` parameter, so that the
    // person can retry by reloading the page.
    catch_up(app, Client::Organization(tenant.org)).await?;
    app.key_file.active()?;
    let _slot = app.upstreams.slot(&resource).await?;

    let context = signed_in.context(parts, tenant.environment);
    let grant = match app.requests.propose_if_it_changes(context.clone(), claim).await {
        Err(CommandError::Rejected(Rejection::UpstreamRejected(_))) => return Ok(None),
        claimed => claimed?,
    };
    let attempt: Attempt = account::open(app, &resource, &grant)?;
    let return_to = &attempt.host.return_to;

    let pending = PendingGrant { app, resource: &resource, grant: &grant, attempt: &attempt };
    match pending.link(&upstream, context.clone(), &query).await {
        Ok(code) => Ok(Some(see_other(&format!("{return_to}&code={}", code.text())))),
        Err(error) => {
            // If this fails too, the grant expires unused, because nobody has its code.
            let _ = app.requests.propose(context, EndGrant(grant.id)).await;

            let view = app.views.without_lease();
            let page = error.report(&upstream.host, return_to).of(&view.state, tenant);
            Ok(Some(page.into_response()))
        }
    }
}

/// A grant whose `state` this request has consumed.
struct PendingGrant<'a> {
    app: &'a App,
    resource: &'a ProtectedResource,
    grant: &'a Grant,
    attempt: &'a Attempt,
}

impl PendingGrant<'_> {
    /// Redeems the upstream's code, stores the tokens, and returns the host's code.
    async fn link(
        &self,
        upstream: &UpstreamClient<'_>,
        context: RequestContext,
        query: &Form,
    ) -> Result<GrantSecret, LinkError> {
        let Self { app, resource, grant, attempt } = *self;
        let Attempt { host, verifier, client } = attempt;

        let received = read_code(query, &upstream.settings.issuer, upstream.settings.iss_parameter);
        let upstream_code = received.map_err(|error| match error {
            CallbackError::Issuer(_) => LinkError::WrongIssuer,
            CallbackError::Denied("access_denied", _) => LinkError::Declined,
            CallbackError::Denied(error, detail) => LinkError::Authorization(quote(error, detail)),
            CallbackError::NoCode => LinkError::SignIn(UpstreamError::Unusable("code")),
        })?;
        let issued = upstream
            .redeem(client.clone(), upstream_code, verifier)
            .await
            .map_err(LinkError::SignIn)?;

        let key = app.key_file.active().map_err(Problem::from)?;
        let binding = Binding {
            issuer: &host.issuer,
            client_id: &grant.client.id,
            challenge: &host.challenge,
        };
        let code = GrantSecret::code(&key, grant.id, binding);

        let tokens = issued.seal(app, resource, grant.id)?;
        let command = LinkAccount { grant: grant.id, tokens, code_hash: code.hash() };
        app.requests.propose(context, command).await.map_err(Problem::from)?;
        Ok(code)
    }
}
