//! The keys of trusted issuers, which this node fetches and keeps for a while.
//!
//! A request whose keys are missing waits for one fetch, which all such requests share. If a fetch fails,
//! the old keys stay in use for up to a day after they have become stale. The replicated state relies on
//! nothing here: it has the record of each issuer, and a node that has no keys refuses the request.
//! This module must not know the tokens that the keys have signed.

use std::{
    cmp::Reverse,
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use authrai_core::{id::OrgId, trust::TrustedIssuer};
use authrai_token::KeySet;
use tokio::time::Instant;

use super::discovery::{self, FetchFailure};
use crate::{
    fair::{Capacity, Full, Limiter},
    limits,
    outbound::Fetcher,
};

/// Why the keys of an issuer are missing.
#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    /// Too many requests wait for keys.
    #[error("too many requests wait for the keys of trusted issuers")]
    Full(Full),
    /// The last fetch failed, for this reason.
    #[error("{0}")]
    Fetch(FetchFailure),
}

/// The keys that this node has fetched. Clones share them.
#[derive(Clone)]
pub struct TrustedKeys {
    fetcher: Fetcher,
    waiting: Limiter<OrgId>,
    cache: Arc<Mutex<Cache>>,
}

/// The keys of at most [`limits::oauth::FETCHED_ISSUERS_MAX`] sources.
#[derive(Default)]
struct Cache(HashMap<Source, Entry>);

/// The URL of the keys, or of the issuer whose metadata names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Source {
    Keys(String),
    Metadata(String),
}

/// The keys from one source, and the time of their last use.
struct Entry {
    keys: Arc<Keys>,
    used_at: Instant,
    /// The first organisation that needed the keys.
    owner: OrgId,
}

/// The keys from one source, and the turn to fetch them.
#[derive(Default)]
struct Keys {
    kept: Mutex<Kept>,
    fetching: Arc<tokio::sync::Mutex<()>>,
}

/// The result of the last fetches.
#[derive(Default)]
struct Kept {
    keys: Option<Arc<KeySet>>,
    fresh_until: Option<Instant>,
    tried_at: Option<Instant>,
    failure: Option<FetchFailure>,
}

impl TrustedKeys {
    /// Creates an empty store.
    pub fn new(fetcher: Fetcher) -> Self {
        let of_one = limits::oauth::FETCHES_WAITING_PER_ORGANIZATION_MAX;
        let waiting = Limiter::new(Capacity::new(limits::oauth::FETCHES_WAITING_MAX, of_one));
        Self { fetcher, waiting, cache: Arc::default() }
    }

    /// Returns whether private addresses and http URLs are allowed.
    pub fn allows_private(&self) -> bool {
        self.fetcher.allows_private()
    }

    /// Returns the keys of an issuer, among them the one with this `kid` if there is one.
    ///
    /// # Errors
    ///
    /// If the node has no JWK Set of the issuer, and cannot fetch it. A set without a usable key is no error.
    pub async fn of(
        &self,
        issuer: &TrustedIssuer,
        key_id: Option<&str>,
    ) -> Result<Arc<KeySet>, KeysError> {
        if !issuer.keys.is_empty() {
            let (keys, skipped) = (issuer.keys.clone(), issuer.skipped_keys.clone());
            return Ok(Arc::new(KeySet { keys, skipped }));
        }
        let org = issuer.tenant.org;
        let keys = self.cache().keys(Source::of(issuer), org);
        // A token with an unknown `kid` causes a fetch, which must not delay tokens with known ones.
        if !keys.kept().needs_fetch(key_id) {
            return keys.kept().result();
        }
        let permit = self.waiting.enter(org).map_err(KeysError::Full)?;
        let turn = Arc::clone(&keys.fetching).lock_owned().await;
        if keys.kept().needs_fetch(key_id) {
            let (store, keys, issuer) = (self.clone(), Arc::clone(&keys), issuer.clone());
            // The fetch outlives its request. Otherwise, a client that disconnects could start any number
            // of fetches, and let none finish.
            let fetch = tokio::spawn(async move {
                let fetched = store.fetch(&issuer).await;
                if let Err(why) = &fetched {
                    tracing::info!(issuer = %issuer.id, %why, "cannot fetch the keys of a trusted issuer");
                }
                keys.kept().update(fetched);
                drop((turn, permit));
            });
            fetch.await.map_err(|error| {
                let (cause, detail) = ("the fetch was interrupted", error.to_string());
                KeysError::Fetch(FetchFailure { cause, detail, is_permanent: false })
            })?;
        }
        keys.kept().result()
    }

    /// Returns why the last fetch of an issuer's keys has failed, even if older keys are still in use.
    pub fn last_failure(&self, issuer: &TrustedIssuer) -> Option<FetchFailure> {
        let keys = Arc::clone(&self.cache().0.get(&Source::of(issuer))?.keys);
        keys.kept().failure.clone().filter(|_| issuer.keys.is_empty())
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches the keys of an issuer, and the seconds for which they can be kept. Without a `jwks_uri`,
    /// the metadata of the issuer names it (OpenID Connect Discovery 1.0, section 4).
    async fn fetch(&self, issuer: &TrustedIssuer) -> Result<(Arc<KeySet>, u64), FetchFailure> {
        let url = match &issuer.jwks_uri {
            Some(url) => url.clone(),
            None => discovery::jwks_uri(&self.fetcher, &issuer.issuer).await?,
        };
        let fetched = self.fetcher.get(&url).await;
        let fetched = fetched.map_err(|error| FetchFailure::of("the key set", &error))?;
        let keys = discovery::keys_of(&fetched.document)?;
        let kept_s = fetched.max_age_s.unwrap_or(limits::oauth::FETCHED_KEPT_MIN_S);
        let kept_s =
            kept_s.clamp(limits::oauth::FETCHED_KEPT_MIN_S, limits::oauth::FETCHED_KEPT_MAX_S);
        Ok((Arc::new(KeySet::read(keys, limits::oauth::FETCHED_KEYS_MAX)), kept_s))
    }
}

impl Source {
    fn of(issuer: &TrustedIssuer) -> Self {
        match &issuer.jwks_uri {
            Some(url) => Self::Keys(url.clone()),
            None => Self::Metadata(issuer.issuer.clone()),
        }
    }
}

impl Cache {
    /// Returns the keys from a source that `org` trusts. A new source has none yet.
    fn keys(&mut self, source: Source, org: OrgId) -> Arc<Keys> {
        if self.0.len() >= limits::oauth::FETCHED_ISSUERS_MAX && !self.0.contains_key(&source) {
            self.make_room();
        }
        let now = Instant::now();
        let new = || Entry { keys: Arc::default(), used_at: now, owner: org };
        let entry = self.0.entry(source).or_insert_with(new);
        entry.used_at = now;
        Arc::clone(&entry.keys)
    }

    /// Removes the least recently used entry of the organisation that has the most entries.
    fn make_room(&mut self) {
        let mut counts = HashMap::<OrgId, usize>::new();
        for entry in self.0.values() {
            *counts.entry(entry.owner).or_default() += 1;
        }
        let rank = |entry: &Entry| (Reverse(counts.get(&entry.owner)), entry.used_at);
        let first = self.0.iter().min_by_key(|(_, entry)| rank(entry));
        if let Some(source) = first.map(|(source, _)| source.clone()) {
            self.0.remove(&source);
        }
    }
}

impl Keys {
    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Kept {
    fn result(&self) -> Result<Arc<KeySet>, KeysError> {
        match &self.keys {
            None => Err(KeysError::Fetch(self.failure.clone().unwrap_or_default())),
            Some(keys) => Ok(Arc::clone(keys)),
        }
    }

    fn needs_fetch(&self, key_id: Option<&str>) -> bool {
        let now = Instant::now();
        let is_fresh = self.fresh_until.is_some_and(|until| now < until);
        let is_known = key_id.is_none_or(|id| {
            self.keys.iter().flat_map(|keys| keys.iter()).any(|key| key.id.as_deref() == Some(id))
        });
        let pause = Duration::from_secs(limits::oauth::FETCH_AGAIN_S);
        let is_due = self.tried_at.is_none_or(|tried_at| now >= tried_at + pause);
        is_due && !(is_fresh && is_known)
    }

    fn update(&mut self, fetched: Result<(Arc<KeySet>, u64), FetchFailure>) {
        let now = Instant::now();
        self.tried_at = Some(now);
        match fetched {
            Ok((keys, kept_s)) => {
                self.keys = Some(keys);
                self.failure = None;
                self.fresh_until = Some(now + Duration::from_secs(kept_s));
            }
            Err(failure) => {
                self.failure = Some(failure);
                let grace = Duration::from_secs(limits::oauth::FETCHED_STALE_MAX_S);
                if self.fresh_until.is_none_or(|until| now >= until + grace) {
                    self.keys = None;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use authrai_token::{NamedKey, PublicKey};
    use tokio::time::advance;

    use super::*;

    fn one_key() -> Arc<KeySet> {
        let key = NamedKey { id: Some("1".into()), key: PublicKey::Ed25519([1; 32]) };
        Arc::new(KeySet { keys: vec![key], skipped: Vec::new() })
    }

    #[test]
    fn an_issuer_can_withdraw_all_its_keys() {
        let mut kept = Kept::default();
        kept.update(Ok((one_key(), 60)));
        kept.update(Ok((Arc::default(), 60)));
        assert!(kept.result().unwrap().is_empty());
    }

    #[test]
    fn one_organisation_does_not_displace_the_keys_of_another() {
        let [attacker, other] = [1, 2].map(OrgId::from_ulid);
        let source = |n: usize| Source::Keys(n.to_string());
        let mut cache = Cache::default();
        let keys = cache.keys(source(0), other);
        for n in 1..limits::oauth::FETCHED_ISSUERS_MAX + 10 {
            cache.keys(source(n), attacker);
        }
        assert_eq!(cache.0.len(), limits::oauth::FETCHED_ISSUERS_MAX);
        assert!(Arc::ptr_eq(&keys, &cache.keys(source(0), other)));
    }

    #[tokio::test(start_paused = true)]
    async fn keys_are_fetched_when_they_are_old_or_lack_the_wanted_one() {
        let mut kept = Kept::default();
        assert!(kept.needs_fetch(None) && kept.result().is_err());
        kept.update(Ok((one_key(), 60)));
        assert!(!kept.needs_fetch(Some("1")));
        assert!(!kept.needs_fetch(Some("2")), "a moment after the last time");
        advance(Duration::from_secs(limits::oauth::FETCH_AGAIN_S)).await;
        assert!(kept.needs_fetch(Some("2")) && !kept.needs_fetch(Some("1")));
        advance(Duration::from_secs(60)).await;
        assert!(kept.needs_fetch(Some("1")));
    }

    #[tokio::test(start_paused = true)]
    async fn stale_keys_outlast_a_day_of_failed_fetches_however_long_they_were_fresh() {
        for fresh_s in [limits::oauth::FETCHED_KEPT_MIN_S, limits::oauth::FETCHED_KEPT_MAX_S] {
            let mut kept = Kept::default();
            kept.update(Ok((one_key(), fresh_s)));
            for (later_s, has_keys) in
                [(fresh_s, true), (limits::oauth::FETCHED_STALE_MAX_S - 1, true), (1, false)]
            {
                advance(Duration::from_secs(later_s)).await;
                kept.update(Err(FetchFailure::default()));
                assert_eq!(kept.result().is_ok(), has_keys, "fresh for {fresh_s} s");
            }
        }
    }
}
