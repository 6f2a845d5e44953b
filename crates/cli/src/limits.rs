//! Limits on the audit monitor.
//!
//! Each name includes its unit.

/// How long a signed checkpoint may remain unproven, for example while all nodes are lagging.
pub const MONITOR_PATIENCE_S: u64 = 300;
/// Maximum backoff between rounds while waiting for a node. Backoff starts at one second and
/// doubles each time.
pub const MONITOR_RETRY_MAX_S: u64 = 15;
/// Response timeout, except for exports.
pub const MONITOR_RESPONSE_MAX_S: u64 = 40;
/// How long one round may spend reading a node's events. The next round resumes from there.
pub const MONITOR_EVENTS_MAX_S: u64 = 240;
/// Maximum attempts per request. A request is retried if the node is busy, or if the node prunes
/// more events while the monitor is reading the archive.
pub const MONITOR_ATTEMPTS_MAX: u32 = 4;
/// The delay before retrying a busy node.
pub const MONITOR_ATTEMPT_PAUSE_MS: u64 = 700;
/// Maximum number of checkpoints awaiting a consistency proof. The monitor fails above this limit.
pub const MONITOR_OWED_MAX: usize = 256;
/// Maximum rotated-out keys in the state file.
pub const MONITOR_KEYS_MAX: usize = 64;
/// Maximum characters of a node's error message to quote in an alarm.
pub const MONITOR_DETAIL_MAX_CHARS: usize = 600;
/// How far the monitor's clock may lag the cluster's before events appear to have been pruned
/// early.
pub const MONITOR_CLOCK_SKEW_MAX_MS: u64 = 60_000;
/// How long after an event a node may still serve a checkpoint that excludes it.
pub const MONITOR_LAG_MAX_MS: u64 = 60_000;
/// Maximum log sizes recorded in the state file per retention period.
pub const MONITOR_SIZES_MAX: u64 = 256;
