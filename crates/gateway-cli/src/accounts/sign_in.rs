//! Signs the operator in to an upstream as an MCP host would, using the OAuth endpoints that are
//! pinned in the upstream's `accounts` setting.

use std::{collections::BTreeMap, time::Duration};

use authrai_cli::{Failure, output};
use authrai_gateway::config::SecretSource;
use authrai_net::outbound::with_form;
use authrai_protocol::oauth::{
    Form,
    code_flow::{
        CallbackError, ClientCredentials, CodeFlow, auth_method, random_string, read_code,
    },
};
use reqwest::{Method, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    callback::{Callback, open_browser},
    remote::{Remote, exchange, failed, quote, reason},
};

const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(600);

/// The fields of an upstream's `accounts` setting that signing in needs. The node validates the
/// other fields.
#[derive(Deserialize)]
struct Pinned {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    registration_endpoint: Option<String>,
    resource: Option<String>,
    #[serde(default)]
    scopes: Vec<String>,
    #[serde(default)]
    iss_parameter: bool,
    #[serde(default)]
    parameters: BTreeMap<String, String>,
    client_id: Option<String>,
    client_secret_env: Option<String>,
    token_endpoint_auth_method: Option<String>,
}

struct Attempt<'a> {
    remote: &'a Remote<'a>,
    pinned: Pinned,
    callback: Callback,
    verifier: String,
}

/// Returns the operator's access token.
pub async fn sign_in(
    remote: &Remote<'_>,
    accounts: Value,
    port: Option<u16>,
) -> Result<SecretString, Failure> {
    remote.endpoint("url", &remote.url.origin().ascii_serialization())?;
    let pinned = serde_json::from_value(accounts)
        .map_err(|error| failed(format!("upstreams.{}.accounts: {error}", remote.name)))?;
    let callback = Callback::listen(port).await?;
    let attempt = Attempt { remote, pinned, callback, verifier: random_string() };

    let client = attempt.client().await?;
    let redirect = attempt.authorize(&client).await?;
    attempt.redeem(&client, attempt.code(&redirect)?).await
}

impl Attempt<'_> {
    fn flow(&self) -> CodeFlow<'_> {
        let resource = self.pinned.resource.as_deref().or(self.remote.upstream.plain_url());
        CodeFlow { redirect_uri: self.callback.uri.clone(), scopes: &self.pinned.scopes, resource }
    }

    async fn client(&self) -> Result<ClientCredentials, Failure> {
        let Some(id) = &self.pinned.client_id else { return self.register().await };

        let variable = self.pinned.client_secret_env.as_deref();
        let secret =
            variable.map(|variable| secret_in("client_secret_env", variable)).transpose()?;
        output::note(&format!(
            "note: the client must allow the redirect URI {}. --callback-port sets its port",
            self.callback.uri
        ));
        let method = self.pinned.token_endpoint_auth_method.as_deref().and_then(auth_method);
        Ok(ClientCredentials::new(id, secret.as_ref().map(ExposeSecret::expose_secret), method))
    }

    async fn register(&self) -> Result<ClientCredentials, Failure> {
        let endpoint = self.pinned.registration_endpoint.as_deref().unwrap_or_default();
        let url = self.remote.endpoint("registration_endpoint", endpoint)?;
        let requested = self.pinned.token_endpoint_auth_method.as_deref();
        let mut metadata =
            self.flow().registration("AuthRAI gateway setup", requested.unwrap_or("none"));
        metadata["application_type"] = json!("native");

        let request = self.remote.request(Method::POST, &url)?.json(&metadata);
        let (status, body) = exchange(&url, request).await?;
        if status.is_success()
            && let Some(id) = body["client_id"].as_str()
        {
            let method = body["token_endpoint_auth_method"].as_str().or(requested);
            let secret = body["client_secret"].as_str();
            return Ok(ClientCredentials::new(id, secret, method.and_then(auth_method)));
        }

        let fix = if status == StatusCode::TOO_MANY_REQUESTS {
            "It limits registrations per address. Try again later, or use"
        } else {
            "Use"
        };
        Err(failed(format!(
            "{} rejected the client registration ({status}): {}. {fix} a preregistered client, \
             with --client-id and --client-secret-env in `add`",
            self.remote.name,
            quote(&reason(&body))
        )))
    }

    /// Opens the authorization request in the browser, and returns the redirect's parameters.
    async fn authorize(&self, client: &ClientCredentials) -> Result<Form, Failure> {
        let name = self.remote.name;
        let state = random_string();
        let endpoint =
            self.remote.endpoint("authorization_endpoint", &self.pinned.authorization_endpoint)?;
        let parameters = self.pinned.parameters.clone();
        let url = self.flow().authorization_url(
            &endpoint,
            &client.id,
            &state,
            &self.verifier,
            parameters,
        );

        output::note(&format!(
            "sign in to {name} to list its tools. Your token is not stored. If no browser opens, \
             visit:\n\n  {url}\n"
        ));
        open_browser(&url);

        tokio::time::timeout(SIGN_IN_TIMEOUT, self.callback.receive(&state)).await.map_err(
            |_| {
                failed(format!(
                    "nobody signed in to {name} within 10 minutes. Run the command again. If your \
                 browser is on another machine, set --callback-port and forward it with `ssh -L`"
                ))
            },
        )?
    }

    fn code<'r>(&self, redirect: &'r Form) -> Result<&'r str, Failure> {
        let name = self.remote.name;
        let error = match read_code(redirect, &self.pinned.issuer, self.pinned.iss_parameter) {
            Ok(code) => return Ok(code),
            Err(CallbackError::Denied(error, _)) => Some(error),
            Err(CallbackError::NoCode) => None,
            Err(CallbackError::Issuer(_)) => {
                return Err(failed(format!(
                    "the sign-in's `iss` is missing or is not the issuer {}, so its code was not \
                     used. Check the URL of {name}, which may be impersonating another server",
                    quote(&self.pinned.issuer)
                )));
            }
        };

        let body = json!({"error": error, "error_description": redirect.get("error_description")});
        let (outcome, fix) = match error {
            Some("access_denied") => ("was declined", "Run the command again, and allow access"),
            _ => ("failed", "Check --upstream-scope, --authorization-parameter and --client-id"),
        };
        Err(failed(format!("the sign-in to {name} {outcome}: {}. {fix}", quote(&reason(&body)))))
    }

    async fn redeem(
        &self,
        client: &ClientCredentials,
        code: &str,
    ) -> Result<SecretString, Failure> {
        let url = self.remote.endpoint("token_endpoint", &self.pinned.token_endpoint)?;
        let form = client.form(&self.flow().redemption(code, &self.verifier));
        let request = with_form(self.remote.request(Method::POST, &url)?, form, client.basic());
        let (status, body) = exchange(&url, request).await?;
        if status.is_success()
            && let Some(token) = body["access_token"].as_str()
        {
            if body["refresh_token"].is_null() && !body["expires_in"].is_null() {
                output::note(&format!(
                    "warning: {} issued no refresh token, so people must connect again whenever \
                     their token expires. Its `accounts` may need another scope, or `parameters: \
                     {{prompt: consent}}`",
                    self.remote.name
                ));
            }
            return Ok(token.into());
        }

        let mut redacted = reason(&body);
        for sent in client.secret.iter().chain([&self.verifier]) {
            redacted = redacted.replace(sent.as_str(), "***");
        }
        Err(failed(format!(
            "the token endpoint of {} issued no token ({status}): {}. Check the client's ID and \
             secret, and run the command again",
            self.remote.name,
            quote(&redacted)
        )))
    }
}

/// Reads a secret from the environment variable `variable`. `source` is the flag or configuration
/// key that named the variable, and appears in errors.
pub fn secret_in(source: &str, variable: &str) -> Result<SecretString, Failure> {
    SecretSource::Variable(variable).read().map_err(|why| failed(format!("{source}: {why}")))
}
