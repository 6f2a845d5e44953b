//! Cluster capacity limits, and size estimates for records and events.

use std::ops::RangeInclusive;

/// The memory that a busy node needs besides its records: code, caches and buffers.
pub const NODE_BASE_MEMORY_BYTES: u64 = 192 * 1024 * 1024;
/// Minimum number of days it may take unpruned audit events to fill a disk.
pub const DISK_FILL_MIN_DAYS: u64 = 8;
/// The capacities that an operator can set.
pub const CAPACITY_OVERRIDE_BYTES: RangeInclusive<u64> = (1 << 20)..=(1 << 50);
/// Maximum voters whose hardware is remembered.
pub const HARDWARE_REPORTS_MAX: usize = 256;
/// Maximum memory per agent or person. It holds about half of an environment's live tokens.
pub const WRITER_MEMORY_MAX_BYTES: u64 = 768 * 1024 * 1024;

/// The memory of a token without its strings: its record, its access and their index entries.
pub const TOKEN_MEMORY_BYTES: u64 = 640;
/// The memory of a token's context and its index entries, without its variable parts.
pub const TOKEN_CONTEXT_MEMORY_BYTES: u64 = 768;
/// The memory of a scope without its characters.
pub const SCOPE_MEMORY_BYTES: u64 = 56;
/// The memory of a nonce, a remembered call or denial, or a similar record, with its index entries.
pub const SMALL_RECORD_MEMORY_BYTES: u64 = 384;
/// The memory of an idle organization.
pub const ORGANIZATION_MEMORY_BYTES: u64 = 12 * 1024;
/// The memory of a decoded record, per byte that it counts toward the storage quota.
pub const MEMORY_PER_STORED_BYTE: u64 = 3;

/// How much of an audit event is assumed to compress.
pub const EVENT_COMPRESSIBLE_BYTES: u64 = 1024;
/// How well that part compresses.
pub const EVENT_COMPRESSION_RATIO: u64 = 6;
