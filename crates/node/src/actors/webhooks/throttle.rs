//! Slows down a whole endpoint when its responses ask for that, as Standard Webhooks recommends.
//!
//! The endpoint is paused, and then gets one message at a time. Each further response that does not
//! ask for a pause allows one more concurrent message.

use std::time::Duration;

use authrai_sys::clock::Instant;

use crate::limits;

const TOO_MANY_REQUESTS: u16 = 429;
/// The statuses that pause an endpoint even without `Retry-After`. After a 410, the pause lasts
/// until the result is recorded and disables the endpoint.
const PAUSING: [u16; 4] = [410, TOO_MANY_REQUESTS, 502, 504];
const BACKOFF_MAX: Duration = Duration::from_secs(limits::WEBHOOK_BACKOFF_MAX_S);

#[derive(Debug)]
pub(super) struct Throttle {
    /// No message is sent before this time.
    pub(super) until: Instant,
    /// How many of the endpoint's concurrent attempts may not be used.
    pub(super) withheld_slots: usize,
    /// The number of consecutive pauses.
    pauses: u32,
}

impl Throttle {
    pub(super) fn new() -> Self {
        Self { until: Instant::now(), withheld_slots: 0, pauses: 0 }
    }

    /// Adapts to a response. Returns whether its message should be sent again without counting as a
    /// failed attempt.
    pub(super) fn adapt(&mut self, status: u16, retry_after: Option<Duration>) -> bool {
        let now = Instant::now();
        // A response during a pause is to a message from before it, and belongs to the same round.
        let is_new_round = now >= self.until;

        if retry_after.is_none() && !PAUSING.contains(&status) {
            if is_new_round {
                self.pauses = 0;
                self.withheld_slots = self.withheld_slots.saturating_sub(1);
            }
            return false;
        }

        if is_new_round {
            self.pauses = self.pauses.saturating_add(1);
        }
        let pause = retry_after.unwrap_or_else(|| self.backoff());
        self.until = self.until.max(now + pause);
        self.withheld_slots = limits::WEBHOOK_ATTEMPTS_PER_ENDPOINT_MAX - 1;

        status == TOO_MANY_REQUESTS
            && pause <= BACKOFF_MAX
            && self.pauses <= limits::WEBHOOK_THROTTLED_MAX
    }

    fn backoff(&self) -> Duration {
        let factor = 2_u32.saturating_pow(self.pauses.saturating_sub(1));
        Duration::from_secs(limits::WEBHOOK_BACKOFF_FIRST_S).saturating_mul(factor).min(BACKOFF_MAX)
    }
}

#[cfg(test)]
mod tests {
    use authrai_sys::clock::sleep_until;

    use super::*;

    fn pause_s(throttle: &Throttle) -> u64 {
        throttle.until.remaining().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn a_response_pauses_the_endpoint_as_standard_webhooks_recommends() {
        for (status, retry_after_s, expected_s, is_resent) in [
            (204, None, 0, false),
            (500, None, 0, false),
            (503, None, 0, false),
            (503, Some(30), 30, false),
            (502, None, 5, false),
            (504, None, 5, false),
            (410, None, 5, false),
            (429, None, 5, true),
            (429, Some(2), 2, true),
            (429, Some(600), 600, false),
        ] {
            let mut throttle = Throttle::new();
            let retry_after = retry_after_s.map(Duration::from_secs);
            assert_eq!(throttle.adapt(status, retry_after), is_resent, "{status}");
            assert_eq!(pause_s(&throttle), expected_s, "{status}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_double_per_round_and_the_tenth_429_in_a_row_is_a_failure() {
        let mut throttle = Throttle::new();
        for (round, expected_s) in (1..).zip([5, 10, 20, 40, 60, 60, 60, 60, 60, 60]) {
            for _concurrent in 0..12 {
                assert_eq!(throttle.adapt(429, None), round < 10);
            }
            assert_eq!(pause_s(&throttle), expected_s);
            sleep_until(throttle.until).await;
        }

        throttle.adapt(204, None);
        assert!(throttle.adapt(429, None));
        assert_eq!(pause_s(&throttle), 5);
    }

    #[tokio::test(start_paused = true)]
    async fn late_responses_never_shorten_a_pause_and_concurrency_returns_gradually() {
        let all_but_one = limits::WEBHOOK_ATTEMPTS_PER_ENDPOINT_MAX - 1;
        let mut throttle = Throttle::new();
        throttle.adapt(429, Some(Duration::from_secs(30)));
        throttle.adapt(429, Some(Duration::from_secs(1)));
        throttle.adapt(204, None);
        assert_eq!((pause_s(&throttle), throttle.withheld_slots), (30, all_but_one));

        sleep_until(throttle.until).await;
        throttle.adapt(204, None);
        assert_eq!(throttle.withheld_slots, all_but_one - 1);
    }
}
