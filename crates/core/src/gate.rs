//! The behaviors that wait for a state machine version.
//!
//! During an upgrade, two releases apply the same log and serve the same clients. A release may
//! therefore change a decision only once `authrai cluster raise-version` has activated its version.
//! Code asks for such a behavior by name, and never compares versions itself.

use crate::Version;

/// A behavior that a version after the first introduced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// A token rule that denies a scope also denies the calls that need it.
    TokenRulesDenyCalls,
    /// Call rules can select by scope.
    CallRuleScopes,
    /// Conditions have `isUnder`, `hasHost`, `hasDomain`, `lowerAscii`, `trim` and `split`.
    TextFunctions,
    /// A budget's cost can be a fraction of its argument's unit.
    FractionalCosts,
    /// A budget starts a new count when the unit of its argument changes.
    BudgetRestarts,

    /// A call with a valid token is recorded even if it is rejected before the rules.
    RejectedCalls,
    /// Retries of a denied call count as one denial.
    DenialsByAttempt,
    /// The retry of a call whose approval was closed counts as the call that was held.
    ClosedApprovalRetries,
    /// An admitted call gets a handle with which to report its result.
    CallResults,
    /// Events record more of a long argument.
    LongAuditedArguments,
    /// A call updates the last use of its grant.
    CallsUseGrants,
    /// Revoking an agent's tokens interrupts its calls even after the tokens have expired.
    RevocationOfRunningCalls,

    /// The log rechecks and ends the dashboard sessions of API keys.
    KeySessions,
    /// An administrator cannot rotate a key that has permissions which their own key lacks.
    RotationWithinPermissions,
    /// Revoking an offboarded person's tokens keeps them offboarded.
    LastingOffboarding,
    /// Groups count as unknown for an asserted identity once the last sign-in is too old.
    OutdatedGroups,
    /// SCIM finds the people who have a user's email address.
    ScimEmailMatching,

    /// Objects count their edits.
    Revisions,
    /// An apply from the dashboard counts as an edit by hand.
    ApplyByHand,
    /// An object records the containment that stopped it.
    ContainmentRecords,
    /// The cluster has a default organization.
    DefaultOrganization,
    /// A webhook is disabled when its endpoint responds with 410.
    GoneWebhooks,

    /// Commands carry the keys of their targets and names, so that no decision needs a library.
    CarriedKeys,
    /// A budget resets only once when new time zone data moves the end of its period.
    MovedPeriods,
}

impl Gate {
    /// Returns the version that introduced the behavior.
    pub const fn since(self) -> Version {
        match self {
            Self::TokenRulesDenyCalls
            | Self::CallRuleScopes
            | Self::TextFunctions
            | Self::FractionalCosts
            | Self::BudgetRestarts
            | Self::RejectedCalls
            | Self::DenialsByAttempt
            | Self::ClosedApprovalRetries
            | Self::CallResults
            | Self::LongAuditedArguments
            | Self::CallsUseGrants
            | Self::RevocationOfRunningCalls
            | Self::KeySessions
            | Self::RotationWithinPermissions
            | Self::LastingOffboarding
            | Self::OutdatedGroups
            | Self::ScimEmailMatching
            | Self::Revisions
            | Self::ApplyByHand
            | Self::ContainmentRecords
            | Self::DefaultOrganization
            | Self::GoneWebhooks => Version::since(2),
            Self::CarriedKeys | Self::MovedPeriods => Version::since(3),
        }
    }

    /// Whether the behavior applies while `active` is the cluster's version.
    pub const fn is_open(self, active: Version) -> bool {
        active.0 >= self.since().0
    }
}
