//! The version of the state machine: the rules by which commands are decided and applied.
//!
//! While a cluster is upgraded node by node, two releases decide the same log entries and must reach
//! the same result. So a release that changes a result gets a new version, which applies only after
//! the log entry that activates it. This module must not know when an operator does that.

/// A version of the state machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u32);

impl Version {
    /// The newest version that this program supports.
    pub const NEWEST: Self = Self(1);
}

impl Default for Version {
    /// Returns the version in which every cluster starts.
    fn default() -> Self {
        Self(1)
    }
}
