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
         7523, RFC 8693). A client to which a person has consented sends its code or its refresh \
         token instead, and if it is public, only its `client_id`. While a person has to approve the request, the error is \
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
        "Revokes a token and all that derive from it (RFC 7009). A refresh token ends its whole \
         grant. A public client sends only its `client_id`. The answer arrives once no node accepts \
         the tokens.",
        ("The token is not valid, or no longer.", &Value::Null),
        Some(about_token()),
    );
    paths["/oauth/authorize"]["get"] = authorization();
    paths["/oauth/register"]["post"] = registration();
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

/// The authorization endpoint, which answers with pages.
fn authorization() -> Value {
    let parameters = [
        ("response_type", true, "`code`."),
        ("client_id", true, "The id of an agent, the URL of a metadata document, or the id from a registration."),
        ("redirect_uri", false, "A redirect URI of the client. Only the port of one on loopback can differ. Optional if the client has just one, with a fixed port."),
        ("code_challenge", true, "The SHA-256 of the verifier, in base64url (RFC 7636)."),
        ("code_challenge_method", true, "`S256`."),
        ("state", false, "A value that the redirect repeats."),
        ("scope", false, "The scopes, separated by spaces. Those that the resource lacks are left out."),
        ("resource", false, "The URL of a registered resource. Required unless there is exactly one."),
    ]
    .map(|(name, required, description)| {
        json!({"name": name, "in": "query", "required": required, "description": description, "schema": {"type": "string"}})
    });
    let page = |description: &str| json!({"description": description, "content": {"text/html": {"schema": {"type": "string"}}}});
    json!({
        "tags": ["OAuth"], "operationId": "authorize", "summary": "Ask a person for consent", "security": [],
        "description": "A client opens this URL in a browser (RFC 6749, section 4.1). The person signs in and \
            decides. Then the browser returns to `redirect_uri` with `code`, `state` and `iss`, or with \
            `error=access_denied`. Every earlier error is a page, and never a redirect.",
        "parameters": parameters,
        "responses": {
            "200": page("The consent page."),
            "303": {"description": "The person must sign in first."},
            "default": page("The reason why the person cannot decide, and the remedy."),
        },
    })
}

/// The registration endpoint, which takes JSON.
fn registration() -> Value {
    let uris = json!({"type": "array", "items": {"type": "string"}, "description": "The addresses for its codes."});
    let metadata = json!({
        "type": "object", "required": ["redirect_uris"],
        "properties": {
            "client_name": text("The name that people see."), "redirect_uris": uris,
            "token_endpoint_auth_method": text("`client_secret_basic` (the default), `client_secret_post` or `none`. Any other method becomes `none`."),
        },
    });
    let mut client = metadata.clone();
    client["required"] = json!(["client_id", "client_name", "redirect_uris"]);
    client["properties"]["client_id"] = text("The id of the client. It never expires.");
    client["properties"]["client_secret"] =
        text("Present unless the method is `none`. The client stays unverified, and needs PKCE.");
    client["properties"]["client_secret_expires_at"] =
        json!({"type": "integer", "description": "Always 0: the secret never expires."});
    let body = |schema: Value| json!({"application/json": {"schema": schema}});
    json!({
        "tags": ["OAuth"], "operationId": "registerClient", "summary": "Register a client", "security": [],
        "description": "Returns the id with which a client asks people for consent (RFC 7591). Nothing is \
            stored, and equal metadata gets an equal id. Redirect URIs that the setting `clients` does not allow \
            are left out.",
        "requestBody": {"required": true, "content": body(metadata)},
        "responses": {
            "201": {"description": "The client.", "content": body(client)},
            "default": {
                "description": "The client is not registered; `error` says why.",
                "content": body(json!({"$ref": "#/components/schemas/OAuthError"})),
            },
        },
    })
}

fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

/// The parameters with which a client proves its identity, unless it uses HTTP Basic.
fn with_client(mut schema: Value) -> Value {
    for (name, description) in [
        ("client_id", "The id of the agent, or of the client to which a person has consented."),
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
            "authorization_details": text("The one action that the token is to allow: a JSON array (RFC 9396)."),
            "single_use": {"type": "boolean", "description": "Whether the token is to work once."},
            "may_act": text("The id of an agent that can exchange the token."),
            "code": text("For authorization_code: the code from the redirect."),
            "code_verifier": text("For authorization_code: the verifier of the challenge (RFC 7636)."),
            "redirect_uri": text("Optional for authorization_code: the URI that received the code."),
            "refresh_token": text("For refresh_token: the newest refresh token of the grant."),
            "assertion": text("For jwt-bearer: the token of the platform, or an assertion about a person."),
            "subject_token": text("For token-exchange: the token to exchange."),
            "subject_token_type": text("urn:ietf:params:oauth:token-type:access_token"),
            "approval_id": text("The id of the approval for which the request waits. It is not needed."),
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
            "refresh_token": text("The current refresh token, if a person has consented."),
            "authorization_details": {"$ref": "#/components/schemas/AuthorizationDetails"},
            "single_use": {"type": "boolean", "description": "Present if the token works once."},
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
            "approval_url": text("The page on which a person answers."),
            "interval": {"type": "integer", "description": "The seconds between two attempts."},
            "approval_expires_in": {"type": "integer", "description": "The seconds until the approval expires."},
        },
    })
}
