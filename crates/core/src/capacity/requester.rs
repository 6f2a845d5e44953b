//! Determines who is charged for an unprivileged request.

use crate::{
    codec::stored_enum,
    id::{AgentId, PersonId, Tenant},
};

stored_enum! {
    /// A party with its own share of an organization's quotas.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Requester {
        /// An agent that acts without a person.
        1 => Agent(AgentId),
        /// A person, through any agent.
        2 => Person(PersonId),
        /// An agent that acts for people. Its share is larger than one person's, so a single user
        /// cannot exhaust the share of a host that others also use.
        3 => Delegate(AgentId),
        /// All requesters in an environment.
        4 => Tenant(Tenant),
    }
}

impl Requester {
    /// Returns everyone charged for a token request or a call, narrowest first.
    pub(crate) fn all(tenant: Tenant, agent: AgentId, person: Option<PersonId>) -> Vec<Self> {
        match person {
            None => vec![Self::Agent(agent), Self::Tenant(tenant)],
            Some(person) => vec![Self::Person(person), Self::Delegate(agent), Self::Tenant(tenant)],
        }
    }

    /// Describes the requester in an error message. The phrase follows a plural noun, as in
    /// "denials for this agent".
    pub(crate) const fn phrase(self) -> &'static str {
        match self {
            Self::Agent(_) => "for this agent",
            Self::Person(_) => "for this person",
            Self::Delegate(_) => "for all users of this agent",
            Self::Tenant(_) => "in this environment",
        }
    }
}
