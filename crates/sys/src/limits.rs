//! Limits on file descriptors, blocked output, repeated log messages and TLS reloads.
//!
//! Each name includes its unit.

use std::time::Duration;

/// File descriptors reserved for storage, peers, webhooks and DNS, capped at half of all
/// descriptors.
pub const DESCRIPTORS_RESERVED_MAX: usize = 4_096;

/// How long a process waits on blocked output before it continues or exits.
pub(crate) const OUTPUT_PATIENCE: Duration = Duration::from_millis(1_500);

/// Minimum interval between log lines with the same message and cause.
pub(crate) const LOG_REPEAT_PAUSE: Duration = Duration::from_secs(60);
/// Maximum causes counted separately per log message.
pub(crate) const LOG_CAUSES_MAX: usize = 16;

/// How often the TLS files are checked for changes.
pub(crate) const TLS_FILES_CHECK_INTERVAL: Duration = Duration::from_secs(2);
