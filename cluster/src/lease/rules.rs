//! The rules of the guarantee, by name, so that the lease model can switch them off.
//!
//! Outside tests, every rule is active, and the compiler removes the checks. The model switches off
//! single rules to show that it detects the resulting violation. This module must not know how the
//! code follows a rule.

/// A rule that the lease code follows. The numbers are those of the rules in `docs/guarantee.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Rule {
    /// 1: no revoke is acknowledged before the leases of earlier leader epochs have expired.
    EpochStartWait,
    /// 1: nothing is granted before an entry of this leader epoch has been applied.
    Barrier,
    /// 2: the time of a lease counts from before its request was sent.
    MeasuredFromRequest,
    /// 3: a grant is recorded before its read index is requested.
    RecordedFirst,
    /// 3: the read-index round begins after the request has arrived.
    RoundAfterRequest,
    /// 4: a lease is used only once the view has reached its commit index.
    CaughtUp,
    /// 4: a lease expires.
    Expiry,
    /// 7: only the leader epoch that appended an entry acknowledges it.
    OwnEpochOnly,
    /// 7: a grant without a known commit index delays revokes.
    WaitsForUnknown,
    /// 7: a grant with a commit index below that of a revoke delays the revoke.
    WaitsForBelow,
    /// 7: a newer grant does not replace an older one.
    EveryGrant,
    /// 7: a report counts only for the process that sent it.
    ByBoot,
    /// 9: the holder uses the clock that ran longer.
    HolderTakesLonger,
    /// 9: the granter uses the clock that ran shorter.
    GranterTakesShorter,
    /// 9: the granter's wait covers the rate error of the clocks.
    DriftCovered,
    /// 10: a holder that has reported the release of its leases does not use them.
    ReleaseCloses,
    /// 11: the age of a stale answer covers the rate error of the clocks.
    StalenessCoversDrift,
    /// 12: a revoke waits for the leases that a member got before its penalty.
    WaitsDespitePenalty,
}

#[cfg(test)]
impl Rule {
    pub const ALL: [Rule; 18] = [
        Rule::EpochStartWait,
        Rule::Barrier,
        Rule::MeasuredFromRequest,
        Rule::RecordedFirst,
        Rule::RoundAfterRequest,
        Rule::CaughtUp,
        Rule::Expiry,
        Rule::OwnEpochOnly,
        Rule::WaitsForUnknown,
        Rule::WaitsForBelow,
        Rule::EveryGrant,
        Rule::ByBoot,
        Rule::HolderTakesLonger,
        Rule::GranterTakesShorter,
        Rule::DriftCovered,
        Rule::ReleaseCloses,
        Rule::StalenessCoversDrift,
        Rule::WaitsDespitePenalty,
    ];
}

/// The active rules: all, except one that the model switched off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Rules {
    broken: u32,
}

impl Rules {
    /// Every rule.
    pub const ALL: Rules = Rules { broken: 0 };

    /// Returns every rule except `rule`. The guarantee is then broken.
    #[cfg(test)]
    #[must_use]
    pub fn without(rule: Rule) -> Rules {
        Rules { broken: 1 << rule as u8 }
    }

    #[inline]
    pub(super) fn keep(self, rule: Rule) -> bool {
        !cfg!(test) || self.broken & (1 << rule as u8) == 0
    }
}
