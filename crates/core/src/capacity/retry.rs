//! Tells a rejected write when its share will have room again.
//!
//! A flood is rejected at a high rate, so this examines only a few records. It returns a time by
//! which one of them is gone, although another may go earlier.

use super::{CapacityKind, ShareOwner, Writer, admission::Write, memory::Within, shares::Share};
use crate::{
    Millis, Seconds, State, billing::rest_of_day_s, expiry::wait_s, limits, token::TokenRecord,
};

/// How many records are examined.
const SAMPLE: usize = 32;

impl Write {
    /// Returns the seconds until the usage of `share` falls, or `None` if waiting does not help.
    pub(super) fn retry_after_s(
        self,
        kind: CapacityKind,
        share: Share,
        state: &State,
        at: Millis,
    ) -> Option<Seconds> {
        let objects_fill_memory =
            state.object_memory(Within::Cluster) > state.capacity.memory_bytes();
        let removed_at = match kind {
            CapacityKind::Objects => return None,
            CapacityKind::Memory if objects_fill_memory => return None,
            CapacityKind::DiskPerDay | CapacityKind::EventQuota => return Some(rest_of_day_s(at)),
            CapacityKind::Memory | CapacityKind::StateQuota => {
                self.token_removal(share.owner, state)
            }
            CapacityKind::Nonces => self.nonce_removal(state),
        };

        // Calls and denials are gone within a minute.
        let soon = at.saturating_add(limits::CALL_ATTEMPT_MEMORY_S * 1000);
        let calls = self.writer.map_or(0, |writer| state.attempts.memory.of_writer.get(&writer));
        let do_calls_make_room = calls > share.used.saturating_sub(share.limit);
        let removed_at = removed_at.filter(|removed_at| !do_calls_make_room || *removed_at < soon);
        Some(wait_s(at, removed_at.unwrap_or(soon)))
    }

    /// Returns when one of `owner`'s tokens is removed: one of the next to expire in the cluster, or
    /// the agent's oldest or newest.
    fn token_removal(self, owner: ShareOwner, state: &State) -> Option<Millis> {
        let tokens = &state.tokens;
        let agent = self.writer.and_then(Writer::agent);
        let person = self.writer.and_then(Writer::person);
        let is_owners = |token: &&TokenRecord| match owner {
            ShareOwner::Agent => Some(token.live.agent) == agent,
            ShareOwner::Person => tokens.charged_person(&token.live.id) == person,
            ShareOwner::Organization => state
                .agents
                .tenant_of(token.live.agent)
                .is_some_and(|tenant| tenant.org == self.org),
            ShareOwner::Cluster => true,
        };

        let ends = agent.into_iter().flat_map(|agent| tokens.lists.ends_of(agent));
        let sample = tokens.in_expiry_order().map(|(_, id)| id).take(SAMPLE).chain(ends);
        let owned = sample.filter_map(|id| tokens.get(&id)).filter(is_owners);
        let expires_at = owned.map(|token| u64::from(token.live.expires_at)).min()?;
        Some((expires_at + limits::EXPIRY_MARGIN_S) * 1000)
    }

    fn nonce_removal(self, state: &State) -> Option<Millis> {
        let agent = self.writer?.agent()?;
        let nonces = state.nonces.used.range((agent, [0; 32]), (agent, [u8::MAX; 32]));
        nonces.take(SAMPLE).map(|(_, until)| *until).min()
    }
}
