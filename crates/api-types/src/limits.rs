//! Limits and defaults that requests are validated against, or that responses report.
//!
//! Each name includes its unit.

/// Maximum agents in a configuration.
pub const CONFIGURED_AGENTS_MAX: usize = 20_000;

/// The default replay period: 7 days.
pub const REPLAY_PERIOD_DEFAULT_S: u64 = 7 * 24 * 3600;
/// How long a replay runs before returning partial results. Shorter than
/// [`authrai_node::limits::REQUEST_TIMEOUT_S`].
pub const REPLAY_MAX_MS: u64 = 20_000;
/// Maximum skipped rules listed in a replay response. The rest are only counted.
pub const REPLAY_SKIPPED_MAX_RULES: usize = 200;

/// The default statistics period: one day.
pub const STATS_PERIOD_DEFAULT_S: u64 = 86_400;
/// Maximum buckets per statistics response. A week has 2,016 five-minute buckets.
pub const STATS_MAX_BUCKETS: u64 = 2_500;
/// Maximum buckets per response if the request specifies no interval.
pub const STATS_DEFAULT_MAX_BUCKETS: u64 = 100;
/// Default number of groups per statistics response.
pub const STATS_DEFAULT_GROUPS: u64 = 20;
/// Timeout for a statistics query. Shorter than [`authrai_node::limits::REQUEST_TIMEOUT_S`].
pub const STATS_MAX_MS: u64 = 20_000;

/// Default number of counters in a list of budgets.
pub const BUDGETS_DEFAULT: u64 = 100;
/// Maximum counters in a list of budgets.
pub const BUDGETS_MAX: u64 = 1_000;

/// Maximum tests in a configuration.
pub const TESTS_MAX: usize = 100_000;
/// Maximum length of a test's name.
pub const TEST_NAME_MAX_CHARS: usize = 200;
/// Maximum entries in a test's `before`.
pub const TEST_STEPS_MAX: usize = 100;
/// Maximum requests in a test's `before`, counting repeats.
pub const TEST_REPEATS_MAX: u64 = 10_000;
/// The default request time in a test: 2026-07-01T12:00:00Z, a Wednesday.
pub const TEST_TIME_DEFAULT_MS: u64 = 1_782_907_200_000;
/// The latest request time allowed in a test: the end of 2099. This keeps token expiry times within
/// the 32 bits that store them.
pub const TEST_TIME_MAX_MS: u64 = 4_102_444_799_999;
