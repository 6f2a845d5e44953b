//! Limits on token verification, which needs no API key.

/// Most tokens verified in one request.
pub const VERIFY_BATCH_MAX: usize = 100;
/// The largest `max_staleness`: how long after its last lease a node can answer a request that accepts it.
pub const STALENESS_MAX_S: u64 = 3_600;
/// How often a verification reads the state again to decide whether a token has expired or was
/// issued, before it fails. Two are enough unless the leader changes.
pub const SETTLE_TRIES_MAX: usize = 4;
/// Threads of a node that check the signatures of unknown tokens at the same time.
pub const SIGNATURE_CHECKS_MAX: usize = 4;
/// The same for one network without a key, which also gets no more than half of the processors.
pub const SIGNATURE_CHECKS_PER_CLIENT_MAX: usize = 2;
/// Verifications of unknown tokens in progress on a node. Further ones get a 503.
pub const SIGNATURE_CHECKS_WAITING_MAX: usize = 4_096;

/// Most objects in `authorization_details`: as many of the shortest as their size allows.
pub const DETAILS_MAX: usize = authrai_core::limits::DETAILS_MAX_BYTES / r#"{"type":"a"},"#.len();
/// The limits on the JSON of `authorization_details`.
pub const DETAILS_JSON: authrai_token::json::Limits =
    authrai_token::json::Limits { values: 2_048, depth: 8 };
/// Longest `attempt_id`.
pub const ATTEMPT_ID_MAX_CHARS: usize = 200;
/// Most attempts to consume a token that wait at one node.
pub const CONSUMPTIONS_MAX: usize = 4_096;
/// Most of them that are proposed at the same time.
pub const CONSUMPTIONS_AT_THE_LOG_MAX: usize = super::COMMANDS_AT_THE_LOG_MAX / 2;
/// The same for one organisation.
pub const CONSUMPTIONS_AT_THE_LOG_PER_ORGANIZATION_MAX: usize =
    super::COMMANDS_AT_THE_LOG_PER_ORGANIZATION_MAX / 2;
