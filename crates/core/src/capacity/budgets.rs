//! Budgets for audit events that an unprivileged agent or person can trigger.
//!
//! Each budget gets a share of the daily event quota. It is a leaky bucket, stored as the time at
//! which the bucket will have drained. Half of the share is available as a burst and the other half
//! refills over a day, so usage cannot exceed the share in any 24-hour window.

use crate::{Millis, codec::stored_enum, collections::Expiring, id::PersonId, limits};

use super::requester::Requester;

stored_enum! {
    /// Identifies a budget. Each kind of activity has its own, so that a flood of denials, for
    /// example, cannot block calls.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Budget {
        1 => Denials(Requester),
        2 => Approvals(Requester),
        3 => SignIns(PersonId),
        4 => Consents(PersonId),
        5 => Calls(Requester),
    }
}

/// When each budget in use will have fully refilled.
pub type Budgets = Expiring<Budget, Millis>;

impl Budget {
    /// Returns the budget's share of a daily event quota, in bytes.
    pub(super) fn share(self, quota: u64) -> u64 {
        match self {
            Self::Denials(by) => {
                requester_share(quota.min(limits::DENIAL_BUDGET_BASE_MAX_BYTES) / 2, by)
            }
            Self::Approvals(by) => requester_share(quota, by),
            Self::SignIns(_) | Self::Consents(_) => quota / 64,
            // Calls are the main workload, so they get most of the quota. The rest is reserved for
            // tokens and administration.
            Self::Calls(Requester::Person(_)) => quota / 4,
            Self::Calls(Requester::Agent(_) | Requester::Delegate(_)) => quota / 2,
            Self::Calls(Requester::Tenant(_)) => quota / 4 * 3,
        }
    }

    pub(super) fn describe(self) -> String {
        match self {
            Self::Denials(by) => format!("denials {}", by.phrase()),
            Self::Approvals(by) => format!("approval requests {}", by.phrase()),
            Self::Calls(by) => format!("calls {}", by.phrase()),
            Self::SignIns(_) => "sign-ins by this person".into(),
            Self::Consents(_) => "consents by this person".into(),
        }
    }
}

/// Returns the part of `total` that one requester may use.
const fn requester_share(total: u64, requester: Requester) -> u64 {
    match requester {
        Requester::Agent(_) | Requester::Person(_) => total / 32,
        Requester::Delegate(_) => total / 8,
        Requester::Tenant(_) => total / 4,
    }
}
