//! Caches the public keys of external token issuers, and identity providers' discovery documents.
//!
//! Issuer records are replicated, but each node fetches the keys itself. If a node cannot get an
//! issuer's keys, it rejects that issuer's tokens.

use std::sync::Arc;

use authrai_core::{id::OrgId, identity_provider::IdentityProvider, trust::TrustedIssuer};
use authrai_net::outbound::{Fetcher, PrivateHosts};
use authrai_protocol::oauth::ProviderMetadata;
use authrai_scheduling::{Full, Limiter, Permit};
use authrai_token::{KeySet, NamedKey, SkippedKey};
use url::form_urlencoded::byte_serialize;

use super::{
    discovery::{self, FetchFailure},
    fetch_cache::{CacheError, FetchCache, FetchResult, OnFailure},
};
use crate::limits;

/// The keys and discovery documents fetched by this node. Shared between clones.
#[derive(Clone)]
pub struct TrustedKeys {
    fetcher: Fetcher,
    calls: Limiter<OrgId>,
    /// Keyed by JWKS URL.
    at_urls: FetchCache<KeySet>,
    /// Keyed by issuer, for keys found through discovery.
    of_issuers: FetchCache<KeySet>,
    providers: FetchCache<ProviderMetadata>,
}

/// Where an issuer's keys come from.
#[derive(Debug, Clone, Copy)]
pub enum KeySource<'a> {
    /// The keys are stored in the issuer's record. The second field lists the keys that were
    /// skipped when the record was saved.
    Record(&'a [NamedKey], &'a [SkippedKey]),
    /// A JWKS URL that the organization trusts.
    Url(OrgId, &'a str),
    /// The JWKS URL in this issuer's discovery document.
    Issuer(OrgId, &'a str),
}

impl<'a> From<&'a TrustedIssuer> for KeySource<'a> {
    fn from(issuer: &'a TrustedIssuer) -> Self {
        match &issuer.jwks_uri {
            _ if !issuer.keys.is_empty() => Self::Record(&issuer.keys, &issuer.skipped_keys),
            Some(url) => Self::Url(issuer.tenant.org, url),
            None => Self::Issuer(issuer.tenant.org, &issuer.issuer),
        }
    }
}

impl<'a> From<&'a IdentityProvider> for KeySource<'a> {
    fn from(provider: &'a IdentityProvider) -> Self {
        match provider.settings.keys.as_slice() {
            [] => Self::Issuer(provider.org, &provider.issuer),
            keys => Self::Record(keys, &[]),
        }
    }
}

impl TrustedKeys {
    /// Creates an empty store.
    pub fn new(fetcher: Fetcher) -> Self {
        Self {
            fetcher,
            calls: Limiter::new(limits::FETCHES),
            at_urls: FetchCache::new(OnFailure::Pause),
            of_issuers: FetchCache::new(OnFailure::Pause),
            providers: FetchCache::new(OnFailure::Pause),
        }
    }

    /// Returns the HTTP client, which is protected by the SSRF guard.
    pub const fn fetcher(&self) -> &Fetcher {
        &self.fetcher
    }

    /// Acquires a permit, which a request from `org` must hold while it waits for an identity
    /// provider.
    ///
    /// # Errors
    ///
    /// Fails if too many requests are already waiting.
    pub fn enter(&self, org: OrgId) -> Result<Permit<OrgId>, Full> {
        self.calls.enter(org)
    }

    /// Returns the private destinations that fetches may reach.
    pub fn private_hosts(&self) -> &PrivateHosts {
        self.fetcher.private_hosts()
    }

    /// Returns a source's keys. If the cached set has no key with `key_id`, the set is fetched
    /// again, subject to the cache's rate limit.
    ///
    /// # Errors
    ///
    /// Fails if the JWK Set is not cached and cannot be fetched. A set with no usable key is not an
    /// error.
    pub async fn of(
        &self,
        source: KeySource<'_>,
        key_id: Option<&str>,
    ) -> Result<Arc<KeySet>, CacheError> {
        let has_key =
            |keys: &KeySet| key_id.is_none() || keys.iter().any(|key| key.id.as_deref() == key_id);

        match source {
            KeySource::Record(keys, skipped) => {
                Ok(Arc::new(KeySet { keys: keys.to_vec(), skipped: skipped.to_vec() }))
            }
            KeySource::Url(org, url) => {
                self.at_urls
                    .get(org, url, has_key, || fetch_key_set(self.fetcher.clone(), url.to_owned()))
                    .await
            }
            KeySource::Issuer(org, issuer) => {
                self.of_issuers
                    .get(org, issuer, has_key, || {
                        discover_key_set(self.fetcher.clone(), issuer.to_owned())
                    })
                    .await
            }
        }
    }

    /// Returns the error from a source's last fetch, even if older keys are still in use.
    pub fn last_failure(&self, source: KeySource<'_>) -> Option<FetchFailure> {
        match source {
            KeySource::Record(..) => None,
            KeySource::Url(_, url) => self.at_urls.last_failure(url),
            KeySource::Issuer(_, issuer) => self.of_issuers.last_failure(issuer),
        }
    }

    /// Returns a provider's discovery document.
    ///
    /// # Errors
    ///
    /// Fails if it is not cached and cannot be fetched.
    pub async fn metadata(
        &self,
        provider: &IdentityProvider,
    ) -> Result<Arc<ProviderMetadata>, CacheError> {
        let IdentityProvider { org, issuer, .. } = provider;
        self.providers
            .get(*org, issuer, |_| true, || fetch_metadata(self.fetcher.clone(), issuer.clone()))
            .await
    }

    /// Fetches a provider's discovery document, bypassing the cache. The caller must rate-limit.
    ///
    /// # Errors
    ///
    /// Fails if the document cannot be fetched.
    pub async fn refresh_metadata(
        &self,
        provider: &IdentityProvider,
    ) -> Result<Arc<ProviderMetadata>, CacheError> {
        let IdentityProvider { org, issuer, .. } = provider;
        self.providers
            .refresh(*org, issuer, || fetch_metadata(self.fetcher.clone(), issuer.clone()))
            .await
    }

    /// Fetches an issuer's application-specific keys, such as an Entra custom signing key. They are
    /// kept out of the issuer's cache, which other applications share. The caller must rate-limit.
    ///
    /// # Errors
    ///
    /// Fails if the keys cannot be fetched.
    pub async fn application_keys(
        &self,
        issuer: &str,
        client_id: &str,
    ) -> Result<Arc<KeySet>, FetchFailure> {
        let app_id: String = byte_serialize(client_id.as_bytes()).collect();
        let query = format!("?appid={app_id}");
        let fetched = discovery::document(&self.fetcher, issuer, &query).await?;

        let url = discovery::text(&fetched.document, "jwks_uri")?;
        let url = if url.contains('?') { url.to_owned() } else { format!("{url}{query}") };
        let (keys, _max_age_s) = fetch_key_set(self.fetcher.clone(), url).await?;
        Ok(Arc::new(keys))
    }

    /// Fetches a provider's keys, bypassing the cache. The caller must rate-limit.
    ///
    /// # Errors
    ///
    /// Fails if the keys cannot be fetched.
    pub async fn refresh_keys(
        &self,
        provider: &IdentityProvider,
    ) -> Result<Arc<KeySet>, CacheError> {
        let IdentityProvider { org, issuer, .. } = provider;
        self.of_issuers
            .refresh(*org, issuer, || discover_key_set(self.fetcher.clone(), issuer.clone()))
            .await
    }
}

async fn fetch_key_set(fetcher: Fetcher, url: String) -> FetchResult<KeySet> {
    let fetched =
        fetcher.get(&url).await.map_err(|error| FetchFailure::of("the key set", &error))?;
    let keys = discovery::keys_of(&fetched.document)?;
    Ok((KeySet::read(keys, limits::FETCHED_KEYS_MAX), fetched.max_age_s))
}

async fn discover_key_set(fetcher: Fetcher, issuer: String) -> FetchResult<KeySet> {
    let fetched = discovery::document(&fetcher, &issuer, "").await?;
    fetch_key_set(fetcher, discovery::text(&fetched.document, "jwks_uri")?.to_owned()).await
}

async fn fetch_metadata(fetcher: Fetcher, issuer: String) -> FetchResult<ProviderMetadata> {
    let fetched = discovery::document(&fetcher, &issuer, "").await?;
    Ok((ProviderMetadata::read(&fetched.document), fetched.max_age_s))
}
