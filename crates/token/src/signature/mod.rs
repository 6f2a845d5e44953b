//! Signed requests: an agent's signature on a request, in addition to the API key.
//!
//! These are HTTP message signatures (RFC 9421) using Ed25519. They must cover `@method`, `@path`
//! and `content-digest` (RFC 9530), and have the `created`, `nonce` and `keyid` parameters. They
//! may also cover other header fields, `@query`, `@request-target` and `@authority`.
//! [`RequestSignature::read`] parses the headers and checks the digest against the body;
//! [`RequestSignature::verify`] checks the signature with a key chosen by the caller. Requests with
//! multiple signatures, or with unknown or duplicate parameters, are rejected.
//!
//! `@scheme` and `@target-uri` are not supported, because a node behind a proxy does not know the
//! request's scheme.

mod digest;

use std::borrow::Cow;

use ed25519_dalek::{Signature, VerifyingKey};
use sfv::{BareItem, Dictionary, FieldType, InnerList, ListEntry, Parameters, Parser};

/// Minimum nonce length.
pub const NONCE_MIN_BYTES: usize = 8;
/// Maximum nonce length.
pub const NONCE_MAX_BYTES: usize = 128;
/// Maximum length of a signature header.
pub const SIGNATURE_HEADER_MAX_BYTES: usize = 2 * 1024;

/// Why a signature is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// One of the three headers is missing.
    #[error(
        "a signed request requires the Signature-Input, Signature and Content-Digest headers; {0} \
         is missing"
    )]
    Missing(&'static str),
    /// A header cannot be parsed.
    #[error("the {0} header does not conform to RFC 9421 and RFC 9530: {1}")]
    Malformed(&'static str, &'static str),
    /// The digest does not match the body.
    #[error("Content-Digest does not match the received body")]
    WrongDigest,
    /// The signature was not made with the agent's key.
    #[error("the signature does not verify with the agent's key")]
    WrongSignature,
}

/// The parts of a request that a signature can cover.
#[derive(Debug, Clone, Copy)]
pub struct Message<'a> {
    /// The HTTP method, in uppercase.
    pub method: &'a str,
    /// The path as received, without the query.
    pub path: &'a str,
    /// The `Signature-Input` header. Multiple lines are joined with commas.
    pub signature_input: Option<&'a str>,
    /// The `Signature` header. Multiple lines are joined with commas.
    pub signature: Option<&'a str>,
    /// The `Content-Digest` header. Multiple lines are joined with commas.
    pub content_digest: Option<&'a str>,
    /// The received body.
    pub body: &'a [u8],
    /// The query string, without the question mark.
    pub query: Option<&'a str>,
    /// The request's headers, with lowercase names and multiple lines joined with commas. Includes
    /// `host` for every HTTP version.
    pub fields: &'a [(&'a str, String)],
}

/// A well-formed signature whose digest matches the body, but which has not been verified against a
/// key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestSignature {
    /// The `keyid` parameter.
    pub key_id: String,
    /// When the signature was created, in Unix seconds by the signer's clock.
    pub created_s: u64,
    /// Expiry of the signature, if any, in seconds since the Unix epoch.
    pub expires_s: Option<u64>,
    /// The `nonce` parameter, unique per request for a given key.
    pub nonce: String,
    base: String,
    signature: [u8; 64],
}

impl RequestSignature {
    /// Parses the signature of `message`. Returns `None` if the request is not signed.
    pub fn read(message: &Message<'_>) -> Result<Option<Self>, Error> {
        // A request with only a digest is not signed.
        if message.signature_input.is_none() && message.signature.is_none() {
            return Ok(None);
        }

        let digest = required_header("Content-Digest", message.content_digest)?;
        let input = required_header("Signature-Input", message.signature_input)?;
        let (label, covered) = only_member("Signature-Input", input)?;
        let ListEntry::InnerList(covered) = covered else {
            return Err(invalid_input("it lists no components"));
        };
        digest::check(digest, message.body)?;

        let SignatureParams { key_id, created_s, expires_s, nonce } =
            read_parameters(&covered.params)?;
        let base = base(&covered, |name| component(message, digest, name))?;
        let signature = signature_bytes(required_header("Signature", message.signature)?, &label)?;
        Ok(Some(Self { key_id, created_s, expires_s, nonce, base, signature }))
    }

    /// Verifies the signature with `public_key`.
    pub fn verify(&self, public_key: &[u8; 32]) -> Result<(), Error> {
        let key = VerifyingKey::from_bytes(public_key).map_err(|_| Error::WrongSignature)?;
        key.verify_strict(self.base.as_bytes(), &Signature::from_bytes(&self.signature))
            .map_err(|_| Error::WrongSignature)
    }
}

fn required_header<'a>(name: &'static str, value: Option<&'a str>) -> Result<&'a str, Error> {
    let value = value.ok_or(Error::Missing(name))?;
    if value.len() > SIGNATURE_HEADER_MAX_BYTES {
        return Err(Error::Malformed(name, "it is too long"));
    }
    Ok(value.trim())
}

fn invalid_input(why: &'static str) -> Error {
    Error::Malformed("Signature-Input", why)
}

/// Returns a dictionary's only member. Multiple signatures would be ambiguous.
fn only_member(header: &'static str, value: &str) -> Result<(String, ListEntry), Error> {
    let members: Dictionary = Parser::new(value).parse().map_err(|_| {
        Error::Malformed(header, "it is not a structured field dictionary (RFC 9651)")
    })?;

    let mut members = members.into_iter();
    match (members.next(), members.next()) {
        (Some((label, member)), None) => Ok((label.as_str().to_owned(), member)),
        _ => Err(Error::Malformed(header, "it must contain exactly one signature")),
    }
}

fn signature_bytes(value: &str, label: &str) -> Result<[u8; 64], Error> {
    let header = "Signature";
    let (actual_label, member) = only_member(header, value)?;
    if actual_label != label {
        return Err(Error::Malformed(
            header,
            "its label does not match the one in Signature-Input",
        ));
    }

    let ListEntry::Item(item) = member else {
        return Err(Error::Malformed(header, "it is a list"));
    };
    item.bare_item
        .as_byte_sequence()
        .and_then(|bytes| bytes.try_into().ok())
        .ok_or(Error::Malformed(header, "it is not 64 bytes between colons, in base64"))
}

/// The `keyid`, `created`, `expires` and `nonce` parameters (RFC 9421, section 2.3).
struct SignatureParams {
    key_id: String,
    created_s: u64,
    expires_s: Option<u64>,
    nonce: String,
}

fn read_parameters(parameters: &Parameters) -> Result<SignatureParams, Error> {
    let mut key_id = None;
    let mut created_s = None;
    let mut expires_s = None;
    let mut nonce = None;

    for (name, value) in parameters {
        match name.as_str() {
            "created" => {
                created_s =
                    Some(read_seconds(value).ok_or(invalid_input("created is not a time"))?);
            }
            "expires" => {
                expires_s =
                    Some(read_seconds(value).ok_or(invalid_input("expires is not a time"))?);
            }
            "nonce" => {
                nonce = Some(read_string(value).ok_or(invalid_input("nonce is not a string"))?);
            }
            "keyid" => {
                key_id = Some(read_string(value).ok_or(invalid_input("keyid is not a string"))?);
            }
            "alg" if read_string(value).as_deref() == Some("ed25519") => {}
            "alg" => return Err(invalid_input("alg must be \"ed25519\"")),
            // The tag is signed, but only means something to the signer.
            "tag" if read_string(value).is_some() => {}
            "tag" => return Err(invalid_input("tag is not a string")),
            _ => return Err(invalid_input("it has an unknown parameter")),
        }
    }

    let nonce = nonce.ok_or(invalid_input("nonce is missing"))?;
    if !(NONCE_MIN_BYTES..=NONCE_MAX_BYTES).contains(&nonce.len()) {
        return Err(invalid_input("nonce must be 8 to 128 characters long"));
    }
    let key_id = key_id.ok_or(invalid_input("keyid is missing"))?;
    let created_s = created_s.ok_or(invalid_input("created is missing"))?;
    Ok(SignatureParams { key_id, created_s, expires_s, nonce })
}

fn read_seconds(value: &BareItem) -> Option<u64> {
    value.as_integer().and_then(|number| u64::try_from(i64::from(number)).ok())
}

fn read_string(value: &BareItem) -> Option<String> {
    value.as_string().map(|text| text.as_str().to_owned())
}

/// Returns the value of a component (RFC 9421, section 2), or `None` if the request has none.
fn component<'a>(message: &Message<'a>, digest: &'a str, name: &str) -> Option<Cow<'a, str>> {
    let query = message.query.map(|query| format!("?{query}"));
    Some(match name {
        "@method" => message.method.into(),
        "@path" => message.path.into(),
        "content-digest" => digest.into(),
        "@query" => query.unwrap_or_else(|| "?".to_owned()).into(),
        "@request-target" => format!("{}{}", message.path, query.unwrap_or_default()).into(),
        "@authority" => field(message, "host")?.to_ascii_lowercase().into(),
        _ => field(message, name)?.into(),
    })
}

fn field<'a>(message: &Message<'a>, name: &str) -> Option<&'a str> {
    let (_, value) = message.fields.iter().find(|(field, _)| *field == name)?;
    Some(value.trim())
}

/// The components every signature must cover.
const REQUIRED: [&str; 3] = ["@method", "@path", "content-digest"];

/// Returns the signature base (RFC 9421, section 2.5) for the components in `covered`, in the
/// signer's order.
fn base<'a>(
    covered: &InnerList,
    value: impl Fn(&str) -> Option<Cow<'a, str>>,
) -> Result<String, Error> {
    let mut names: Vec<&str> = Vec::new();
    for item in &covered.items {
        let name = item
            .bare_item
            .as_string()
            .map(sfv::StringRef::as_str)
            .filter(|name| item.params.is_empty() && !names.contains(name))
            .ok_or(invalid_input("a component has parameters, is repeated or is not a string"))?;
        names.push(name);
    }

    if !REQUIRED.iter().all(|required| names.contains(required)) {
        return Err(invalid_input("it must cover \"@method\", \"@path\" and \"content-digest\""));
    }

    base_of(covered, &names, value).ok_or(invalid_input(
        "it covers a component that is missing from the request or unsupported; the supported \
         optional components are lowercase header names, \"@query\", \"@request-target\" and \
         \"@authority\"",
    ))
}

/// Builds the signature base: one line per component, followed by the signature parameters in
/// canonical form.
fn base_of<'a>(
    covered: &InnerList,
    names: &[&str],
    value: impl Fn(&str) -> Option<Cow<'a, str>>,
) -> Option<String> {
    let mut base = String::new();
    for name in names {
        base.push_str(&format!("\"{name}\": {}\n", value(name)?));
    }

    let parameters = vec![ListEntry::InnerList(covered.clone())].serialize()?;
    base.push_str("\"@signature-params\": ");
    base.push_str(&parameters);
    Some(base)
}

#[cfg(test)]
mod tests;
