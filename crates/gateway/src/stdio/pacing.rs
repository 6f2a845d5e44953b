//! Rate-limits process starts, and backs off after crashes.
//!
//! A crash delays only its own caller, who may have provoked it.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

use super::{owner::Share, session::Session};
use crate::limits;

/// The backoff key. Modern and legacy starts are tracked separately, because some legacy servers
/// exit on `server/discover`, and that crash must not delay the host's fallback to `initialize`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Starter {
    share: Share,
    is_modern: bool,
}

impl Starter {
    pub fn new(share: &str, session: &Session) -> Self {
        Self { share: share.to_owned(), is_modern: session.is_modern() }
    }
}

#[derive(Default)]
pub struct Pacing {
    callers: Mutex<HashMap<Starter, History>>,
    turn: tokio::sync::Mutex<()>,
}

struct History {
    next_start: Instant,
    /// How long the next crash delays a start.
    backoff: Duration,
    /// When the history is forgotten, unless there is another crash.
    expires_at: Instant,
}

impl Pacing {
    /// Returns how long the caller must back off, if that is too long for a request to wait.
    pub fn retry_after(&self, starter: &Starter) -> Option<Duration> {
        let callers = self.callers.lock();
        let history = callers.get(starter).filter(|history| !history.backoff.is_zero())?;
        let wait = history.next_start.saturating_duration_since(Instant::now());
        (wait > limits::START_WAIT_MAX).then_some(wait)
    }

    /// Waits until the caller may start a process.
    pub async fn wait(&self, starter: &Starter) {
        let start_at = self.update(starter, |history, now| {
            let start_at = history.next_start.max(now);
            history.next_start = start_at + limits::CALLER_START_INTERVAL;
            start_at
        });
        sleep_until(start_at).await;

        let _turn = self.turn.lock().await;
        sleep(limits::START_INTERVAL).await;
    }

    pub fn record_crash(&self, starter: &Starter) {
        self.update(starter, |history, now| {
            history.next_start = history.next_start.max(now + history.backoff);
            history.expires_at = history.next_start + limits::BACKOFF_MAX;
            history.backoff = (2 * history.backoff).clamp(limits::BACKOFF_MIN, limits::BACKOFF_MAX);
        });
    }

    fn update<T>(&self, starter: &Starter, change: impl FnOnce(&mut History, Instant) -> T) -> T {
        let now = Instant::now();
        let mut callers = self.callers.lock();
        callers.retain(|_, history| now < history.expires_at);

        let new = History {
            next_start: now,
            backoff: Duration::ZERO,
            expires_at: now + limits::BACKOFF_MAX,
        };
        change(callers.entry(starter.clone()).or_insert(new), now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn crashes_delay_only_their_caller_and_only_for_a_while() {
        let pacing = Pacing::default();
        let crasher = Starter::new("crasher", &Session::Implicit);
        for _ in 0..20 {
            pacing.record_crash(&crasher);
        }
        assert_eq!(pacing.retry_after(&crasher), Some(limits::BACKOFF_MAX));
        assert_eq!(pacing.retry_after(&Starter::new("other", &Session::Implicit)), None);

        tokio::time::advance(3 * limits::BACKOFF_MAX).await;
        pacing.record_crash(&crasher);
        assert_eq!(pacing.retry_after(&crasher), None);
    }
}
