//! Tracks which kinds of object the checker has a complete list of.
//!
//! A state built from configuration files never has people, and may lack agents or resources.

use super::selector::Kind;

/// The kinds of object for which a state is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Known {
    pub agents: bool,
    pub resources: bool,
    /// People, their groups, and the API keys that can approve.
    pub people: bool,
}

impl Known {
    /// A node's state is complete for every kind.
    pub const ALL: Self = Self { agents: true, resources: true, people: true };

    /// Whether the state lists every value of this kind. If so, an unlisted value does not exist.
    pub(super) const fn has_all(self, kind: Kind) -> bool {
        match kind {
            Kind::Agent
            | Kind::AgentName
            | Kind::AgentId
            | Kind::Owner
            | Kind::ModelProvider
            | Kind::ModelName
            | Kind::MetadataKey
            | Kind::Framework => self.agents,
            Kind::Scope | Kind::Target => self.resources,
            Kind::Group | Kind::PersonId => self.people,
            Kind::Role | Kind::GrantType | Kind::ClientAuth => true,
        }
    }
}
