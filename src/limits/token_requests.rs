//! Limits on the requests for tokens that a node processes, and on those that wait.

/// Token requests that are in progress or wait for their turn on one node. Further ones get a 503, or
/// a 429 beyond the share of their organisation.
pub const TOKEN_REQUESTS_MAX: usize = 4_096;
/// The same for a node that completes few requests.
pub const TOKEN_REQUESTS_MIN: usize = 512;
/// Longest time that a token request waits for its turn behind many others. Then it gets a 503.
pub const TOKEN_WAIT_MAX_MS: u64 = 250;
/// The same behind few others, where only a short stall, for example of the disk, makes it wait.
pub const TOKEN_WAIT_BEHIND_FEW_MAX_MS: u64 = 3_000;
/// Token requests that one node processes at a time. The others wait for their turn.
pub const TOKEN_TURNS_MAX: usize = 512;
/// The same for a node whose threads have too much to do.
pub const TOKEN_TURNS_MIN: usize = 64;
/// The same while such a node also verifies tokens.
pub const TOKEN_TURNS_BESIDE_VERIFICATIONS_MIN: usize = 4;
/// By how much that number grows after a measurement with little to do.
pub const TOKEN_TURNS_STEP: usize = 4;
/// How often a node measures its capacity for token requests.
pub const PACE_MEASURED_EVERY_MS: u64 = 10;
/// How long a task can wait for a thread before the node processes fewer token requests at a time.
pub const TASK_WAIT_MAX_US: u64 = 700;
