//! The description of the OAuth endpoints in the OpenAPI document.
//!
//! They take forms, and answer with the errors of RFC 6749, so they share little with the routes below `/v1`.
//! This module must not know how they work.

use authrai_core::{limits, token::GrantType};
use serde_json::{Value, json};

/// Adds the endpoints to the paths, and their error to the schemas.
pub fn describe(document: &mut Value) {
    let paths = &mut document["paths"];
    paths["/.well-known/oauth-authorization-server"]["get"] = operation(
        "getAuthorizationServer",
        "Find the endpoints of an authorization server",
        "Returns the metadata of RFC 8414. Each environment of an organisation is an \
         authorization server of its own: for one with the issuer `https://HOST/o/…`, the path \
         `/o/…` follows here, and precedes the paths below.",
        ("The metadata.", &json!({"type": "object", "required": ["issuer", "token_endpoint"]})),
        None,
    );
    paths["/oauth/token"]["post"] = operation(
        "getOAuthToken",
        "Get a token as an agent",
        "Issues a token to the agent that authenticates itself: with its id and its secret key, \
         with an assertion that it has signed, or with a token of its platform (RFC 6749, RFC \
         7523, RFC 8693). While a person has to approve the request, the error is \
         `authorization_pending`: send the same request again.",
        ("The new token.", &token()),
        Some(token_request()),
    );
    paths["/oauth/introspect"]["post"] = operation(
        "introspectToken",
        "Inspect a token as a service",
        "Returns the claims of a valid token, and otherwise only `\"active\": false` (RFC 7662). An \
         agent sees its own tokens, those that derive from them, and those for its service; an API \
         key sees all.",
        (
            "The claims of the token.",
            &json!({"type": "object", "required": ["active"], "properties": {"active": {"type": "boolean"}}}),
        ),
        Some(about_token()),
    );
    paths["/oauth/revoke"]["post"] = operation(
        "revokeOAuthToken",
        "Revoke a token as an agent",
        "Revokes a token and all that derive from it (RFC 7009). The answer arrives once no node \
         accepts them.",
        ("The token is not valid, or no longer.", &Value::Null),
        Some(about_token()),
    );
    document["components"]["schemas"]["OAuthError"] = error();
}

fn operation(
    id: &str,
    summary: &str,
    description: &str,
    (done, answer): (&str, &Value),
    form: Option<Value>,
) -> Value {
    let problem = |status: u16| json!({"$ref": format!("#/components/responses/{status}")});
    let mut responses = json!({
        "200": {"description": done},
        "404": problem(404), "405": problem(405),
    });
    if !answer.is_null() {
        responses["200"]["content"]["application/json"]["schema"] = answer.clone();
    }
    let mut operation = json!({
        "tags": ["OAuth"], "operationId": id, "summary": summary, "description": description,
        "security": [],
    });
    if let Some(schema) = form {
        for (status, description) in [
            (400, "The request is invalid or refused; `error` and `code` say why."),
            (401, "The client did not prove its identity."),
            (404, "No authorization server has this path."),
            (405, "The method is not POST."),
            (429, "A limit is reached."),
            (500, "An error in AuthRAI."),
            (503, "This node cannot answer now."),
        ] {
            let schema = json!({"$ref": "#/components/schemas/OAuthError"});
            responses[status.to_string()] = json!({"description": description, "content": {"application/json": {"schema": schema}}});
        }
        let content = json!({"application/x-www-form-urlencoded": {"schema": schema}});
        operation["requestBody"] = json!({"required": true, "content": content});
    }
    operation["responses"] = responses;
    operation
}

fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

/// The parameters with which a client proves its identity, unless it uses HTTP Basic.
fn with_client(mut schema: Value) -> Value {
    for (name, description) in [
        ("client_id", "The id of the agent."),
        ("client_secret", "The secret key of the agent."),
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
        ("client_assertion", "A JWT that the agent, or its platform, has signed."),
    ] {
        schema["properties"][name] = text(description);
    }
    schema
}

fn token_request() -> Value {
    let grants = GrantType::ALL.into_iter().filter(|kind| *kind != GrantType::None);
    with_client(json!({
        "type": "object",
        "required": ["grant_type"],
        "properties": {
            "grant_type": {"type": "string", "enum": grants.map(GrantType::as_str).collect::<Vec<_>>()},
            "scope": text("The scopes, separated by spaces. The answer states those that were granted."),
            "resource": text("The URL of the service for which the token is intended."),
            "audience": text("The name of that service, if it has no URL."),
            "ttl": {"type": "integer", "minimum": 1, "maximum": limits::TTL_MAX_S},
            "intent": text("The purpose of the token."),
            "may_act": text("The id of an agent that can exchange the token."),
            "assertion": text("For jwt-bearer: the token of the platform, or an assertion about a person."),
            "subject_token": text("For token-exchange: the token to exchange."),
            "subject_token_type": text("urn:ietf:params:oauth:token-type:access_token"),
            "approval_id": text("The id of the approval for this request. Not needed."),
        },
    }))
}

fn about_token() -> Value {
    with_client(json!({
        "type": "object", "required": ["token"], "properties": {"token": text("The token.")},
    }))
}

fn token() -> Value {
    json!({
        "type": "object",
        "required": ["access_token", "token_type", "expires_in", "scope", "token_id"],
        "properties": {
            "access_token": text("The token."),
            "token_type": {"type": "string", "enum": ["Bearer"]},
            "expires_in": {"type": "integer", "description": "The life of the token, in seconds."},
            "scope": text("The granted scopes, separated by spaces."),
            "token_id": text("The id of the token."),
            "issued_token_type": text("The type of the token, after an exchange."),
            "resource": text("The URL of the token's service, if the grant was an assertion."),
        },
    })
}

/// The error of RFC 6749, section 5.2.
fn error() -> Value {
    json!({
        "type": "object",
        "description": "An error of an OAuth endpoint (RFC 6749, section 5.2).",
        "required": ["error", "error_description", "code", "request_id"],
        "properties": {
            "error": text("The error of the RFC, such as `invalid_client`."),
            "error_description": text("What happened, why, and what to do."),
            "code": text("The same `code` as in the errors of other routes, which says more."),
            "request_id": text("The id of the request."),
            "approval_id": text("The approval for which the request waits."),
            "interval": {"type": "integer", "description": "The seconds between two attempts."},
            "approval_expires_in": {"type": "integer", "description": "The seconds until the approval expires."},
        },
    })
}
