//! Maps problems to OAuth errors (RFC 6749, section 5.2).

use authrai_api_base::problem::{Code, Extension, OAuthError, Problem};
use axum::http::{HeaderMap, header};

/// The status and `error` for each problem code. Responses also include the more specific `code`.
const TABLE: &[(u16, &str, &[Code])] = &[
    (
        401,
        "invalid_client",
        &[
            Code::MISSING_API_KEY,
            Code::INVALID_API_KEY,
            Code::SIGNATURE_REQUIRED,
            Code::INVALID_SIGNATURE,
            Code::NONCE_USED,
            Code::AGENT_REVOKED,
            Code::AGENT_KEY_REPLACED,
            Code::ASSERTION_REJECTED,
        ],
    ),
    (
        400,
        "unauthorized_client",
        &[
            Code::AGENT_PAUSED,
            Code::AGENT_SUSPENDED,
            Code::API_KEY_SUSPENDED,
            Code::ORGANIZATION_SUSPENDED,
            Code::ORGANIZATION_DELETED,
            Code::WRONG_KIND_OF_KEY,
            Code::MISSING_PERMISSION,
            Code::FORBIDDEN,
        ],
    ),
    (
        400,
        "access_denied",
        &[
            Code::POLICY_DENIED,
            Code::PLAN_LIMIT_REACHED,
            Code::PLAN_NOT_SELF_SERVICE,
            Code::PLAN_TOO_SMALL,
            Code::APPROVAL_DENIED,
            Code::APPROVAL_STALE,
            Code::APPROVAL_CONSUMED,
        ],
    ),
    (400, "expired_token", &[Code::APPROVAL_EXPIRED]),
    (400, "authorization_pending", &[Code::APPROVAL_PENDING]),
    (
        429,
        "slow_down",
        &[
            Code::POLICY_THROTTLED,
            Code::LIMIT_REACHED,
            Code::RATE_LIMITED,
            Code::EVENT_QUOTA_REACHED,
        ],
    ),
    (404, "invalid_request", &[Code::NO_SUCH_ROUTE]),
    (405, "invalid_request", &[Code::METHOD_NOT_ALLOWED]),
    (400, "invalid_scope", &[Code::INSUFFICIENT_SCOPE]),
    (
        503,
        "temporarily_unavailable",
        &[
            Code::VERIFICATION_UNAVAILABLE,
            Code::INDEX_NOT_REACHED,
            Code::ISSUER_UNREACHABLE,
            Code::UPSTREAM_UNAVAILABLE,
            Code::VOTER_REQUIRED,
            Code::OVERLOADED,
            Code::CLUSTER_FULL,
            Code::SEND_ALONE,
            Code::NO_QUORUM,
            Code::OUTCOME_UNKNOWN,
            Code::SHUTTING_DOWN,
            Code::NOT_READY,
            Code::TIMED_OUT,
        ],
    ),
    (500, "server_error", &[Code::INTERNAL_ERROR, Code::AUDIT_DAMAGED]),
];

/// Converts a problem to an OAuth error with the given `WWW-Authenticate` challenge.
pub fn oauth_for(challenge: Option<&'static str>, mut problem: Problem) -> Problem {
    let (status, error) = match problem.errors.first().map(|error| error.field.as_str()) {
        Some(field) if field.starts_with("scope") => (400, "invalid_scope"),
        Some("authorization_details") => (400, "invalid_authorization_details"),
        Some("resource" | "audience" | "target_service") => (400, "invalid_target"),
        // RFC 8693, section 2.2.2, has no dedicated error, so only the code distinguishes this from
        // a malformed request.
        Some("subject_token") => {
            problem.code = Code::SUBJECT_TOKEN_REJECTED;
            (400, "invalid_request")
        }
        _ => look_up(problem.code),
    };

    let mut problem = as_error(problem, status, error);
    problem.challenge = if problem.code.status == 401 { challenge } else { None };
    problem
}

/// Returns the status and `error` for a code. Unlisted codes mean that the request is invalid.
fn look_up(code: Code) -> (u16, &'static str) {
    match TABLE.iter().find(|(.., codes)| codes.contains(&code)) {
        Some(&(status, error, _)) => (status, error),
        None => (400, "invalid_request"),
    }
}

/// Returns the challenge for a 401, matching the scheme that the client used (RFC 6749, section
/// 5.2).
pub fn challenge_for(headers: &HeaderMap) -> Option<&'static str> {
    let scheme =
        headers.get(header::AUTHORIZATION)?.as_bytes().split(|byte| *byte == b' ').next()?;

    if scheme.eq_ignore_ascii_case(b"basic") {
        Some("Basic realm=\"authrai\"")
    } else {
        Some("Bearer realm=\"authrai\"")
    }
}

/// Sets a problem's status and OAuth `error`.
pub fn as_error(problem: Problem, status: u16, error: &'static str) -> Problem {
    if matches!(problem.extension.as_deref(), Some(Extension::OAuth(_))) {
        return problem;
    }
    let code = Code { status, ..problem.code };
    Problem { code, ..problem }.with(Extension::OAuth(OAuthError { error, approval: None }))
}

/// When an assertion or token is itself the grant, reports an authentication failure as an invalid
/// grant rather than an invalid client.
pub fn as_grant(problem: Problem) -> Problem {
    if problem.code != Code::ASSERTION_REJECTED {
        return problem;
    }
    as_error(Problem { extension: None, ..problem }, 400, "invalid_grant")
}

/// Returns an `invalid_client` error. `detail` explains how to authenticate.
pub fn invalid_client(detail: impl Into<std::borrow::Cow<'static, str>>) -> Problem {
    as_error(Code::INVALID_API_KEY.problem(detail), 401, "invalid_client")
}

/// Returns an `invalid_grant` error.
pub fn invalid_grant(detail: impl Into<std::borrow::Cow<'static, str>>) -> Problem {
    as_error(Code::ASSERTION_REJECTED.problem(detail), 400, "invalid_grant")
}

/// Returns an `invalid_request` error.
pub fn invalid_request(detail: impl Into<std::borrow::Cow<'static, str>>) -> Problem {
    as_error(Code::BAD_REQUEST.problem(detail), 400, "invalid_request")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_problem_maps_to_one_rfc_error() {
        let rows = TABLE.iter().flat_map(|(.., codes)| codes.iter());
        let listed: Vec<_> = rows.map(|code| code.name).collect();
        let unique: std::collections::BTreeSet<_> = listed.iter().collect();
        assert_eq!(unique.len(), listed.len());
        for code in Code::ALL {
            let problem = oauth_for(None, code.problem("x"));
            let Some(Extension::OAuth(OAuthError { error, .. })) = problem.extension.as_deref()
            else {
                panic!("{} has no error", code.name);
            };
            // Each of these can succeed later without changing the request.
            let is_temporary = matches!(code.status, 402 | 429 | 500 | 503);
            assert!(*error != "invalid_request" || !is_temporary, "{}", code.name);
            assert_eq!(problem.code.name, code.name);
        }
    }

    #[test]
    fn a_wrong_scope_and_a_wrong_target_have_their_own_errors() {
        for (field, expected) in [
            ("scope[2]", "invalid_scope"),
            ("target_service", "invalid_target"),
            ("ttl", "invalid_request"),
        ] {
            let problem = oauth_for(None, Problem::invalid_field(field, "is wrong"));
            let found = problem.extension.as_deref();
            assert!(matches!(found, Some(Extension::OAuth(it)) if it.error == expected), "{field}");
            assert_eq!(problem.code.status, 400);
        }
    }
}
