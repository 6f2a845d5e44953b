//! DTOs for agent identities at trusted issuers.

use std::collections::BTreeMap;

use authrai_api_base::extract::{Checked, request_body, rules};
use authrai_core::{id::TrustedIssuerId, limits, trust::ClaimValue};
use serde::Serialize;
use serde_json::{Map, Value};
use utoipa::ToSchema;

use crate::{schema, time};

request_body! {
    /// Parameters for adding an identity to an agent.
    pub struct AddIdentity {
        /// The trusted issuer that signs the workload's tokens.
        required trusted_issuer_id: TrustedIssuerId as schema::TrustedIssuerId =
            rules::parsed("a trusted issuer ID (tis_ followed by 26 characters)"),
        /// The claims that a token must have. All must match. A name that starts with `/` is a JSON
        /// pointer (RFC 6901). A `*` in a value matches any characters. An array claim matches if
        /// any of its items does.
        required claims: BTreeMap<String, ClaimValue> as schema::IdentityClaims = claims,
    }
}

pub fn claims(value: Value) -> Checked<BTreeMap<String, ClaimValue>> {
    let claims =
        rules::map(limits::IDENTITY_CLAIMS_MAX, 1..=limits::CLAIM_MAX_CHARS, claim)(value)?;
    if claims.is_empty() {
        return Err("must have at least one claim".into());
    }
    Ok(claims)
}

pub fn claim(value: Value) -> Checked<ClaimValue> {
    match &value {
        Value::String(_) => rules::text(1..=limits::CLAIM_MAX_CHARS)(value).map(ClaimValue::Text),
        Value::Number(number) => match number.as_i64() {
            Some(number) if number.unsigned_abs() <= limits::JSON_INTEGER_MAX => {
                Ok(ClaimValue::Number(number))
            }
            Some(_) | None => Err("must be a string, or a whole number below 2^53".into()),
        },
        Value::Bool(value) => Ok(ClaimValue::Boolean(*value)),
        Value::Array(_) => {
            Err("must be a single value, which also matches an item in an array".into())
        }
        Value::Object(_) => {
            Err("must be a single value; refer to a nested claim with a JSON pointer, as in /a/b"
                .into())
        }
        Value::Null => Err("must be a string, a whole number, true or false; got null".into()),
    }
}

/// An agent identity. A workload whose token has these claims authenticates as the agent.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentIdentity {
    /// The identity's unique identifier.
    pub id: schema::IdentityId,
    /// The agent that the workload authenticates as.
    pub agent_id: schema::AgentId,
    /// The trusted issuer that signs the workload's tokens.
    pub trusted_issuer_id: schema::TrustedIssuerId,
    /// The claims that a token must have.
    pub claims: schema::IdentityClaims,
    /// When the identity was added.
    pub created_at: schema::Timestamp,
}

impl From<&authrai_core::trust::Identity> for AgentIdentity {
    fn from(identity: &authrai_core::trust::Identity) -> Self {
        let claims = identity.claims.iter().map(|(name, claim)| (name.clone(), claim.to_json()));
        Self {
            id: schema::IdentityId(identity.id.to_string()),
            agent_id: schema::AgentId(identity.agent.to_string()),
            trusted_issuer_id: schema::TrustedIssuerId(identity.issuer.to_string()),
            claims: schema::IdentityClaims(claims.collect::<Map<_, _>>().into()),
            created_at: time(identity.created_at),
        }
    }
}
