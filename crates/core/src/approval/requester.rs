//! The parties whose limits an approval counts against.

use crate::{
    id::{AgentId, PersonId, Tenant},
    limits,
};

/// A party with its own limits on approvals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Requester {
    /// An agent that acts without a person.
    Agent(AgentId),
    /// A person, through any agent.
    Person(PersonId),
    /// An agent that acts for people. Its limits are higher than one person's, so a single user
    /// cannot exhaust those of a host that others also use.
    Delegate(AgentId),
    /// All requesters in an environment.
    Tenant(Tenant),
}

impl Requester {
    /// Returns everyone charged for a token request or a call, narrowest first.
    pub(crate) fn all(tenant: Tenant, agent: AgentId, person: Option<PersonId>) -> Vec<Self> {
        match person {
            None => vec![Self::Agent(agent), Self::Tenant(tenant)],
            Some(person) => vec![Self::Person(person), Self::Delegate(agent), Self::Tenant(tenant)],
        }
    }

    /// Returns how many open approvals the requester may have.
    pub(crate) const fn open_max(self) -> u64 {
        match self {
            Self::Agent(_) | Self::Person(_) => limits::OPEN_APPROVALS_PER_REQUESTER_MAX,
            Self::Delegate(_) => limits::OPEN_APPROVALS_PER_DELEGATE_MAX,
            Self::Tenant(_) => limits::APPROVALS_PER_TENANT_MAX as u64,
        }
    }

    /// Describes the requester in an error message. The phrase follows a plural noun, as in
    /// "approvals for this agent".
    pub(crate) const fn phrase(self) -> &'static str {
        match self {
            Self::Agent(_) => "for this agent",
            Self::Person(_) => "for this person",
            Self::Delegate(_) => "for all users of this agent",
            Self::Tenant(_) => "in this environment",
        }
    }
}
