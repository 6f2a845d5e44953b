//! Limits on starting and stopping a node.
//!
//! Each name includes its unit.

/// How long shutdown waits for in-flight requests when there is no known quorum, since requests
/// that need one would never finish.
pub const STOP_WITHOUT_QUORUM_MS: u64 = 1_000;

/// Maximum concurrent backups per node. Excess requests get a 429.
pub const BACKUPS_MAX: usize = 2;

/// Timeout for connecting to the archive store.
pub const ARCHIVE_CONNECT_MAX_S: u64 = 5;

/// Maximum connections to the metrics address, if it differs from the API address.
pub const METRICS_CONNECTIONS_MAX: usize = 64;
