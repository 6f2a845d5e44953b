//! Lease durations and memory limits.
//!
//! All values are integers and always round in the safe direction.

use super::rules::Rules;

/// Minimum lease length. Shorter leases would often expire due to ordinary scheduling delays.
pub const LENGTH_MIN_NS: u64 = 100_000_000;
/// Maximum and default lease length. A revocation waits this long for a dead node.
pub const LENGTH_MAX_NS: u64 = 2_000_000_000;
/// Default tolerated clock drift, in parts per million. The guarantee promises to tolerate 1%. This
/// value makes the granter wait 1.05 lease lengths, which leaves a margin.
pub const DRIFT_DEFAULT_PPM: u64 = 24_390;
/// Maximum configurable clock drift.
pub const DRIFT_MAX_PPM: u64 = 500_000;
/// Renewals per lease length. When a leader dies, leases have at least 7/8 of their time left,
/// which is longer than an election takes.
pub const RENEWALS_PER_LENGTH: u64 = 8;
/// Maximum outstanding requests per holder. The same limit applies to granted leases that are
/// waiting for the holder's view to catch up.
pub const HOLDER_PENDING_MAX: usize = 8;
/// Maximum unexpired grants per holder. Further requests are rejected.
pub const GRANTS_PER_HOLDER_MAX: usize = 256;
/// Maximum number of a node's boots (process runs) that can have unexpired grants at once. A node
/// that restarts more often has to wait for old grants to expire.
pub const BOOTS_PER_NODE_MAX: usize = 16;
/// Maximum requests waiting for a read-index round.
pub const WAITING_REQUESTS_MAX: usize = 1_024;
/// How far the leader's wall clock may be from the median of the voters' clocks. If the skew is
/// larger, the leader transfers leadership.
pub const WALL_SKEW_MAX_MS: u64 = 5_000;

/// Why lease parameters are invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidParams {
    /// The lease is too short or too long.
    #[error(
        "a lease of {length_ns} ns is not between {LENGTH_MIN_NS} and {LENGTH_MAX_NS} ns. Set \
         lease.length_ms to a value from 100 to 2000"
    )]
    Length {
        /// The requested length.
        length_ns: u64,
    },
    /// The tolerated clock drift is too large.
    #[error("a clock drift of {drift_ppm} ppm exceeds the maximum of {DRIFT_MAX_PPM} ppm")]
    Drift {
        /// The requested drift, in parts per million.
        drift_ppm: u64,
    },
    /// The renewal interval is too long, or zero.
    #[error(
        "a renewal every {renew_ns} ns does not fit a lease of {length_ns} ns. Set lease.renew_ms \
         to at most half of lease.length_ms"
    )]
    Renewal {
        /// The requested interval.
        renew_ns: u64,
        /// The lease length.
        length_ns: u64,
    },
}

/// Lease timing: the lease length L, the renewal interval, and the time W that the granter waits
/// for a lease to expire. W is derived from L and the clock drift ρ. It is the same on every node
/// in a cluster, but a node may use its own leases for less than L.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Params {
    /// The maximum lease length on any node.
    longest_ns: u64,
    /// How long this node uses a lease.
    length_ns: u64,
    /// The renewal interval.
    pub(super) renew_ns: u64,
    /// W: how long the granter must wait after a grant, by its own clock, to be sure that the lease
    /// has expired by the holder's clock.
    pub(super) wait_ns: u64,
    pub(super) rules: Rules,
}

impl Params {
    /// Creates parameters for leases of `length_ns`, renewed every `renew_ns`, with clocks that
    /// drift by at most `drift_ppm`.
    ///
    /// # Errors
    ///
    /// Returns an error if a value is out of range.
    pub fn new(length_ns: u64, renew_ns: u64, drift_ppm: u64) -> Result<Params, InvalidParams> {
        if drift_ppm > DRIFT_MAX_PPM {
            return Err(InvalidParams::Drift { drift_ppm });
        }
        let longest = Params::default().shortened(length_ns, renew_ns)?;
        Ok(Params { longest_ns: length_ns, wait_ns: wait_ns(length_ns, drift_ppm), ..longest })
    }

    /// Returns parameters for a node that uses its leases for only `length_ns` and renews them
    /// every `renew_ns`. Its wait for other nodes' leases is unchanged.
    ///
    /// # Errors
    ///
    /// Returns an error if `length_ns` is below the minimum or above the cluster-wide maximum, or
    /// if `renew_ns` is zero or more than half of `length_ns`.
    pub fn shortened(self, length_ns: u64, renew_ns: u64) -> Result<Params, InvalidParams> {
        if !(LENGTH_MIN_NS..=self.longest_ns).contains(&length_ns) {
            return Err(InvalidParams::Length { length_ns });
        }
        if renew_ns == 0 || renew_ns > length_ns / 2 {
            return Err(InvalidParams::Renewal { renew_ns, length_ns });
        }
        Ok(Params { length_ns, renew_ns, ..self })
    }

    /// Returns these parameters with only `rules` enabled, for the lease model.
    #[cfg(test)]
    #[must_use]
    pub fn with_rules(self, rules: Rules) -> Params {
        Params { rules, ..self }
    }

    /// Returns L: how long this node may use a lease, counted from just before it sent the request.
    #[must_use]
    pub fn length_ns(&self) -> u64 {
        self.length_ns
    }

    /// Returns the maximum lease length on any node.
    #[must_use]
    pub fn longest_ns(&self) -> u64 {
        self.longest_ns
    }

    /// Returns how far a holder's view may lag when it requests a lease: half a lease.
    pub(super) fn lag_max_ns(&self) -> u64 {
        self.longest_ns / 2
    }

    /// Returns the error that a clock with drift ρ accumulates over one lease.
    pub(super) fn drift_ns(&self) -> u64 {
        (self.wait_ns - self.longest_ns) / 2
    }

    /// Returns ρ/(1−ρ) in parts per million, rounded up: the fraction by which real time can exceed
    /// the time measured by a slow clock.
    pub(super) fn margin_ppm(&self) -> u64 {
        ((self.wait_ns - self.longest_ns) * 1_000_000).div_ceil(2 * self.longest_ns)
    }
}

impl Default for Params {
    fn default() -> Params {
        Params {
            longest_ns: LENGTH_MAX_NS,
            length_ns: LENGTH_MAX_NS,
            renew_ns: LENGTH_MAX_NS / RENEWALS_PER_LENGTH,
            wait_ns: wait_ns(LENGTH_MAX_NS, DRIFT_DEFAULT_PPM),
            rules: Rules::ALL,
        }
    }
}

/// Returns L·(1+ρ)/(1−ρ), rounded up. A holder whose clock is slow by ρ uses a lease for L/(1−ρ) of
/// real time. A granter whose clock is fast by ρ measures (1+ρ) times that.
fn wait_ns(length_ns: u64, drift_ppm: u64) -> u64 {
    const MILLION: u64 = 1_000_000;
    let drift_ppm = drift_ppm.min(DRIFT_MAX_PPM);
    let wait = (u128::from(length_ns) * u128::from(MILLION + drift_ppm))
        .div_ceil(u128::from(MILLION - drift_ppm));
    u64::try_from(wait).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;

    #[test]
    fn wait_covers_the_drift_of_both_clocks() {
        // Columns: length, drift in parts per million, wait.
        let rows = [
            (2 * SECOND_NS, 0, 2 * SECOND_NS),
            (2 * SECOND_NS, 10_000, 2_040_404_041),
            (SECOND_NS, 100_000, 1_222_222_223),
            (900_000_000, 100_000, 1_100_000_000),
            (SECOND_NS, 500_000, 3 * SECOND_NS),
        ];
        for (length, ppm, wait) in rows {
            assert_eq!(wait_ns(length, ppm), wait, "{length} at {ppm} ppm");
        }
    }

    #[test]
    fn default_wait_is_105_percent_of_a_lease() {
        let params = Params::default();
        assert_eq!(
            Params::new(LENGTH_MAX_NS, LENGTH_MAX_NS / RENEWALS_PER_LENGTH, DRIFT_DEFAULT_PPM),
            Ok(params)
        );
        assert!(params.wait_ns <= LENGTH_MAX_NS / 20 * 21);
        assert!(params.wait_ns >= LENGTH_MAX_NS / 1_000 * 1_049);
    }

    #[test]
    fn shorter_leases_do_not_shorten_the_wait() {
        let usual = Params::default();
        let short = usual.shortened(LENGTH_MIN_NS, LENGTH_MIN_NS / 2).expect("in bounds");
        assert_eq!((short.length_ns(), short.renew_ns), (LENGTH_MIN_NS, LENGTH_MIN_NS / 2));
        assert_eq!((short.wait_ns, short.drift_ns()), (usual.wait_ns, usual.drift_ns()));
        for length_ns in [LENGTH_MIN_NS - 1, LENGTH_MAX_NS + 1] {
            assert_eq!(usual.shortened(length_ns, 1), Err(InvalidParams::Length { length_ns }));
        }
        let late = usual.shortened(LENGTH_MIN_NS, LENGTH_MIN_NS);
        assert!(matches!(late, Err(InvalidParams::Renewal { .. })));
    }

    #[test]
    fn parameters_out_of_bounds_are_invalid() {
        let (length, renew) = (SECOND_NS, SECOND_NS / 4);
        let rows = [
            (LENGTH_MIN_NS - 1, 1, 0, InvalidParams::Length { length_ns: LENGTH_MIN_NS - 1 }),
            (LENGTH_MAX_NS + 1, renew, 0, InvalidParams::Length { length_ns: LENGTH_MAX_NS + 1 }),
            (length, 0, 0, InvalidParams::Renewal { renew_ns: 0, length_ns: length }),
            (length, length, 0, InvalidParams::Renewal { renew_ns: length, length_ns: length }),
            (
                length,
                renew,
                DRIFT_MAX_PPM + 1,
                InvalidParams::Drift { drift_ppm: DRIFT_MAX_PPM + 1 },
            ),
        ];
        for (length_ns, renew_ns, drift_ppm, error) in rows {
            assert_eq!(Params::new(length_ns, renew_ns, drift_ppm), Err(error));
        }
    }
}
