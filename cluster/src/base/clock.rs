//! A node's clocks: two lease clocks and the wall clock.
//!
//! A lease is only as safe as the clocks of the two nodes that time it. `CLOCK_BOOTTIME` keeps
//! running during suspend, but NTP can slew it. `CLOCK_MONOTONIC_RAW` is independent of NTP, but
//! stops during suspend. Rust's `Instant` has both weaknesses, so a node reads both clocks. The
//! lease holder uses the longer elapsed time and the granter the shorter, so each errs on the safe
//! side as long as one of its clocks is correct. The wall clock timestamps log entries; no lease
//! depends on it.

use std::fmt;
use std::sync::Arc;

use authrai_sys::clock::{advanced_ms, system_ms};
use rustix::time::Timespec;

use super::platform;

/// A sample of both lease clocks, in nanoseconds since an arbitrary origin. Readings are only
/// comparable within one machine and boot, so they are never sent to other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Reading {
    /// The value of `CLOCK_BOOTTIME`.
    pub boottime_ns: u64,
    /// The value of `CLOCK_MONOTONIC_RAW`.
    pub raw_ns: u64,
}

impl Reading {
    /// Returns the nanoseconds since `earlier`, according to whichever clock advanced more. Lease
    /// holders use this upper bound. A clock that went backward counts as 0.
    #[must_use]
    pub fn longest_since(self, earlier: Reading) -> u64 {
        let (boottime, raw) = self.since(earlier);
        boottime.max(raw)
    }

    /// Returns the nanoseconds since `earlier`, according to whichever clock advanced less. The
    /// granter uses this lower bound. A clock that went backward counts as 0.
    #[must_use]
    pub fn shortest_since(self, earlier: Reading) -> u64 {
        let (boottime, raw) = self.since(earlier);
        boottime.min(raw)
    }

    /// Returns whether neither clock is behind `earlier`.
    #[must_use]
    pub fn not_before(self, earlier: Reading) -> bool {
        self.boottime_ns >= earlier.boottime_ns && self.raw_ns >= earlier.raw_ns
    }

    fn since(self, earlier: Reading) -> (u64, u64) {
        (
            self.boottime_ns.saturating_sub(earlier.boottime_ns),
            self.raw_ns.saturating_sub(earlier.raw_ns),
        )
    }
}

/// A source of lease clock readings.
pub trait LeaseClock: Send + Sync {
    /// Reads both clocks. Must not return a value sampled before the call.
    fn read(&self) -> Reading;
}

/// The system's lease clocks.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl LeaseClock for SystemClock {
    fn read(&self) -> Reading {
        let (boottime, raw) = platform::lease_clocks();
        let reading = Reading { boottime_ns: nanoseconds(boottime), raw_ns: nanoseconds(raw) };
        #[cfg(feature = "skewed-clock")]
        let reading = skewed::skewed(reading);
        reading
    }
}

/// A node's lease clocks. Every verification reads them, so the system clocks bypass dynamic
/// dispatch.
#[derive(Clone, Default)]
pub(crate) enum Clock {
    #[default]
    System,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the simulation uses it"))]
    Custom(Arc<dyn LeaseClock>),
}

impl LeaseClock for Clock {
    #[inline]
    fn read(&self) -> Reading {
        match self {
            Clock::System => SystemClock.read(),
            Clock::Custom(clock) => clock.read(),
        }
    }
}

/// Drifting clocks for chaos tests. `AUTHRAI_TEST_CLOCK_PPM` sets the drift in parts per million;
/// negative values slow the clocks down.
#[cfg(feature = "skewed-clock")]
mod skewed {
    use std::sync::OnceLock;

    use super::Reading;

    static PPM: OnceLock<i64> = OnceLock::new();

    pub(super) fn skewed(reading: Reading) -> Reading {
        let ppm = *PPM.get_or_init(|| {
            let text = std::env::var("AUTHRAI_TEST_CLOCK_PPM").unwrap_or_default();
            text.parse().unwrap_or(0)
        });
        let Reading { boottime_ns, raw_ns } = reading;
        Reading { boottime_ns: apply_drift(boottime_ns, ppm), raw_ns: apply_drift(raw_ns, ppm) }
    }

    pub(super) fn apply_drift(ns: u64, ppm: i64) -> u64 {
        let error = i128::from(ns) * i128::from(ppm) / 1_000_000;
        u64::try_from(i128::from(ns) + error).unwrap_or(0)
    }

    #[test]
    fn a_skewed_clock_has_the_configured_rate() {
        assert_eq!(apply_drift(2_000_000_000, 10_000), 2_020_000_000);
        assert_eq!(apply_drift(2_000_000_000, -10_000), 1_980_000_000);
        assert_eq!(apply_drift(7, 0), 7);
    }
}

/// Converts to nanoseconds. Saturates instead of wrapping; 64 bits last for 584 years of uptime.
fn nanoseconds(time: Timespec) -> u64 {
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let rest = u64::try_from(time.tv_nsec).unwrap_or(0);
    seconds.saturating_mul(1_000_000_000).saturating_add(rest)
}

/// Converts a time to a signed number, saturating at the maximum.
pub(crate) fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

/// A wall clock source, in milliseconds since the Unix epoch.
#[derive(Clone)]
pub struct WallClock(Arc<dyn Fn() -> u64 + Send + Sync>);

impl WallClock {
    /// Creates a clock that returns the values of `read_ms`, for tests.
    pub fn new(read_ms: impl Fn() -> u64 + Send + Sync + 'static) -> WallClock {
        WallClock(Arc::new(read_ms))
    }

    /// Returns the time as the log records it.
    pub(crate) fn now_ms(&self) -> u64 {
        self.system_ms() + advanced_ms()
    }

    /// Returns the time without a test's advance, which would look like a jump. Cluster time runs
    /// on this reading, and the advance is added to the timestamps and bounds derived from it.
    pub(crate) fn system_ms(&self) -> u64 {
        (self.0)()
    }
}

impl Default for WallClock {
    fn default() -> WallClock {
        WallClock::new(system_ms)
    }
}

impl fmt::Debug for WallClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WallClock")
    }
}

/// Why a node's wall clock cannot be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    /// The wall clock jumped, and neither the other voters nor an operator have confirmed the new
    /// time.
    #[error("the wall clock jumped by {by_ms} ms, but the machine's other clocks did not")]
    Jumped {
        /// The size of the jump in milliseconds, negative if backward.
        by_ms: i64,
    },
    /// The wall clock is behind the newest log entry, and no operator has confirmed it.
    #[error("the wall clock is {by_ms} ms behind the newest log entry")]
    Behind {
        /// The difference in milliseconds.
        by_ms: u64,
    },
    /// The skew relative to the other voters' clocks is too large, or too few of them are known.
    #[error("the wall clock does not agree with the other voters' clocks")]
    Skewed,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(boottime_ns: u64, raw_ns: u64) -> Reading {
        Reading { boottime_ns, raw_ns }
    }

    #[test]
    fn the_longest_and_shortest_elapsed_times_bound_the_real_one() {
        // Columns: earlier reading, later reading, longest, shortest.
        let rows = [
            (at(100, 10), at(150, 60), 50, 50),
            // The machine was suspended, so the raw clock stopped.
            (at(100, 10), at(900, 20), 800, 10),
            // NTP slewed `CLOCK_BOOTTIME` to run slow.
            (at(100, 10), at(110, 60), 50, 10),
            // A clock that runs backward counts as stopped.
            (at(100, 10), at(90, 60), 50, 0),
            (at(100, 10), at(90, 5), 0, 0),
        ];
        for (earlier, later, longest, shortest) in rows {
            assert_eq!(later.longest_since(earlier), longest, "{earlier:?} {later:?}");
            assert_eq!(later.shortest_since(earlier), shortest, "{earlier:?} {later:?}");
        }
    }

    #[test]
    fn system_clock_is_monotonic() {
        let first = SystemClock.read();
        let second = SystemClock.read();
        assert!(second.not_before(first), "{first:?} {second:?}");
        assert!(first.boottime_ns > 0 && first.raw_ns > 0);
    }
}
