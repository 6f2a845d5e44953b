//! Divides a limit among organizations, and an organization's share among its writers.
//!
//! A party's share is a fixed part of what the others leave. So a party that is alone gets a lot,
//! and no number of parties can take everything.

use super::{ShareOwner, Writer};
use crate::billing::Allowance;

/// One party's usage and limit, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share {
    pub(super) owner: ShareOwner,
    pub(super) used: u64,
    pub(super) limit: u64,
}

impl Share {
    pub(super) const fn is_exceeded(self) -> bool {
        self.used > self.limit
    }

    /// Returns the share of an organization that accounts for `used` of the cluster's usage.
    pub(super) fn of_organization(self, used: u64, allowance: Allowance) -> Self {
        let share = self.part(ShareOwner::Organization, used, 3);
        Self { limit: allowance.limit(share.limit), ..share }
    }

    /// Returns the shares of this organization's limit that `writer` must stay within. `held`
    /// returns any writer's usage.
    pub(super) fn of_writer(self, writer: Writer, held: impl Fn(Writer) -> u64) -> Vec<Self> {
        let of_agent = |agent| self.part(ShareOwner::Agent, held(Writer::Agent(agent)), 2);
        let of_person = |person| self.part(ShareOwner::Person, held(Writer::Person(person)), 2);

        match writer {
            Writer::Agent(agent) => vec![of_agent(agent)],
            Writer::Person(person) => vec![of_person(person)],
            Writer::OnBehalf((agent, person)) => {
                let agent = of_agent(agent);
                vec![of_person(person), agent, agent.part(ShareOwner::Person, held(writer), 2)]
            }
            Writer::SignIns(_) => {
                vec![Self { owner: ShareOwner::Person, used: held(writer), limit: self.limit / 64 }]
            }
        }
    }

    /// Returns the share of a member that accounts for `used`: `quarters` / 4 of what the other
    /// members leave.
    ///
    /// A few members could still take nearly everything, one after another. So the last sixteenth
    /// is handed out only in small pieces.
    fn part(self, owner: ShareOwner, used: u64, quarters: u64) -> Self {
        let others = self.used.saturating_sub(used);
        let rest = self.limit.saturating_sub(others);

        let large = rest.saturating_sub(self.limit / 16) / 4 * quarters;
        let small = (rest / 2).min(self.limit / 1024);
        Self { owner, used, limit: large.max(small) }
    }
}
