//! The parameters of an authorization request (RFC 6749, section 4.1.1; RFC 7636; RFC 8707).

use std::sync::Arc;

use authrai_core::{State, id::Tenant, protected_resource::ProtectedResource};
use authrai_protocol::oauth::{Form, read_scope_list, resource_key};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use maud::{Html, html};
use url::form_urlencoded::Serializer;

use crate::{
    limits::{AUTHORIZATION_QUERY_MAX_BYTES, STATE_MAX_BYTES},
    oauth::{
        consent::error::{ConsentError, shell_word},
        request::NOT_SUPPORTED,
    },
    pages::layout::untrusted,
};

/// A well-formed request.
pub struct Parameters {
    pub client_id: String,
    /// A client with a single redirect URI can omit it.
    pub redirect_uri: Option<String>,
    /// The Base64-encoded SHA-256 of the client's verifier.
    pub challenge: String,
    /// The value that the client expects back.
    pub state: Option<String>,
    /// The requested scopes, or none for the default.
    pub scope: Vec<String>,
    pub resource: Arc<ProtectedResource>,
}

impl Parameters {
    /// Parses the query of an authorization request for `tenant`.
    ///
    /// # Errors
    ///
    /// An error page describing the first invalid parameter.
    pub fn read(state: &State, tenant: Tenant, query: &str) -> Result<Self, ConsentError> {
        if query.len() > AUTHORIZATION_QUERY_MAX_BYTES {
            return Err(invalid(&format!(
                "The request exceeds {AUTHORIZATION_QUERY_MAX_BYTES} bytes."
            )));
        }

        let form = Form::read(query.as_bytes()).map_err(|name| {
            let cause =
                html! { "The parameter " code { (untrusted(&name)) } " occurs more than once." };
            ConsentError::invalid("invalid_request", cause)
        })?;
        check_nothing_is_ignored(&form)?;

        if required(&form, "response_type")? != "code" {
            let cause = html! { "The parameter response_type must be " code { "code" } "." };
            return Err(ConsentError::invalid("unsupported_response_type", cause));
        }
        if form.get("state").is_some_and(|state| state.len() > STATE_MAX_BYTES) {
            return Err(invalid(&format!("The parameter state exceeds {STATE_MAX_BYTES} bytes.")));
        }

        Ok(Self {
            client_id: required(&form, "client_id")?.to_owned(),
            redirect_uri: form.get("redirect_uri").map(str::to_owned),
            challenge: read_challenge(&form)?,
            state: form.get("state").map(str::to_owned),
            scope: read_scope(&form)?,
            resource: find_resource(state, tenant, form.get("resource"))?,
        })
    }

    /// Returns a canonical encoding of everything that the person consents to. The tenant is
    /// omitted, because the resource ID determines it.
    pub fn binding(&self) -> Vec<u8> {
        let mut text = Serializer::new(String::new());
        text.append_pair("client_id", &self.client_id)
            .append_pair("redirect_uri", self.redirect_uri.as_deref().unwrap_or_default())
            .append_pair("code_challenge", &self.challenge)
            .append_pair("state", self.state.as_deref().unwrap_or_default())
            .append_pair("scope", &self.scope.join(" "))
            .append_pair("resource", &self.resource.id.to_string())
            .append_pair("identifier", &self.resource.identifier);
        if let Some(upstream) = &self.resource.upstream {
            text.append_pair("upstream", &hex::encode(upstream.settings.digest()));
        }

        text.finish().into_bytes()
    }
}

fn required<'a>(form: &'a Form, name: &str) -> Result<&'a str, ConsentError> {
    form.get(name).ok_or_else(|| invalid(&format!("The parameter {name} is missing.")))
}

fn invalid(cause: &str) -> ConsentError {
    ConsentError::invalid("invalid_request", html! { (cause) })
}

/// Rejects unsupported parameters that, if ignored, would give the client more access or a
/// different response than it asked for.
fn check_nothing_is_ignored(form: &Form) -> Result<(), ConsentError> {
    if form.get("authorization_details").is_some() {
        let cause = html! { "The parameter authorization_details " (NOT_SUPPORTED) "." };
        return Err(ConsentError::invalid("invalid_authorization_details", cause));
    }

    if form.get("request").or(form.get("request_uri")).is_some() {
        return Err(invalid("Request objects are not supported. Send each parameter in the URL."));
    }
    match form.get("response_mode") {
        None | Some("query") => Ok(()),
        Some(_) => Err(invalid("The parameter response_mode must be query or omitted.")),
    }
}

fn read_challenge(form: &Form) -> Result<String, ConsentError> {
    let challenge = match form.get("code_challenge") {
        Some(challenge) if form.get("code_challenge_method") == Some("S256") => challenge,
        _ => {
            return Err(invalid(
                "PKCE is required: send code_challenge, and code_challenge_method=S256.",
            ));
        }
    };

    if !URL_SAFE_NO_PAD.decode(challenge).is_ok_and(|hash| hash.len() == 32) {
        return Err(invalid(
            "The parameter code_challenge must be a base64url-encoded SHA-256 hash: 43 \
             characters, without padding.",
        ));
    }
    Ok(challenge.to_owned())
}

fn read_scope(form: &Form) -> Result<Vec<String>, ConsentError> {
    let mut scope = read_scope_list(form.get("scope").unwrap_or_default()).map_err(|why| {
        ConsentError::invalid("invalid_scope", html! { "The parameter scope " (why) "." })
    })?;
    // `offline_access` is redundant, because every grant has a refresh token.
    scope.retain(|name| name != "offline_access");
    Ok(scope)
}

/// Returns the requested resource, defaulting to the tenant's only one.
fn find_resource(
    state: &State,
    tenant: Tenant,
    identifier: Option<&str>,
) -> Result<Arc<ProtectedResource>, ConsentError> {
    let Some(identifier) = identifier else { return only_resource(state, tenant) };

    let key = resource_key(identifier).ok_or_else(|| {
        invalid_target(
            html! { "The parameter resource must be an absolute URI without a fragment." },
        )
    })?;
    state.resources.with_identifier(tenant, &key).cloned().ok_or_else(|| {
        let cause =
            html! { "The resource " code { (untrusted(identifier)) } " is not registered." };
        unregistered(cause, &shell_word(identifier))
    })
}

fn only_resource(state: &State, tenant: Tenant) -> Result<Arc<ProtectedResource>, ConsentError> {
    let mut resources = state.resources.list(&tenant);
    let Some(resource) = resources.next() else {
        return Err(unregistered(html! { "No resource is registered yet." }, "URL"));
    };

    if resources.next().is_some() {
        return Err(invalid_target(
            html! { "The parameter resource is missing, and several resources are registered." },
        ));
    }
    Ok(Arc::clone(resource))
}

fn unregistered(cause: Html, identifier: &str) -> ConsentError {
    let scopes = shell_word(r#"[{"name":"SCOPE"}]"#);
    let command = format!(
        "authrai resource create {identifier} --name NAME --scopes {scopes} --allowed-people PEOPLE"
    );
    invalid_target(cause).with_command("register the resource", &command)
}

fn invalid_target(cause: Html) -> ConsentError {
    ConsentError::invalid("invalid_target", cause)
}
