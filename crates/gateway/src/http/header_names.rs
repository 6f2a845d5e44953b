//! Well-known request headers, as lowercase patterns with `*` wildcards.

/// Forwarded but not shown to rules, since they only select a representation or add a precondition.
///
/// `Range` must be declared, because a caller could fetch an echoed secret in two halves, and
/// neither half would be masked.
pub const FORWARDED: &[&str] = &[
    "accept",
    "accept-charset",
    "accept-language",
    "cache-control",
    "if-*",
    "pragma",
    "x-server-timeout",
    // API versions.
    "*api-version",
    "accept-version",
    "anthropic-beta",
    "anthropic-version",
    "intercom-version",
    "linkedin-version",
    "notion-version",
    "openai-beta",
    "plaid-version",
    "square-version",
    "stripe-version",
    "x-ms-version",
    "x-restli-protocol-version",
    // Constant headers for CSRF protection.
    "kbn-xsrf",
    "x-atlassian-token",
    "x-requested-with",
    "x-vault-request",
];

/// Connection and credential headers, which are always dropped.
pub const CONSUMED: &[&str] = &[
    "accept-encoding",
    "connection",
    "content-encoding",
    "content-length",
    "content-type",
    "cookie",
    "expect",
    "host",
    "http2-settings",
    "keep-alive",
    "proxy-*",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Headers that could select another operation or impersonate someone. They are never forwarded.
pub const FORBIDDEN: &[&str] = &[
    "*_*",
    "*.*",
    "*authorization",
    "*method-override",
    "x-authrai-*",
    "x-http-method",
    "x-original-url",
    "x-rewrite-url",
];

/// Headers that are silently dropped, because they do not affect what a call does.
pub const IGNORED: &[&str] = &[
    // Browsers and HTTP libraries.
    "*user-agent*",
    "date",
    "dnt",
    "origin",
    "priority",
    "referer",
    "sec-ch-*",
    "sec-fetch-*",
    "sec-gpc",
    "upgrade-insecure-requests",
    // Ingresses and CDNs.
    "cdn-loop",
    "cf-access-*",
    "cf-connecting-*",
    "cf-ew-via",
    "cf-ip*",
    "cf-ray",
    "cf-visitor",
    "cf-warp-tag-id",
    "cf-worker",
    "cloudfront-*",
    "fastly-client*",
    "fastly-ff",
    "fastly-orig-*",
    "fastly-ssl",
    "fly-client-ip",
    "fly-forwarded-*",
    "fly-region",
    "fly-request-id",
    "fly-tracestate",
    "forwarded",
    "l5d-*",
    "true-client-ip",
    "via",
    "x-amz-cf-id",
    "x-appgw-trace-id",
    "x-arr-*",
    "x-azure-clientip",
    "x-azure-fdid",
    "x-azure-ja4-fingerprint",
    "x-azure-ref",
    "x-azure-requestchain*",
    "x-azure-socketip",
    "x-envoy-*",
    "x-forwarded-*",
    "x-original-forwarded-*",
    "x-original-host",
    "x-original-uri",
    "x-real-ip",
    "x-request-start",
    "x-scheme",
    "x-varnish",
    // Tracing.
    "*client-request-id",
    "*traceparent",
    "b3",
    "baggage",
    "newrelic",
    "request-context",
    "request-id",
    "sentry-trace",
    "tracestate",
    "uber-trace-id",
    "x-amzn-trace-id",
    "x-b3-*",
    "x-cloud-trace-context",
    "x-correlation-id",
    "x-datadog-*",
    "x-request-id",
    // Client telemetry.
    "amz-sdk-*",
    "anthropic-dangerous-direct-browser-access",
    "kubectl-*",
    "postman-token",
    "x-airtable-application-id",
    "x-client-info",
    "x-client-name",
    "x-elastic-client-meta",
    "x-fern-*",
    "x-goog-api-client",
    "x-stainless-*",
    "x-stripe-client-*",
    "x-twilio-client",
];

/// Returns whether a header's name matches one of `patterns`.
pub fn is_among(patterns: &[impl AsRef<str>], name: &str) -> bool {
    patterns.iter().any(|pattern| matches(pattern.as_ref().as_bytes(), name.as_bytes()))
}

/// Returns whether a pattern has `*` only at its ends.
pub fn is_pattern(text: &str) -> bool {
    let inner = text.strip_prefix('*').unwrap_or(text);
    let inner = inner.strip_suffix('*').unwrap_or(inner);
    !inner.is_empty() && inner.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_.".contains(&c))
}

fn matches(pattern: &[u8], name: &[u8]) -> bool {
    match pattern {
        [b'*', inner @ .., b'*'] => memchr::memmem::find(name, inner).is_some(),
        [b'*', suffix @ ..] => name.ends_with(suffix),
        [prefix @ .., b'*'] => name.starts_with(prefix),
        _ => pattern == name,
    }
}
