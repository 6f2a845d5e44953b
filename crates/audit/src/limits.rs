//! Limits on audit exports and archive objects.
//!
//! Each name includes its unit.

/// The uncompressed size at which an object is considered full.
pub const OBJECT_FULL_BYTES: u64 = 32 * 1024 * 1024;
/// Maximum size of an object file to read, before or after decompression. It is larger than
/// [`OBJECT_FULL_BYTES`] because an object's last event can overshoot that size.
pub const OBJECT_MAX_BYTES: u64 = 2 * OBJECT_FULL_BYTES;
/// The zstd level. Higher levels gain little, because lines are largely hashes and ids.
pub const OBJECT_COMPRESSION_LEVEL: i32 = 3;
/// The base-2 logarithm of the maximum memory that decompressing a file may require.
pub const OBJECT_WINDOW_MAX_BITS: u32 = 26;

/// Maximum concurrent archive operations per process.
pub const ARCHIVE_OPERATIONS_MAX: usize = 32;
/// Timeout for reading or writing one file.
pub const ARCHIVE_OPERATION_MAX_S: u64 = 30;
/// Retries of a failed request before the failure is reported.
pub const ARCHIVE_RETRIES_MAX: usize = 2;
/// How long to keep retrying a failed request before reporting the failure.
pub const ARCHIVE_RETRIES_FOR_S: u64 = 4;
/// Maximum characters of the store's message to quote in an error.
pub const ARCHIVE_DETAIL_MAX_CHARS: usize = 500;

/// The largest audit sequence number: the largest integer that every JSON parser represents
/// exactly.
pub const SEQ_MAX: u64 = (1 << 53) - 1;
/// Maximum export row size accepted by offline verification. Leaves room for a reformatted event.
pub const AUDIT_ROW_MAX_BYTES: usize = 8 * 1024 * 1024;
/// How much of an export is read at a time, unless a row is longer.
pub const AUDIT_READ_BYTES: usize = 64 * 1024;
