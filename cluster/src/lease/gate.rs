//! The lease check on the verification path: two atomic loads.
//!
//! A lease reaches the gate only after the view it requires has been published, so the gate only
//! stores the newest such lease's expiry, one value per clock. Both values increase monotonically
//! until the gate closes, and a lease requested later expires later on both clocks. A reader may
//! load one value from an old lease and the other from a new one; the result is never more
//! permissive than the new lease.
//!
//! A reader that loads a new value (Acquire) also sees the view published before the value was
//! stored (Release). A view loaded *after* [`Gate::usable`] has therefore reached the lease's
//! commit index.
//!
//! After the last lease expires, its expiry still bounds the view's staleness: the view includes
//! every revocation acknowledged before that moment ([`Gate::staleness`]).

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use serde::{Deserialize, Serialize};

use super::params::Params;
use super::rules::{Rule, Rules};
use crate::base::clock::Reading;

/// A node's lease, as checked by verifications. Starts closed.
#[derive(Debug, Default)]
pub struct Gate {
    /// The first `CLOCK_BOOTTIME` value at which the lease has expired; 0 when closed.
    boottime_end_ns: AtomicU64,
    /// The first `CLOCK_MONOTONIC_RAW` value at which the lease has expired; 0 when closed.
    raw_end_ns: AtomicU64,
    /// A lower bound on the offset from this node's `CLOCK_BOOTTIME` to cluster time, in
    /// milliseconds.
    earliest_ms: AtomicI64,
    /// Upper bound on the same offset.
    latest_ms: AtomicI64,
    /// Whether the leader has rejected this node or its state since the last lease.
    is_rejected: AtomicBool,
    /// The clock drift margin, in parts per million.
    margin_ppm: u64,
    rules: Rules,
}

/// A bound on how stale the view of a node without a lease is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Staleness {
    /// Upper bound on the real time since the last lease expired, in nanoseconds.
    pub age_ns: u64,
    /// Upper bound on cluster time, in milliseconds since the Unix epoch.
    pub latest_ms: u64,
}

/// Bounds on cluster time at one moment, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeBounds {
    /// The lower bound.
    pub earliest_ms: u64,
    /// The upper bound.
    pub latest_ms: u64,
}

/// Bounds on the offset from the holder's `CLOCK_BOOTTIME` to cluster time, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Offsets {
    pub earliest_ms: i64,
    pub latest_ms: i64,
}

impl Gate {
    pub(super) fn new(params: &Params) -> Gate {
        let rules = params.rules;
        let margin_ppm =
            if rules.keep(Rule::StalenessCoversDrift) { params.margin_ppm() } else { 0 };
        Gate {
            rules,
            margin_ppm,
            earliest_ms: AtomicI64::new(i64::MIN),
            latest_ms: AtomicI64::new(i64::MIN),
            ..Gate::default()
        }
    }

    /// Returns whether this node holds a lease at `now`. A verification must read `now` after it
    /// starts, and load the view after this call (rule 5).
    #[inline]
    #[must_use]
    pub fn usable(&self, now: Reading) -> bool {
        let boottime_end_ns = self.boottime_end_ns.load(Ordering::Acquire);
        let raw_end_ns = self.raw_end_ns.load(Ordering::Acquire);

        if !self.rules.keep(Rule::Expiry) {
            return boottime_end_ns > 0;
        }
        if !self.rules.keep(Rule::HolderTakesLonger) {
            return now.boottime_ns < boottime_end_ns || now.raw_ns < raw_end_ns;
        }
        now.boottime_ns < boottime_end_ns && now.raw_ns < raw_end_ns
    }

    /// Returns the lease time remaining at `now` in nanoseconds, or 0 without a lease. For status
    /// only, not for decisions.
    #[must_use]
    pub fn left_ns(&self, now: Reading) -> u64 {
        let boottime = self.boottime_end_ns.load(Ordering::Acquire).saturating_sub(now.boottime_ns);
        let raw = self.raw_end_ns.load(Ordering::Acquire).saturating_sub(now.raw_ns);
        boottime.min(raw)
    }

    /// Returns bounds on cluster time, which expiry checks use. Cluster time is the leader's time
    /// when it granted the newest lease, plus the time elapsed since. It is an interval because the
    /// grant happened at some point between request and response, and because this node's clock may
    /// drift. The bounds hold until the lease expires. Both are 0 before the first lease.
    #[must_use]
    pub fn time_bounds(&self, now: Reading) -> TimeBounds {
        let boottime_ms = now.boottime_ns / 1_000_000;

        // A concurrent renewal may give us one bound from the old lease and one from the new. That
        // is safe, because both leases' bounds are valid.
        let earliest_offset = self.earliest_ms.load(Ordering::Acquire);
        let latest_offset = self.latest_ms.load(Ordering::Acquire);
        TimeBounds {
            earliest_ms: boottime_ms.saturating_add_signed(earliest_offset),
            latest_ms: boottime_ms.saturating_add_signed(latest_offset),
        }
    }

    /// Returns a bound on the view's staleness at `now` (rule 11). Load the view after this call.
    /// Returns `None` if there is no bound: this process never held a lease, released it, or was
    /// rejected by the leader.
    #[must_use]
    pub fn staleness(&self, now: Reading) -> Option<Staleness> {
        let end = Reading {
            boottime_ns: self.boottime_end_ns.load(Ordering::Acquire),
            raw_ns: self.raw_end_ns.load(Ordering::Acquire),
        };
        if end.boottime_ns == 0 || end.raw_ns == 0 || self.is_rejected.load(Ordering::Acquire) {
            return None;
        }

        let measured_ns = now.longest_since(end);
        let margin_ns = measured_ns.div_ceil(1_000_000).saturating_mul(self.margin_ppm);
        let age_ns = measured_ns.saturating_add(margin_ns);
        let latest_ms = self.time_bounds(end).latest_ms.saturating_add(age_ns.div_ceil(1_000_000));
        Some(Staleness { age_ns, latest_ms })
    }

    /// Disables stale reads until the next lease.
    pub(super) fn reject(&self) {
        self.is_rejected.store(true, Ordering::Release);
    }

    /// Extends the lease to `end`, but never shortens it. The view that the lease requires must
    /// already be published.
    pub(super) fn open(&self, end: Reading, offsets: Offsets) {
        if end.boottime_ns < self.boottime_end_ns.load(Ordering::Acquire)
            || end.raw_ns < self.raw_end_ns.load(Ordering::Acquire)
        {
            return;
        }

        self.earliest_ms.store(offsets.earliest_ms, Ordering::Release);
        self.latest_ms.store(offsets.latest_ms, Ordering::Release);
        self.boottime_end_ns.store(end.boottime_ns, Ordering::Release);
        self.raw_end_ns.store(end.raw_ns, Ordering::Release);
        self.is_rejected.store(false, Ordering::Release);
    }

    /// Closes the gate. The stores are sequentially consistent, so they take effect before any
    /// message sent after this call.
    pub(super) fn close(&self) {
        if self.rules.keep(Rule::ReleaseCloses) {
            self.boottime_end_ns.swap(0, Ordering::SeqCst);
            self.raw_end_ns.swap(0, Ordering::SeqCst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Offsets = Offsets { earliest_ms: 0, latest_ms: 0 };

    fn at(boottime_ns: u64, raw_ns: u64) -> Reading {
        Reading { boottime_ns, raw_ns }
    }

    #[test]
    fn gate_closes_when_either_clock_reaches_expiry() {
        let gate = Gate::default();
        assert!(!gate.usable(at(0, 0)), "closed at first");
        gate.open(at(200, 100), NOW);
        for (now, usable) in [
            (at(199, 99), true),
            (at(200, 99), false),
            (at(199, 100), false),
            (at(0, 0), true),
            (at(500, 0), false),
        ] {
            assert_eq!(gate.usable(now), usable, "{now:?}");
        }
        assert_eq!(gate.left_ns(at(150, 80)), 20);
        assert_eq!(gate.left_ns(at(201, 80)), 0);
    }

    #[test]
    fn an_older_lease_never_replaces_a_newer_one() {
        let gate = Gate::default();
        gate.open(at(200, 100), NOW);
        for older in [at(150, 50), at(199, 120), at(220, 99)] {
            gate.open(older, NOW);
            assert!(gate.usable(at(199, 99)), "{older:?}");
            assert!(!gate.usable(at(200, 99)), "{older:?}");
        }
    }

    #[test]
    fn a_closed_gate_allows_no_verification() {
        let gate = Gate::default();
        gate.open(at(200, 100), NOW);
        gate.close();
        assert!(!gate.usable(at(0, 0)));
        assert_eq!(gate.staleness(at(300, 300)), None);
    }

    #[test]
    fn staleness_advances_with_the_faster_clock_plus_a_margin() {
        const SECOND: u64 = 1_000_000_000;
        let gate = Gate::new(&Params::default());
        assert_eq!(gate.staleness(at(SECOND, SECOND)), None, "no lease yet");
        gate.open(at(9 * SECOND, 5 * SECOND), Offsets { earliest_ms: 0, latest_ms: 70_000 });
        // 1,000 s on the faster clock, plus 2.5% for drift.
        let expected = Some(Staleness { age_ns: 1_025 * SECOND, latest_ms: 79_000 + 1_025_000 });
        for (boottime_s, raw_s) in [(1_009, 1_005), (1_009, 6), (10, 1_005)] {
            assert_eq!(gate.staleness(at(boottime_s * SECOND, raw_s * SECOND)), expected);
        }
    }

    #[test]
    fn cluster_time_advances_with_boot_time() {
        let gate = Gate::new(&Params::default());
        assert_eq!(gate.time_bounds(at(7, 7)), TimeBounds::default());
        let offset_ms = 1_700_000_000_000 - 5_000;
        let offsets = Offsets { earliest_ms: offset_ms - 60, latest_ms: offset_ms + 50 };
        gate.open(at(9_000_000_000, 9), offsets);
        let bounds = TimeBounds { earliest_ms: 1_700_000_000_190, latest_ms: 1_700_000_000_300 };
        assert_eq!(gate.time_bounds(at(5_250_000_000, 1)), bounds);
    }
}
