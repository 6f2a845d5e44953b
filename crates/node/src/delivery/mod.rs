//! Delivers a webhook as one signed POST, with a timeout and a response size limit.
//!
//! Only the status matters: a 2xx means that the message was received, whatever happens to the
//! body. Connections are kept alive briefly for the next delivery. Tenants can create many targets,
//! so the number of open connections is limited.

pub mod chat;
pub mod fault;
pub mod topic;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use authrai_core::{
    Millis,
    id::OrgId,
    webhook::{DeliveryError, Webhook},
};
use authrai_net::{
    dns,
    outbound::{Client, Guard, Network, PrivateHosts, check_url},
};
use authrai_protocol::webhook::{SigningSecret, open_url, signature};
use authrai_secrets::{KeyFile, OpenError};
use authrai_sys::{clock, descriptors};
use parking_lot::Mutex;
use reqwest::{Method, Response, header};
use tokio::time::Instant;
use url::Position;
use zeroize::Zeroizing;

use crate::limits;

const IDLE_FOR: Duration = Duration::from_secs(limits::WEBHOOK_IDLE_S);
/// The number of connections to one target that may be kept alive.
const LANES: usize = limits::WEBHOOK_ATTEMPTS_PER_ENDPOINT_MAX;

/// The result of a delivery attempt.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeliveryResult {
    /// The HTTP status, if there was a response.
    pub status: Option<u16>,
    /// Why the attempt failed, or `None` on success.
    pub fault: Option<DeliveryError>,
    /// Duration of the attempt.
    pub latency_ms: u32,
    /// The beginning of the response body.
    pub body: String,
    /// The delay in a failed response's `Retry-After` header.
    pub retry_after: Option<Duration>,
}

/// A webhook's decrypted URL and signing secrets.
pub struct Destination {
    org: OrgId,
    url: Zeroizing<String>,
    /// There is normally one, and two during a rotation. A chat webhook has none, because its URL
    /// is the secret.
    secrets: Vec<SigningSecret>,
}

impl Destination {
    /// Decrypts `webhook`'s URL and the signing secrets that are valid at time `at`.
    ///
    /// # Errors
    ///
    /// Fails if the key file cannot decrypt the URL or a secret.
    pub fn open(keys: &KeyFile, webhook: &Webhook, at: Millis) -> Result<Self, OpenError> {
        let url = open_url(keys, webhook)?;

        let mut secrets = Vec::new();
        if !webhook.format.is_chat() {
            for sealed in webhook.secrets_at(at) {
                secrets.push(SigningSecret::open(keys, webhook.tenant, webhook.id, sealed)?);
            }
        }
        Ok(Self { org: webhook.tenant.org, url, secrets })
    }
}

/// Sends webhooks. Clones share their connections.
#[derive(Clone)]
pub struct Deliverer {
    /// Each lane keeps one idle connection to each target.
    lanes: Arc<[Client; LANES]>,
    /// Keeps no idle connection.
    unpooled: Client,
    kept: Arc<KeepAliveTargets>,
    private_hosts: PrivateHosts,
    timeout: Duration,
}

/// Tracks the targets whose connections may be kept alive.
struct KeepAliveTargets {
    capacity: usize,
    targets: Mutex<HashMap<Lane, Target>>,
}

/// One of the connections to a target.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Lane {
    origin: String,
    index: usize,
}

struct Target {
    /// The latest time at which a connection may still be open.
    until: Instant,
    /// Whether a delivery is using the connection.
    is_in_use: bool,
}

/// Permission to keep one delivery's connection alive, held until dropped.
struct KeepPermit<'a> {
    kept: &'a KeepAliveTargets,
    lane: Lane,
}

impl KeepAliveTargets {
    fn new(capacity: usize) -> Self {
        Self { capacity, targets: Mutex::default() }
    }

    /// Returns a permit if a connection to `origin` may be kept alive after a delivery starting
    /// now. A lane serves one delivery at a time. If two competed for a pooled connection, the HTTP
    /// client would open another, untracked one, which a server could stall in its handshake.
    fn keep(&self, origin: &str) -> Option<KeepPermit<'_>> {
        let now = Instant::now();
        let mut targets = self.targets.lock();
        let mut lanes = (0..LANES).map(|index| Lane { origin: origin.to_owned(), index });
        let lane = lanes.find(|lane| targets.get(lane).is_none_or(|entry| !entry.is_in_use))?;
        if targets.len() >= self.capacity && !targets.contains_key(&lane) {
            targets.retain(|_, entry| entry.is_in_use || entry.until > now);
            if targets.len() >= self.capacity {
                return None;
            }
        }

        // The HTTP client only sweeps idle connections every `IDLE_FOR`, so one may stay open twice
        // that long.
        let longest = Duration::from_secs(limits::WEBHOOK_TIMEOUT_S) + 2 * IDLE_FOR;
        targets.insert(lane.clone(), Target { until: now + longest, is_in_use: true });
        Some(KeepPermit { kept: self, lane })
    }
}

impl Drop for KeepPermit<'_> {
    fn drop(&mut self) {
        if let Some(entry) = self.kept.targets.lock().get_mut(&self.lane) {
            entry.is_in_use = false;
        }
    }
}

impl Deliverer {
    /// Creates a client that only connects to addresses that `guard` allows.
    pub fn new(guard: Guard, network: &Network) -> Self {
        Self::with_timeout(guard, network, Duration::from_secs(limits::WEBHOOK_TIMEOUT_S))
    }

    fn with_timeout(guard: Guard, network: &Network, timeout: Duration) -> Self {
        let private_hosts = guard.private_hosts().clone();
        let guard = Arc::new(guard);
        let kept =
            KeepAliveTargets::new(descriptors::at_most(limits::WEBHOOK_IDLE_CONNECTIONS_MAX));

        Self {
            lanes: Arc::new(std::array::from_fn(|_| {
                Client::new(&guard, network, timeout, Some(IDLE_FOR))
            })),
            unpooled: Client::new(&guard, network, timeout, None),
            kept: Arc::new(kept),
            private_hosts,
            timeout,
        }
    }

    /// Returns the private destinations that are allowed.
    pub fn private_hosts(&self) -> &PrivateHosts {
        &self.private_hosts
    }

    /// Makes one attempt to deliver a JSON `body`. `id` is the `webhook-id`, the same for every
    /// attempt, and `at` is when this attempt started.
    pub async fn post(
        &self,
        to: &Destination,
        id: &str,
        at: Millis,
        body: Vec<u8>,
    ) -> DeliveryResult {
        let began = Instant::now();
        let mut result = match self.exchange(to, id, at / 1000, body).await {
            Ok(result) => result,
            Err(fault) => DeliveryResult { fault: Some(fault), ..DeliveryResult::default() },
        };
        result.latency_ms = u32::try_from(began.elapsed().as_millis()).unwrap_or(u32::MAX);
        result
    }

    async fn exchange(
        &self,
        to: &Destination,
        id: &str,
        timestamp_s: u64,
        body: Vec<u8>,
    ) -> Result<DeliveryResult, DeliveryError> {
        // Check the URL here, because the SSRF guard runs during DNS resolution and never sees a
        // host that is an IP literal.
        let url = check_url(&to.url, &self.private_hosts).map_err(|_| DeliveryError::Forbidden)?;
        let keep = self.kept.keep(&url.origin().ascii_serialization());
        let client = keep.as_ref().map_or(&self.unpooled, |keep| &self.lanes[keep.lane.index]);
        let deadline = Instant::now() + self.timeout;

        let signature = signature(&to.secrets, id, timestamp_s, &body);
        let sending = client.send(Method::POST, &url, |request| {
            let request = request.header(header::CONTENT_TYPE, "application/json").body(body);
            if to.secrets.is_empty() {
                return request;
            }
            request
                .header("webhook-id", id)
                .header("webhook-timestamp", timestamp_s)
                .header("webhook-signature", signature)
        });
        let response = dns::on_behalf_of(to.org.0, sending).await.map_err(fault::stored)?;

        let status = Some(response.status().as_u16());
        let fault = (!response.status().is_success()).then_some(DeliveryError::Status);
        let retry_after = match response.headers().get(header::RETRY_AFTER) {
            Some(value) if fault.is_some() => parse_retry_after(value, clock::now_ms()),
            _ => None,
        };
        let body_deadline = Instant::now() + Duration::from_millis(limits::WEBHOOK_BODY_WAIT_MS);
        let mut body = read_body_prefix(response, deadline.min(body_deadline)).await;
        if to.secrets.is_empty() {
            body =
                redact_secret(&String::from_utf8_lossy(&body), &url[Position::BeforePath..]).into();
        }
        Ok(DeliveryResult { status, fault, latency_ms: 0, body: excerpt(&body), retry_after })
    }
}

/// Reads a number of seconds or a date (RFC 9110, section 10.2.3). Returns a delay between one
/// second and [`limits::WEBHOOK_RETRY_AFTER_MAX_S`].
fn parse_retry_after(value: &header::HeaderValue, now: Millis) -> Option<Duration> {
    let text = value.to_str().ok()?.trim();
    let seconds = match httpdate::parse_http_date(text) {
        Ok(date) => {
            let now = UNIX_EPOCH + Duration::from_millis(now);
            date.duration_since(now).unwrap_or_default().as_secs_f64()
        }
        // Unlike an integer, a float cannot overflow.
        Err(_) => text.parse().ok()?,
    };
    Duration::try_from_secs_f64(seconds.clamp(1.0, limits::WEBHOOK_RETRY_AFTER_MAX_S as f64)).ok()
}

/// Removes a URL's secret path and query from a response, since error pages often echo them. The
/// page may encode them differently, so each long alphanumeric part of the secret is also removed
/// on its own.
fn redact_secret(body: &str, secret: &str) -> String {
    let runs = secret.split(|c: char| !c.is_ascii_alphanumeric());
    let parts = std::iter::once(secret).chain(runs).filter(|part| part.len() > 5);
    parts.fold(body.to_owned(), |body, part| body.replace(part, "…"))
}

/// Reads a body until it ends, fails, reaches the size limit, or `deadline` passes.
async fn read_body_prefix(mut response: Response, deadline: Instant) -> Vec<u8> {
    let mut body = Vec::new();
    let reading = async {
        while body.len() < authrai_core::limits::WEBHOOK_BODY_KEPT_BYTES
            && let Ok(Some(chunk)) = response.chunk().await
        {
            body.extend_from_slice(&chunk);
        }
    };

    // On timeout, use whatever has arrived.
    let _ = tokio::time::timeout_at(deadline, reading).await;
    body
}

/// Returns the start of a body as a string of at most
/// [`authrai_core::limits::WEBHOOK_BODY_KEPT_BYTES`] bytes.
fn excerpt(body: &[u8]) -> String {
    let kept = &body[..body.len().min(authrai_core::limits::WEBHOOK_BODY_KEPT_BYTES)];
    let mut text = String::from_utf8_lossy(kept).into_owned();
    text.truncate(text.floor_char_boundary(authrai_core::limits::WEBHOOK_BODY_KEPT_BYTES));
    text
}

#[cfg(test)]
mod tests;
