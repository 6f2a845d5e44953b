//! Keeps recent sign-in and SCIM failures, which are shown when an identity provider is checked.
//!
//! Anyone can cause a failure, so failures stay in bounded memory and never reach the replicated
//! log. Each topic has its own bound, so that a flood of one kind cannot evict the others.

use std::{collections::HashMap, sync::Arc};

use authrai_cluster::{QueryFuture, QueryHandler};
use authrai_core::{Millis, codec, id::ProviderId};
use authrai_sys::clock;
use authrai_text::untrusted::shortened;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use crate::limits::{
    FAILING_PROVIDERS_MAX, FAILURE_MAX_CHARS, FAILURE_MEMORY_S, FAILURES_PER_TOPIC_MAX,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureKind {
    SignIn,
    /// A sign-in in which the provider rejected our client credentials.
    ClientRejected,
    Scim,
}

/// All failures with the same cause.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Entry {
    pub kind: FailureKind,
    topic: String,
    pub cause: String,
    pub count: u64,
    pub last_at: Millis,
}

/// The recent history of one provider.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct History {
    /// Newest first.
    pub entries: Vec<Entry>,
    /// When the provider last exchanged a code for tokens.
    pub client_accepted_at: Millis,
}

impl History {
    /// Adds another node's history.
    pub fn merge(&mut self, other: Self) {
        self.client_accepted_at = self.client_accepted_at.max(other.client_accepted_at);
        for entry in other.entries {
            self.add(entry);
        }
    }

    fn add(&mut self, mut new: Entry) {
        if let Some(index) =
            self.entries.iter().position(|entry| entry.kind == new.kind && entry.cause == new.cause)
        {
            let old = self.entries.remove(index);
            new.count = new.count.saturating_add(old.count);
            new.last_at = new.last_at.max(old.last_at);
        }

        let topic = new.topic.clone();
        let index = self.entries.partition_point(|entry| entry.last_at > new.last_at);
        self.entries.insert(index, new);

        let mut seen = 0;
        self.entries.retain(|entry| {
            seen += usize::from(entry.topic == topic);
            entry.topic != topic || seen <= FAILURES_PER_TOPIC_MAX
        });
    }

    fn expire(&mut self) {
        let oldest = clock::now_ms().saturating_sub(FAILURE_MEMORY_S * 1000);
        self.entries.retain(|entry| entry.last_at > oldest);
    }
}

/// This node's histories. Clones share them.
#[derive(Clone, Default)]
pub struct FailureLog(Arc<Mutex<HashMap<ProviderId, History>>>);

impl FailureLog {
    /// Records a failure. `topic` must come from a fixed set, and `cause` must hold no personal
    /// data.
    pub fn record(&self, provider: ProviderId, kind: FailureKind, topic: &str, cause: &str) {
        let topic = topic.to_owned();
        let cause = shortened(cause, FAILURE_MAX_CHARS);
        self.change(provider, |history| {
            history.add(Entry { kind, topic, cause, count: 1, last_at: clock::now_ms() });
        });
    }

    /// Records that the provider accepted our client credentials.
    pub fn client_accepted(&self, provider: ProviderId) {
        self.change(provider, |history| history.client_accepted_at = clock::now_ms());
    }

    pub fn history(&self, provider: ProviderId) -> History {
        let mut history = self.lock().get(&provider).cloned().unwrap_or_default();
        history.expire();
        history
    }

    fn change(&self, provider: ProviderId, change: impl FnOnce(&mut History)) {
        let mut histories = self.lock();
        if histories.len() >= FAILING_PROVIDERS_MAX
            && !histories.contains_key(&provider)
            && let Some((&quietest, _)) = histories
                .iter()
                .min_by_key(|(_, history)| history.entries.first().map(|entry| entry.last_at))
        {
            histories.remove(&quietest);
        }

        let history = histories.entry(provider).or_default();
        history.expire();
        change(history);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<ProviderId, History>> {
        self.0.lock()
    }
}

impl QueryHandler for FailureLog {
    fn respond(&self, _from: u64, query: Vec<u8>) -> QueryFuture {
        let history = query.try_into().ok().map(|id| codec::encode(&self.history(ProviderId(id))));
        Box::pin(async move { history })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_bounded_and_evicts_no_other_topic() {
        let (log, provider) = (FailureLog::default(), ProviderId::from_ulid(1));
        log.record(provider, FailureKind::Scim, "409", "conflict");
        (0..100).for_each(|n| log.record(provider, FailureKind::Scim, "401", &n.to_string()));
        let entries = log.history(provider).entries;
        assert_eq!(entries.len(), FAILURES_PER_TOPIC_MAX + 1);
        assert!(entries.iter().any(|it| it.cause == "conflict"));
    }
}
