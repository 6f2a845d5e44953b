//! OAuth client requests to a token endpoint.

use std::net::SocketAddr;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use reqwest::{RequestBuilder, StatusCode, Url, header::CONTENT_TYPE};
use serde_json::Value;

use super::{Api, TTL_S, WRITE_MAX, Written};
use crate::history::Outcome;

/// The redirect URI of every host. Nothing listens there.
pub const REDIRECT: &str = "http://127.0.0.1/callback";
/// The example from RFC 7636, appendix B.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
pub(super) const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

/// A token exchange (RFC 8693).
pub struct Exchange<'a> {
    /// The id and secret key of the exchanging agent.
    pub client: &'a (String, String),
    pub token: &'a str,
    /// An agent allowed to exchange the new token.
    pub may_act: Option<&'a str>,
    /// The new token's resource, if it differs.
    pub resource: Option<&'a str>,
}

/// A public client that people consent to, and the service it calls.
#[derive(Debug, Clone)]
pub struct Host {
    pub client_id: String,
    /// The issuer's path, relative to the cluster URL.
    pub issuer_path: String,
    /// The resource's URL.
    pub resource: String,
    /// The downstream resource for which the service exchanges incoming tokens.
    pub next_resource: String,
    /// The id and secret key of the service's agent, which may exchange the tokens.
    pub service: (String, String),
}

impl Api {
    /// Exchanges a token at the authorization server that issued it.
    pub async fn exchange(&self, node: SocketAddr, exchange: &Exchange<'_>) -> Written {
        let Some(path) = issuer_of(exchange.token) else { return Written::of(Outcome::Refused) };
        let ttl = TTL_S.to_string();
        let mut form = vec![
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token", exchange.token),
            ("ttl", &ttl),
        ];
        form.extend(exchange.may_act.map(|agent| ("may_act", agent)));
        form.extend(exchange.resource.map(|url| ("resource", url)));
        let (id, secret) = exchange.client;
        let request = self.post_form(node, &format!("{path}/oauth/token"), &form);
        token_answer(request.basic_auth(id, Some(secret))).await
    }

    /// Redeems an authorization code for a grant's first tokens.
    pub async fn redeem(&self, node: SocketAddr, host: &Host, code: &str) -> Written {
        let proof = [("code", code), ("code_verifier", VERIFIER), ("redirect_uri", REDIRECT)];
        self.as_host(node, host, "authorization_code", &proof).await
    }

    /// Redeems a refresh token.
    pub async fn refresh(&self, node: SocketAddr, host: &Host, refresh_token: &str) -> Written {
        self.as_host(node, host, "refresh_token", &[("refresh_token", refresh_token)]).await
    }

    async fn as_host(
        &self,
        node: SocketAddr,
        host: &Host,
        grant_type: &str,
        proof: &[(&str, &str)],
    ) -> Written {
        let form = [&[("grant_type", grant_type), ("client_id", &host.client_id)], proof].concat();
        let path = format!("{}/oauth/token", host.issuer_path);
        token_answer(self.post_form(node, &path, &form)).await
    }

    pub(super) fn post_form(
        &self,
        node: SocketAddr,
        path: &str,
        form: &[(&str, &str)],
    ) -> RequestBuilder {
        let request = self.client.post(format!("http://{node}{path}")).timeout(WRITE_MAX);
        request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(encoded(form))
    }
}

/// URL-encodes the fields, for a form body or query string.
pub(super) fn encoded(form: &[(&str, &str)]) -> String {
    let url = Url::parse_with_params(REDIRECT, form).ok();
    url.as_ref().and_then(Url::query).unwrap_or_default().to_owned()
}

async fn token_answer(request: RequestBuilder) -> Written {
    let response = match request.send().await {
        Err(error) if error.is_connect() => return Written::of(Outcome::Refused),
        Err(_) => return Written::of(Outcome::Unknown),
        Ok(response) => response,
    };
    let status = response.status();
    let Ok(body) = response.json::<Value>().await else { return Written::of(Outcome::Unknown) };
    let code = body["code"].as_str().unwrap_or_default().to_owned();
    let outcome = match (status, code.as_str()) {
        (StatusCode::OK, _) => Outcome::Done,
        (StatusCode::SERVICE_UNAVAILABLE, "outcome_unknown" | "timed_out") => Outcome::Unknown,
        // The token, grant or agent was revoked in the meantime.
        (
            StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::BAD_REQUEST
            | StatusCode::UNAUTHORIZED
            | StatusCode::TOO_MANY_REQUESTS,
            _,
        ) => Outcome::Refused,
        _ => {
            let unexpected = Some(format!("the token endpoint: {status} {body}"));
            return Written { unexpected, ..Written::of(Outcome::Unknown) };
        }
    };
    Written { outcome, body, unexpected: None, code, index: None }
}

/// Returns a token's string claim.
pub fn claim(token: &str, name: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?[name].as_str().map(str::to_owned)
}

/// Returns an issuer's path, relative to the cluster URL.
pub fn path_of(issuer: &str) -> String {
    issuer.find("/o/").map_or_else(String::new, |at| issuer[at..].to_owned())
}

fn issuer_of(token: &str) -> Option<String> {
    claim(token, "iss").as_deref().map(path_of)
}
