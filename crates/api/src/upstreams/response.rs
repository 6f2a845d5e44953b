//! Parses the responses of an upstream's registration and token endpoints.

use authrai_core::{Millis, limits::GRANT_TTL_MAX_S, upstream::AuthMethod};
use authrai_net::limits::FETCHED_JSON;
use authrai_protocol::oauth::code_flow::{ClientCredentials, auth_method};
use reqwest::StatusCode;
use serde_json::Value;
use url::form_urlencoded;

use super::account::{Credentials, Issued, is_header_safe};
use crate::{
    limits::{REFRESH_MARGIN_MS, UPSTREAM_FIELD_MAX_BYTES, UPSTREAM_TOKEN_MAX_BYTES},
    providers::client::{CLIENT_ERRORS, quote},
};

/// The errors that mean a code or refresh token is no longer valid. The first two come from RFC
/// 6749 and RFC 6750, and the rest from GitHub and Slack.
const GRANT_ERRORS: [&str; 5] = [
    "invalid_grant",
    "invalid_token",
    "bad_verification_code",
    "bad_refresh_token",
    "invalid_refresh_token",
];

/// The other errors that are safe to display. Any other string could be an echoed secret.
const KNOWN_ERRORS: [&str; 7] = [
    "access_denied",
    "invalid_request",
    "invalid_scope",
    "invalid_target",
    "server_error",
    "temporarily_unavailable",
    "unsupported_grant_type",
];

/// Why a request to an upstream failed. Contains no secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpstreamError {
    #[error("{0}")]
    Unreachable(String),
    #[error("the server returned status {status}")]
    Busy { status: StatusCode, retry_after_s: Option<u64> },
    #[error("the server rejected the code or refresh token (invalid_grant)")]
    InvalidGrant,
    #[error("the server rejected the client_id or client_secret (invalid_client)")]
    InvalidClient,
    #[error("the server returned status {status} with {error}")]
    Rejected { status: StatusCode, error: String },
    #[error("the response has no usable {0}")]
    Unusable(&'static str),
}

/// A response whose status is neither 429 nor 5xx.
pub(super) struct UpstreamResponse {
    status: StatusCode,
    fields: Value,
}

impl UpstreamResponse {
    /// Parses JSON or, failing that, a form. Servers often declare the wrong content type.
    pub(super) fn parse(status: StatusCode, body: &[u8]) -> Self {
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii();
        let fields: Value = authrai_json::parse(body, FETCHED_JSON).unwrap_or_else(|_| {
            form_urlencoded::parse(body).into_owned().take(FETCHED_JSON.values).collect()
        });
        Self { status, fields }
    }

    /// Reads a registered client (RFC 7591, section 3.2). The server may override the `requested`
    /// authentication method.
    pub(super) fn client(&self, requested: AuthMethod) -> Result<ClientCredentials, UpstreamError> {
        if self.is_error() {
            // Quoting the error is safe, because the request contained no secret that the server
            // could echo.
            let description = self.text("error_description").unwrap_or_default();
            let error = match self.text("error") {
                Some(error) => quote(error, description),
                None => "no OAuth error".to_owned(),
            };
            return Err(UpstreamError::Rejected { status: self.status, error });
        }

        let id = self
            .bounded("client_id", UPSTREAM_FIELD_MAX_BYTES)?
            .ok_or(UpstreamError::Unusable("client_id"))?;
        let secret = self.bounded("client_secret", UPSTREAM_FIELD_MAX_BYTES)?;
        let method = match self.text("token_endpoint_auth_method") {
            Some(name) => {
                auth_method(name).ok_or(UpstreamError::Unusable("token_endpoint_auth_method"))?
            }
            None if secret.is_none() => AuthMethod::None,
            None if requested == AuthMethod::None => AuthMethod::ClientSecretBasic,
            None => requested,
        };

        if method != AuthMethod::None && secret.is_none() {
            return Err(UpstreamError::Unusable("client_secret"));
        }
        Ok(ClientCredentials { id, secret, method })
    }

    /// Reads a token response (RFC 6749, section 5). Omitted fields keep their `previous` values.
    pub(super) fn tokens(
        &self,
        previous: Credentials,
        requested_at: Millis,
    ) -> Result<Issued, UpstreamError> {
        if self.is_error() {
            return Err(self.token_error());
        }

        let access_token = self.text("access_token").filter(|token| is_header_safe(token));
        let refresh_token = self.bounded("refresh_token", UPSTREAM_TOKEN_MAX_BYTES)?;
        // Ignore an oversized scope, because failing here would lose a rotated refresh token.
        let scope = self.bounded("scope", UPSTREAM_FIELD_MAX_BYTES).unwrap_or_default();
        let credentials = Credentials {
            access_token: access_token.ok_or(UpstreamError::Unusable("access_token"))?.to_owned(),
            refresh_token: refresh_token.or(previous.refresh_token),
            scope: scope.or(previous.scope),
            client: previous.client,
        };

        // A token that cannot be refreshed is used until it expires.
        let margin_ms = if credentials.refresh_token.is_some() { REFRESH_MARGIN_MS } else { 0 };
        let refresh_at = self
            .lifetime_ms()
            .map(|lifetime_ms| requested_at + lifetime_ms - margin_ms.min(lifetime_ms / 2));
        Ok(Issued { credentials, refresh_at })
    }

    /// Returns whether the response is an error. The status alone is not enough, because GitHub and
    /// Slack report errors with status 200.
    fn is_error(&self) -> bool {
        !self.status.is_success() || self.text("error").is_some()
    }

    fn token_error(&self) -> UpstreamError {
        let error = match self.text("error") {
            Some(error) if GRANT_ERRORS.contains(&error) => return UpstreamError::InvalidGrant,
            Some(error) if CLIENT_ERRORS.contains(&error) => return UpstreamError::InvalidClient,
            Some(error) if KNOWN_ERRORS.contains(&error) => error,
            Some(_) => "a nonstandard error",
            None => "no OAuth error",
        };
        UpstreamError::Rejected { status: self.status, error: error.to_owned() }
    }

    /// Returns the token's lifetime, if it has a usable one. Some servers send `expires_in` as a
    /// string, or as 0 for a token that never expires.
    fn lifetime_ms(&self) -> Option<Millis> {
        let seconds: f64 = match &self.fields["expires_in"] {
            Value::String(text) => text.trim().parse().ok()?,
            number => number.as_f64()?,
        };
        let lifetime_ms = (seconds * 1000.0) as Millis;
        (1..=GRANT_TTL_MAX_S * 1000).contains(&lifetime_ms).then_some(lifetime_ms)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.fields[name].as_str().filter(|text| !text.is_empty())
    }

    fn bounded(
        &self,
        name: &'static str,
        max_bytes: usize,
    ) -> Result<Option<String>, UpstreamError> {
        match self.text(name) {
            Some(text) if text.len() > max_bytes => Err(UpstreamError::Unusable(name)),
            text => Ok(text.map(str::to_owned)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(body: &str) -> UpstreamResponse {
        UpstreamResponse::parse(StatusCode::OK, body.as_bytes())
    }

    fn refreshed(body: &str) -> Result<Issued, UpstreamError> {
        let previous = Credentials { refresh_token: Some("old".into()), ..Credentials::default() };
        response(body).tokens(previous, 0)
    }

    #[test]
    fn a_token_is_refreshed_before_its_stated_expiry_and_none_is_invented() {
        for (body, expected) in [
            (r#"{"access_token":"a","expires_in":3600}"#, Some(3_540_000)),
            (r#"{"access_token":"a","expires_in":"4"}"#, Some(2_000)),
            ("access_token=a&expires_in=2.5\n", Some(1_250)),
            ("access_token=a&expires_in=0", None),
            ("access_token=a&expires_in=-1", None),
            ("access_token=a&expires_in=1e99", None),
            ("access_token=a", None),
        ] {
            assert_eq!(refreshed(body).unwrap().refresh_at, expected, "{body}");
        }
    }

    #[test]
    fn a_refresh_token_is_kept_until_it_is_replaced() {
        for (field, expected) in
            [("", "old"), ("refresh_token=", "old"), ("refresh_token=new", "new")]
        {
            let issued = refreshed(&format!("access_token=a&{field}")).unwrap();
            assert_eq!(issued.credentials.refresh_token.as_deref(), Some(expected));
        }
    }

    #[test]
    fn errors_with_status_200_are_recognized_and_never_quoted() {
        for (body, expected) in [
            ("error=bad_refresh_token&error_description=hunter2", "invalid_grant"),
            ("error=invalid_client", "invalid_client"),
            ("error=invalid_scope&error_description=hunter2", "invalid_scope"),
            ("error=hunter2", "nonstandard"),
            ("access_token=hunter2%0D%0AHost:x", "no usable access_token"),
            (r#"["hunter2"]"#, "no usable access_token"),
        ] {
            let message = refreshed(body).map(drop).unwrap_err().to_string();
            assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
        }
    }

    #[test]
    fn registration_decides_the_authentication_method() {
        let post = "token_endpoint_auth_method=client_secret_post";
        for (fields, expected) in [
            (["", ""], Some(AuthMethod::None)),
            (["client_secret=s", ""], Some(AuthMethod::ClientSecretBasic)),
            (["client_secret=s", post], Some(AuthMethod::ClientSecretPost)),
            (["", post], None),
            (["", "token_endpoint_auth_method=private_key_jwt"], None),
        ] {
            let body = format!("client_id=c&{}", fields.join("&"));
            let client = response(&body).client(AuthMethod::None).ok();
            assert_eq!(client.map(|client| client.method), expected, "{body}");
        }
    }
}
