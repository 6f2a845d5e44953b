//! Keeps the demo's agents busy, at a rate that stays within the organization's billing plan.
//!
//! Rejected calls are dropped, so users can pause, revoke and delete whatever they like while the
//! other agents carry on.

use std::{f64::consts::TAU, iter, ptr, time::Duration};

use authrai_cli::{
    Failure,
    model::{self, Billing},
};
use authrai_core::rfc3339;
use authrai_sys::clock::now_ms;
use futures_util::future::join_all;
use serde_json::Value;

use super::{
    cast::{Cast, DEMO},
    memory::{Round, Waiting},
    script::{Call, RecurringJob, Routine, Script},
};

/// Maximum routines in the initial burst that populates the lists.
const BURST_MAX: u64 = 120;
/// The mean delay between routines, if the plan has enough tokens.
const PAUSE_MS: u64 = 2_500;
/// The request rate follows a sine wave with this period.
const WAVE_MS: u64 = 47 * 60_000;
/// The period over which the remaining token quota is spread: two weeks.
const SPREAD_MS: u64 = 14 * 86_400_000;
/// The share of the monthly token quota that is reserved for the user.
const RESERVE_PERCENT: u64 = 10;
/// How often the plan is polled.
const PLAN_POLL_MS: u64 = 60_000;
/// How often a request that is awaiting approval is repeated.
const APPROVAL_POLL_MS: u64 = 5_000;
/// How often to check for due jobs.
const TICK: Duration = Duration::from_millis(250);

/// The quota available to the demo.
#[derive(Clone, Copy)]
struct Allowance {
    /// The tokens for the rest of the month.
    tokens: u64,
    requests_per_second: u64,
}

impl Allowance {
    /// The fallback when the plan cannot be read because the demo's key was revoked.
    const CAUTIOUS: Self = Self { tokens: 1_000, requests_per_second: 1 };

    async fn read(cast: &Cast) -> Self {
        let call = Call::new(DEMO, "GET", "/v1/billing".into());
        let Ok(response) = cast.call(&call, 0, None).await else { return Self::CAUTIOUS };
        let Ok(Billing { limits, usage, .. }) = model::parse(&response) else {
            return Self::CAUTIOUS;
        };

        let quota = limits.tokens_per_month.unwrap_or(u64::MAX);
        let reserve = quota / 100 * RESERVE_PERCENT;
        Self {
            tokens: (quota - reserve).saturating_sub(usage.tokens_this_month),
            requests_per_second: limits.requests_per_second,
        }
    }

    /// Returns the delay between routines at time `at_ms`. `chance` is a random number between 0
    /// and 1 that adds jitter.
    fn pause_ms(self, at_ms: u64, chance: f64) -> u64 {
        let mean = PAUSE_MS.max(SPREAD_MS / self.tokens.max(1));
        let wave = 1.0 + 0.4 * (TAU * (at_ms % WAVE_MS) as f64 / WAVE_MS as f64).sin();
        (mean as f64 * wave * (0.25 + 1.5 * chance)) as u64
    }
}

/// Runs the due jobs, each routine once, and then as many routines as the plan allows per second.
///
/// # Errors
/// If the state cannot be saved.
pub async fn burst(cast: &Cast, script: &Script) -> Result<(), Failure> {
    let allowance = Allowance::read(cast).await;
    if allowance.tokens == 0 {
        return Ok(());
    }

    run_due_jobs(cast, script).await?;

    let count = BURST_MAX.min(allowance.requests_per_second).min(allowance.tokens) as usize;
    let runs: Vec<_> =
        script.routines.iter().chain(iter::from_fn(|| choose(script))).take(count).collect();

    // Runs of one routine save their responses under the same names, so they must not overlap.
    let run_all_of = async |routine: &Routine| {
        for _ in runs.iter().filter(|run| ptr::eq(**run, routine)) {
            run_routine(cast, routine).await;
        }
    };
    join_all(script.routines.iter().map(&run_all_of)).await;
    Ok(())
}

/// Runs due jobs and random routines until the future is dropped.
///
/// # Errors
/// If the state cannot be saved.
pub async fn keep_on(cast: &Cast, script: &Script) -> Result<(), Failure> {
    let mut allowance = Allowance::CAUTIOUS;
    let mut next_poll_ms = 0;
    let mut last_routine_ms = now_ms();
    let mut chance = 0.5;

    loop {
        tokio::time::sleep(TICK).await;
        let now = now_ms();
        if now >= next_poll_ms {
            allowance = Allowance::read(cast).await;
            next_poll_ms = now + PLAN_POLL_MS;
        }
        if allowance.tokens == 0 {
            continue;
        }

        run_due_jobs(cast, script).await?;
        if now >= last_routine_ms + allowance.pause_ms(now, chance)
            && let Some(chosen) = choose(script)
        {
            run_routine(cast, chosen).await;
            last_routine_ms = now;
            chance = f64::from(random()) / f64::from(u16::MAX);
        }
    }
}

fn choose(script: &Script) -> Option<&Routine> {
    let mut lots =
        script.routines.iter().flat_map(|routine| iter::repeat_n(routine, routine.weight));
    let lot = usize::from(random()).checked_rem(lots.clone().count())?;
    lots.nth(lot)
}

async fn run_routine(cast: &Cast, routine: &Routine) {
    let number = new_number();
    for call in &routine.calls {
        let _ = cast.call(call, number, None).await;
    }
}

async fn run_due_jobs(cast: &Cast, script: &Script) -> Result<(), Failure> {
    for (index, job) in script.duties.iter().enumerate() {
        let old = cast.memory.notes.borrow().rounds.get(&index).copied().unwrap_or_default();
        if old.due_ms > now_ms() {
            continue;
        }

        let waiting = old.waiting.filter(|waiting| now_ms() < waiting.expires_ms);
        let new = round(cast, job, waiting).await;
        cast.memory.notes.borrow_mut().rounds.insert(index, new);
        // Skip the write if the call is still waiting for approval.
        if waiting.is_none() || new.waiting.is_none() {
            cast.memory.save()?;
        }
    }
    Ok(())
}

/// Starts a job's next round, or resumes its waiting call.
async fn round(cast: &Cast, job: &RecurringJob, waiting: Option<Waiting>) -> Round {
    let (first, number) = match waiting {
        Some(waiting) => (waiting.call, waiting.number),
        None => (0, new_number()),
    };

    for (index, call) in job.calls.iter().enumerate().skip(first) {
        let response = cast.call(call, number, None).await.unwrap_or_default();
        if let Some(expires_ms) = pending_until(&response) {
            let waiting = Waiting { call: index, number, expires_ms };
            return Round { due_ms: now_ms() + APPROVAL_POLL_MS, waiting: Some(waiting) };
        }
    }

    Round { due_ms: now_ms() + job.every_s * 1000, waiting: None }
}

/// Returns when the approval expires, if the response is a pending token request or tool call.
fn pending_until(response: &Value) -> Option<u64> {
    if response["decision"] == "pending" {
        return rfc3339::parse_ms(response["expires_at"].as_str()?);
    }
    Some(now_ms() + response["approval_expires_in"].as_u64()? * 1000)
}

/// Returns a four-digit order or ticket number.
fn new_number() -> u16 {
    1000 + random() % 9000
}

fn random() -> u16 {
    u16::from_be_bytes(*authrai_secrets::random())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tokens_of_the_free_plan_last_for_more_than_a_week() {
        let script = Script::read().unwrap();
        let rounds = script.duties.iter().filter(|duty| duty.every_s > 60);
        let duties_a_day: u64 = rounds.map(|it| it.calls.len() as u64 * 86_400 / it.every_s).sum();
        let mut allowance = Allowance { tokens: 9_000, requests_per_second: 20 };
        let (mut at_ms, mut day) = (0, 0);
        while allowance.tokens > 0 {
            at_ms += allowance.pause_ms(at_ms, 0.5);
            let days = at_ms / 86_400_000 - day;
            allowance.tokens = allowance.tokens.saturating_sub(1 + days * duties_a_day);
            day += days;
        }
        assert!(day > 7, "{day} days");
    }
}
