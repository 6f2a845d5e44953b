//! The extractor for a body that an agent can sign (RFC 9421), in addition to the API key.
//!
//! The signature covers the method, the path as sent, the digest of the body, and any other part of
//! the request that the agent chooses. This module must not know which agent must sign.

use authrai_core::{Refusal, Seconds, agent::Agent, limits, token::SignedRequest};
use authrai_token::signature::{self, Message, RequestSignature};
use axum::{
    extract::{FromRequest, Request},
    http::{HeaderMap, HeaderName, Method, Uri, header},
};
use sha2::{Digest, Sha256};

use super::{
    body::{check_content_type, read, receive},
    fields::FromFields,
};
use crate::api::{
    app::App,
    problem::{Code, Problem},
};

/// A valid body, and the signature of the request, if there is one.
#[derive(Debug)]
pub struct SignedBody<T> {
    /// The valid body.
    pub body: T,
    /// A signature that covers the body. [`verify`] checks the key.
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
    let header = |name: &str| {
        let lines: Result<Vec<&str>, _> =
            headers.get_all(name).iter().map(|value| value.to_str()).collect();
        match lines {
            Ok(lines) if lines.is_empty() => Ok(None),
            Ok(lines) => Ok(Some(lines.join(", "))),
            Err(_) => Err(Code::INVALID_SIGNATURE.problem(format!(
                "The header {name} contains characters other than visible ASCII."
            ))),
        }
    };
    let (input, signature, digest) =
        (header("signature-input")?, header("signature")?, header("content-digest")?);
    let fields = if input.is_some() { fields(uri, headers) } else { Vec::new() };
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
    RequestSignature::read(&message).map_err(|error| invalid(&error))
}

/// Returns the header fields that consist of visible ASCII. HTTP/2 has the host in the URI.
fn fields<'a>(uri: &Uri, headers: &'a HeaderMap) -> Vec<(&'a str, String)> {
    let value = |name: &HeaderName| {
        let lines = headers.get_all(name).iter().map(|line| line.to_str().map(str::trim));
        lines.collect::<Result<Vec<_>, _>>().ok().map(|lines| lines.join(", "))
    };
    let known = headers.keys().filter_map(|name| Some((name.as_str(), value(name)?)));
    let authority = uri.authority().filter(|_| !headers.contains_key(header::HOST));
    known.chain(authority.map(|host| ("host", host.to_string()))).collect()
}

/// Checks that `agent` made the signature and that the signature has not expired at `now_s`, which
/// the log must have reached. Returns the part that the command carries. The state machine checks
/// the time again, except for a repeated request.
pub fn verify(
    app: &App,
    signature: &RequestSignature,
    agent: &Agent,
    now_s: Seconds,
) -> Result<SignedRequest, Problem> {
    if signature.key_id != agent.id.to_string() {
        return Err(Code::INVALID_SIGNATURE.problem(
            "The keyid of the signature is not the agent_id of the request. An agent signs for \
             itself.",
        ));
    }
    signature
        .verify(&agent.public_key)
        .inspect_err(|_| app.wrong_secrets.note(agent))
        .map_err(|error| invalid(&error))?;
    let is_expired = now_s > signature.created_s.saturating_add(limits::SIGNATURE_WINDOW_S)
        || signature.expires_s.is_some_and(|end| now_s >= end);
    if is_expired {
        return Err(Refusal::SignatureOutOfTime(now_s).into());
    }
    Ok(SignedRequest {
        key_epoch: agent.key_epoch,
        created_s: signature.created_s,
        expires_s: signature.expires_s,
        nonce: Sha256::digest(&signature.nonce).into(),
    })
}

fn invalid(error: &signature::Error) -> Problem {
    Code::INVALID_SIGNATURE
        .problem(format!("The request's signature is not valid: {error}. Nothing was issued."))
}
