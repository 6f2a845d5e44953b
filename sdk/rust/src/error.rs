//! This crate's error type, and its conversion from node responses.

use std::{
    error::Error as StdError,
    fmt,
    sync::Arc,
    time::{Duration, SystemTime},
};

use http::StatusCode;
use serde_json::Value;

/// The category of an [`Error`], which tells the caller how to handle it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An environment variable, option or argument is invalid. The request was not sent.
    Configuration,
    /// No node responded in time. A write may or may not have been applied.
    Unavailable,
    /// A policy or reviewer denied the request, the agent lacks the scope, or the approval expired.
    Denied,
    /// The request needs approval first: see [`Error::approval`].
    ApprovalRequired,
    /// A limit will not reset before the deadline: see [`Error::retry_after`].
    RateLimited,
    /// The token is not valid for this resource. [`Error::code`] is the reason, such as `revoked`,
    /// or `invalid_token` for a call.
    InvalidToken,
    /// The token is valid but lacks the required scope.
    InsufficientScope,
    /// The node rejected the agent's credentials or the key.
    Unauthenticated,
    /// The node rejected the request for another reason.
    InvalidRequest,
}

/// A token request that is awaiting approval.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Approval {
    /// The approval ID, `apr_…`.
    pub id: String,
    /// The page where a reviewer decides. The link itself grants no access.
    pub url: String,
    /// When the approval expires.
    pub expires_at: SystemTime,
}

/// An error from this crate. Its message gives the cause and the fix, and never contains a secret.
#[derive(Debug, Clone)]
pub struct Error(Box<Parts>);

#[derive(Debug, Clone)]
struct Parts {
    kind: ErrorKind,
    message: String,
    code: Option<String>,
    request_id: Option<String>,
    status: Option<StatusCode>,
    retry_after: Option<Duration>,
    approval: Option<Approval>,
    source: Option<Arc<dyn StdError + Send + Sync>>,
}

impl Error {
    /// Returns the error's category.
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// Returns the node's stable error code (see `authrai explain CODE`), or the reason a token is
    /// invalid.
    pub fn code(&self) -> Option<&str> {
        self.0.code.as_deref()
    }

    /// Returns the request ID from the node's logs.
    pub fn request_id(&self) -> Option<&str> {
        self.0.request_id.as_deref()
    }

    /// Returns the HTTP status of the server's error response.
    pub fn status(&self) -> Option<StatusCode> {
        self.0.status
    }

    /// Returns how long the node asked the client to wait before retrying.
    pub fn retry_after(&self) -> Option<Duration> {
        self.0.retry_after
    }

    /// Returns the pending approval for [`ErrorKind::ApprovalRequired`].
    pub fn approval(&self) -> Option<&Approval> {
        self.0.approval.as_ref()
    }

    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self(Box::new(Parts {
            kind,
            message: message.into(),
            code: None,
            request_id: None,
            status: None,
            retry_after: None,
            approval: None,
            source: None,
        }))
    }

    pub(crate) fn configuration(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Configuration, message)
    }

    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, message)
    }

    pub(crate) fn caused_by(mut self, source: impl StdError + Send + Sync + 'static) -> Self {
        self.0.source = Some(Arc::new(source));
        self
    }

    /// Builds the error for a request to `url` that got no complete response.
    pub(crate) fn no_response(url: &url::Url, error: reqwest::Error) -> Self {
        // The rest of the URL may contain a secret.
        let origin = url.origin().ascii_serialization();
        let error = match origin.parse() {
            Ok(origin) => error.with_url(origin),
            Err(_) => error.without_url(),
        };

        let causes = std::iter::successors(Some(&error as &dyn StdError), |&cause| cause.source());
        let cause = causes.last().map_or_default(ToString::to_string);
        let remedy = if cause.contains("certificate") {
            "To trust a private CA, set AUTHRAI_CA_FILE to its PEM file"
        } else {
            "Check the URL and that the server is running"
        };
        Self::unavailable(format!("no response from {origin}: {cause}. {remedy}")).caused_by(error)
    }

    /// Builds the error for a successful response that lacks `what`.
    pub(crate) fn unexpected(what: &str) -> Self {
        Self::unavailable(format!(
            "the server responded without {what}. Check that AUTHRAI_URL and AUTHRAI_ISSUER point \
             to AuthRAI nodes"
        ))
    }

    /// Builds the error for a token that is invalid for this reason.
    pub(crate) fn verdict(reason: &str) -> Self {
        let (kind, remedy) = match reason {
            "insufficient_scope" => (ErrorKind::InsufficientScope, "with the required scope"),
            _ => (ErrorKind::InvalidToken, "for this resource"),
        };

        let mut error =
            Self::new(kind, format!("the token was rejected: {reason}. Get a new one {remedy}"));
        error.0.code = Some(reason.to_owned());
        error
    }

    /// Converts a problem document (RFC 9457), an OAuth error (RFC 6749, section 5.2), or any other
    /// error response.
    pub(crate) fn from_response(
        status: StatusCode,
        retry_after: Option<Duration>,
        body: &Value,
    ) -> Self {
        let mut kind = classify(status, body);
        let mut message = describe(status, body);
        let approval = approval(body);
        if let Some(Approval { url, .. }) = &approval {
            kind = ErrorKind::ApprovalRequired;
            message += &format!(" It can be reviewed at {url}");
        }

        Self(Box::new(Parts {
            kind,
            message,
            code: body["code"].as_str().map(str::to_owned),
            request_id: body["request_id"].as_str().map(str::to_owned),
            status: Some(status),
            retry_after: retry_after.or_else(|| seconds(&body["interval"])),
            approval,
            source: None,
        }))
    }
}

fn classify(status: StatusCode, body: &Value) -> ErrorKind {
    let is_oauth_denial = matches!(
        body["error"].as_str(),
        Some(
            "access_denied"
                | "expired_token"
                | "invalid_grant"
                | "invalid_scope"
                | "unauthorized_client"
        )
    );

    match (status.as_u16(), body["code"].as_str()) {
        (_, Some("subject_token_rejected")) => ErrorKind::Denied,
        (401, Some("invalid_token")) => ErrorKind::InvalidToken,
        (403, Some("insufficient_scope")) => ErrorKind::InsufficientScope,
        (429, _) => ErrorKind::RateLimited,
        (_, code) if !status.is_client_error() || code.is_none() => ErrorKind::Unavailable,
        _ if is_oauth_denial => ErrorKind::Denied,
        (402 | 403, _) => ErrorKind::Denied,
        (401, _) => ErrorKind::Unauthenticated,
        _ => ErrorKind::InvalidRequest,
    }
}

fn describe(status: StatusCode, body: &Value) -> String {
    let mut message = match body["detail"].as_str().or(body["error_description"].as_str()) {
        Some(detail) => detail.to_owned(),
        None => format!(
            "the server returned {status} and does not look like an AuthRAI node. Check \
             AUTHRAI_URL and AUTHRAI_ISSUER, including their schemes, and any proxy"
        ),
    };

    for error in body["errors"].as_array().into_iter().flatten() {
        let field = error["field"].as_str().unwrap_or("?");
        let problem = error["message"].as_str().unwrap_or("?");
        // The detail usually states the first errors already.
        if !message.contains(&format!("{field} {problem}")) {
            message += &format!(" {field}: {problem}.");
        }
    }
    message
}

fn approval(body: &Value) -> Option<Approval> {
    if body["error"] != "authorization_pending" {
        return None;
    }

    Some(Approval {
        id: body["approval_id"].as_str()?.to_owned(),
        url: body["approval_url"].as_str()?.to_owned(),
        expires_at: SystemTime::now() + seconds(&body["approval_expires_in"])?,
    })
}

/// Parses a number of seconds, bounded so that adding it to a time cannot overflow.
pub(crate) fn seconds(value: &Value) -> Option<Duration> {
    Some(Duration::from_secs(u32::try_from(value.as_u64()?).ok()?.into()))
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.0.source.as_deref().map(|source| source as _)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{ErrorKind::*, *};

    #[test]
    fn only_a_node_response_counts_as_a_verdict() {
        let oauth = |error: &str| json!({"error": error, "code": "c"});
        for (status, body, kind) in [
            (400, oauth("access_denied"), Denied),
            (400, oauth("expired_token"), Denied),
            (400, oauth("invalid_target"), InvalidRequest),
            (401, oauth("invalid_client"), Unauthenticated),
            (403, json!({"code": "missing_permission"}), Denied),
            (401, json!({"code": "invalid_token"}), InvalidToken),
            (403, json!({"code": "insufficient_scope"}), InsufficientScope),
            (429, Value::Null, RateLimited),
            (503, oauth("temporarily_unavailable"), Unavailable),
            (307, Value::Null, Unavailable),
            (403, json!({"message": "a proxy"}), Unavailable),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(Error::from_response(status, None, &body).kind(), kind, "{status} {body}");
        }
    }
}
