//! The clock that lifetimes, rate limits and retention read.
//!
//! In test builds, a test can advance it. Raft's timers, leases and network timeouts use tokio's
//! and the system's clocks instead, which no test moves.

#[cfg(feature = "testing")]
pub mod testing;

use std::{
    ops::Add,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// Returns milliseconds since the Unix epoch, or 0 if the clock is set to an earlier time.
pub fn now_ms() -> u64 {
    system_ms() + advanced_ms()
}

/// Like [`now_ms`], but unaffected by tests. Use it to detect jumps and skew.
pub fn system_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

/// Returns how far a test has advanced the clock. Always 0 outside test builds.
#[inline]
pub fn advanced_ms() -> u64 {
    cfg_select! {
        feature = "testing" => testing::advanced_ms(),
        _ => 0,
    }
}

/// A monotonic reading of this clock. It has its own type, because tokio's timers would misread it
/// after an advance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant(tokio::time::Instant);

impl Instant {
    /// Reads the clock.
    #[inline]
    pub fn now() -> Self {
        Self(tokio::time::Instant::now() + Duration::from_millis(advanced_ms()))
    }

    /// Returns the time since this instant, or zero if it is in the future.
    pub fn elapsed(self) -> Duration {
        Self::now().0.saturating_duration_since(self.0)
    }

    /// Returns the time until this instant, or zero if it has passed.
    pub fn remaining(self) -> Duration {
        self.0.saturating_duration_since(Self::now().0)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

/// Waits until this clock reaches `deadline`.
pub async fn sleep_until(deadline: Instant) {
    #[cfg(feature = "testing")]
    if testing::is_enabled() {
        return testing::poll_until(deadline).await;
    }
    tokio::time::sleep_until(deadline.0).await;
}

/// Waits until `duration` has passed on this clock, counting from the call.
pub fn sleep(duration: Duration) -> impl Future<Output = ()> {
    sleep_until(Instant::now() + duration)
}

/// Runs `work`, or returns `None` if this clock reaches `deadline` first.
pub async fn timeout_at<T>(deadline: Instant, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        output = work => Some(output),
        () = sleep_until(deadline) => None,
    }
}
