//! Limits in-flight requests, per address and in total.
//!
//! An HTTP/2 connection multiplexes many requests, so limiting connections is not enough. Each
//! connection has a few dedicated permits. Further requests need a shared permit, and are rejected
//! up front if none is free. A client could also leave those rejections unread, so they have a
//! limit of their own. Once that limit is reached, excess requests get no response at all.

use std::net::IpAddr;

use authrai_scheduling::{Capacity, Full, Limiter, Permit};

use super::connection_state::Quota;
use crate::limits;

#[derive(Debug)]
pub struct RequestLimiter {
    in_progress: Limiter<IpAddr>,
    rejections: Limiter<IpAddr>,
}

/// A permit for a request or for its rejection, released on drop.
#[derive(Debug)]
pub struct RequestPermit {
    _permit: Option<Permit<IpAddr>>,
    /// Set if the request must be rejected.
    pub overload: Option<Full>,
}

impl RequestLimiter {
    /// Creates a limiter sized for this many connections, in total and per address.
    pub fn new(connections_max: usize, address_max: usize) -> Self {
        let per_address = address_max.max(limits::REQUESTS_IN_FLIGHT_PER_ADDRESS_MAX);
        Self {
            in_progress: Limiter::new(Capacity::new(connections_max + per_address, per_address)),
            rejections: Limiter::new(limits::UNREAD_REJECTIONS),
        }
    }

    /// Acquires a permit for a request from `address`, or for its rejection.
    ///
    /// # Errors
    ///
    /// Fails if not even a rejection permit is available.
    pub fn enter(&self, address: IpAddr, quota: Quota) -> Result<RequestPermit, Full> {
        if quota == Quota::Connection {
            return Ok(RequestPermit { _permit: None, overload: None });
        }

        let (permit, overload) = match self.in_progress.enter(address) {
            Ok(permit) => (permit, None),
            Err(full) => (self.rejections.enter(address)?, Some(full)),
        };
        Ok(RequestPermit { _permit: Some(permit), overload })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    /// Each address in turn takes every permit it can get, until none is left.
    #[test]
    fn a_connection_keeps_its_own_permits_at_any_load() {
        let limiter = RequestLimiter::new(64, 16);
        let mut permits = Vec::new();
        for last in 1..100 {
            let taken = std::iter::from_fn(|| limiter.enter(address(last), Quota::Address).ok());
            permits.extend(taken.take_while(|permit| permit.overload.is_none()));
        }
        let other =
            limiter.enter(address(200), Quota::Address).expect("a permit for the rejection");
        assert_eq!(other.overload, Some(Full::Node), "{} are in progress", permits.len());
        assert!(
            limiter.enter(address(200), Quota::Connection).expect("a permit").overload.is_none()
        );
    }

    #[test]
    fn unread_rejections_are_limited() {
        let limiter = RequestLimiter::new(1, 1);
        let permits: Vec<_> =
            std::iter::from_fn(|| limiter.enter(address(1), Quota::Address).ok()).collect();
        let rejected = permits.iter().filter(|permit| permit.overload.is_some()).count();
        // A limiter gives one key at most half of its permits.
        assert_eq!(rejected, limits::UNREAD_REJECTIONS.total / 2);
        assert!(limiter.enter(address(2), Quota::Address).expect("a permit").overload.is_none());
        drop(permits);
        assert!(limiter.enter(address(1), Quota::Address).expect("a permit").overload.is_none());
    }
}
