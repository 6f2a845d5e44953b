//! Building blocks for field schemas.

use serde_json::json;
use utoipa::openapi::{
    ArrayBuilder, ObjectBuilder, RefOr, Schema, SchemaFormat, Type, schema::AdditionalProperties,
};

/// A string without control characters.
pub const TEXT: &str = "^[^\\u0000-\\u001F\\u007F-\\u009F]*$";
/// Like [`TEXT`], but allows line breaks.
pub const LINES: &str = "^[^\\u0000-\\u0009\\u000B\\u000C\\u000E-\\u001F\\u007F-\\u009F]*$";
/// Like [`TEXT`], but not blank.
const NOT_BLANK: &str = "^[^\\u0000-\\u001F\\u007F-\\u009F]*[^\\s\\u0000-\\u001F\\u007F-\\u009F][^\\u0000-\\u001F\\u007F-\\u009F]*$";

pub fn string() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String)
}

pub fn limited(chars_max: usize, example: &str) -> ObjectBuilder {
    string().max_length(Some(chars_max)).examples([json!(example)])
}

pub fn matching(pattern: &str, chars_max: usize, example: &str) -> ObjectBuilder {
    limited(chars_max, example).pattern(Some(pattern))
}

pub fn object() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::Object)
}

pub fn any_object() -> ObjectBuilder {
    object().additional_properties(Some(AdditionalProperties::FreeForm(true)))
}

pub fn tool_name() -> ObjectBuilder {
    matching("^[A-Za-z0-9_./-]+$", authrai_call::TOOL_MAX_BYTES, "refund")
}

pub fn map(key: ObjectBuilder, value: impl Into<Schema>) -> ObjectBuilder {
    let values = AdditionalProperties::RefOr(RefOr::T(value.into()));
    object().property_names(Some(Schema::from(key))).additional_properties(Some(values))
}

pub fn list(item: ObjectBuilder, max_items: usize) -> ArrayBuilder {
    ArrayBuilder::new().items(item).min_items(Some(1)).max_items(Some(max_items))
}

pub fn set(item: ObjectBuilder, max_items: usize) -> ArrayBuilder {
    list(item, max_items).unique_items(true)
}

/// A string without control characters.
pub fn text(chars_max: usize, example: &str) -> ObjectBuilder {
    matching(TEXT, chars_max, example)
}

/// A non-blank string without control characters.
pub fn not_blank(chars_max: usize, example: &str) -> ObjectBuilder {
    text(chars_max, example).min_length(Some(1)).pattern(Some(NOT_BLANK))
}

/// An ID with this prefix.
pub fn id(prefix: &str) -> ObjectBuilder {
    let example = format!("{prefix}_01j1qz4zk8e6m2v7x9c3b5n0ah");
    matching(&format!("^{prefix}_[0-7][0-9a-hjkmnp-tv-z]{{25}}$"), example.len(), &example)
}

pub fn url(chars_max: usize, example: &str) -> ObjectBuilder {
    not_blank(chars_max, example).format(Some(SchemaFormat::Custom("uri".to_owned())))
}

pub fn words(words: impl IntoIterator<Item = &'static str>) -> ObjectBuilder {
    string().enum_values(Some(words))
}

pub fn integer(min: u64, max: u64) -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .minimum(Some(min as f64))
        .maximum(Some(max as f64))
}
