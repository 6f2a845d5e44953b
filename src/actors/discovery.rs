//! Finds the keys of an issuer in its documents (OpenID Connect Discovery 1.0, section 4; RFC 7517,
//! section 5). Each error is a clause that names the document and its defect.

use serde_json::Value;

use crate::{limits, outbound::Fetcher};

const PATH: &str = "/.well-known/openid-configuration";

/// Returns the URL of the keys, from the discovery document of `issuer`.
pub(super) async fn jwks_uri(fetcher: &Fetcher, issuer: &str) -> Result<String, String> {
    let fetched = fetcher.get(&format!("{}{PATH}", issuer.trim_end_matches('/'))).await;
    let fetched = fetched
        .map_err(|error| format!("the discovery document {PATH} cannot be read: {error}"))?;
    let member = |name: &str| {
        let text = fetched.document[name].as_str();
        text.ok_or_else(|| format!("the discovery document has no text in `{name}`"))
    };
    match member("issuer")? {
        named if named == issuer => Ok(member("jwks_uri")?.to_owned()),
        named => Err(other_issuer(named, issuer)),
    }
}

fn other_issuer(named: &str, trusted: &str) -> String {
    let hint = match named {
        _ if named.trim_end_matches('/') == trusted.trim_end_matches('/') => {
            " (they differ by a trailing slash)"
        }
        _ if named.eq_ignore_ascii_case(trusted) => " (they differ in upper and lower case)",
        _ => "",
    };
    let named: String = named.chars().take(limits::FETCHED_QUOTE_MAX_CHARS).collect();
    format!(
        "the discovery document names the issuer {named:?}, but the trusted issuer is {trusted:?}{hint}; \
         trust the exact `iss` of the tokens, and set jwks_uri if the document names another"
    )
}

/// Returns the keys of a key set, as they were published.
pub(super) fn keys_of(document: &Value) -> Result<&Vec<Value>, String> {
    let why = match document {
        _ if document["jwks_uri"].is_string() => "it is a discovery document; use its jwks_uri",
        _ if document["kty"].is_string() => "it is a single key, outside a list `keys`",
        _ => "it has no list `keys`",
    };
    let keys = document["keys"].as_array();
    keys.ok_or_else(|| format!("the document at jwks_uri is not a key set: {why}"))
}
