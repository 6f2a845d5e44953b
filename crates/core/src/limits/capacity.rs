//! Cluster capacity limits, and size estimates for records and events.

use std::ops::RangeInclusive;

/// Baseline memory of a busy node, excluding records: code, caches and buffers.
pub const NODE_BASE_MEMORY_BYTES: u64 = 192 * 1024 * 1024;
/// The memory for records until a voter has reported its hardware.
pub const UNREPORTED_CAPACITY_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// The daily disk limit is set so that audit events that are never pruned take at least this many
/// days to fill the disk.
pub const DISK_FILL_MIN_DAYS: u64 = 8;
/// Valid range for an operator's capacity overrides.
pub const CAPACITY_OVERRIDE_BYTES: RangeInclusive<u64> = (1 << 20)..=(1 << 50);
/// Maximum voters whose hardware is remembered.
pub const HARDWARE_REPORTS_MAX: usize = 256;

/// Memory per token for its record, access and index entries, excluding strings.
pub const TOKEN_MEMORY_BYTES: u64 = 640;
/// Memory per token context and its index entries, excluding variable-length fields.
pub const TOKEN_CONTEXT_MEMORY_BYTES: u64 = 768;
/// Memory per scope, excluding the string's contents.
pub const SCOPE_MEMORY_BYTES: u64 = 56;
/// Memory per small record, such as a nonce, call attempt or denial, including index entries.
pub const SMALL_RECORD_MEMORY_BYTES: u64 = 384;
/// Memory per revoked target with the longest URL, including index entries.
pub const REVOKED_TARGET_MEMORY_BYTES: u64 = 1024;
/// Memory per mark of a change by hand.
pub const MARK_MEMORY_BYTES: u64 = 96;
/// Memory per idle organization.
pub const ORGANIZATION_MEMORY_BYTES: u64 = 12 * 1024;
/// Ratio of a decoded record's memory to its size in the storage quota.
pub const MEMORY_PER_STORED_BYTE: u64 = 3;

/// How many bytes of an audit event are assumed to be compressible.
pub const EVENT_COMPRESSIBLE_BYTES: u64 = 1024;
/// Assumed compression ratio for [`EVENT_COMPRESSIBLE_BYTES`].
pub const EVENT_COMPRESSION_RATIO: u64 = 6;
