//! Rate limiting with one token bucket (GCRA) per key. A full bucket allows a burst of one
//! second's, minute's or hour's worth of requests.

use std::{
    hash::Hash,
    num::NonZeroU32,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use authrai_sys::clock;
use governor::{
    Quota, clock::Clock, middleware::StateInformationMiddleware, state::keyed::DashMapStateStore,
};

/// How often idle keys are evicted from a rate limiter's table.
const RATES_SWEEP_EVERY_MS: u64 = 1_000;

/// The monotonic clock, including a test's advance.
struct RateClock;

impl Clock for RateClock {
    type Instant = Instant;

    fn now(&self) -> Instant {
        Instant::now() + Duration::from_millis(clock::advanced_ms())
    }
}

/// Limits each key to the same rate.
pub struct RateLimiter<K: Hash + Eq + Clone> {
    buckets: governor::RateLimiter<K, DashMapStateStore<K>, RateClock, StateInformationMiddleware>,
    swept_at_ms: AtomicU64,
}

impl<K: Hash + Eq + Clone> RateLimiter<K> {
    /// Allows each key this many requests per second, but at least one.
    pub fn per_second(requests: u32) -> Self {
        Self::new(Quota::per_second(NonZeroU32::new(requests).unwrap_or(NonZeroU32::MIN)))
    }

    /// Allows each key this many requests per minute, but at least one.
    pub fn per_minute(requests: u32) -> Self {
        Self::new(Quota::per_minute(NonZeroU32::new(requests).unwrap_or(NonZeroU32::MIN)))
    }

    /// Allows each key this many requests per hour, but at least one.
    pub fn per_hour(requests: u32) -> Self {
        Self::new(Quota::per_hour(NonZeroU32::new(requests).unwrap_or(NonZeroU32::MIN)))
    }

    fn new(quota: Quota) -> Self {
        Self {
            buckets: governor::RateLimiter::dashmap_with_clock(quota, RateClock).with_middleware(),
            swept_at_ms: AtomicU64::new(clock::now_ms()),
        }
    }

    /// Counts a request for `key`, and returns how many more are available now.
    ///
    /// # Errors
    ///
    /// If the rate is exceeded, returns the seconds until the next request is allowed, at least 1.
    pub fn take(&self, key: &K) -> Result<u32, u64> {
        self.sweep();
        match self.buckets.check_key(key) {
            Ok(state) => Ok(state.remaining_burst_capacity()),
            Err(not_yet) => {
                let wait = not_yet.wait_time_from(RateClock.now());
                Err((wait.as_millis().div_ceil(1000) as u64).max(1))
            }
        }
    }

    /// Like [`Self::take`], but limits the number of tracked keys. If `keys_max` keys are already
    /// tracked, returns `None` without counting the request.
    pub fn take_bounded(&self, key: &K, keys_max: usize) -> Option<Result<u32, u64>> {
        if self.buckets.len() >= keys_max {
            self.sweep();
            return None;
        }
        Some(self.take(key))
    }

    /// Periodically evicts full buckets. A missing bucket counts as full, so idle keys use no
    /// memory.
    fn sweep(&self) {
        let now_ms = clock::now_ms();
        let swept_at_ms = self.swept_at_ms.load(Ordering::Relaxed);
        if now_ms.abs_diff(swept_at_ms) < RATES_SWEEP_EVERY_MS {
            return;
        }

        let claimed = self.swept_at_ms.compare_exchange(
            swept_at_ms,
            now_ms,
            Ordering::Relaxed,
            Ordering::Relaxed,
        );
        if claimed.is_ok() {
            self.buckets.retain_recent();
            self.buckets.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_buckets_are_dropped() {
        let limiter = RateLimiter::per_second(1_000_000);
        for key in 0..1_000u32 {
            assert!(limiter.take(&key).is_ok());
        }
        // A bucket of this size refills in a microsecond, and a fast machine can get here sooner.
        let deadline = Instant::now() + Duration::from_secs(5);
        while limiter.buckets.len() > 1 {
            assert!(Instant::now() < deadline, "{} keys are kept", limiter.buckets.len());
            limiter.swept_at_ms.store(0, Ordering::Relaxed);
            assert!(limiter.take(&0).is_ok());
        }
    }

    #[test]
    fn a_full_table_does_not_grow() {
        let limiter = RateLimiter::per_minute(1);
        let taken = [1, 2, 3].map(|key| limiter.take_bounded(&key, 2));
        assert_eq!(taken, [Some(Ok(0)), Some(Ok(0)), None]);
    }
}
