//! Counts the events that a shorter retention period would prune.

use std::time::{Duration, Instant};

use authrai_core::{Millis, id::Tenant};

use super::{log::AuditLog, query};
use crate::limits::AUDIT_EXPIRY_COUNT_MAX_S;

/// The number of events before a cutoff.
#[derive(Debug, Clone, Copy)]
pub struct Expired {
    pub events: u64,
    /// False if time ran out or a chain was unreadable, which makes `events` a lower bound.
    pub is_exact: bool,
}

impl AuditLog {
    /// Counts the stored events of `chains` that are older than `cutoff`. Runs one binary search
    /// per chain.
    pub async fn count_before(&self, chains: &[Tenant], cutoff: Millis) -> Expired {
        let deadline = Instant::now() + Duration::from_secs(AUDIT_EXPIRY_COUNT_MAX_S);
        let mut events = 0;
        let mut chains_counted = 0;

        for tenant in chains {
            if Instant::now() >= deadline {
                break;
            }
            let count = self.read(*tenant, 1, move |chain| {
                query::first_seq_at(&chain, cutoff).map(|kept| kept - chain.state.first_seq())
            });
            if let Ok(count) = count.await {
                events += count;
                chains_counted += 1;
            }
        }

        Expired { events, is_exact: chains_counted == chains.len() }
    }
}
