//! Signs the operator in to an upstream as an MCP host would, using the OAuth endpoints that are
//! pinned in the upstream's `accounts` setting.

use std::{collections::BTreeMap, time::Duration};

use authrai_cli::{Failure, output};
use authrai_gateway::config::SecretSource;
use authrai_protocol::oauth::Form;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use reqwest::{Method, StatusCode, header::CONTENT_TYPE};
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use url::form_urlencoded::{Serializer, byte_serialize};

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

struct Client {
    id: String,
    secret: Option<SecretString>,
    method: Option<String>,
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
    let attempt = Attempt { remote, pinned, callback, verifier: random() };

    let client = attempt.client().await?;
    let redirect = attempt.authorize(&client).await?;
    attempt.redeem(&client, attempt.code(&redirect)?).await
}

impl Attempt<'_> {
    fn resource(&self) -> &str {
        self.pinned.resource.as_deref().or(self.remote.upstream.plain_url()).unwrap_or_default()
    }

    async fn client(&self) -> Result<Client, Failure> {
        let Some(id) = &self.pinned.client_id else { return self.register().await };

        let variable = self.pinned.client_secret_env.as_deref();
        let secret =
            variable.map(|variable| secret_in("client_secret_env", variable)).transpose()?;
        output::note(&format!(
            "note: the client must allow the redirect URI {}. --callback-port sets its port",
            self.callback.uri
        ));
        Ok(Client {
            id: id.clone(),
            secret,
            method: self.pinned.token_endpoint_auth_method.clone(),
        })
    }

    async fn register(&self) -> Result<Client, Failure> {
        let endpoint = self.pinned.registration_endpoint.as_deref().unwrap_or_default();
        let url = self.remote.endpoint("registration_endpoint", endpoint)?;
        let requested = self.pinned.token_endpoint_auth_method.as_deref();
        let mut metadata = json!({
            "client_name": "AuthRAI gateway setup",
            "application_type": "native",
            "redirect_uris": [self.callback.uri],
            "grant_types": ["authorization_code", "refresh_token"],
            "response_types": ["code"],
            "token_endpoint_auth_method": requested.unwrap_or("none"),
        });
        if !self.pinned.scopes.is_empty() {
            metadata["scope"] = json!(self.pinned.scopes.join(" "));
        }

        let request = self.remote.request(Method::POST, &url)?.json(&metadata);
        let (status, body) = exchange(&url, request).await?;
        if status.is_success()
            && let Some(id) = body["client_id"].as_str()
        {
            return Ok(Client {
                id: id.to_owned(),
                secret: body["client_secret"].as_str().map(SecretString::from),
                method: body["token_endpoint_auth_method"]
                    .as_str()
                    .or(requested)
                    .map(str::to_owned),
            });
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
    async fn authorize(&self, client: &Client) -> Result<Form, Failure> {
        let name = self.remote.name;
        let state = random();
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(self.verifier.as_bytes()));
        let scope = self.pinned.scopes.join(" ");
        let required = [
            ("response_type", "code"),
            ("client_id", client.id.as_str()),
            ("redirect_uri", self.callback.uri.as_str()),
            ("state", state.as_str()),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
            ("resource", self.resource()),
            ("scope", scope.as_str()),
        ];

        // Neither the endpoint's own query nor a configured parameter may override ours.
        let mut url =
            self.remote.endpoint("authorization_endpoint", &self.pinned.authorization_endpoint)?;
        let mut query: BTreeMap<String, String> = url.query_pairs().into_owned().collect();
        query.extend(self.pinned.parameters.clone());
        query.extend(required.map(|(key, value)| (key.to_owned(), value.to_owned())));
        query.retain(|_, value| !value.is_empty());
        url.query_pairs_mut().clear().extend_pairs(&query);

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
        let error = redirect.get("error");
        let code = if error.is_none() { redirect.get("code") } else { None };
        let is_from_issuer = match redirect.get("iss") {
            Some(issuer) => issuer == self.pinned.issuer,
            None => !self.pinned.iss_parameter || code.is_none(),
        };
        if !is_from_issuer {
            return Err(failed(format!(
                "the sign-in's `iss` is missing or is not the issuer {}, so its code was not used. \
                 Check the URL of {name}, which may be impersonating another server",
                quote(&self.pinned.issuer)
            )));
        }

        if let Some(code) = code {
            return Ok(code);
        }

        let body = json!({"error": error, "error_description": redirect.get("error_description")});
        let (outcome, fix) = match error {
            Some("access_denied") => ("was declined", "Run the command again, and allow access"),
            _ => ("failed", "Check --upstream-scope, --authorization-parameter and --client-id"),
        };
        Err(failed(format!("the sign-in to {name} {outcome}: {}. {fix}", quote(&reason(&body)))))
    }

    async fn redeem(&self, client: &Client, code: &str) -> Result<SecretString, Failure> {
        let url = self.remote.endpoint("token_endpoint", &self.pinned.token_endpoint)?;
        let mut request = self.remote.request(Method::POST, &url)?;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", self.callback.uri.as_str()),
            ("code_verifier", self.verifier.as_str()),
            ("resource", self.resource()),
        ];

        let id = client.id.as_str();
        let secret: Option<&str> = client.secret.as_ref().map(ExposeSecret::expose_secret);
        match (secret, client.method.as_deref()) {
            (None, _) | (_, Some("none")) => form.push(("client_id", id)),
            (Some(secret), Some("client_secret_post")) => {
                form.extend([("client_id", id), ("client_secret", secret)]);
            }
            (Some(secret), _) => {
                request = request.basic_auth(form_encode(id), Some(form_encode(secret)));
            }
        }

        let form = Serializer::new(String::new()).extend_pairs(form).finish();
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form);
        let (status, body) = exchange(&url, request).await?;
        if status.is_success()
            && let Some(token) = body["access_token"].as_str()
        {
            return Ok(token.into());
        }

        let mut redacted = reason(&body);
        for sent in secret.into_iter().chain([self.verifier.as_str()]) {
            redacted = redacted.replace(sent, "***");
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

fn random() -> String {
    URL_SAFE_NO_PAD.encode(authrai_secrets::random::<32>().as_slice())
}

fn form_encode(text: &str) -> String {
    byte_serialize(text.as_bytes()).collect()
}
