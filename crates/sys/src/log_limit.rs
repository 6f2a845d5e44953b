//! Rate-limits log lines that a client or a peer can cause at will.
//!
//! The first occurrence of a message and cause is logged in full. Repeats within the next minute
//! are counted and logged as one summary. Use [`log_limited`] for every line that a request can
//! trigger.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use crate::limits::{LOG_CAUSES_MAX, LOG_REPEAT_PAUSE};

/// Once a message has [`LOG_CAUSES_MAX`] distinct causes, any further causes are counted under this
/// label.
const OTHER_CAUSES: &str = "other causes";

static RECENT: Mutex<Recent> = Mutex::new(Recent(BTreeMap::new()));

/// Logs a line at most once a minute per cause, and counts the repeats for a summary.
///
/// Takes the name of a `tracing` macro, the cause, a static message, and optional fields:
/// `log_limited!(warn, &error, "cannot accept a connection", %error)`. A cause written as
/// `node = id` is also logged as a field.
#[doc(hidden)]
#[macro_export]
macro_rules! __log_limited {
    ($level:ident, $key:ident = $value:expr, $message:expr $(, $($field:tt)+)?) => {
        if $crate::log_limit::should_log(format!("{} {}", stringify!($key), $value), $message) {
            ::tracing::$level!($key = $value, $($($field)+,)? "{}", $message);
        }
    };
    ($level:ident, $cause:expr, $message:expr $(, $($field:tt)+)?) => {
        if $crate::log_limit::should_log($cause, $message) {
            ::tracing::$level!($($($field)+,)? "{}", $message);
        }
    };
}

#[doc(inline)]
pub use __log_limited as log_limited;

/// Counts one occurrence of `message`, and returns whether the caller must log it.
pub fn should_log(cause: impl Display, message: &'static str) -> bool {
    let cause = cause.to_string();
    let now = Instant::now();

    let (is_first, summaries) = recent().note(message, cause, now);
    for summary in summaries {
        summary.log();
    }
    is_first
}

/// Logs the summaries as they become due, so that the end of a burst is reported too. Never
/// returns.
pub async fn summarize() {
    loop {
        tokio::time::sleep(LOG_REPEAT_PAUSE / 12).await;
        log_summaries(LOG_REPEAT_PAUSE);
    }
}

/// Logs all pending summaries. Call this before the process exits.
pub fn flush() {
    log_summaries(Duration::ZERO);
}

fn log_summaries(age: Duration) {
    let summaries = recent().expire_all(age, Instant::now());
    for summary in summaries {
        summary.log();
    }
}

fn recent() -> MutexGuard<'static, Recent> {
    RECENT.lock()
}

/// For each message and cause, when it was logged and how often it has occurred since.
#[derive(Default)]
struct Recent(BTreeMap<&'static str, Causes>);

type Causes = BTreeMap<String, (Instant, u64)>;

impl Recent {
    /// Counts an occurrence. Returns whether to log it (true at most once a minute per cause), and
    /// any summaries now due for this message.
    fn note(&mut self, message: &'static str, cause: String, now: Instant) -> (bool, Vec<Summary>) {
        let causes = self.0.entry(message).or_default();
        let summaries = expire(message, causes, LOG_REPEAT_PAUSE, now);

        let has_room = causes.len() < LOG_CAUSES_MAX || causes.contains_key(&cause);
        let entry = causes.entry(if has_room { cause } else { OTHER_CAUSES.to_owned() });
        let (_, repeats) = entry.and_modify(|(_, repeats)| *repeats += 1).or_insert((now, 0));
        (*repeats == 0, summaries)
    }

    fn expire_all(&mut self, age: Duration, now: Instant) -> Vec<Summary> {
        self.0.iter_mut().flat_map(|(message, causes)| expire(message, causes, age, now)).collect()
    }
}

/// Evicts causes logged at least `age` ago, and returns summaries for those that recurred.
fn expire(message: &'static str, causes: &mut Causes, age: Duration, now: Instant) -> Vec<Summary> {
    causes
        .extract_if(.., |_, (logged, _)| now.duration_since(*logged) >= age)
        .filter(|(_, (_, count))| *count > 0)
        .map(|(cause, (logged, count))| {
            let seconds = now.duration_since(logged).as_secs();
            Summary { message, cause, count, seconds }
        })
        .collect()
}

#[derive(Debug, PartialEq, Eq)]
struct Summary {
    message: &'static str,
    cause: String,
    count: u64,
    seconds: u64,
}

impl Summary {
    fn log(&self) {
        let Self { message, cause, count, seconds } = self;
        tracing::warn!(count, seconds, cause, "repeated: {message}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(cause: &str, count: u64) -> Summary {
        Summary { message: "a", cause: cause.into(), count, seconds: LOG_REPEAT_PAUSE.as_secs() }
    }

    #[test]
    fn a_cause_is_logged_once_a_minute_and_every_repeat_is_counted() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let mut is_logged = |message, cause: &str| recent.note(message, cause.into(), start).0;
        assert!(is_logged("a", "x") && is_logged("a", "y") && is_logged("b", "x"));
        assert!(!is_logged("a", "x") && !is_logged("a", "x"));
        assert_eq!(recent.expire_all(LOG_REPEAT_PAUSE, start + LOG_REPEAT_PAUSE / 2), []);

        let later = start + LOG_REPEAT_PAUSE;
        assert_eq!(recent.note("a", "x".into(), later), (true, vec![summary("x", 2)]));
        assert_eq!(recent.note("a", "x".into(), later), (false, vec![]));
        assert_eq!(
            recent.expire_all(LOG_REPEAT_PAUSE, later + LOG_REPEAT_PAUSE),
            [summary("x", 1)]
        );
    }

    #[test]
    fn varying_the_cause_neither_floods_the_log_nor_hides_other_messages() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let logged = (0..1_000).filter(|n| recent.note("a", n.to_string(), start).0).count();
        assert_eq!(logged, LOG_CAUSES_MAX + 1);
        assert!(recent.note("b", "x".into(), start).0);
        let rest = summary(OTHER_CAUSES, (1_000 - logged) as u64);
        assert_eq!(recent.expire_all(LOG_REPEAT_PAUSE, start + LOG_REPEAT_PAUSE), [rest]);
    }
}
