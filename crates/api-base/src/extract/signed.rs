//! Extracts a body that an agent may sign (RFC 9421) in addition to sending the API key.
//!
//! The signature covers the method, the path as sent, the body digest, and any other components
//! that the agent chooses.

use authrai_codec::Sha256;
use authrai_core::{Rejection, Seconds, agent::Agent, limits, token::SignedRequest};
use authrai_token::signature::{self, Message, RequestSignature};
use axum::{
    extract::{FromRequest, Request},
    http::{HeaderMap, HeaderName, Method, Uri, header},
};

use super::{
    body::{check_content_type, read, receive},
    fields::FromFields,
};
use crate::{
    app::App,
    problem::{Code, Problem},
};

static SIGNATURE_INPUT: HeaderName = HeaderName::from_static("signature-input");
static SIGNATURE: HeaderName = HeaderName::from_static("signature");
static CONTENT_DIGEST: HeaderName = HeaderName::from_static("content-digest");

/// A validated body and the request's signature, if any.
#[derive(Debug)]
pub struct SignedBody<T> {
    /// The valid body.
    pub body: T,
    /// A signature that covers the body. It is untrusted until it has passed [`verify`].
    pub signature: Option<RequestSignature>,
}

impl<S: Send + Sync, T: FromFields> FromRequest<S> for SignedBody<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let (parts, body) = request.into_parts();
        check_content_type(&parts.headers)?;
        let bytes = receive(&parts, body).await?;
        let signature = read_signature(&parts.method, &parts.uri, &parts.headers, &bytes)?;
        Ok(Self { body: read(&parts, bytes, signature.is_some()).await?, signature })
    }
}

fn read_signature(
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Option<RequestSignature>, Problem> {
    let input = joined_header(headers, &SIGNATURE_INPUT)?;
    let signature = joined_header(headers, &SIGNATURE)?;
    let digest = joined_header(headers, &CONTENT_DIGEST)?;
    let fields = if input.is_some() { signable_headers(uri, headers) } else { Vec::new() };

    let message = Message {
        method: method.as_str(),
        path: uri.path(),
        query: uri.query(),
        fields: &fields,
        signature_input: input.as_deref(),
        signature: signature.as_deref(),
        content_digest: digest.as_deref(),
        body,
    };
    RequestSignature::read(&message).map_err(|error| invalid_signature(&error))
}

/// Returns all values of a header, joined with commas.
fn joined_header(headers: &HeaderMap, name: &HeaderName) -> Result<Option<String>, Problem> {
    let lines: Result<Vec<_>, _> =
        headers.get_all(name).iter().map(|value| value.to_str()).collect();
    match lines {
        Ok(lines) if lines.is_empty() => Ok(None),
        Ok(lines) => Ok(Some(lines.join(", "))),
        Err(_) => Err(Code::INVALID_SIGNATURE
            .problem(format!("The header {name} contains characters other than visible ASCII."))),
    }
}

/// Returns the headers whose values are visible ASCII. If there is no `Host` header, as in HTTP/2,
/// adds one from the URI.
fn signable_headers<'a>(uri: &Uri, headers: &'a HeaderMap) -> Vec<(&'a str, String)> {
    let mut fields = Vec::new();
    for name in headers.keys() {
        let lines: Result<Vec<_>, _> =
            headers.get_all(name).iter().map(|line| line.to_str().map(str::trim)).collect();
        if let Ok(lines) = lines {
            fields.push((name.as_str(), lines.join(", ")));
        }
    }

    if !headers.contains_key(header::HOST)
        && let Some(host) = uri.authority()
    {
        fields.push(("host", host.to_string()));
    }
    fields
}

/// Checks that `agent` made the signature and that it has not expired. Returns the data to include
/// in the command.
///
/// `now_s` must not be ahead of the log's time. The state machine checks expiry again, except on a
/// retry.
pub fn verify(
    app: &App,
    signature: &RequestSignature,
    agent: &Agent,
    now_s: Seconds,
) -> Result<SignedRequest, Problem> {
    if signature.key_id != agent.id.to_string() {
        return Err(Code::INVALID_SIGNATURE.problem(
            "The signature's keyid does not match the request's agent_id. An agent can sign only \
             its own requests.",
        ));
    }

    signature
        .verify(&agent.public_key)
        .inspect_err(|_| app.wrong_secrets.note(agent))
        .map_err(|error| invalid_signature(&error))?;

    let is_expired = now_s > signature.created_s.saturating_add(limits::SIGNATURE_WINDOW_S)
        || signature.expires_s.is_some_and(|end| now_s >= end);
    if is_expired {
        return Err(Rejection::SignatureOutsideWindow(now_s).into());
    }

    Ok(SignedRequest {
        key_epoch: agent.key_epoch,
        created_s: signature.created_s,
        expires_s: signature.expires_s,
        nonce: Sha256::digest(&signature.nonce),
    })
}

fn invalid_signature(error: &signature::Error) -> Problem {
    Code::INVALID_SIGNATURE
        .problem(format!("The request's signature is not valid: {error}. No token was issued."))
}
