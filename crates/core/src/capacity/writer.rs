//! The agent or person that a write is charged to.

use crate::{
    codec::stored_enum,
    collections::Counts,
    id::{AgentId, OrgId, PersonId},
};

stored_enum! {
    /// The agent or person that a write is charged to. A token is charged to its agent, even if an
    /// API key requested it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Writer {
        1 => Agent(AgentId),
        2 => Person(PersonId),
        /// An agent acting for a person. The pair gets only part of the agent's share, so one
        /// person cannot use up an agent's whole share.
        3 => OnBehalf((AgentId, PersonId)),
        /// A person's sign-ins. They are counted apart from the person's other writes, so that an
        /// administrator can still sign in when those are rejected.
        4 => SignIns(PersonId),
    }
}

impl Writer {
    pub(crate) fn new(agent: AgentId, person: Option<PersonId>) -> Self {
        person.map_or(Self::Agent(agent), |person| Self::OnBehalf((agent, person)))
    }

    pub(super) const fn agent(self) -> Option<AgentId> {
        match self {
            Self::Agent(agent) | Self::OnBehalf((agent, _)) => Some(agent),
            Self::Person(_) | Self::SignIns(_) => None,
        }
    }

    pub(super) const fn person(self) -> Option<PersonId> {
        match self {
            Self::Person(person) | Self::OnBehalf((_, person)) | Self::SignIns(person) => {
                Some(person)
            }
            Self::Agent(_) => None,
        }
    }

    /// Returns this writer and, for a pair, its agent and its person.
    pub(crate) fn with_members(self) -> impl Iterator<Item = Self> {
        let members = match self {
            Self::Agent(_) | Self::Person(_) | Self::SignIns(_) => None,
            Self::OnBehalf((agent, person)) => Some([Self::Agent(agent), Self::Person(person)]),
        };
        members.into_iter().flatten().chain([self])
    }
}

/// The memory that one kind of record takes, in bytes. On-behalf-of usage also counts toward both
/// the agent and the person.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RequestMemory {
    pub(crate) of_org: Counts<OrgId>,
    pub(super) of_writer: Counts<Writer>,
}

impl RequestMemory {
    pub(crate) fn add(&mut self, org: OrgId, writer: Writer, bytes: u64) {
        self.of_org.add(org, bytes);
        for member in writer.with_members() {
            self.of_writer.add(member, bytes);
        }
    }

    pub(crate) fn subtract(&mut self, org: OrgId, writer: Writer, bytes: u64) {
        self.of_org.subtract(&org, bytes);
        for member in writer.with_members() {
            self.of_writer.subtract(&member, bytes);
        }
    }
}
