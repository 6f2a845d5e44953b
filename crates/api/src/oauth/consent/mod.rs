//! The authorization endpoint (RFC 6749, section 4.1), where a person grants a client access to a
//! resource.
//!
//! The order is fixed: the person signs in, the node identifies the client, the person decides, and
//! only then is the browser redirected to the client. The form posts back to the request URL and
//! everything is rechecked, so no state is stored in between.
//! If the resource has an OAuth upstream, the person also signs in there before that redirect.

mod client;
mod documents;
mod error;
mod link;
mod link_error;
mod offer;
mod page;
mod parameters;

use authrai_api_base::{
    app::App,
    auth::{cookies, session::SignedIn},
    caller_rate::count_write,
    freshness::catch_up::catch_up,
    problem::{ApiResult, Code, Problem, internal_error},
    request::client::Client as Waiter,
};
use authrai_core::{
    Hash, grant::Consent, id::GrantId, protected_resource::ProtectedResource, upstream::NewAccount,
};
use authrai_node::actors::CommandError;
use authrai_protocol::oauth::{
    Form,
    grant_secrets::{Binding, GrantSecret},
};
use authrai_sys::mint;
use axum::{
    extract::{Request, State},
    http::{request::Parts, uri::PathAndQuery},
    response::{IntoResponse, Response},
};
use maud::html;
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::{request::check_restrictions, server::Server};
use crate::{
    oauth::consent::error::ConsentError,
    pages::layout::{read_form, see_other, sign_in_first},
    upstreams::{
        account::{self, Credentials, is_header_safe},
        client::UpstreamClient,
    },
};

use client::{Client, Lookup};
use link::{Attempt, HostRequest};
use link_error::LinkError;
use offer::{OfferedScope, ScopeAvailability};
use page::ConsentPage;
use parameters::Parameters;

pub use link::callback;

/// The form token's purpose.
const PURPOSE: &str = "consent";

/// `GET` and `POST …/oauth/authorize`
pub async fn authorize(
    State(app): State<App>,
    server: Server,
    request: Request,
) -> ApiResult<Response> {
    let (parts, body) = request.into_parts();
    let posted = if parts.method.is_safe() { None } else { Some(read_form(&parts, body).await?) };
    // Check the body first, because a redirect to the sign-in page would drop it.
    if let Some(form) = &posted {
        check_restrictions(|name| form.get(name).is_some())?;
    }

    let org = server.tenant.org;
    let Some(signed_in) = SignedIn::find(&app, &parts, org)? else {
        return Ok(sign_in_first(&app, org, target(&parts)));
    };

    // The client or resource may have just been created through another node.
    catch_up(&app, Waiter::Organization(org)).await?;
    let view = app.views.without_lease();
    let state = &view.state;

    let request =
        ConsentRequest { app: &app, state, server: &server, parts: &parts, signed_in: &signed_in };
    match Box::pin(request.respond(posted.as_ref())).await {
        Ok(response) => Ok(response),
        Err(error) => Ok(error.respond(|page| page.of(state, server.tenant))),
    }
}

/// Returns the request's path and query.
fn target(parts: &Parts) -> &str {
    parts.uri.path_and_query().map_or("/", PathAndQuery::as_str)
}

/// Rejects a redirect that would hand the person's session to the client.
fn check_cookies_stay(app: &App, redirect_uri: &str) -> Result<(), ConsentError> {
    if !cookies::would_leak_to(app, redirect_uri) {
        return Ok(());
    }

    let cause = html! {
        "Your browser would send your session cookie to the application's redirect URI, which shares this \
         server's host name. The application needs another host name or, on loopback, a path such as /callback."
    };
    Err(ConsentError::invalid("invalid_request", cause))
}

fn takes_api_key(resource: &ProtectedResource) -> bool {
    resource.upstream.as_ref().is_some_and(|upstream| upstream.settings.oauth.is_none())
}

/// Returns the scopes with these `terms` that the person left checked.
fn checked_scopes(scopes: &[OfferedScope], form: &Form, terms: &ScopeAvailability) -> Vec<String> {
    scopes
        .iter()
        .filter(|scope| scope.terms == *terms && form.get(&page::checkbox(&scope.name)).is_some())
        .map(|scope| scope.name.clone())
        .collect()
}

/// A signed-in person's request.
struct ConsentRequest<'a> {
    app: &'a App,
    state: &'a authrai_core::State,
    server: &'a Server,
    parts: &'a Parts,
    signed_in: &'a SignedIn,
}

impl ConsentRequest<'_> {
    /// Shows the consent page, or applies the `posted` decision.
    async fn respond(&self, posted: Option<&Form>) -> Result<Response, ConsentError> {
        let &Self { app, state, server, parts, signed_in } = self;
        let request =
            &Parameters::read(state, server.tenant, parts.uri.query().unwrap_or_default())?;
        if let Some(form) = posted {
            signed_in.check_form(app, parts, PURPOSE, &request.binding(), form)?;
        }

        let person = &signed_in.person;
        let client = Lookup { app, state, server, person: person.id, request }.identify().await?;
        check_cookies_stay(app, client.redirect.as_str())?;

        match posted.map(|form| form.get(page::DECISION)) {
            None | Some(Some(page::ALLOW)) => {}
            Some(Some(page::DENY)) => {
                return Ok(self.redirect(request, &client, ("error", "access_denied")));
            }
            Some(_) => {
                return Err(ConsentError::invalid(
                    "invalid_request",
                    html! { "The form has neither Allow nor Deny." },
                ));
            }
        }

        let scopes = offer::scopes(app, state, server, person, request, &client).await?;
        self.check_upstream(&request.resource)?;
        match posted {
            Some(form) => self.allow(request, &client, &scopes, form).await,
            None => self.show_page(request, &client, &scopes, None),
        }
    }

    /// Handles Allow: creates the grant, or shows the page again if the form is incomplete.
    async fn allow(
        &self,
        request: &Parameters,
        client: &Client,
        scopes: &[OfferedScope],
        form: &Form,
    ) -> Result<Response, ConsentError> {
        let &Self { app, state, server, .. } = self;
        let Parameters { client_id, challenge, .. } = request;
        let binding = Binding { issuer: &server.issuer, client_id, challenge };
        let key = app.key_file.active().map_err(Problem::from)?;
        let code = GrantSecret::code(&key, GrantId::from_ulid(mint::ulid()), binding);
        let Some(mut consent) = self.consent(request, client, scopes, form, &code) else {
            return self.show_page(request, client, scopes, Some((form, page::NO_SCOPE)));
        };

        if let Some(upstream) = UpstreamClient::of(app, &request.resource)? {
            let return_to = self.return_url(request, client, None);
            let started =
                Box::pin(self.start_link(request, client, &upstream, &return_to, consent)).await;
            return Ok(started.unwrap_or_else(|error| {
                error.report(&upstream.host, &return_to).of(state, server.tenant).into_response()
            }));
        }

        if takes_api_key(&request.resource) {
            let api_key = form.get(page::UPSTREAM_KEY).unwrap_or_default().trim();
            if !is_header_safe(api_key) {
                return self.show_page(request, client, scopes, Some((form, page::NO_KEY)));
            }

            let credentials =
                Credentials { access_token: api_key.to_owned(), ..Credentials::default() };
            consent.account = Some(self.new_account(request, consent.id, &credentials, None)?);
        }

        self.grant(client, consent).await?;
        Ok(self.redirect(request, client, ("code", &code.text())))
    }

    /// Checks that an upstream account can be connected, before the person is asked to connect one.
    fn check_upstream(&self, resource: &ProtectedResource) -> ApiResult<()> {
        if resource.upstream.is_none() {
            return Ok(());
        }
        if Waiter::anonymous(&self.parts.extensions).is_node() {
            return Err(Code::VOTER_REQUIRED.problem(
                "This page connects your account at another service, but you reached it through a \
                 learner node. Ask an operator to route the public URL to voters only.",
            ));
        }

        self.state.check_upstream_reinstated(resource.id).map_err(CommandError::Rejected)?;
        Ok(())
    }

    /// Creates a pending grant, and redirects to the upstream. The authorization code for `consent`
    /// is never sent to the client, because the callback issues the code.
    async fn start_link(
        &self,
        request: &Parameters,
        client: &Client,
        upstream: &UpstreamClient<'_>,
        return_to: &str,
        mut consent: Consent,
    ) -> Result<Response, LinkError> {
        let host = HostRequest {
            issuer: self.server.issuer.clone(),
            challenge: request.challenge.clone(),
            return_to: return_to.to_owned(),
        };
        let person = self.signed_in.person.id;
        let attempt = Attempt::start(self.app, upstream, &request.resource, person, host).await?;

        let state = link::new_state(consent.id);
        let url = attempt.url(upstream, &state)?;
        let state_hash = Some(Sha256::digest(state).into());
        consent.account = Some(self.new_account(request, consent.id, &attempt, state_hash)?);

        self.grant(client, consent).await?;
        Ok(see_other(url.as_str()))
    }

    fn new_account(
        &self,
        request: &Parameters,
        grant: GrantId,
        contents: &impl Serialize,
        state_hash: Option<Hash>,
    ) -> ApiResult<NewAccount> {
        let upstream = request.resource.upstream.as_ref().ok_or_else(internal_error)?;
        let sealed = account::seal(self.app, &request.resource, grant, contents)?;
        Ok(NewAccount { upstream: upstream.settings.digest(), sealed, state_hash })
    }

    fn show_page(
        &self,
        request: &Parameters,
        client: &Client,
        scopes: &[OfferedScope],
        rejected: Option<(&Form, &'static str)>,
    ) -> Result<Response, ConsentError> {
        let content = ConsentPage {
            person: &self.signed_in.person,
            client,
            resource: &request.resource,
            scopes,
            days: self.app.grant_ttl_days,
            action: target(self.parts),
            token: self.signed_in.form_token(self.app, PURPOSE, &request.binding())?,
            rejected,
        };

        Ok(content
            .page()
            .of(self.state, self.server.tenant)
            .with_session_proof(self.app, self.parts)
            .into_response())
    }

    /// Builds the consent from the scopes that the person checked. Returns `None` if the resulting
    /// token would have no scopes.
    fn consent(
        &self,
        request: &Parameters,
        client: &Client,
        scopes: &[OfferedScope],
        form: &Form,
        code: &GrantSecret,
    ) -> Option<Consent> {
        let scope = checked_scopes(scopes, form, &ScopeAvailability::Allowed);
        if scope.is_empty() {
            return None;
        }

        Some(Consent {
            scope,
            on_approval: checked_scopes(scopes, form, &ScopeAvailability::OnApproval),
            id: code.grant,
            code_hash: code.hash(),
            document_redirects: client.document_redirects.clone(),
            agent: client.agent.id,
            host: client.new_host.clone(),
            client: client.record.clone(),
            resource: request.resource.id,
            ttl_s: self.app.grant_ttl_days * 86_400,
            account: None,
        })
    }

    /// Creates the grant.
    async fn grant(&self, client: &Client, consent: Consent) -> ApiResult<()> {
        let &Self { app, server, parts, signed_in, .. } = self;
        count_write(app, signed_in.person.id.0, "consents by one person")?;
        let context = signed_in.context(parts, server.tenant.environment);
        let grant = app.requests.propose_if_it_changes(context, consent).await?;

        // The grant must record who allowed its redirect URI. That is impossible if the URI was
        // removed after we checked it. In that case, withhold the code, so that the grant expires
        // unused.
        let checked = self.state.redirect_allowed_by(&client.record, &client.agent);
        if !grant.link_issuers.derives_from(checked) {
            return Err(Code::CONFLICT.problem(
                "The application's redirect URIs have just changed. Go back to it and connect \
                 again.",
            ));
        }
        Ok(())
    }

    fn redirect(&self, request: &Parameters, client: &Client, result: (&str, &str)) -> Response {
        see_other(&self.return_url(request, client, Some(result)))
    }

    /// Returns the client's redirect URI, with `iss` identifying this server (RFC 9207).
    fn return_url(
        &self,
        request: &Parameters,
        client: &Client,
        result: Option<(&str, &str)>,
    ) -> String {
        let state = request.state.as_deref().map(|state| ("state", state));
        let issuer = ("iss", self.server.issuer.as_str());
        client.redirect.with([result, state, Some(issuer)].into_iter().flatten())
    }
}
