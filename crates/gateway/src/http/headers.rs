//! Classifies each request header as forwarded, ignored or rejected.

use std::collections::BTreeMap;

use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

use super::{
    header_names::{CONSUMED, FORBIDDEN, FORWARDED, IGNORED, is_among, is_pattern},
    idempotency,
};
use crate::{
    config::{Setting, UpstreamConfig},
    rejection::{Rejection, quote},
    response_headers::is_connection_option,
    token::{self, KEY_HEADERS},
};

/// The header settings of an upstream, or of one of its operations. All names are in lowercase.
#[derive(Clone)]
pub struct HeaderPolicy {
    /// The names in `forward_headers`.
    pub declared: Vec<String>,
    ignored: Vec<String>,
    fixed: BTreeMap<String, Setting>,
    secret_header: Option<String>,
}

/// The request headers that remain after filtering.
#[derive(Default)]
pub struct Headers {
    pub forwarded: HeaderMap,
    /// The part of `forwarded` that rules see.
    pub arguments: BTreeMap<String, String>,
    /// Whether a header other than `Authorization` held the token.
    pub has_stray_token: bool,
}

enum Treatment {
    Argument,
    Forward,
    Ignore,
}

impl HeaderPolicy {
    pub fn new(upstream: &UpstreamConfig) -> Result<Self, String> {
        let policy = Self {
            declared: Vec::new(),
            ignored: upstream.ignore_headers.iter().map(|name| name.to_ascii_lowercase()).collect(),
            fixed: upstream
                .headers
                .iter()
                .map(|(name, value)| (name.to_ascii_lowercase(), value.clone()))
                .collect(),
            secret_header: upstream.secret_header.as_deref().map(str::to_ascii_lowercase),
        };

        if let Some(pattern) = policy.ignored.iter().find(|pattern| !is_pattern(pattern)) {
            let rule = "must be a header's name, which may start or end with *";
            return Err(format!("ignore_headers: {} {rule}", quote(pattern)));
        }
        if policy.fixed.contains_key("content-type") {
            return Err("headers: set an operation's `content_type` instead of Content-Type".into());
        }

        policy.forwarding(&upstream.forward_headers)
    }

    /// Adds the headers listed in a `forward_headers` setting.
    pub fn forwarding(mut self, names: &[String]) -> Result<Self, String> {
        for name in names {
            let header = self
                .parse_forwardable(name)
                .map_err(|why| format!("forward_headers: {} {why}", quote(name)))?;
            self.declared.push(header.to_string());
        }
        Ok(self)
    }

    /// Parses a header name in `forward_headers`. The error message is worded to follow that name.
    fn parse_forwardable(&self, name: &str) -> Result<HeaderName, &'static str> {
        if name.contains('*') || !is_pattern(name) {
            return Err("is not a header's name");
        }

        let name: HeaderName = name.parse().map_err(|_| "is too long")?;
        if idempotency::is_key(&name) {
            return Err("is always forwarded, so remove it");
        }
        if self.fixed.contains_key(name.as_str()) {
            return Err("is already set in `headers`");
        }
        if self.is_forbidden(name.as_str()) || is_among(CONSUMED, name.as_str()) {
            return Err("cannot be forwarded. Credentials, cookies, method overrides, hop-by-hop \
                        headers, X-AuthRAI-* and names with _ or . never are");
        }

        Ok(name)
    }

    /// Classifies a request's headers. `token` is the caller's, and is never forwarded.
    pub fn sort(&self, incoming: &HeaderMap, token: &str) -> Result<Headers, Rejection> {
        let mut headers = Headers::default();
        for (name, value) in incoming.iter().filter(|(name, _)| *name != header::AUTHORIZATION) {
            if value.len() >= token.len() && token::extract_key(value).as_deref() == Some(token) {
                headers.has_stray_token = true;
                continue;
            }

            let is_argument = match self.classify_header(name, value, incoming)? {
                Treatment::Ignore => continue,
                Treatment::Forward => false,
                Treatment::Argument => true,
            };

            let text = value.to_str().map_err(|_| not_allowed(name, "must be ASCII"))?;
            if text.contains(token) {
                return Err(not_allowed(name, "contains the token"));
            }
            if !accepts_only_ascii_charsets(name, text) {
                return Err(not_allowed(name, "must not ask for a charset other than UTF-8"));
            }
            if is_connection_option(name, incoming) {
                return Err(not_allowed(name, "must not be listed in Connection"));
            }

            let is_repeated = headers.forwarded.append(name, value.clone());
            if is_repeated && (is_argument || idempotency::is_key(name)) {
                return Err(not_allowed(name, "is repeated. Send it once"));
            }
            if is_argument {
                headers.arguments.insert(name.to_string(), text.to_owned());
            }
        }

        Ok(headers)
    }

    fn classify_header(
        &self,
        header: &HeaderName,
        value: &HeaderValue,
        all: &HeaderMap,
    ) -> Result<Treatment, Rejection> {
        let name = header.as_str();
        if is_among(&self.declared, name) {
            return Ok(Treatment::Argument);
        }
        // Only an exact name in `ignore_headers` overrides the checks below. A wildcard does not.
        if is_among(CONSUMED, name) || self.ignored.iter().any(|ignored| ignored == name) {
            return Ok(Treatment::Ignore);
        }

        if let Some(fixed) = self.fixed.get(name) {
            let is_same = fixed.as_plain().is_some_and(|fixed| value == fixed);
            if is_same || value == "*/*" || value == "*" || is_among(IGNORED, name) {
                return Ok(Treatment::Ignore);
            }
            let why = format!(
                "contradicts the upstream's `headers`. Omit it, or let the configured value win by \
                 adding `ignore_headers: [{name}]` to the upstream in gateway.yaml"
            );
            return Err(not_allowed(header, &why));
        }

        if self.is_forbidden(name) && !is_among(IGNORED, name) {
            let why = format!(
                "cannot be forwarded. If it is irrelevant, add to the upstream in \
                 gateway.yaml: `ignore_headers: [{name}]`"
            );
            Err(not_allowed(header, &why))
        } else if is_among(IGNORED, name) {
            Ok(Treatment::Ignore)
        } else if is_among(FORWARDED, name) || idempotency::is_key(header) {
            Ok(Treatment::Forward)
        } else if is_among(&self.ignored, name) || is_connection_option(header, all) {
            Ok(Treatment::Ignore)
        } else {
            let why = format!(
                "is not declared. To forward it, add `forward_headers: [{name}]` to the operation \
                 or the upstream. If it is irrelevant, add to the upstream in gateway.yaml: \
                 `ignore_headers: [{name}]`"
            );
            Err(not_allowed(header, &why))
        }
    }

    fn is_forbidden(&self, name: &str) -> bool {
        is_among(FORBIDDEN, name)
            || KEY_HEADERS.contains(&name)
            || self.secret_header.as_deref() == Some(name)
    }
}

/// Returns whether a header requests only ASCII-compatible charsets. Masking would miss the secret
/// in a UTF-16 response.
fn accepts_only_ascii_charsets(name: &HeaderName, value: &str) -> bool {
    let is_list = name == header::ACCEPT_CHARSET;
    if !is_list && name != header::ACCEPT {
        return true;
    }

    value
        .to_ascii_lowercase()
        .replace([' ', '\t', '"'], "")
        .split([',', ';'])
        .filter(|part| !part.starts_with("q="))
        .filter_map(|part| if is_list { Some(part) } else { part.strip_prefix("charset=") })
        .all(|charset| ["*", "utf-8", "utf8", "us-ascii", "iso-8859-1"].contains(&charset))
}

fn not_allowed(name: &HeaderName, why: &str) -> Rejection {
    let detail = format!("The request has not run: the header {} {why}.", quote(name.as_str()));
    Rejection::new(StatusCode::BAD_REQUEST, "header_not_allowed", detail)
}
