//! Limits on the answers that are stored for `Idempotency-Key`.

/// Longest `Idempotency-Key`.
pub const IDEMPOTENCY_KEY_MAX_BYTES: usize = 255;
/// How long the answer to a request with an `Idempotency-Key` is stored: 24 hours.
pub const IDEMPOTENCY_MEMORY_S: u64 = 86_400;
/// Largest stored answer.
pub const IDEMPOTENCY_REPLY_MAX_BYTES: u64 = 128 * 1024;
/// Most stored answers of one organisation.
pub const IDEMPOTENCY_KEYS_PER_ORGANIZATION_MAX: u64 = 100_000;
/// Most bytes of stored answers of one organisation.
pub const IDEMPOTENCY_BYTES_PER_ORGANIZATION_MAX: u64 = 64 * 1024 * 1024;
/// Most stored answers in the cluster.
pub const IDEMPOTENCY_KEYS_MAX: u64 = 1_000_000;
/// Most bytes of stored answers in the cluster.
pub const IDEMPOTENCY_BYTES_MAX: u64 = 512 * 1024 * 1024;
