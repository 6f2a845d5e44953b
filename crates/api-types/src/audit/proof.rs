//! DTOs for audit log proofs.

use authrai_api_base::{
    extract::{FromQuery, Parameters},
    schema,
};
use authrai_audit::limits::SEQ_MAX;
use authrai_core::{Hash, audit, rfc3339};
use authrai_tlog::VerifierKey;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Serialize;
use utoipa::{IntoParams, ToSchema};

/// Reads a required integer of at least `min`.
fn required(parameters: &mut Parameters, name: &str, min: u64) -> u64 {
    parameters.require(name);
    parameters.integer(name, min..=SEQ_MAX).unwrap_or(min)
}

/// The event to get a receipt for.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReceiptQuery {
    /// The event's `seq`.
    #[param(minimum = 1, maximum = 9007199254740991_u64, example = 1)]
    pub seq: u64,
}

impl FromQuery for ReceiptQuery {
    fn read(parameters: &mut Parameters) -> Self {
        Self { seq: required(parameters, "seq", 1) }
    }
}

/// The two tree sizes for a consistency proof.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ConsistencyQuery {
    /// The size in the older checkpoint.
    #[param(minimum = 0, maximum = 9007199254740991_u64, example = 1)]
    pub from: u64,
    /// The size in the newer checkpoint. Must be at least `from`.
    #[param(minimum = 0, maximum = 9007199254740991_u64, example = 1)]
    pub to: u64,
}

impl FromQuery for ConsistencyQuery {
    fn read(parameters: &mut Parameters) -> Self {
        let from = required(parameters, "from", 0);
        Self { from, to: required(parameters, "to", from) }
    }
}

/// A proof that one audit log tree is a prefix of another.
#[derive(Debug, Serialize, ToSchema)]
pub struct ConsistencyProof {
    /// The size of the older tree.
    from: u64,
    /// The size of the newer tree.
    to: u64,
    /// The proof's SHA-256 hashes in base64 (RFC 9162, section 2.1.4). Empty if `from` is 0 or
    /// equals `to`.
    hashes: Vec<String>,
}

impl ConsistencyProof {
    pub fn new(ConsistencyQuery { from, to }: ConsistencyQuery, hashes: &[Hash]) -> Self {
        Self { from, to, hashes: hashes.iter().map(|hash| STANDARD.encode(hash)).collect() }
    }
}

/// The keys that sign audit log checkpoints.
#[derive(Debug, Serialize, ToSchema)]
pub struct LogKeys {
    /// The keys, newest first.
    pub keys: Vec<LogKey>,
}

/// A current or former key for signing audit log checkpoints.
#[derive(Debug, Serialize, ToSchema)]
pub struct LogKey {
    /// The public key, as a C2SP `signed-note` verifier key.
    pub verifier_key: String,
    /// When the key was created.
    #[schema(value_type = schema::Timestamp)]
    created_at: String,
    /// When a replaced key stops signing. Null for the current key.
    #[schema(value_type = Option<schema::Timestamp>, required)]
    signs_until: Option<String>,
}

impl From<&audit::LogKeys> for LogKeys {
    fn from(audit::LogKeys { name, keys }: &audit::LogKeys) -> Self {
        let keys = keys.iter().map(|key| LogKey {
            verifier_key: VerifierKey::new(name, key.public_key).to_string(),
            created_at: rfc3339::seconds(key.created_at / 1_000),
            signs_until: key.signs_until().map(|at| rfc3339::seconds(at / 1_000)),
        });
        Self { keys: keys.collect() }
    }
}
