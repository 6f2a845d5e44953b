//! Finds an upstream's authorization server (RFC 9728, RFC 8414 and OpenID Connect Discovery).

use std::collections::BTreeSet;

use authrai_cli::{Exit, Failure, invocation::quoted, remote::items};
use authrai_gateway::config::{Config, ProtocolName, Setting};
use clap::Args;
use reqwest::{
    Method, StatusCode,
    header::{ACCEPT, WWW_AUTHENTICATE},
};
use serde_json::{Value, json};
use url::Url;

use super::{
    remote::{Remote, exchange, failed, no_response, quote},
    sign_in::secret_in,
};

const AUTH_METHODS: &str = "token_endpoint_auth_methods_supported";
const PKCE_METHODS: &str = "code_challenge_methods_supported";
const NO_PKCE: &str = "does not advertise PKCE. AuthRAI always sends it, but if the server ignores \
                       it, a stolen code gives access to a person's account";
const KEYS_INSTEAD: &str = "If it takes API keys, pass a shared one with --secret-env, and add \
                            --personal-keys to have each person enter their own";

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub struct OAuthFlags {
    /// Have each person sign in to the upstream [default: if it responds with 401 and has no key]
    #[arg(long)]
    oauth: bool,
    /// Use this preregistered OAuth client instead of registering one per grant
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// The environment variable with that client's secret
    #[arg(long, value_name = "VARIABLE", requires = "client_id")]
    client_secret_env: Option<String>,
    /// Request this scope from the upstream; can be repeated [default: those that it advertises]
    #[arg(long, value_name = "SCOPE")]
    upstream_scope: Vec<String>,
    /// Add this to the upstream's authorization requests, such as prompt=consent; can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    authorization_parameter: Vec<String>,
    /// Trust this issuer, even if the upstream names another or does not advertise PKCE
    #[arg(long, value_name = "URL")]
    oauth_issuer: Option<Url>,
    /// Let the upstream sign people in through this other host; can be repeated
    #[arg(long, value_name = "HOST")]
    oauth_host: Vec<String>,
}

impl OAuthFlags {
    pub fn is_given(&self) -> bool {
        *self != Self::default()
    }

    /// Discovers the upstream's `accounts` setting. Returns `None` if the upstream has a secret
    /// configured, or does not ask for an OAuth sign-in.
    pub async fn detect(&self, config: &Config, name: &str) -> Result<Option<Value>, Failure> {
        let Some((remote, challenge)) = probe_without_secret(config, name).await else {
            return Ok(None);
        };
        self.discover(&remote, &challenge).await
    }

    /// Discovers the upstream's `accounts` setting, even if it also serves anonymous callers. Fails
    /// if it publishes no OAuth metadata.
    pub async fn require(&self, config: &Config, name: &str) -> Result<Value, Failure> {
        if let Some(variable) = &self.client_secret_env {
            secret_in("--client-secret-env", variable)?;
        }

        let remote = Remote::new(config, name)?;
        let challenge = fetch_challenge(&remote).await?.unwrap_or_default();
        self.discover(&remote, &challenge).await?.ok_or_else(|| {
            failed(format!(
                "{name} publishes no OAuth metadata. Check its URL, or write its `accounts` in {} \
                 by hand. {KEYS_INSTEAD}",
                config.path.display()
            ))
        })
    }

    async fn discover(
        &self,
        remote: &Remote<'_>,
        challenge: &str,
    ) -> Result<Option<Value>, Failure> {
        let named = self.oauth_issuer.as_ref();
        let accounts = match Box::pin(Metadata::fetch(remote, challenge, named)).await {
            Ok(Some(metadata)) => self.accounts(remote, &metadata, challenge).map(Some),
            Ok(None) => Ok(None),
            Err(failure) => Err(failure),
        };
        accounts.map_err(|failure| {
            Failure::new(failure.exit, format!("{}. {KEYS_INSTEAD}", failure.message))
        })
    }

    fn accounts(
        &self,
        remote: &Remote<'_>,
        metadata: &Metadata,
        challenge: &str,
    ) -> Result<Value, Failure> {
        let name = remote.name;
        let server = &metadata.server;
        if !items(&server[PKCE_METHODS]).is_empty() && !metadata.supports(PKCE_METHODS, "S256") {
            return Err(failed(format!(
                "the authorization server of {name} rules out PKCE with S256, without which a \
                 stolen code would give access to a person's account"
            )));
        }

        let mut accounts = json!({"type": "oauth"});
        let mut urls = vec!["issuer", "authorization_endpoint", "token_endpoint"];
        match &self.client_id {
            Some(id) => accounts["client_id"] = json!(id),
            None if server["registration_endpoint"].is_string() => {
                urls.push("registration_endpoint");
            }
            None => {
                return Err(failed(format!(
                    "{name} requires a sign-in, but offers no client registration. Create an OAuth \
                     client there with the redirect URI http://127.0.0.1:PORT/callback, and pass \
                     --client-id, --client-secret-env and --callback-port PORT"
                )));
            }
        }

        let mut hosts = BTreeSet::new();
        for key in urls {
            let url = remote.endpoint(key, server[key].as_str().unwrap_or_default())?;
            hosts.extend(url.host_str().map(str::to_owned));
            accounts[key] = server[key].clone();
        }
        self.check_trust(remote, metadata, hosts)?;

        if let Some(variable) = &self.client_secret_env {
            accounts["client_secret_env"] = json!(variable);
        }
        let registers_with_secret = self.client_id.is_none()
            && server[AUTH_METHODS].is_array()
            && !metadata.supports(AUTH_METHODS, "none");
        if self.client_secret_env.is_some() || registers_with_secret {
            accounts["token_endpoint_auth_method"] = json!(metadata.secret_method());
        }
        if let Some(resource) = metadata.resource["resource"].as_str()
            && Some(resource) != remote.upstream.plain_url()
        {
            accounts["resource"] = json!(resource);
        }
        if server["authorization_response_iss_parameter_supported"] == true {
            accounts["iss_parameter"] = json!(true);
        }

        self.add_request_parameters(&mut accounts, metadata, challenge)?;
        Ok(accounts)
    }

    /// Adds the scopes and extra parameters for authorization requests to `accounts`.
    fn add_request_parameters(
        &self,
        accounts: &mut Value,
        metadata: &Metadata,
        challenge: &str,
    ) -> Result<(), Failure> {
        let mut scopes: Vec<_> =
            self.upstream_scope.iter().flat_map(|list| list.split_whitespace()).collect();
        if scopes.is_empty() {
            scopes = metadata.scopes(challenge);
        }

        accounts["scopes"] = json!(scopes);

        for parameter in &self.authorization_parameter {
            let (key, value) = parameter.split_once('=').ok_or_else(|| {
                Failure::new(Exit::Usage, "--authorization-parameter must be NAME=VALUE")
            })?;
            accounts["parameters"][key] = json!(value);
        }
        Ok(())
    }

    /// Rejects what only the operator can vouch for, and names all the flags with which they do.
    ///
    /// An upstream that advertises another service's endpoints or issuer receives people's tokens
    /// for that service (RFC 9700, section 4.4). Only the operator knows whether that is intended.
    fn check_trust(
        &self,
        remote: &Remote<'_>,
        metadata: &Metadata,
        mut hosts: BTreeSet<String>,
    ) -> Result<(), Failure> {
        let issuer =
            remote.endpoint("issuer", metadata.server["issuer"].as_str().unwrap_or_default())?;
        let mut doubts = Vec::new();
        let mut flags = Vec::new();
        if self.oauth_issuer.is_none() {
            if issuer != metadata.location {
                doubts.push(format!(
                    "names the issuer {}, whose metadata is for {issuer}",
                    metadata.location
                ));
            }
            if !metadata.supports(PKCE_METHODS, "S256") {
                doubts.push(NO_PKCE.to_owned());
            }
            if !doubts.is_empty() {
                flags.push(format!("--oauth-issuer {}", quoted(issuer.to_string())));
            }
        }

        let upstream_host = remote.url.host_str().unwrap_or_default();
        hosts.retain(|host| host != upstream_host && !self.oauth_host.contains(host));
        for host in hosts.into_iter().map(quoted) {
            doubts.push(format!(
                "signs people in through {host}, and so gets access to their accounts there"
            ));
            flags.push(format!("--oauth-host {host}"));
        }
        if doubts.is_empty() {
            return Ok(());
        }

        Err(failed(format!(
            "{upstream_host} {}. If you trust it all the same, add `{}`",
            doubts.join(". It "),
            flags.join(" ")
        )))
    }
}

/// Returns whether an upstream without a secret asks for an OAuth sign-in.
pub async fn requires_sign_in(config: &Config, name: &str) -> bool {
    let Some((remote, challenge)) = probe_without_secret(config, name).await else { return false };
    !matches!(Box::pin(Metadata::fetch(&remote, &challenge, None)).await, Ok(None))
}

async fn probe_without_secret<'a>(
    config: &'a Config,
    name: &'a str,
) -> Option<(Remote<'a>, String)> {
    let remote = Remote::new(config, name).ok()?;
    if remote.upstream.secret_env.is_some() || remote.upstream.secret_file.is_some() {
        return None;
    }

    let challenge = fetch_challenge(&remote).await.ok()??;
    Some((remote, challenge))
}

/// Returns the upstream's `WWW-Authenticate`, if it responds to an anonymous request with 401.
async fn fetch_challenge(remote: &Remote<'_>) -> Result<Option<String>, Failure> {
    let mut request = match remote.upstream.protocol {
        ProtocolName::Http | ProtocolName::Git => remote.request(Method::HEAD, &remote.url)?,
        ProtocolName::Mcp => remote
            .request(Method::POST, &remote.url)?
            .header(ACCEPT, "application/json, text/event-stream")
            .json(&json!({"jsonrpc": "2.0", "id": 0, "method": "tools/list"})),
    };
    for (name, value) in &remote.upstream.headers {
        if let Setting::Plain(value) = value {
            request = request.header(name.as_str(), value.as_bytes());
        }
    }

    let response = request.send().await.map_err(|error| no_response(&remote.url, &error))?;
    if response.status() != StatusCode::UNAUTHORIZED {
        return Ok(None);
    }

    let challenges: Vec<_> = response
        .headers()
        .get_all(WWW_AUTHENTICATE)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .collect();
    Ok(Some(challenges.join(", ")))
}

/// Returns a challenge's parameter, which may be quoted.
fn parameter<'a>(challenge: &'a str, name: &str) -> Option<&'a str> {
    let mut rest = challenge;
    loop {
        let (before, after) = rest.split_once('=')?;
        let (value, next) = match after.trim_start().strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => after.split_once(',').unwrap_or((after, "")),
        };

        if before.trim_end().rsplit([' ', ',']).next()?.eq_ignore_ascii_case(name) {
            return Some(value.trim());
        }
        rest = next;
    }
}

struct Metadata {
    /// The protected resource metadata. Null for a server that predates MCP 2025-06-18, in which
    /// case the server's origin is used as its authorization server.
    resource: Value,
    server: Value,
    /// The issuer according to the upstream. The `server` metadata may claim another.
    location: Url,
}

impl Metadata {
    /// Fetches the resource and authorization server metadata. Returns `None` if the upstream
    /// publishes neither. If the operator has `named` an issuer, the metadata is that issuer's.
    async fn fetch(
        remote: &Remote<'_>,
        challenge: &str,
        named: Option<&Url>,
    ) -> Result<Option<Self>, Failure> {
        let resource = resource_metadata(remote, challenge).await?;
        let advertised = resource["authorization_servers"][0].as_str();
        let location = match advertised {
            Some(issuer) => remote.endpoint("issuer", issuer)?,
            None => with_path(&remote.url, "/"),
        };

        let mut server = server_metadata(remote, &location).await?;
        if let Some(named) = named
            && !has_issuer(&server, named)
        {
            server = server_metadata(remote, &remote.endpoint("issuer", named.as_str())?).await?;
            if !has_issuer(&server, named) {
                return Err(failed(format!(
                    "neither {location} nor {named} publishes metadata for that issuer. Check \
                     --oauth-issuer, or omit it to see which issuer {} has",
                    remote.name
                )));
            }
        }

        if server.is_null() && advertised.is_some() {
            return Err(failed(format!(
                "{} names the issuer {location}, which publishes no metadata. Try again later, \
                 pass --oauth-issuer, or write the upstream's `accounts` by hand",
                remote.name
            )));
        }
        Ok((!server.is_null()).then_some(Self { resource, server, location }))
    }

    fn supports(&self, list: &str, value: &str) -> bool {
        items(&self.server[list]).iter().any(|item| item == value)
    }

    fn secret_method(&self) -> &'static str {
        if self.supports(AUTH_METHODS, "client_secret_post")
            && !self.supports(AUTH_METHODS, "client_secret_basic")
        {
            return "client_secret_post";
        }
        "client_secret_basic"
    }

    /// Chooses scopes as MCP hosts do, and asks for a refresh token.
    fn scopes<'a>(&'a self, challenge: &'a str) -> Vec<&'a str> {
        let mut scopes: Vec<_> = match parameter(challenge, "scope") {
            Some(list) => list.split_whitespace().collect(),
            None => {
                items(&self.resource["scopes_supported"]).iter().filter_map(Value::as_str).collect()
            }
        };

        // Add `offline_access` only alongside other scopes. If it were the only one requested, the
        // server would no longer apply its default scopes.
        let offline = "offline_access";
        if !scopes.is_empty()
            && !scopes.contains(&offline)
            && self.supports("scopes_supported", offline)
        {
            scopes.push(offline);
        }
        scopes
    }
}

async fn resource_metadata(remote: &Remote<'_>, challenge: &str) -> Result<Value, Failure> {
    let mut urls = Vec::new();
    if let Some(url) = parameter(challenge, "resource_metadata") {
        urls.push(remote.endpoint("resource_metadata", url)?);
    }
    for path in [remote.url.path().trim_end_matches('/'), ""] {
        urls.push(with_path(&remote.url, &format!("/.well-known/oauth-protected-resource{path}")));
    }

    let document = first_document(remote, &urls, "resource").await?;
    if let Some(resource) = document["resource"].as_str()
        && !covers(resource, &remote.url)
    {
        return Err(failed(format!(
            "the metadata of {} is for the resource {}, so it would receive tokens for another \
             server. Use that URL if it is the server you meant",
            remote.name,
            quote(resource)
        )));
    }
    Ok(document)
}

async fn server_metadata(remote: &Remote<'_>, issuer: &Url) -> Result<Value, Failure> {
    let path = issuer.path().trim_end_matches('/');
    let paths = [
        format!("/.well-known/oauth-authorization-server{path}"),
        format!("/.well-known/openid-configuration{path}"),
        format!("{path}/.well-known/openid-configuration"),
    ];
    first_document(remote, &paths.map(|path| with_path(issuer, &path)), "issuer").await
}

fn has_issuer(server: &Value, issuer: &Url) -> bool {
    server["issuer"].as_str().is_some_and(|claimed| Url::parse(claimed).as_ref() == Ok(issuer))
}

/// Fetches `urls` in order, and returns the first JSON document that has `member`, or null.
async fn first_document(remote: &Remote<'_>, urls: &[Url], member: &str) -> Result<Value, Failure> {
    for url in urls {
        let (status, document) = exchange(url, remote.request(Method::GET, url)?).await?;
        if status.is_success() && document[member].is_string() {
            return Ok(document);
        }
    }
    Ok(Value::Null)
}

/// Returns whether `url` is at or below `resource`. An exact match is not required, because many
/// servers advertise only their origin as the resource.
fn covers(resource: &str, url: &Url) -> bool {
    Url::parse(resource).is_ok_and(|resource| {
        let folder = format!("{}/", resource.path().trim_end_matches('/'));
        resource.origin() == url.origin() && format!("{}/", url.path()).starts_with(&folder)
    })
}

fn with_path(url: &Url, path: &str) -> Url {
    let mut url = url.clone();
    url.set_path(path);
    url.set_query(None);
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_must_be_for_the_upstream_itself() {
        let url = Url::parse("https://a.example/team/mcp").unwrap();
        for (resource, expected) in [
            ("https://a.example/team/mcp/", true),
            ("https://a.example", true),
            ("https://a.example/te", false),
            ("https://a.example:8443/team/mcp", false),
            ("https://b.example/team/mcp", false),
        ] {
            assert_eq!(covers(resource, &url), expected, "{resource}");
        }
    }

    #[test]
    fn a_challenge_parameter_is_not_found_inside_another() {
        for (challenge, expected) in [
            (r#"Bearer realm="a, scope=no", Scope="a b""#, Some("a b")),
            ("Basic realm=x, Bearer scope=a, error=b", Some("a")),
            (r#"Bearer my_scope="a""#, None),
        ] {
            assert_eq!(parameter(challenge, "scope"), expected);
        }
    }
}
