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
