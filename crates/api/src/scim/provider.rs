//! Authenticates the identity provider in a SCIM route's path by its SCIM secret.
//!
//! The secret is checked against a leased view, and again in the log. Only the body shows whether a
//! request is a deactivation, so each handler applies the rate limit itself before doing anything
//! else.

use std::sync::Arc;

use authrai_api_base::{
    admission::{auth_failures::Proof, notes::Notes, purpose::Purpose},
    app::{App, views::LatestView},
    auth::credential::invalid_key,
    caller_rate::{self, RatedCaller},
    extract::body,
    freshness::serving::serve,
    problem::{ApiResult, Code, Problem},
    request::{client::Client, context::context_of},
};
use authrai_core::{
    Actor, Credential, Hash, State,
    id::{OrgId, ProviderId, ScimUserId},
    identity_provider::IdentityProvider,
    organization::OrganizationStatus,
    scim_user::ScimUser,
};
use authrai_node::actors::RequestContext;
use authrai_protocol::{
    limits::PARAMETERS_MAX,
    scim::{self, Selection, User},
};
use authrai_secrets::{KeyKind, Secret};
use axum::{
    body::Body,
    http::{header::AUTHORIZATION, request::Parts},
};
use serde_json::{Value, json};

use crate::limits::{SCIM_BODY_JSON, SCIM_BODY_MAX_BYTES};

/// An authenticated identity provider and its request head.
pub struct Provider {
    /// The node that serves the request.
    pub app: App,
    pub id: ProviderId,
    pub org: OrgId,
    issuer: String,
    secret_hash: Hash,
    parts: Parts,
}

/// Returns the path segments after `/scim/v2`, ignoring extra slashes.
fn segments(parts: &Parts) -> impl Iterator<Item = &str> {
    parts.uri.path().split('/').filter(|segment| !segment.is_empty()).skip(2)
}

/// Returns the provider ID in the path.
pub fn id_in(parts: &Parts) -> Option<ProviderId> {
    segments(parts).next()?.parse().ok()
}

/// Returns the path's provider and its secret's hash, if the request carries that secret. Timing
/// leaks only the hash, so the comparison need not be constant-time.
fn identify<'a>(state: &'a State, parts: &Parts) -> ApiResult<(&'a IdentityProvider, Hash)> {
    let hash = presented_secret(parts)?.hash();
    let id = id_in(parts).ok_or_else(|| {
        invalid_key(
            "The URL does not specify an identity provider. Use the whole scim_url: \
                     …/scim/v2/idp_….",
        )
    })?;

    match state.identity_providers.get(&id) {
        Some(provider) if provider.scim_secret_hash == Some(hash) => Ok((provider, hash)),
        Some(_) | None => Err(wrong_secret()),
    }
}

/// Reads the secret. Providers disagree on who adds `Bearer`, so it may be missing or doubled.
fn presented_secret(parts: &Parts) -> ApiResult<Secret> {
    let words: Vec<_> = parts
        .headers
        .get_all(AUTHORIZATION)
        .iter()
        .flat_map(|value| value.to_str().unwrap_or_default().split_whitespace())
        .filter(|word| !word.eq_ignore_ascii_case("bearer"))
        .collect();

    match words[..] {
        [] => Err(malformed("The request has no SCIM secret")),
        [text] if text.starts_with(KeyKind::Scim.prefix()) => {
            Secret::read(text).map_err(|_| malformed("The SCIM secret is truncated or mistyped"))
        }
        [_] => Err(malformed(
            "The bearer token is not a SCIM secret; API keys and OAuth tokens do not work here",
        )),
        _ => Err(malformed("Only a single bearer token is supported, not Basic authentication")),
    }
}

fn malformed(cause: &str) -> Problem {
    invalid_key(format!("{cause}. Send Authorization: Bearer rai_scim_…."))
}

/// Returns a 401 that does not reveal whether the provider exists.
pub fn wrong_secret() -> Problem {
    invalid_key(
        "This is not the SCIM secret of the identity provider in the URL: it was replaced, deleted, or \
         belongs to another provider. POST /v1/identity-providers/{id}/scim-secret returns a new secret and its URL.",
    )
}

/// Returns the 404 for a user.
pub fn no_such_user() -> Problem {
    Code::NOT_FOUND.problem(
        "This identity provider has no SCIM user with this ID: it never existed, it was deleted, \
         or its person was erased. Search for the user with a filter on userName or externalId.",
    )
}

impl Provider {
    /// Checks the request's secret. A disabled or suspended provider can still deprovision people.
    pub fn authenticate(app: &App, parts: Parts) -> ApiResult<Self> {
        let serving = serve(app)?;
        let state = &serving.view().state;
        let notes = Notes::of(&parts.extensions);

        let (provider, secret_hash) = match identify(state, &parts) {
            Ok(identity) => identity,
            Err(problem) => {
                let _ = notes.failure.set(());
                app.auth_failures
                    .fail(Client::anonymous(&parts.extensions).into(), Proof::Secret)?;
                return Err(problem);
            }
        };

        let IdentityProvider { id, org, .. } = *provider;
        let issuer = provider.issuer.clone();
        let _ = notes.client.set(Client::Organization(org));
        match state.organizations.status(org) {
            OrganizationStatus::Active | OrganizationStatus::Suspended => {
                Ok(Self { app: app.clone(), id, org, issuer, secret_hash, parts })
            }
            OrganizationStatus::Deleted => Err(wrong_secret()),
        }
    }

    /// Returns the MAC that links a user with this `externalId` to its person.
    pub fn link_mac(&self, subject: &str) -> Hash {
        self.app.key_file.link_mac(&self.org.0, &self.issuer, subject)
    }

    /// Returns the lowercase path segments below the service's URL.
    pub fn path(&self) -> Vec<String> {
        segments(&self.parts).skip(1).map(str::to_ascii_lowercase).collect()
    }

    /// Counts the request toward the provider's rate limit. Deactivations have a separate limit.
    pub fn count(&self, deactivates: bool) -> ApiResult<()> {
        let mut extensions = self.parts.extensions.clone();
        extensions.insert(if deactivates { Purpose::Urgent } else { Purpose::Ordinary });

        let is_permitted = true;
        caller_rate::count(
            &self.app,
            RatedCaller::Provider(self.id, self.org),
            is_permitted,
            &extensions,
        )
    }

    /// Parses the body as JSON, regardless of the declared content type.
    pub async fn read(&self, body: Body) -> ApiResult<Value> {
        let bytes = body::receive(&self.parts, body).await?;
        if bytes.len() > SCIM_BODY_MAX_BYTES {
            return Err(Code::BODY_TOO_LARGE.problem(format!(
                "A SCIM request must be at most {SCIM_BODY_MAX_BYTES} bytes. Map fewer attributes."
            )));
        }

        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        authrai_json::parse(text, SCIM_BODY_JSON).map_err(|error| {
            Code::INVALID_JSON.problem(format!("The body is not valid JSON: {error}."))
        })
    }

    /// Returns the query parameters as a JSON object.
    pub fn query(&self) -> Value {
        let query = self.parts.uri.query().unwrap_or_default();
        url::form_urlencoded::parse(query.as_bytes())
            .take(PARAMETERS_MAX)
            .map(|(name, value)| (name, json!(value)))
            .collect()
    }

    /// Returns the user ID in the path.
    pub fn user_id(&self) -> ApiResult<ScimUserId> {
        let last = self.path().pop();
        last.and_then(|text| text.parse().ok()).ok_or_else(no_such_user)
    }

    /// Loads the latest view, which is at least as new as the one that authenticated the provider.
    pub fn view(&self) -> LatestView {
        self.app.views.without_lease()
    }

    /// Returns the user in the path. No catch-up is needed, because changes to users are
    /// acknowledged only after all nodes have them.
    pub fn user(&self) -> ApiResult<Arc<ScimUser>> {
        let view = self.view();
        view.state.scim_users.of(self.id, self.user_id()?).cloned().ok_or_else(no_such_user)
    }

    /// Returns a user with the attributes that the query selects.
    pub fn show(&self, user: &ScimUser) -> Value {
        Selection::read(&self.query()).of(User::show(user, &self.url()))
    }

    /// Returns the URL of the provider's SCIM service.
    pub fn url(&self) -> String {
        scim::url_of(&self.app.public_url, self.id)
    }

    /// Returns the context for a command with the provider's authority.
    pub fn context(&self) -> RequestContext {
        let context = context_of(Actor::Provider(self.id), self.org, &self.parts.extensions);
        RequestContext { credential: Some(Credential::ScimSecret(self.secret_hash)), ..context }
    }
}
