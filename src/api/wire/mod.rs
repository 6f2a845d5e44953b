//! DTOs: the JSON types that the API reads and writes, one file for each noun.
//!
//! They are separate from the domain types and converted field by field, so that no change on one
//! side reaches the other by accident. The rules of [`super::extract::rules`] validate requests. Responses
//! contain a secret only when it is created.

pub mod agent;
pub mod allowed_people;
pub mod api_key;
pub mod approval;
pub mod audit;
mod audit_filter;
pub mod billing;
pub mod cluster;
pub mod domain;
pub mod grant;
pub mod identity;
pub mod identity_provider;
pub mod json_object;
mod jwks;
pub mod key_file;
pub mod names;
pub mod objects;
pub mod offboarding;
pub mod organization;
pub mod person;
pub mod policy;
pub mod proof;
mod public_key;
pub mod resource;
pub mod scim_secret;
pub mod search;
pub mod seen_secrets;
pub mod session;
pub mod settings;
pub mod stats;
pub mod token;
pub mod trust;
pub mod webhook;

use authrai_core::{Millis, Seconds, id::Environment, limits, rfc3339};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{
    extract::{Checked, rules},
    openapi::schema,
};

/// A deleted resource.
#[derive(Debug, Serialize, ToSchema)]
pub struct Deleted {
    /// The id of the deleted resource.
    pub id: String,
    /// Always true.
    #[schema(examples(true))]
    pub deleted: bool,
}

// For error messages.
const AN_ORGANIZATION_ID: &str = "an organisation's id, org_ and 26 characters";
const AN_AGENT_ID: &str = "an agent's id, agent_ and 26 characters";
const A_TOKEN_ID: &str = "a token's id, tok_ and 26 characters";
const NOT_A_TIME: &str = "must be an RFC 3339 time, such as 2026-07-01T14:00:00Z";

/// Returns a time in the format of the API, in seconds.
pub(super) fn time(at: Millis) -> schema::Timestamp {
    time_s(at / 1000)
}

/// Does the same for a time in seconds, as in a token's claims.
fn time_s(at: Seconds) -> schema::Timestamp {
    schema::Timestamp(rfc3339::seconds(at))
}

/// The rule for an RFC 3339 time. Returns milliseconds since the Unix epoch.
fn timestamp(value: Value) -> Checked<Millis> {
    let text = rules::string(value)?;
    let at = rfc3339::parse_ms(&text).filter(|_| text.len() <= crate::limits::TIMESTAMP_MAX_BYTES);
    at.ok_or_else(|| NOT_A_TIME.into())
}

/// The rule for names and owners.
fn name(value: Value) -> Checked<String> {
    rules::text(1..=limits::NAME_MAX_CHARS)(value)
}

/// The rule for descriptions.
pub(super) fn description(value: Value) -> Checked<String> {
    rules::lines(0..=limits::DESCRIPTION_MAX_CHARS)(value)
}

fn environment(value: Value) -> Checked<Environment> {
    rules::one_of(Environment::ALL, Environment::as_str)(value)
}
