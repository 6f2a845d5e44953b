//! A node-local cache of documents fetched from other servers.
//!
//! Concurrent cache misses for one document are coalesced into a single fetch. If a fetch fails,
//! the stale copy may be served for up to a day. The replicated state never depends on this cache.

use std::{cmp::Reverse, collections::HashMap, sync::Arc, time::Duration};

use authrai_core::id::OrgId;
use authrai_net::dns;
use authrai_scheduling::{Full, Limiter};
use authrai_sys::{clock::Instant, log_limit::log_limited};
use parking_lot::Mutex;

use super::discovery::FetchFailure;
use crate::limits;

/// Why a document is unavailable.
#[derive(Debug, thiserror::Error)]
pub enum CacheError {
    /// Too many requests are waiting for documents.
    #[error("too many requests are waiting for documents from other servers")]
    Full(Full),
    /// The last fetch failed.
    #[error("{0}")]
    Fetch(FetchFailure),
}

/// A fetched document, and how many seconds its server allows it to be cached.
pub type FetchResult<T> = Result<(T, Option<u64>), FetchFailure>;

/// What a cache does after a failed fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnFailure {
    /// Keep the old copy, cache the failure, and fetch at most once per [`limits::FETCH_AGAIN_S`].
    /// Use this if unauthenticated clients can trigger fetches.
    Pause,
    /// Fetch again on the next request. The caller must rate-limit those requests. The old copy is
    /// kept only if the failure is transient.
    Retry,
}

/// Caches up to [`limits::FETCHED_DOCUMENTS_MAX`] documents of one kind, keyed by URL. Shared
/// between clones.
pub struct FetchCache<T> {
    on_failure: OnFailure,
    waiting: Limiter<OrgId>,
    entries: Arc<Mutex<HashMap<String, Entry<T>>>>,
}

/// A cached document and when it was last used.
struct Entry<T> {
    slot: Arc<Slot<T>>,
    used_at: Instant,
    /// The first organization that requested the document.
    owner: OrgId,
}

/// A cached document, and the lock that serializes its fetches.
struct Slot<T> {
    cached: Mutex<CachedCopy<T>>,
    fetching: Arc<tokio::sync::Mutex<()>>,
}

/// The outcome of the most recent fetches.
struct CachedCopy<T> {
    document: Option<Arc<T>>,
    fresh_until: Option<Instant>,
    tried_at: Option<Instant>,
    failure: Option<FetchFailure>,
}

impl<T> Clone for FetchCache<T> {
    fn clone(&self) -> Self {
        Self {
            on_failure: self.on_failure,
            waiting: self.waiting.clone(),
            entries: Arc::clone(&self.entries),
        }
    }
}

impl<T: Send + Sync + 'static> FetchCache<T> {
    /// Creates an empty cache.
    pub fn new(on_failure: OnFailure) -> Self {
        Self { on_failure, waiting: Limiter::new(limits::FETCHES), entries: Arc::default() }
    }

    /// Returns the document at `url`. Uses the cached copy if it is fresh and `suffices` returns
    /// `true` for it. Otherwise calls `fetch`.
    ///
    /// # Errors
    ///
    /// Fails if there is no cached copy and the fetch fails.
    pub async fn get<F: Future<Output = FetchResult<T>> + Send + 'static>(
        &self,
        org: OrgId,
        url: &str,
        suffices: impl Fn(&T) -> bool,
        fetch: impl FnOnce() -> F,
    ) -> Result<Arc<T>, CacheError> {
        let slot = self.slot(org, url);
        // Only requests that need a newer copy wait for the fetch. Others keep using the cached
        // copy.
        if slot.cached.lock().needs_fetch(self.on_failure, suffices) {
            self.fetch_into(org, &slot, fetch).await?;
        }
        slot.cached.lock().result()
    }

    /// Calls `fetch` regardless of what is cached. The caller is responsible for rate limiting.
    ///
    /// # Errors
    ///
    /// Fails if the fetch fails, even if an old copy remains in use.
    pub async fn refresh<F: Future<Output = FetchResult<T>> + Send + 'static>(
        &self,
        org: OrgId,
        url: &str,
        fetch: impl FnOnce() -> F,
    ) -> Result<Arc<T>, CacheError> {
        let slot = self.slot(org, url);
        self.fetch_into(org, &slot, fetch).await?;

        let cached = slot.cached.lock();
        match &cached.failure {
            Some(failure) => Err(CacheError::Fetch(failure.clone())),
            None => cached.result(),
        }
    }

    /// Returns the document at `url` if a fresh copy is cached.
    pub fn fresh(&self, url: &str) -> Option<Arc<T>> {
        let mut entries = self.entries.lock();
        let entry = entries.get_mut(url)?;
        entry.used_at = Instant::now();
        entry.slot.cached.lock().fresh().cloned()
    }

    /// Returns the error from the last fetch of `url`, even if an older copy is still in use.
    pub fn last_failure(&self, url: &str) -> Option<FetchFailure> {
        self.entries.lock().get(url)?.slot.cached.lock().failure.clone()
    }

    /// Fetches the document, unless another request did so while this one was waiting for the lock.
    async fn fetch_into<F: Future<Output = FetchResult<T>> + Send + 'static>(
        &self,
        org: OrgId,
        slot: &Arc<Slot<T>>,
        fetch: impl FnOnce() -> F,
    ) -> Result<(), CacheError> {
        let tried_at = slot.cached.lock().tried_at;
        let permit = self.waiting.enter(org).map_err(CacheError::Full)?;
        let guard = Arc::clone(&slot.fetching).lock_owned().await;
        if slot.cached.lock().tried_at != tried_at {
            return Ok(());
        }

        let slot = Arc::clone(slot);
        let fetch = dns::on_behalf_of(org.0, fetch());
        let on_failure = self.on_failure;
        // Detach the fetch from the request. Otherwise a client could start unlimited fetches, and
        // cancel each one by disconnecting.
        let task = tokio::spawn(async move {
            let fetched = fetch.await;
            if let Err(why) = &fetched {
                log_limited!(info, org, "failed to fetch a remote document", %org, %why);
                // Other organizations share this entry, and must not inherit such a failure.
                if why.is_out_of_lookups() {
                    return Err(CacheError::Full(Full::Share));
                }
            }
            slot.cached.lock().update(on_failure, fetched);
            drop(guard);
            drop(permit);
            Ok(())
        });

        task.await.map_err(|error| {
            CacheError::Fetch(FetchFailure {
                cause: "the fetch was interrupted",
                detail: error.to_string(),
                is_permanent: false,
            })
        })?
    }

    /// Returns the slot for `url`, creating an empty one owned by `org` if needed.
    fn slot(&self, org: OrgId, url: &str) -> Arc<Slot<T>> {
        let mut entries = self.entries.lock();
        let used_at = Instant::now();
        if let Some(entry) = entries.get_mut(url) {
            entry.used_at = used_at;
            return Arc::clone(&entry.slot);
        }

        if entries.len() >= limits::FETCHED_DOCUMENTS_MAX {
            evict_lru(&mut entries);
        }
        let slot =
            Arc::new(Slot { cached: Mutex::new(CachedCopy::NOTHING), fetching: Arc::default() });
        entries.insert(url.to_owned(), Entry { slot: Arc::clone(&slot), used_at, owner: org });
        slot
    }
}

/// Evicts the least recently used entry of the organization with the most entries.
fn evict_lru<T>(entries: &mut HashMap<String, Entry<T>>) {
    let mut counts = HashMap::<OrgId, usize>::new();
    for entry in entries.values() {
        *counts.entry(entry.owner).or_default() += 1;
    }

    let victim = entries
        .iter()
        .min_by_key(|(_, entry)| (Reverse(counts.get(&entry.owner)), entry.used_at))
        .map(|(url, _)| url.clone());
    if let Some(url) = victim {
        entries.remove(&url);
    }
}

impl<T> CachedCopy<T> {
    const NOTHING: Self = Self { document: None, fresh_until: None, tried_at: None, failure: None };

    fn result(&self) -> Result<Arc<T>, CacheError> {
        match &self.document {
            Some(document) => Ok(Arc::clone(document)),
            None => Err(CacheError::Fetch(self.failure.clone().unwrap_or_default())),
        }
    }

    fn fresh(&self) -> Option<&Arc<T>> {
        let document = self.document.as_ref()?;
        let fresh_until = self.fresh_until?;
        (Instant::now() < fresh_until).then_some(document)
    }

    fn needs_fetch(&self, on_failure: OnFailure, suffices: impl Fn(&T) -> bool) -> bool {
        let pause = Duration::from_secs(limits::FETCH_AGAIN_S);
        let is_due = on_failure == OnFailure::Retry
            || self.tried_at.is_none_or(|tried_at| tried_at.elapsed() >= pause);
        is_due && !self.fresh().is_some_and(|document| suffices(document))
    }

    fn update(&mut self, on_failure: OnFailure, fetched: FetchResult<T>) {
        let now = Instant::now();
        self.tried_at = Some(now);

        match fetched {
            Ok((document, max_age_s)) => {
                let ttl_s = max_age_s
                    .unwrap_or_default()
                    .clamp(limits::FETCHED_KEPT_MIN_S, limits::FETCHED_KEPT_MAX_S);
                self.document = Some(Arc::new(document));
                self.failure = None;
                self.fresh_until = Some(now + Duration::from_secs(ttl_s));
            }
            Err(failure) => {
                let grace = Duration::from_secs(limits::FETCHED_STALE_MAX_S);
                let is_withdrawn = on_failure == OnFailure::Retry && failure.is_permanent;
                if is_withdrawn || self.fresh_until.is_none_or(|until| now >= until + grace) {
                    self.document = None;
                }
                self.failure = Some(failure);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use authrai_net::outbound::{FetchError, TransportError};
    use tokio::time::advance;

    use super::{OnFailure::*, *};

    #[test]
    fn one_organization_cannot_evict_documents_of_another() {
        let [attacker, other] = [1, 2].map(OrgId::from_ulid);
        let cache = FetchCache::<u8>::new(Pause);
        let slot = cache.slot(other, "0");
        for n in 1..limits::FETCHED_DOCUMENTS_MAX + 10 {
            cache.slot(attacker, &n.to_string());
        }
        assert_eq!(cache.entries.lock().len(), limits::FETCHED_DOCUMENTS_MAX);
        assert!(Arc::ptr_eq(&slot, &cache.slot(other, "0")));
    }

    #[tokio::test]
    async fn an_organization_without_lookups_cannot_fail_a_document_for_another() {
        let [exhausted, other] = [1, 2].map(OrgId::from_ulid);
        let cache = FetchCache::<u8>::new(Pause);
        let failure = FetchFailure::of("it", &FetchError::Request(TransportError::TooManyLookups));
        let failed = cache.get(exhausted, "url", |_| true, || async { Err(failure) }).await;
        assert!(matches!(failed, Err(CacheError::Full(Full::Share))));
        let fetched = cache.get(other, "url", |_| true, || async { Ok((7, None)) }).await;
        assert_eq!(fetched.ok().as_deref(), Some(&7));
    }

    #[tokio::test(start_paused = true)]
    async fn stale_or_insufficient_documents_are_refetched() {
        let mut cached = CachedCopy::NOTHING;
        assert!(cached.needs_fetch(Pause, |_| true) && cached.result().is_err());
        cached.update(Pause, Ok((1, None)));
        assert!(!cached.needs_fetch(Pause, |_| false), "a moment after the last time");
        advance(Duration::from_secs(limits::FETCH_AGAIN_S)).await;
        assert!(cached.needs_fetch(Pause, |_| false) && !cached.needs_fetch(Pause, |_| true));
        advance(Duration::from_secs(limits::FETCHED_KEPT_MIN_S)).await;
        assert!(cached.needs_fetch(Pause, |_| true));
    }

    #[tokio::test(start_paused = true)]
    async fn stale_copy_survives_a_day_of_failed_fetches() {
        for fresh_s in [limits::FETCHED_KEPT_MIN_S, limits::FETCHED_KEPT_MAX_S] {
            let mut cached = CachedCopy::NOTHING;
            cached.update(Pause, Ok((1, Some(fresh_s))));
            for (later_s, is_kept) in
                [(fresh_s, true), (limits::FETCHED_STALE_MAX_S - 1, true), (1, false)]
            {
                advance(Duration::from_secs(later_s)).await;
                cached.update(Pause, Err(FetchFailure::default()));
                assert_eq!(cached.result().is_ok(), is_kept, "fresh for {fresh_s} s");
            }
        }
    }

    #[test]
    fn retry_mode_caches_no_failures_and_keeps_its_copy_only_on_transient_errors() {
        let mut cached = CachedCopy::NOTHING;
        cached.update(Retry, Ok((1, None)));
        cached.update(Retry, Err(FetchFailure::default()));
        assert!(cached.result().is_ok());
        cached.update(Retry, Err(FetchFailure { is_permanent: true, ..FetchFailure::default() }));
        assert!(cached.result().is_err() && cached.needs_fetch(Retry, |_| true));
    }
}
