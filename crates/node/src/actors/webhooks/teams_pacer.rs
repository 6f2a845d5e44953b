//! Paces messages to Microsoft Teams.
//!
//! A workflow's trigger accepts a message before its flow bot tries to post it, so no response says
//! that the bot's limit was exceeded. That limit is per Teams connection, which several workflows
//! can share. A URL does not name its connection, so an organization's webhooks on one host share
//! one pace.

use std::{collections::HashMap, time::Duration};

use authrai_core::id::OrgId;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits;

const INTERVAL: Duration = Duration::from_secs(limits::TEAMS_INTERVAL_S);

/// A token bucket per organization and origin, stored as the time at which it is full again.
#[derive(Default)]
pub(super) struct TeamsPacer(Mutex<HashMap<(OrgId, String), Instant>>);

impl TeamsPacer {
    /// Reserves the next turn to send a message, and returns how long to wait for it. Turns are
    /// granted in order, so a busy channel cannot starve another.
    pub(super) fn reserve(&self, org: OrgId, origin: &str) -> Duration {
        let now = Instant::now();
        let mut buckets = self.0.lock();
        buckets.retain(|_, full_at| *full_at > now);

        let full_at = buckets.entry((org, origin.to_owned())).or_insert(now);
        *full_at += INTERVAL;
        (*full_at - now).saturating_sub(INTERVAL * limits::TEAMS_BURST_MESSAGES)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn no_300_seconds_have_more_messages_than_the_flow_bot_posts() {
        let pacer = TeamsPacer::default();
        let mut sent = Vec::new();
        for quiet_s in [0, 30, 1_000] {
            sleep(Duration::from_secs(quiet_s)).await;
            for _ in 0..60 {
                sleep(pacer.reserve(OrgId::from_ulid(1), "https://a.example")).await;
                sent.push(Instant::now());
            }
        }

        // A change of leader allows one more burst.
        let allowed = 25 - limits::TEAMS_BURST_MESSAGES as usize;
        for window in sent.windows(allowed + 1) {
            assert!(window[allowed] - window[0] > Duration::from_secs(300));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn turns_are_shared_only_within_an_organization_and_a_host() {
        let pacer = TeamsPacer::default();
        let wait_s = |org, origin| pacer.reserve(OrgId::from_ulid(org), origin).as_secs();
        assert_eq!([1; 7].map(|org| wait_s(org, "a")), [0, 0, 0, 0, 0, 20, 40]);
        assert_eq!([wait_s(2, "a"), wait_s(1, "b")], [0, 0]);
    }
}
