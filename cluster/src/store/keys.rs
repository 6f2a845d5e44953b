//! The store's row keys.
//!
//! Numbers are big-endian so that keys sort numerically. A prefix is never reused for another
//! purpose.

/// In tree `log`: the parts of log rows.
const LOG_ROW: u8 = b'e';
/// In tree `log`: the last purged log id.
pub(crate) const PURGED: &[u8] = b"p";
/// In tree `meta`: the vote.
pub(crate) const VOTE: &[u8] = b"vote";
/// In tree `meta`: the last log id that is known to be committed.
pub(crate) const COMMITTED: &[u8] = b"committed";
/// In tree `meta`: a lower bound on the value in the `mark` file.
pub(crate) const SYNC_MARK_MIN: &[u8] = b"marked";
/// In tree `meta`: the skipped log entries.
pub(crate) const SKIPS: &[u8] = b"skips";
/// In tree `meta`: the index of the last command that this node has applied or skipped.
pub(crate) const APPLIED: &[u8] = b"applied";
/// In tree `meta`: the node and cluster ids.
pub(crate) const IDENTITY: &[u8] = b"identity";

/// Returns the key of part `number` of the log row that begins with entry `first`.
pub(crate) fn log_part(first: u64, number: u16) -> Vec<u8> {
    [&[LOG_ROW], first.to_be_bytes().as_slice(), &number.to_be_bytes()].concat()
}

/// Parses a key from [`log_part`] into its index and part number.
pub(crate) fn parse_log_part(key: &[u8]) -> Option<(u64, u16)> {
    let [LOG_ROW, first @ .., high, low] = key else { return None };
    Some((u64::from_be_bytes(first.try_into().ok()?), u16::from_be_bytes([*high, *low])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_by_number_and_can_be_parsed() {
        assert!(log_part(255, 9) < log_part(256, 0));
        assert_eq!(parse_log_part(&log_part(256, 3)), Some((256, 3)));
        assert_eq!(parse_log_part(PURGED), None);
    }

    #[test]
    fn stored_keys_are_stable() {
        assert_eq!(log_part(1, 2), [b'e', 0, 0, 0, 0, 0, 0, 0, 1, 0, 2]);
    }
}
