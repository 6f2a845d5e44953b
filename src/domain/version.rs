//! The version of the state machine: the rules by which commands are decided and applied.
//!
//! While a cluster is upgraded node by node, two builds decide the same log entries and must reach
//! the same result. So every change of the result for a command that an older build knows has a
//! version, and applies only after the log entry that activates that version. The table of commands
//! derives the newest version. Must not know when an operator activates a version.

/// A version. A rule of version 2 applies in every later version too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u32);

impl Version {
    /// The version in which every cluster starts.
    pub const V1: Self = Self(1);
    /// Limits the size of all that a command adds, gives tenants quotas of bytes and shares of the
    /// cluster's memory, and records changes of the membership in the audit log.
    pub const V2: Self = Self(2);
    /// Accepts all characters of OAuth scopes in scopes, and line breaks in descriptions and
    /// intents. Records the deactivation of an active policy that is deleted. Lets a node replace a
    /// lost operator key, and an operator suspend an organisation.
    pub const V3: Self = Self(3);
    /// Lets agents request tokens with their own key, and remembers an assertion until it ends.
    pub const V4: Self = Self(4);
    /// Lets agents exchange tokens, and adds protected resources and trusted issuers.
    pub const V5: Self = Self(5);
    /// Accepts a single-use token of a platform once, and not once for each agent that it matches. Records
    /// that an agent has supplied its own key.
    pub const V6: Self = Self(6);
    /// Lets an agent revoke an ended token without a look at its origin, which a snapshot can lack. Binds an
    /// approval to the identities of its agent, and to their issuers. Refuses an identity for a revoked
    /// agent, and a resource whose identifier is the key of another one.
    pub const V7: Self = Self(7);
}
