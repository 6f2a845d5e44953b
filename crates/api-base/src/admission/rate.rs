//! Per-node rate limits. They apply per caller, per group of callers and, for token verification,
//! per address.
//!
//! Each limit is a token bucket (GCRA) that holds one second of requests. Headers follow
//! draft-ietf-httpapi-ratelimit-headers-11. Each node counts separately, unlike quotas and policy
//! throttles, which are exact across the cluster.

use std::{collections::BTreeMap, sync::Arc};

use arc_swap::ArcSwap;
use authrai_core::id::Tenant;
use authrai_scheduling::RateLimiter;
use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue},
    middleware::Next,
    response::{IntoResponse, Response},
};

use super::purpose::Purpose;
use crate::{
    limits,
    problem::{Code, Problem},
    request::client::Client,
};

static RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
static RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");

/// The status of a rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateStatus {
    /// Requests allowed per second.
    pub per_second: u32,
    /// Requests available now.
    pub remaining: u32,
    /// Seconds until the bucket is full or, if it is empty, until the next request is allowed.
    pub reset_s: u64,
}

impl RateStatus {
    /// Converts the result of [`RateLimiter::take`].
    fn of(per_second: u32, taken: Result<u32, u64>) -> Result<Self, Self> {
        match taken {
            Ok(remaining) => Ok(Self { per_second, remaining, reset_s: 1 }),
            Err(reset_s) => Err(Self { per_second, remaining: 0, reset_s }),
        }
    }

    /// Returns whichever of the two statuses has fewer remaining requests.
    pub fn tighter(self, other: Self) -> Self {
        if other.remaining < self.remaining { other } else { self }
    }

    /// Sets the `RateLimit` and `RateLimit-Policy` headers.
    pub fn write_to(self, headers: &mut HeaderMap) {
        let Self { per_second, remaining, reset_s } = self;
        let policy = format!("\"requests\";q={per_second};w=1");
        let status = format!("\"requests\";r={remaining};t={reset_s}");
        for (name, text) in [(&RATE_LIMIT_POLICY, policy), (&RATE_LIMIT, status)] {
            if let Ok(value) = HeaderValue::try_from(text) {
                headers.insert(name.clone(), value);
            }
        }
    }
}

/// Identifies a rate limit bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BucketKey {
    /// Requests with one purpose from one key, person or agent.
    Caller(Purpose, [u8; 16]),
    /// Requests with one purpose from all callers of one kind in a tenant.
    Group {
        purpose: Purpose,
        tenant: Tenant,
        /// The kind of caller, such as "keys".
        kind: &'static str,
        /// Whether the callers are authorized. Unauthorized callers get a separate bucket.
        are_permitted: bool,
    },
}

/// Per-node rate limits for keys, people and agents.
pub struct KeyRates {
    by_rate: ArcSwap<BTreeMap<u32, Arc<RateLimiter<BucketKey>>>>,
    reserves: RateLimiter<BucketKey>,
    writes: RateLimiter<[u8; 16]>,
}

impl Default for KeyRates {
    fn default() -> Self {
        Self {
            by_rate: ArcSwap::default(),
            reserves: RateLimiter::per_minute(limits::URGENT_RESERVED_PER_MINUTE),
            writes: RateLimiter::per_minute(limits::OWN_WRITES_PER_MINUTE),
        }
    }
}

impl KeyRates {
    /// Takes one request from the small reserve that `key` can use once its group's limit is
    /// exhausted. Returns `false` if the reserve is empty.
    pub fn take_reserve(&self, key: &BucketKey) -> bool {
        self.reserves.take(key).is_ok()
    }

    /// Counts a write caused by the person or grant `id`.
    ///
    /// # Errors
    ///
    /// The seconds to wait before retrying.
    pub fn take_write(&self, id: [u8; 16]) -> Result<(), u64> {
        self.writes.take(&id).map(drop)
    }

    /// Counts a request for `key` against a limit of `per_second`.
    ///
    /// # Errors
    ///
    /// The limit's status, if it is exhausted.
    pub fn take(&self, key: &BucketKey, per_second: u32) -> Result<RateStatus, RateStatus> {
        let per_second = per_second.max(1);
        RateStatus::of(per_second, self.limiter(per_second).take(key))
    }

    fn limiter(&self, per_second: u32) -> Arc<RateLimiter<BucketKey>> {
        if let Some(limiter) = self.by_rate.load().get(&per_second) {
            return Arc::clone(limiter);
        }

        let new = Arc::new(RateLimiter::per_second(per_second));
        self.by_rate.rcu(|tables| {
            let mut tables = BTreeMap::clone(tables);
            tables.entry(per_second).or_insert_with(|| Arc::clone(&new));
            tables
        });
        self.by_rate.load().get(&per_second).map_or(new, Arc::clone)
    }
}

/// Returns the error for `callers` that exceeded their limit for `purpose`.
pub fn too_many_of(callers: &str, purpose: Purpose, status: RateStatus) -> Problem {
    let RateStatus { per_second, reset_s, .. } = status;
    let requests = match purpose {
        Purpose::Ordinary => "requests",
        Purpose::Urgent => "requests that revoke, restrict, delete or rotate",
        Purpose::Call => "calls",
        Purpose::Introspection => "introspections with an assertion",
    };

    let detail = format!(
        "{callers} can send {per_second} {requests} per second to this node on the organization's \
         plan. No changes were made. Retry in {reset_s} s, and spread your requests out."
    );
    Code::RATE_LIMITED.problem(detail).retry_after(reset_s)
}

/// Per-address rate limits for token verification.
pub struct AddressRates {
    per_second: u32,
    limiter: RateLimiter<Client>,
}

impl AddressRates {
    /// Returns `None` if `per_second` is 0, which disables the limit.
    pub fn new(per_second: u64) -> Option<Arc<Self>> {
        if per_second == 0 {
            return None;
        }

        let per_second = u32::try_from(per_second).unwrap_or(u32::MAX);
        Some(Arc::new(Self { per_second, limiter: RateLimiter::per_second(per_second) }))
    }

    /// Counts a request from `client`.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`].
    pub fn check(&self, client: Client) -> Result<(), Problem> {
        let (Client::Anonymous(_) | Client::Node(_)) = client else { return Ok(()) };
        match self.take(client) {
            Some(Err(status)) => Err(too_many_of_address(status)),
            Some(Ok(_)) | None => Ok(()),
        }
    }

    /// Counts a request from `client`.
    ///
    /// Returns `None` if the address table is full, in which case the request should be allowed. A
    /// per-address limit cannot slow an attacker with that many addresses, and rejecting new
    /// addresses would hurt legitimate clients.
    fn take(&self, client: Client) -> Option<Result<RateStatus, RateStatus>> {
        let taken = self.limiter.take_bounded(&client, limits::RATED_ADDRESSES_MAX)?;
        Some(RateStatus::of(self.per_second, taken))
    }
}

/// Middleware that rate-limits verification per address.
pub async fn limit_address(
    State(rates): State<Arc<AddressRates>>,
    request: Request,
    next: Next,
) -> Response {
    let taken = rates.take(Client::anonymous(request.extensions()));
    let (status, mut response) = match taken {
        None => return next.run(request).await,
        Some(Ok(status)) => (status, next.run(request).await),
        Some(Err(status)) => (status, too_many_of_address(status).into_response()),
    };

    status.write_to(response.headers_mut());
    response
}

fn too_many_of_address(status: RateStatus) -> Problem {
    let RateStatus { per_second, reset_s, .. } = status;
    let detail = format!(
        "This node allows {per_second} verifications per second per address. Retry in {reset_s} \
         s. POST /v1/tokens/verify/batch verifies up to {} tokens in one request.",
        limits::VERIFY_BATCH_MAX
    );
    Code::RATE_LIMITED.problem(detail).retry_after(reset_s)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_has_its_own_bucket() {
        let rates = KeyRates::default();
        let [a, b] = [1, 2].map(|id| BucketKey::Caller(Purpose::Ordinary, [id; 16]));
        for left in (0..3).rev() {
            let status = RateStatus { per_second: 3, remaining: left, reset_s: 1 };
            assert_eq!(rates.take(&a, 3), Ok(status));
        }
        let over = RateStatus { per_second: 3, remaining: 0, reset_s: 1 };
        assert_eq!(rates.take(&a, 3), Err(over));
        assert!(rates.take(&b, 3).is_ok(), "another key");
        assert!(rates.take(&a, 4).is_ok(), "another plan");
    }

    #[test]
    fn the_headers_are_structured_fields() {
        let mut headers = HeaderMap::new();
        RateStatus { per_second: 20, remaining: 19, reset_s: 1 }.write_to(&mut headers);
        assert_eq!(headers[&RATE_LIMIT_POLICY], "\"requests\";q=20;w=1");
        assert_eq!(headers[&RATE_LIMIT], "\"requests\";r=19;t=1");
        for name in [&RATE_LIMIT_POLICY, &RATE_LIMIT] {
            let text = headers[name].to_str().unwrap();
            let list = sfv::Parser::new(text).parse::<sfv::List>().expect("a list");
            assert_eq!(list.len(), 1, "{text}");
        }
    }

    #[test]
    fn zero_means_no_limit_for_addresses() {
        assert!(AddressRates::new(0).is_none());
        let rates = AddressRates::new(1).expect("a limit");
        let [a, b] = [1, 2].map(|last| Client::Anonymous([192, 0, 2, last].into()));
        assert!(matches!(rates.take(a), Some(Ok(_))));
        assert!(matches!(rates.take(a), Some(Err(_))));
        assert!(matches!(rates.take(b), Some(Ok(_))));
    }
}
