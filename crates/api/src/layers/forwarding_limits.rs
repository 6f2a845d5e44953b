//! Limits the requests that a learner forwards concurrently.

use std::time::Duration;

use authrai_api_base::{
    auth::access_token::CallShare,
    limits,
    problem::{ApiResult, Problem},
    request::client::{Client, RateLimitKey},
};
use authrai_api_types::call_batch::{BatchedCall, DecideCallBatch};
use authrai_core::id::OrgId;
use authrai_scheduling::{FairQueue, Full, Limiter, Permit, Slot};
use tokio::time::timeout;

/// A placeholder for a batched call that is not forwarded. The voter does not recognize the empty
/// token, so it responds to this call with `send_alone`. That lets the learner relay the batch
/// response unchanged.
const WITHHELD_CALL: &str = r#"{"token":"","call":{}}"#;

/// Limits on forwarded requests. Organizations, their calls and unauthenticated clients have separate
/// limits, so none starves the others. Urgent requests are never rejected; they are queued
/// round-robin per key.
#[derive(Clone)]
pub struct ForwardingLimits {
    organizations: Limiter<Client>,
    anonymous: Limiter<Client>,
    overflow: FairQueue<RateLimitKey>,
    calls: Limiter<OrgId>,
    callers: Limiter<[u8; 16]>,
    pub urgent: FairQueue<UrgentCaller>,
}

/// The sender of an urgent request. Includes the ID of the API key or person if the credential is
/// valid.
type UrgentCaller = (RateLimitKey, Option<[u8; 16]>);

/// Permission to forward one request or call, released on drop.
pub enum ForwardingPermit {
    Request { _client: Permit<Client> },
    Overflow { _slot: Slot<RateLimitKey> },
    Call { _organization: Permit<OrgId>, _caller: Permit<[u8; 16]> },
}

impl Default for ForwardingLimits {
    fn default() -> Self {
        Self {
            organizations: Limiter::new(limits::FORWARDED),
            anonymous: Limiter::new(limits::FORWARDED),
            overflow: FairQueue::new(limits::OVERFLOW_FORWARDED),
            calls: Limiter::new(limits::FORWARDED_CALLS),
            callers: Limiter::new(limits::FORWARDED_CALLER_CALLS),
            urgent: FairQueue::new(limits::URGENT_FORWARDED),
        }
    }
}

impl ForwardingLimits {
    /// Admits a request. A call counts toward its caller's `share`, and any other request counts
    /// toward the limit for `client`.
    pub fn enter(&self, client: Client, share: Option<CallShare>) -> ApiResult<ForwardingPermit> {
        if let Some(CallShare { org, caller }) = share {
            return Ok(ForwardingPermit::Call {
                _caller: self.callers.enter(caller).map_err(too_many)?,
                _organization: self.calls.enter(org).map_err(too_many)?,
            });
        }

        let limiter = client.choose(&self.organizations, &self.anonymous);
        Ok(ForwardingPermit::Request { _client: limiter.enter(client).map_err(too_many)? })
    }

    /// Admits a small request that only a voter can authenticate. If its address is at the limit,
    /// the request waits for a slot, because requests with wrong secrets may be what filled the
    /// limit.
    pub async fn enter_or_wait(&self, limit_key: RateLimitKey) -> ApiResult<ForwardingPermit> {
        let rejection = match self.enter(limit_key.client, None) {
            Ok(permit) => return Ok(permit),
            Err(rejection) => rejection,
        };

        let wait_max = Duration::from_millis(authrai_node::limits::PROPOSAL_DEADLINE_MS);
        let slot = timeout(wait_max, self.overflow.take(limit_key, 1)).await;
        Ok(ForwardingPermit::Overflow { _slot: slot.map_err(|_| rejection)? })
    }

    /// Admits each call in a batch separately. Calls that exceed a limit are replaced in `body`
    /// with a placeholder. `share_of` returns the share for a token. If the batch has unknown
    /// tokens, or if no call is admitted, it counts as one request from `client`.
    pub fn enter_batch(
        &self,
        client: Client,
        body: &mut Vec<u8>,
        share_of: impl Fn(&str) -> Option<CallShare>,
    ) -> ApiResult<Vec<ForwardingPermit>> {
        let mut permits = Vec::new();
        let mut forwarded = Vec::new();
        let mut has_client_permit = false;
        for item in DecideCallBatch::split(body).unwrap_or_default() {
            let share = BatchedCall::parse(item).ok().and_then(|call| share_of(&call.token));
            if share.is_none() && has_client_permit {
                forwarded.push(item.get());
            } else if let Ok(permit) = self.enter(client, share) {
                has_client_permit |= matches!(permit, ForwardingPermit::Request { .. });
                permits.push(permit);
                forwarded.push(item.get());
            } else {
                forwarded.push(WITHHELD_CALL);
            }
        }

        if permits.len() < forwarded.len() {
            let calls = forwarded.join(",");
            *body = format!(r#"{{"calls":[{calls}]}}"#).into_bytes();
        }
        if permits.is_empty() {
            permits.push(self.enter(client, None)?);
        }
        Ok(permits)
    }
}

fn too_many(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "This node is a learner and has reached its limit for forwarded writes. No changes were \
         made. Retry shortly, or use another node.",
        "This node is a learner, and you have reached your limit for forwarded writes. No changes \
         were made. Wait for some to complete, or use another node.",
    )
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv6Addr};

    use super::*;

    const ADDRESS: Client = Client::Anonymous(IpAddr::V6(Ipv6Addr::LOCALHOST));

    fn share(org: u128, caller: u8) -> Option<CallShare> {
        Some(CallShare { org: OrgId::from_ulid(org), caller: [caller; 16] })
    }

    fn fill(
        forwarding: &ForwardingLimits,
        client: Client,
        share: Option<CallShare>,
    ) -> Vec<ForwardingPermit> {
        std::iter::from_fn(|| forwarding.enter(client, share).ok()).collect()
    }

    #[tokio::test]
    async fn a_small_request_is_forwarded_although_others_have_filled_its_address_share() {
        let forwarding = ForwardingLimits::default();
        let _held = fill(&forwarding, ADDRESS, None);
        assert!(forwarding.enter_or_wait(ADDRESS.into()).await.is_ok());
    }

    #[test]
    fn one_client_cannot_take_all_forwarding_slots() {
        let forwarding = ForwardingLimits::default();
        let [first, second] = [1, 2].map(|org| Client::Organization(OrgId::from_ulid(org)));

        let held = [first, ADDRESS, second].map(|client| fill(&forwarding, client, None));
        assert!(held.iter().all(|permits| permits.len() == limits::FORWARDED.per_key));
    }

    #[test]
    fn calls_are_limited_per_caller_and_organization_but_not_per_address() {
        let forwarding = ForwardingLimits::default();
        let _of_address = fill(&forwarding, ADDRESS, None);

        let held: Vec<_> =
            (0..10).map(|caller| fill(&forwarding, ADDRESS, share(1, caller))).collect();
        assert_eq!(held[0].len(), limits::FORWARDED_CALLER_CALLS.per_key);
        assert_eq!(held.iter().map(Vec::len).sum::<usize>(), limits::FORWARDED_CALLS.per_key);
        assert!(forwarding.enter(ADDRESS, share(2, 10)).is_ok());
    }

    #[test]
    fn only_the_calls_of_a_caller_at_its_limit_are_withheld_from_a_batch() {
        let forwarding = ForwardingLimits::default();
        let _held = fill(&forwarding, ADDRESS, share(1, 1));
        let other = r#"{"token":"2","call":{"b":1.0,"a":2}}"#;
        let mut body = format!(r#"{{"calls":[{{"token":"1","call":{{}}}},{other}]}}"#).into_bytes();

        let permits =
            forwarding.enter_batch(ADDRESS, &mut body, |token| share(1, token.parse().ok()?));
        assert_eq!(permits.unwrap().len(), 1);
        assert_eq!(body, format!(r#"{{"calls":[{WITHHELD_CALL},{other}]}}"#).into_bytes());
    }
}
