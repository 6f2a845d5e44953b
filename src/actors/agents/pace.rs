//! Adapts the limits on token requests to the capacity of the node.
//!
//! All requests of a node share its threads, and a task gets its turn after all others that are
//! ready. Large batches would make a verification, which needs a few microseconds, wait for
//! milliseconds. So while verifications wait too long, fewer tokens are in flight. The number grows by a
//! constant and shrinks by a factor, as the window of TCP does (Chiu and Jain, 1989).
//!
//! By Little's law, a request waits for as long as the node needs for all that are in front of it.
//! So the node admits only as many as it completes in [`limits::token_requests::TOKEN_WAIT_MAX_MS`]. This module must
//! not know how the node measures.

use crate::limits;

/// The part of the measured rate that each new measurement replaces.
const NEWEST: f64 = 0.01;

/// The capacity of a node for token requests.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Pace {
    /// The most requests in all batches in flight.
    pub(super) in_flight: usize,
    /// Requests that the node completes in a second.
    per_second: f64,
}

impl Pace {
    pub(super) const MOST: Self = Self {
        in_flight: limits::token_requests::TOKENS_IN_FLIGHT_MAX,
        per_second: limits::token_requests::TOKEN_REQUESTS_MAX as f64 * 1000.0
            / limits::token_requests::TOKEN_WAIT_MAX_MS as f64,
    };

    /// Returns the capacity after a measurement. `rate` is the number of requests that were completed in a
    /// second, if many had to wait. Otherwise the node could have done more, so its rate means nothing.
    pub(super) fn next(self, delays_verifications: bool, rate: Option<f64>) -> Self {
        let in_flight = match delays_verifications {
            true => self.in_flight / 2,
            false => self.in_flight + limits::token_requests::TOKENS_IN_FLIGHT_STEP,
        };
        Self {
            in_flight: in_flight.clamp(
                limits::token_requests::TOKENS_IN_FLIGHT_MIN,
                limits::token_requests::TOKENS_IN_FLIGHT_MAX,
            ),
            per_second: self.per_second + rate.map_or(0.0, |it| NEWEST * (it - self.per_second)),
        }
    }

    /// Returns the number of requests that can be in progress or wait.
    pub(super) fn requests(self) -> usize {
        let most = self.per_second * limits::token_requests::TOKEN_WAIT_MAX_MS as f64 / 1000.0;
        (most as usize).clamp(
            limits::token_requests::TOKEN_REQUESTS_MIN,
            limits::token_requests::TOKEN_REQUESTS_MAX,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(pace: Pace, times: usize, delays_verifications: bool, rate: Option<f64>) -> Pace {
        (0..times).fold(pace, |pace, _| pace.next(delays_verifications, rate))
    }

    #[test]
    fn fewer_tokens_are_in_flight_while_verifications_wait() {
        let verifying = after(Pace::MOST, 100, true, None);
        assert_eq!(verifying.in_flight, limits::token_requests::TOKENS_IN_FLIGHT_MIN);
        assert_eq!(after(verifying, 10_000, false, None), Pace::MOST);
    }

    #[test]
    fn as_many_requests_are_admitted_as_the_node_completes_in_the_longest_wait() {
        for (rate, expected) in [
            (1e9, limits::token_requests::TOKEN_REQUESTS_MAX),
            (4_000.0, 4 * limits::token_requests::TOKEN_WAIT_MAX_MS as usize),
            (0.0, limits::token_requests::TOKEN_REQUESTS_MIN),
        ] {
            let admitted = after(Pace::MOST, 2_000, false, Some(rate)).requests();
            assert!(admitted.abs_diff(expected) <= 1, "{rate}: {admitted}");
        }
        let idle = after(Pace::MOST, 2_000, false, None);
        assert_eq!(idle.requests(), limits::token_requests::TOKEN_REQUESTS_MAX);
    }
}
