//! OpenAPI descriptions of the OAuth endpoints.
//!
//! They take forms and return RFC 6749 errors, so they share little with the routes under `/v1`.

use authrai_core::{limits, token::GrantType};
use serde_json::{Value, json};

/// Adds the endpoints and their error schema to the document.
pub fn describe(document: &mut Value) {
    let paths = &mut document["paths"];
    paths["/.well-known/oauth-authorization-server"]["get"] = operation(
        "getAuthorizationServer",
        "Get authorization server metadata",
        "Returns authorization server metadata (RFC 8414). Each environment of an organization \
         has its own authorization server. If its issuer is `https://HOST/o/…`, append `/o/…` to \
         this path, and prepend it to the other OAuth paths. Each issuer also serves it at \
         `/.well-known/openid-configuration`.",
        ("The metadata.", &json!({"type": "object", "required": ["issuer", "token_endpoint"]})),
        None,
    );

    paths["/oauth/token"]["post"] = operation(
        "getOAuthToken",
        "Get a token as an agent",
        "Issues a token to an agent that authenticates with its ID and secret key, a signed \
         assertion, or a token from its platform (RFC 6749, RFC 7523, RFC 8693). A client acting \
         with a person's consent sends its authorization code or refresh token instead; a public \
         client identifies itself with only its `client_id`. While the request is waiting for \
         approval, the error is `authorization_pending`: retry the same request.",
        ("The new token.", &token()),
        Some(token_request()),
    );

    paths["/oauth/introspect"]["post"] = operation(
        "introspectToken",
        "Introspect a token",
        "Returns the claims of a valid token, or only `\"active\": false` (RFC 7662). An agent \
         can see its own tokens, tokens derived from them, and tokens issued for its resource. \
         An API key can see all tokens.",
        (
            "The token's claims.",
            &json!({"type": "object", "required": ["active"], "properties": {"active": {"type": "boolean"}}}),
        ),
        Some(about_token()),
    );

    paths["/oauth/revoke"]["post"] = operation(
        "revokeOAuthToken",
        "Revoke a token as an agent",
        "Revokes a token and all tokens derived from it (RFC 7009). Revoking a refresh token \
         revokes its whole grant. A public client identifies itself with only its `client_id`. \
         The request returns once no node accepts the tokens.",
        ("The token was revoked or was already invalid.", &Value::Null),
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
    (success, schema): (&str, &Value),
    form: Option<Value>,
) -> Value {
    let mut responses = json!({
        "200": {"description": success},
        "404": {"$ref": "#/components/responses/404"},
        "405": {"$ref": "#/components/responses/405"},
    });
    if !schema.is_null() {
        responses["200"]["content"]["application/json"]["schema"] = schema.clone();
    }

    let mut operation = json!({
        "tags": ["OAuth"], "operationId": id, "summary": summary, "description": description,
        "security": [],
    });
    if let Some(schema) = form {
        for (status, description) in [
            (400, "The request is invalid or was rejected. See `error` and `code`."),
            (401, "Client authentication failed."),
            (404, "There is no authorization server at this path."),
            (405, "The method is not POST."),
            (429, "A limit was reached."),
            (500, "An internal error occurred."),
            (503, "This node is temporarily unavailable."),
        ] {
            let schema = json!({"$ref": "#/components/schemas/OAuthError"});
            responses[status.to_string()] =
                json!({"description": description, "content": json_content(&schema)});
        }

        let content = json!({"application/x-www-form-urlencoded": {"schema": schema}});
        operation["requestBody"] = json!({"required": true, "content": content});
    }

    operation["responses"] = responses;
    operation
}

/// The authorization endpoint, which returns HTML.
fn authorization() -> Value {
    let parameters = [
        ("response_type", true, "`code`."),
        ("client_id", true, "An agent ID, the URL of a client ID metadata document, or an ID from \
            dynamic registration."),
        ("redirect_uri", false, "One of the client's redirect URIs. Only the port of a loopback \
            URI may differ. Optional if the client has exactly one and its port is fixed."),
        ("code_challenge", true, "The base64url-encoded SHA-256 hash of the code verifier (RFC 7636)."),
        ("code_challenge_method", true, "`S256`."),
        ("state", false, "An opaque value that is returned in the redirect."),
        ("scope", false, "A space-separated list of scopes. Scopes that the resource does not \
            define are dropped."),
        ("resource", false, "The URL of a registered resource. Required unless there is exactly one."),
    ]
    .map(|(name, required, description)| {
        json!({"name": name, "in": "query", "required": required, "description": description, "schema": {"type": "string"}})
    });

    json!({
        "tags": ["OAuth"], "operationId": "authorize", "summary": "Ask a person for consent", "security": [],
        "description": "The client opens this URL in a browser (RFC 6749, section 4.1), where the \
                        person signs in and decides. The browser is then redirected to \
                        `redirect_uri` with `code`, `state` and `iss`, or with \
                        `error=access_denied`. Errors before the decision are shown as a page \
                        and never redirected.",
        "parameters": parameters,
        "responses": {
            "200": page("The consent page."),
            "303": {"description": "The person must sign in first."},
            "default": page("An error page that explains the problem and how to fix it."),
        },
    })
}

/// The registration endpoint, which takes JSON.
fn registration() -> Value {
    let uris = json!({"type": "array", "items": {"type": "string"}, "description": "The URIs that may receive authorization codes."});
    let metadata = json!({
        "type": "object", "required": ["redirect_uris"],
        "properties": {
            "client_name": text("The name shown to people."), "redirect_uris": uris,
            "token_endpoint_auth_method": text("`client_secret_basic` (the default), `client_secret_post` or `none`. Any other method becomes `none`."),
        },
    });

    let mut client = metadata.clone();
    client["required"] = json!(["client_id", "client_name", "redirect_uris"]);
    client["properties"]["client_id"] = text("The client ID. It never expires.");
    client["properties"]["client_secret"] = text(
        "Present unless the method is `none`. The client is still unverified and must use \
              PKCE.",
    );
    client["properties"]["client_secret_expires_at"] =
        json!({"type": "integer", "description": "Always 0: the secret never expires."});

    json!({
        "tags": ["OAuth"], "operationId": "registerClient", "summary": "Register a client", "security": [],
        "description": "Returns a client ID to use in authorization requests (RFC 7591). Nothing \
                        is stored, and the same metadata yields the same ID. Redirect URIs that \
                        the `clients` setting does not allow are dropped.",
        "requestBody": {"required": true, "content": json_content(&metadata)},
        "responses": {
            "201": {"description": "The client.", "content": json_content(&client)},
            "default": {
                "description": "Registration failed. See `error`.",
                "content": json_content(&json!({"$ref": "#/components/schemas/OAuthError"})),
            },
        },
    })
}

fn page(description: &str) -> Value {
    json!({"description": description, "content": {"text/html": {"schema": {"type": "string"}}}})
}

fn json_content(schema: &Value) -> Value {
    json!({"application/json": {"schema": schema}})
}

fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

/// Adds the client authentication parameters, the alternative to HTTP Basic.
fn with_client(mut schema: Value) -> Value {
    for (name, description) in [
        ("client_id", "The ID of the agent, or of the client that a person consented to."),
        ("client_secret", "The agent's secret key."),
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
        ("client_assertion", "A JWT signed by the agent or its platform."),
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
            "scope": text("A space-separated list of scopes. The response lists those that were granted."),
            "resource": text("The URL of the resource that the token is for."),
            "audience": text("The name of the resource, if it has no URL."),
            "ttl": {"type": "integer", "minimum": 1, "maximum": limits::TTL_MAX_S},
            "intent": text("The purpose of the token."),
            "may_act": text("The ID of an agent that may exchange the token."),
            "code": text("For authorization_code: the code from the redirect."),
            "code_verifier": text("For authorization_code: the PKCE code verifier (RFC 7636)."),
            "redirect_uri": text("Optional for authorization_code: the URI that received the code."),
            "refresh_token": text("For refresh_token: the grant's latest refresh token."),
            "assertion": text("For jwt-bearer: a platform token, or an assertion about a person."),
            "subject_token": text("For token-exchange: the token to exchange."),
            "subject_token_type": text("urn:ietf:params:oauth:token-type:access_token"),
            "approval_id": text("The ID of the approval that the request is waiting for. Optional."),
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
            "expires_in": {"type": "integer", "description": "The token's lifetime, in seconds."},
            "scope": text("The granted scopes, separated by spaces."),
            "token_id": text("The token's ID."),
            "refresh_token": text("The current refresh token, for grants based on a person's consent."),
            "issued_token_type": text("For token exchange: the type of the issued token."),
            "resource": text("For assertion grants: the URL of the token's resource."),
        },
    })
}

/// The error schema (RFC 6749, section 5.2).
fn error() -> Value {
    json!({
        "type": "object",
        "description": "An OAuth error response (RFC 6749, section 5.2).",
        "required": ["error", "error_description", "code", "request_id"],
        "properties": {
            "error": text("The OAuth error code, such as `invalid_client`."),
            "error_description": text("A human-readable explanation of the error and how to fix it."),
            "detail": text("The complete explanation, if it has characters that `error_description` cannot contain."),
            "code": text("A more specific error code, the same as `code` in other API errors."),
            "request_id": text("The request ID."),
            "approval_id": text("The approval that the request is waiting for."),
            "approval_url": text("The URL of the page where a reviewer approves or denies the request."),
            "interval": {"type": "integer", "description": "The number of seconds to wait between attempts."},
            "approval_expires_in": {"type": "integer", "description": "The number of seconds until the approval expires."},
        },
    })
}
