//! Patterns and builders for this API's own formats, such as scopes and key sets.

use authrai_core::limits;
use serde_json::json;
use utoipa::openapi::{
    ArrayBuilder, ObjectBuilder, Schema, Type,
    schema::{AdditionalProperties, SchemaType},
};

use super::builders::{list, map, not_blank, object, set, string};

/// A scope: dot-separated names, optionally ending in `*`. A name may contain any visible ASCII
/// character except `"`, `\`, `.`, `,` and `*`.
pub(super) const SCOPE: &str = "^(\\*|[!#-)+\\-/-\\[\\]-~]+(\\.[!#-)+\\-/-\\[\\]-~]+)*(\\.\\*)?)$";
/// Like [`SCOPE`], without a trailing `*`.
pub(super) const EXACT_SCOPE: &str = "^[!#-)+\\-/-\\[\\]-~]+(\\.[!#-)+\\-/-\\[\\]-~]+)*$";
pub(super) const PUBLIC_KEY: &str = "^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$";
/// An ASCII domain name. Internationalized names are stored in `xn--…` form.
pub(super) const DOMAIN: &str =
    "^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";

pub(super) fn scopes(min_items: usize) -> ArrayBuilder {
    let scope = string().pattern(Some(SCOPE)).max_length(Some(limits::SCOPE_MAX_BYTES));
    set(scope, limits::SCOPES_MAX)
        .min_items(Some(min_items))
        .examples([json!(["secrets.read", "db.write"])])
}

pub(super) fn client_urls(max_items: usize, example: &str) -> ArrayBuilder {
    set(not_blank(limits::CLIENT_URL_MAX_CHARS, example), max_items)
        .min_items(Some(0))
        .examples([json!([example])])
}

pub(super) fn metadata(entry: impl Into<Schema>) -> ObjectBuilder {
    let key = not_blank(limits::METADATA_KEY_MAX_CHARS, "region");
    map(key, entry)
        .max_properties(Some(limits::METADATA_ENTRIES_MAX))
        .examples([json!({"region": "eu-west-1"})])
}

pub(super) fn patterns(pattern: &str, bytes_max: usize, example: &str) -> ArrayBuilder {
    let item = string().max_length(Some(bytes_max)).pattern(Some(pattern));
    list(item, limits::PATTERNS_MAX).examples([json!([example])])
}

/// A JWK Set of public keys (RFC 7517, section 5). Unknown members are ignored.
pub(super) fn jwk_set(keys_max: usize) -> ObjectBuilder {
    let value = string().max_length(Some(crate::limits::JWK_MEMBER_MAX_BYTES));
    let name = string().max_length(Some(limits::JWK_ID_MAX_BYTES));
    let jwk = map(name, value).max_properties(Some(crate::limits::JWK_MEMBERS_MAX));
    object()
        .property("keys", list(jwk, keys_max))
        .required("keys")
        .additional_properties(Some(AdditionalProperties::FreeForm(false)))
        .examples([json!({"keys": [{
            "kty": "OKP", "crv": "Ed25519", "kid": "1",
            "x": "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc",
        }]})])
}

/// Required claims, by name or JSON pointer.
pub(super) fn claims() -> ObjectBuilder {
    let value = not_blank(limits::CLAIM_MAX_CHARS, "system:serviceaccount:prod:crawler")
        .schema_type(SchemaType::Array(vec![Type::String, Type::Integer, Type::Boolean]))
        .minimum(Some(-limits::JSON_INTEGER_MAX.cast_signed()))
        .maximum(Some(limits::JSON_INTEGER_MAX));
    map(not_blank(limits::CLAIM_MAX_CHARS, "sub"), value)
        .max_properties(Some(limits::IDENTITY_CLAIMS_MAX))
}
