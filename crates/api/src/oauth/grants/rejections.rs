//! Records attempts by authenticated clients to get access that they may not have. Such requests
//! are rejected before policy evaluation, so a hijacked agent could otherwise probe without leaving
//! a trace.

use std::slice;

use authrai_api_base::{
    extract::rules::check_line,
    problem::{ApiResult, Problem},
};
use authrai_core::{
    limits,
    token::{ANY_TARGET, DenialReason, Rejected, RequestRef, TokenRequest, TokenSource},
};
use authrai_protocol::oauth::{Bounds, Form, read_scope_list, within};
use authrai_token::scope;

use super::parameters::{self, read_intent, read_ttl};
use crate::oauth::{client_auth::AgentClient, request::Request};

/// Calls [`parameters::read`], and records a denial if it rejects the requested access or drops
/// scopes that are outside the agent's `allowed_scope`.
pub(super) async fn read_or_record(
    request: &Request<'_>,
    client: &AgentClient,
    source: TokenSource,
    person_bounds: Option<&Bounds>,
) -> ApiResult<TokenRequest> {
    let result = parameters::read(request, client, source.clone(), person_bounds);
    let (part, scope) = match &result {
        Ok(_) => (Some(Rejected::Scope), dropped_scopes(request.form, client)),
        Err(problem) => (rejected_part(problem), named_scopes(request.form)),
    };

    if let Some(part) = part
        && is_access_attempt(request, client, part, &scope)
    {
        let attempt = build_attempt(request.form, client, source, scope);
        Box::pin(record(request, client, attempt, DenialReason::NotAllowed(part))).await;
    }
    result
}

/// Distinguishes an access attempt from a mistake, such as a missing scope or a malformed value.
fn is_access_attempt(
    request: &Request<'_>,
    client: &AgentClient,
    part: Rejected,
    scope: &[String],
) -> bool {
    match part {
        Rejected::Scope if scope.len() > limits::SCOPES_MAX => {
            !dropped_scopes(request.form, client).is_empty()
        }
        Rejected::Scope => !scope.is_empty(),
        Rejected::Target => named_target(request.form).is_none_or(is_valid_target),
        Rejected::SubjectToken
        | Rejected::Tool
        | Rejected::Arguments
        | Rejected::ArgumentName
        | Rejected::UnapprovedScope
        | Rejected::ApprovalRules
        | Rejected::ArgumentValue
        | Rejected::TokenScope
        | Rejected::ToolName
        | Rejected::Route
        | Rejected::Request
        | Rejected::ClosedApproval
        | Rejected::Approval => true,
    }
}

/// Records an attempt to exchange a token that is forged, or that expired and was removed.
pub(super) async fn record_unknown_subject(
    request: &Request<'_>,
    client: &AgentClient,
    source: TokenSource,
) {
    let attempt = build_attempt(request.form, client, source, named_scopes(request.form));
    record(request, client, attempt, DenialReason::NotAllowed(Rejected::SubjectToken)).await;
}

pub(super) async fn record(
    request: &Request<'_>,
    client: &AgentClient,
    attempt: TokenRequest,
    reason: DenialReason,
) {
    let context = request.context(client.agent.id, client.credential.clone());
    request
        .app
        .requests
        .agents()
        .record_rejection(context, RequestRef::Token(&attempt), reason)
        .await;
}

fn rejected_part(problem: &Problem) -> Option<Rejected> {
    match problem.errors.first()?.field.as_str() {
        "scope" => Some(Rejected::Scope),
        "resource" | "target_service" => Some(Rejected::Target),
        "subject_token" => Some(Rejected::SubjectToken),
        _ => None,
    }
}

fn named_target(form: &Form) -> Option<&str> {
    form.get("resource").or(form.get("audience"))
}

fn is_valid_target(target: &str) -> bool {
    check_line(target, &(1..=limits::TARGET_SERVICE_MAX_CHARS)).is_ok()
}

fn named_scopes(form: &Form) -> Vec<String> {
    let mut scopes = read_scope_list(form.get("scope").unwrap_or_default()).unwrap_or_default();
    scopes.retain(|name| scope::is_valid(name) && name != "offline_access");
    scopes
}

fn dropped_scopes(form: &Form, client: &AgentClient) -> Vec<String> {
    let Some(allowed) = &client.agent.client.allowed_scope else { return Vec::new() };
    let mut scopes = named_scopes(form);
    scopes.retain(|name| within(slice::from_ref(name), allowed).is_empty());
    scopes
}

/// Builds the token request to record. Malformed parameters fall back to their defaults, so a
/// client cannot use them to avoid being recorded.
fn build_attempt(
    form: &Form,
    client: &AgentClient,
    source: TokenSource,
    mut scope: Vec<String>,
) -> TokenRequest {
    scope.truncate(limits::SCOPES_MAX);
    let target = named_target(form).filter(|target| is_valid_target(target));

    TokenRequest {
        agent: client.agent.id,
        scope,
        ttl_s: read_ttl(form.get("ttl")).unwrap_or(limits::TTL_DEFAULT_S),
        target_service: target.unwrap_or(ANY_TARGET).into(),
        intent: form.get("intent").and_then(|text| read_intent(text).ok()),
        approval: None,
        signed: client.signed,
        has_prefix: false,
        source,
    }
}
