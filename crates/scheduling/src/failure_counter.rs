//! Counts failures per key in one-second windows. A key's window starts with its first failure.
//! Failed authentications, failed code exchanges and the tarpit each set a threshold on such a count.

use std::{collections::HashMap, hash::Hash, time::Duration};

use authrai_sys::clock::Instant;

/// Recent failures by key. It has no internal lock, so that a caller can check and charge several
/// keys while holding a single lock.
#[derive(Debug)]
pub struct FailureCounter<K> {
    keys_max: usize,
    windows: HashMap<K, Window>,
    swept_at: Instant,
}

#[derive(Debug)]
struct Window {
    ends_at: Instant,
    count: u64,
}

impl<K: Hash + Eq> FailureCounter<K> {
    /// How long a window lasts.
    pub const WINDOW: Duration = Duration::from_secs(1);

    /// Creates a counter that tracks at most `keys_max` keys.
    pub fn new(keys_max: usize) -> Self {
        Self { keys_max, windows: HashMap::new(), swept_at: Instant::now() }
    }

    /// Returns the failures in the current window of `key`.
    pub fn count(&self, key: &K, now: Instant) -> u64 {
        self.windows.get(key).filter(|window| now < window.ends_at).map_or(0, |window| window.count)
    }

    /// Counts a failure and returns the new count, or `None` if the table has no room for `key`.
    pub fn add(&mut self, key: K, now: Instant) -> Option<u64> {
        if now >= self.swept_at + Self::WINDOW {
            self.windows.retain(|_, window| now < window.ends_at);
            self.swept_at = now;
        }
        if self.windows.len() >= self.keys_max && !self.windows.contains_key(&key) {
            return None;
        }

        let ends_at = now + Self::WINDOW;
        let window = self.windows.entry(key).or_insert(Window { ends_at, count: 0 });
        if now >= window.ends_at {
            *window = Window { ends_at, count: 0 };
        }
        window.count += 1;
        Some(window.count)
    }

    /// Refunds a failure that was added at `added_at`, unless a new window has started since.
    pub fn refund(&mut self, key: &K, added_at: Instant) {
        if let Some(window) = self.windows.get_mut(key)
            && window.ends_at <= added_at + Self::WINDOW
        {
            window.count -= 1;
            if window.count == 0 {
                self.windows.remove(key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Duration = FailureCounter::<u8>::WINDOW;

    #[test]
    fn a_full_table_keeps_counting_known_keys_until_their_windows_end() {
        let (mut failures, start) = (FailureCounter::new(2), Instant::now());
        let counts = [1, 2, 3, 1].map(|key| failures.add(key, start));
        assert_eq!(counts, [Some(1), Some(1), None, Some(2)]);
        assert_eq!([WINDOW / 2, WINDOW].map(|later| failures.count(&1, start + later)), [2, 0]);
        assert_eq!(failures.add(3, start + WINDOW), Some(1));
    }

    #[test]
    fn a_late_refund_does_not_credit_the_next_window() {
        let (mut failures, start) = (FailureCounter::new(9), Instant::now());
        let later = start + WINDOW;
        for (key, now) in [(1, start), (2, start), (1, later)] {
            failures.add(key, now);
        }
        failures.refund(&1, start);
        assert_eq!(failures.count(&1, later), 1);
        failures.refund(&1, later);
        assert!(failures.windows.is_empty(), "refunded and expired keys use no memory");
    }
}
