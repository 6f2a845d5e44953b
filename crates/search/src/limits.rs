//! Search limits.

/// Minimum query length for matching against ids. Shorter strings occur in many ids by chance.
pub const ID_PART_MIN_CHARS: usize = 6;
/// A word with this many characters after a secret's prefix is treated as a secret rather than a
/// name.
pub const SECRET_MIN_CHARS: usize = 32;
/// After reading this many audit records, a search stops looking up ids.
pub const SEARCH_LOG_MAX_RECORDS: u64 = 80_000;
