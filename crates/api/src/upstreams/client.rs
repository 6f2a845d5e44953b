//! Requests to an upstream's authorization server (RFC 6749, 7591, 7636 and 8707). Each is sent
//! once, through the SSRF guard.

use std::time::Duration;

use authrai_api_base::{
    app::App, freshness::serving::now_ms, limits::UPSTREAM_TIMEOUT_S, problem::ApiResult,
};
use authrai_api_types::resource::upstream::redirect_uri;
use authrai_core::{
    protected_resource::ProtectedResource,
    upstream::{AuthMethod, OAuthSettings},
};
use authrai_net::{
    limits::FETCHED_MAX_BYTES,
    outbound::{FetchError, TransportError, check_url, fault},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use reqwest::{Method, RequestBuilder, Response, StatusCode, header};
use serde_json::json;
use sha2::{Digest, Sha256};
use tokio::time::timeout;
use url::Url;
use zeroize::Zeroizing;

use super::{
    account::{ClientCredentials, Credentials, Issued, decrypt},
    response::{UpstreamError, UpstreamResponse},
};
use crate::providers::client::token_request;

/// An OAuth client for one resource's upstream.
pub struct UpstreamClient<'a> {
    app: &'a App,
    pub settings: &'a OAuthSettings,
    pub host: String,
    /// The resource indicator.
    target: &'a str,
    redirect_uri: String,
    preregistered: Option<ClientCredentials>,
}

impl<'a> UpstreamClient<'a> {
    /// Returns `None` unless the resource has an OAuth upstream.
    pub fn of(app: &'a App, resource: &'a ProtectedResource) -> ApiResult<Option<Self>> {
        let Some(upstream) = &resource.upstream else { return Ok(None) };
        let Some(settings) = &upstream.settings.oauth else { return Ok(None) };

        let owner = upstream.settings.client_secret_owner(resource.id);
        let secret = match &upstream.client_secret {
            Some(sealed) => {
                Some(String::from_utf8_lossy(&decrypt(app, owner, sealed)?).into_owned())
            }
            None => None,
        };
        let default =
            if secret.is_some() { AuthMethod::ClientSecretBasic } else { AuthMethod::None };
        let method = settings.token_endpoint_auth_method.unwrap_or(default);

        Ok(Some(Self {
            app,
            settings,
            host: upstream.settings.host(),
            target: settings.resource.as_deref().unwrap_or(&upstream.settings.url),
            redirect_uri: redirect_uri(&app.public_url, resource.id),
            preregistered: settings.client_id.clone().map(|id| ClientCredentials {
                id,
                secret,
                method,
            }),
        }))
    }

    /// Registers a client for one grant. At some servers, a second authorization with the same
    /// client revokes the first.
    pub async fn register(&self) -> Result<ClientCredentials, UpstreamError> {
        let url = self.settings.registration_endpoint.as_deref().unwrap_or_default();
        let url = self.endpoint("registration_endpoint", url)?;

        let method = self.settings.token_endpoint_auth_method.unwrap_or(AuthMethod::None);
        let mut metadata = json!({
            "client_name": "AuthRAI",
            "redirect_uris": [self.redirect_uri],
            "grant_types": ["authorization_code", "refresh_token"],
            "response_types": ["code"],
            "token_endpoint_auth_method": method.as_str(),
        });
        if let Some(scope) = self.scope() {
            metadata["scope"] = scope.into();
        }

        self.post(&url, |request| request.json(&metadata)).await?.client(method)
    }

    /// Returns the URL at which the person signs in.
    pub fn authorization_url(
        &self,
        registered: Option<&ClientCredentials>,
        state: &str,
        verifier: &str,
    ) -> Result<Url, UpstreamError> {
        // Fail before the person signs in, rather than after.
        self.endpoint("token_endpoint", &self.settings.token_endpoint)?;

        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(verifier));
        let mut url =
            self.endpoint("authorization_endpoint", &self.settings.authorization_endpoint)?;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.credentials(registered)?.id)
            .append_pair("redirect_uri", &self.redirect_uri)
            .append_pair("state", state)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .append_pair("resource", self.target)
            .extend_pairs(self.scope().map(|scope| ("scope", scope)))
            .extend_pairs(&self.settings.parameters);
        Ok(url)
    }

    /// Exchanges an authorization code.
    pub async fn redeem(
        &self,
        registered: Option<ClientCredentials>,
        code: &str,
        verifier: &str,
    ) -> Result<Issued, UpstreamError> {
        let fields = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", self.redirect_uri.as_str()),
            ("resource", self.target),
        ];
        self.exchange(&fields, Credentials { client: registered, ..Credentials::default() }).await
    }

    /// Exchanges the refresh token in `previous`. Fails with `InvalidGrant` if there is none.
    pub(super) async fn refresh(&self, previous: Credentials) -> Result<Issued, UpstreamError> {
        let refresh_token = previous.refresh_token.clone().ok_or(UpstreamError::InvalidGrant)?;
        let scope = previous.scope.clone().or_else(|| self.scope());

        let mut fields = vec![
            ("grant_type", "refresh_token"),
            ("refresh_token", refresh_token.as_str()),
            ("resource", self.target),
        ];
        if let Some(scope) = &scope {
            fields.push(("scope", scope.as_str()));
        }
        self.exchange(&fields, previous).await
    }

    async fn exchange(
        &self,
        fields: &[(&str, &str)],
        previous: Credentials,
    ) -> Result<Issued, UpstreamError> {
        let url = self.endpoint("token_endpoint", &self.settings.token_endpoint)?;
        let client = self.credentials(previous.client.as_ref())?;
        let secret = client.secret.as_deref().unwrap_or_default();

        let requested_at = now_ms(self.app, &self.app.views.without_lease().state);
        let response = self
            .post(&url, |request| token_request(request, client.method, &client.id, secret, fields))
            .await?;
        response.tokens(previous, requested_at)
    }

    async fn post(
        &self,
        url: &Url,
        fill: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<UpstreamResponse, UpstreamError> {
        let sent = self.app.upstreams.client.send(Method::POST, url, |request| {
            fill(request.header(header::ACCEPT, "application/json"))
        });
        let received = Box::pin(async { receive(sent.await.map_err(no_response)?).await });

        let result = timeout(Duration::from_secs(UPSTREAM_TIMEOUT_S), received).await;
        result.map_err(|_| no_response(TransportError::Timeout))?
    }

    fn credentials(
        &self,
        registered: Option<&ClientCredentials>,
    ) -> Result<ClientCredentials, UpstreamError> {
        registered.or(self.preregistered.as_ref()).cloned().ok_or(UpstreamError::InvalidClient)
    }

    fn scope(&self) -> Option<String> {
        (!self.settings.scopes.is_empty()).then(|| self.settings.scopes.join(" "))
    }

    fn endpoint(&self, name: &str, url: &str) -> Result<Url, UpstreamError> {
        check_url(url, self.app.trusted_keys.private_hosts())
            .map_err(|why| UpstreamError::Unreachable(format!("the {name} {why}")))
    }
}

async fn receive(mut response: Response) -> Result<UpstreamResponse, UpstreamError> {
    // Treat 429 and 5xx responses as temporary, regardless of the error in the body.
    let status = response.status();
    if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() {
        let retry_after = response.headers().get(header::RETRY_AFTER);
        let retry_after_s = retry_after.and_then(|value| value.to_str().ok()?.parse().ok());
        return Err(UpstreamError::Busy { status, retry_after_s });
    }

    let mut body = Zeroizing::new(Vec::<u8>::new());
    while let Some(chunk) =
        response.chunk().await.map_err(|error| no_response(fault::of(&error)))?
    {
        body.extend_from_slice(&chunk);
        if body.len() > FETCHED_MAX_BYTES {
            return Err(UpstreamError::Unreachable(
                FetchError::TooLarge(FETCHED_MAX_BYTES).to_string(),
            ));
        }
    }
    Ok(UpstreamResponse::parse(status, &body))
}

fn no_response(error: TransportError) -> UpstreamError {
    UpstreamError::Unreachable(fault::explain(error))
}
