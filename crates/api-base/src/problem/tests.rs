//! Tests of problem bodies.

use std::collections::BTreeSet;

use serde_json::Value;

use super::*;

async fn body(response: Response) -> Value {
    let bytes = axum::body::to_bytes(response.into_body(), 4096).await.unwrap();
    serde_json::from_slice(&bytes).unwrap()
}

#[test]
fn codes_have_unique_names_and_error_statuses() {
    let names: BTreeSet<_> = Code::ALL.iter().map(|code| code.name).collect();
    assert_eq!(names.len(), Code::ALL.len());
    assert!(Code::ALL.iter().all(|code| (400..600).contains(&code.status)));
}

#[tokio::test]
async fn a_problem_body_follows_rfc_9457() {
    let problem = Problem::invalid_field("ttl", "must be between 1 and 86400 seconds; got 0");
    let response = problem.write_to(Response::default(), "req-1");
    assert_eq!(response.status(), 422);
    assert_eq!(response.headers()[header::CONTENT_TYPE], MEDIA_TYPE);
    assert_eq!(
        body(response).await,
        json!({
            "type": "urn:authrai:problem:validation_failed",
            "title": "The request is not valid",
            "status": 422,
            "detail": "ttl must be between 1 and 86400 seconds; got 0.",
            "code": "validation_failed",
            "request_id": "req-1",
            "errors": [
                {"field": "ttl", "message": "must be between 1 and 86400 seconds; got 0"}
            ],
        })
    );
}

#[tokio::test]
async fn a_402_has_the_members_of_the_plan_limit() {
    let limit =
        PlanLimit { quota: "agents", limit: 25, usage: 25, plan: "free".into(), upgrade_to: None };
    let problem = Code::PLAN_LIMIT_REACHED.problem("x").with(Extension::PlanLimit(limit));
    assert_eq!(
        body(problem.write_to(Response::default(), "req-1")).await,
        json!({
            "type": "urn:authrai:problem:plan_limit_reached",
            "title": "A plan limit was reached",
            "status": 402,
            "detail": "x",
            "code": "plan_limit_reached",
            "request_id": "req-1",
            "quota": "agents",
            "limit": 25,
            "usage": 25,
            "plan": "free",
            "upgrade_to": null,
        })
    );
}

#[test]
fn retry_after_and_challenge_follow_from_the_status() {
    for code in Code::ALL {
        let response = code.problem("x").write_to(Response::default(), "r");
        let headers = response.headers();
        let is_temporary = matches!(code.status, 429 | 503);
        assert_eq!(headers.contains_key(header::RETRY_AFTER), is_temporary, "{}", code.name);
        let challenge = code.status == 401;
        assert_eq!(headers.contains_key(header::WWW_AUTHENTICATE), challenge, "{}", code.name);
    }
}

#[tokio::test]
async fn axum_errors_become_problems_and_keep_their_headers() {
    for (status, code) in [
        (404, "no_such_route"),
        (405, "method_not_allowed"),
        (431, "bad_request"),
        (500, "internal_error"),
    ] {
        let status = StatusCode::from_u16(status).unwrap();
        let response = (status, [(header::ALLOW, "GET,POST")]).into_response();
        let response = with_problem_body(response, "r1");
        assert_eq!(response.status(), status);
        assert_eq!(response.headers()[header::ALLOW], "GET,POST");
        let body = body(response).await;
        assert_eq!((&body["code"], &body["request_id"]), (&json!(code), &json!("r1")));
        assert_eq!(body["status"], status.as_u16());
    }
}

#[test]
fn successful_responses_are_unchanged() {
    let response = with_problem_body((StatusCode::CREATED, "x").into_response(), "r1");
    assert_eq!(response.status(), 201);
    assert_ne!(response.headers()[header::CONTENT_TYPE], MEDIA_TYPE);
}

#[test]
fn an_explanation_does_not_claim_that_nothing_changed() {
    let problem = Code::OVERLOADED.unchanged("The node is busy.", "Retry.");
    assert_eq!(problem.detail, "The node is busy. No changes were made. Retry.");
    assert_eq!(problem.explanation(), "The node is busy. Retry.");
}

#[test]
fn a_failure_after_a_write_does_not_claim_that_nothing_changed() {
    for (code, expected) in [
        (Code::OVERLOADED, Code::OUTCOME_UNKNOWN),
        (Code::LIMIT_REACHED, Code::OUTCOME_UNKNOWN),
        (Code::VALIDATION_FAILED, Code::VALIDATION_FAILED),
    ] {
        let problem = code.unchanged("It failed.", "Retry.").after_write();
        assert_eq!(problem.code.name, expected.name);
        assert!(!problem.detail.contains("No changes"), "{}", problem.detail);
    }
}
