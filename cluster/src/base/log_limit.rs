//! A rate limit for log messages that a peer can cause at will. Each message is logged at most once
//! a minute for each node, so that no peer can fill the log. This module must not know the
//! messages.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::limits::LOG_REPEAT_PAUSE;

/// The time at which each message was last logged for each node. The number of entries is bounded
/// by the number of messages and of certificates.
static LAST_LOGGED: Mutex<BTreeMap<(u64, &str), Instant>> = Mutex::new(BTreeMap::new());

/// Returns whether `message` can be logged for `node`. If so, the caller must log it, because the
/// next minute counts from this call.
pub(crate) fn should_log(node: u64, message: &'static str) -> bool {
    let mut last_logged = LAST_LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    let now = Instant::now();
    let last = last_logged.get(&(node, message));
    let is_due = last.is_none_or(|last| now.duration_since(*last) >= LOG_REPEAT_PAUSE);
    if is_due {
        last_logged.insert((node, message), now);
    }
    is_due
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_message_is_logged_once_for_each_node() {
        // No other test uses these node ids.
        let (one, other) = (u64::MAX, u64::MAX - 1);
        assert!(should_log(one, "a") && !should_log(one, "a"));
        assert!(should_log(one, "b") && should_log(other, "a") && !should_log(one, "a"));
    }
}
