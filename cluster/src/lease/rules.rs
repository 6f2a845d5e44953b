//! The rules behind the revocation guarantee. Each has a name so that the lease model, a test that
//! simulates the protocol, can disable it.
//!
//! Outside tests, every rule is enabled and the checks are compiled out. The model disables one
//! rule at a time to show that it catches the resulting violation.

/// A rule that the lease code follows, numbered as in `docs/guarantee.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Rule {
    /// 1: no revocation is acknowledged until leases from earlier leader epochs have expired.
    EpochStartWait,
    /// 1: nothing is granted until an entry from this leader epoch has been applied.
    Barrier,
    /// 2: a lease is timed from before its request was sent.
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
    /// 7: a grant without a known commit index blocks revocations.
    WaitsForUnknown,
    /// 7: a grant blocks revocations with a log index above its commit index.
    WaitsForBelow,
    /// 7: a newer grant does not replace an older one.
    EveryGrant,
    /// 7: a report counts only for the process that sent it.
    ByBoot,
    /// 9: the holder measures time by whichever of its two clocks advanced more.
    HolderTakesLonger,
    /// 9: the granter measures time by whichever of its two clocks advanced less.
    GranterTakesShorter,
    /// 9: the granter's wait covers clock drift.
    DriftCovered,
    /// 10: a holder that has reported the release of its leases does not use them.
    ReleaseCloses,
    /// 11: the age reported with a stale response includes a margin for clock drift.
    StalenessCoversDrift,
    /// 12: a revocation waits for leases granted before a member's penalty.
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

/// The enabled rules: all of them, unless the model disabled one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Rules {
    broken: u32,
}

impl Rules {
    /// Every rule.
    pub const ALL: Rules = Rules { broken: 0 };

    /// Disables `rule`. This breaks the guarantee.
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
