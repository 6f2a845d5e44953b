//! A thread pool for CPU-heavy work driven by client input: parsing large bodies, trying many keys,
//! matching many identities.
//!
//! Anyone can trigger this work, so it stays off the threads that serve leases and verifications.
//! Each [`RateLimitKey`] has one [`MeteredSlot`], which limits it to an eighth of a CPU.

use std::{io, time::Duration};

use authrai_scheduling::{
    FairQueue, Full, Job, Limiter, MeteredSlot, Output, Slot, Threads, half_the_cpus,
};
use tokio::time::{sleep, timeout};

use crate::{
    limits,
    problem::{Problem, internal_error},
    request::client::{Client, RateLimitKey},
};

/// Identifies a caller in a queue: the client that is charged, and the ID of the key or person.
pub type CallerKey = (Client, [u8; 16]);

/// A thread pool for CPU-heavy work, with one slot per [`RateLimitKey`]. Clones share the pool.
#[derive(Clone)]
pub struct CpuPool {
    waiting: Limiter<RateLimitKey>,
    turns: FairQueue<RateLimitKey>,
    threads: Threads<RateLimitKey>,
    /// Separate threads for requests that revoke access, so that they never wait for ordinary jobs.
    urgent_threads: Threads<RateLimitKey>,
    /// Admits one job per caller to `urgent_threads` at a time. Otherwise, a stolen key could queue
    /// enough jobs to delay the request that revokes it.
    callers: FairQueue<CallerKey>,
}

impl CpuPool {
    /// Creates an idle pool.
    ///
    /// # Errors
    ///
    /// See [`Threads::new`].
    pub fn new() -> io::Result<Self> {
        let capacity = limits::CPU_THREADS.shrink_to(half_the_cpus());
        Ok(Self {
            waiting: Limiter::new(limits::CPU_JOBS),
            turns: FairQueue::new(limits::CPU_TURNS),
            threads: Threads::new("long-work", capacity)?,
            urgent_threads: Threads::new("urgent-work", limits::URGENT_THREADS)?,
            callers: FairQueue::new(limits::CPU_TURNS),
        })
    }

    /// Waits for the slot of `limit_key`, then runs `work`.
    ///
    /// # Errors
    ///
    /// If the per-client or node-wide queue is full, or the wait times out.
    pub async fn run<T: Send + 'static>(
        &self,
        limit_key: RateLimitKey,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        self.run_metered_job(limit_key, Job::new(work)).await.map(Output::take)
    }

    /// [`CpuPool::run`] for a job.
    pub(crate) async fn run_metered_job(
        &self,
        limit_key: RateLimitKey,
        job: Job,
    ) -> Result<Output, Problem> {
        let turn = MeteredSlot::new(self.turn(limit_key).await?);
        self.run_job(limit_key, job.around(move |job| turn.run(|| job.run()))).await
    }

    /// Runs `work` without taking a slot, for a request that is already rate-limited.
    ///
    /// # Errors
    ///
    /// If `work` panics.
    pub async fn run_unmetered<T: Send + 'static>(
        &self,
        limit_key: RateLimitKey,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        self.run_job(limit_key, Job::new(work)).await.map(Output::take)
    }

    /// [`CpuPool::run_unmetered`] for a job.
    pub(crate) async fn run_job(
        &self,
        limit_key: RateLimitKey,
        job: Job,
    ) -> Result<Output, Problem> {
        let threads = if limit_key.is_urgent { &self.urgent_threads } else { &self.threads };
        threads.run_job(limit_key, 1, job).await.map_err(|_| internal_error())
    }

    /// Runs `work` on the urgent threads. Use this for work that could hold up a revocation. The
    /// request must already have been rate-limited.
    ///
    /// # Errors
    ///
    /// If `work` panics.
    pub async fn run_urgent<T: Send + 'static>(
        &self,
        caller: CallerKey,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        self.run_urgent_job(caller, Job::new(work)).await.map(Output::take)
    }

    async fn run_urgent_job(
        &self,
        caller @ (client, _): CallerKey,
        job: Job,
    ) -> Result<Output, Problem> {
        let slot = self.callers.take(caller, 1).await;
        let running = self.urgent_threads.run_job(client.into(), 1, job.holding(slot));
        running.await.map_err(|_| internal_error())
    }

    /// Waits for the slot of `limit_key` and holds it for `pause`, to account for work that the
    /// caller runs inline.
    ///
    /// # Errors
    ///
    /// See [`CpuPool::run`].
    pub async fn pay(&self, limit_key: RateLimitKey, pause: Duration) -> Result<(), Problem> {
        tokio::spawn(hold_slot(self.turn(limit_key).await?, pause));
        Ok(())
    }

    async fn turn(&self, limit_key: RateLimitKey) -> Result<Slot<RateLimitKey>, Problem> {
        let _waiting = self.waiting.enter(limit_key).map_err(queue_full_error)?;
        let wait_max = Duration::from_millis(limits::LONG_WORK_WAIT_MAX_MS);
        timeout(wait_max, self.turns.take(limit_key, 1))
            .await
            .map_err(|_| queue_full_error(Full::Share))
    }
}

async fn hold_slot(turn: Slot<RateLimitKey>, pause: Duration) {
    sleep(pause).await;
    drop(turn);
}

fn queue_full_error(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "This node is processing too many requests with a large body or a token that must be \
         checked against many keys or identities. No changes were made. Retry shortly, or use \
         another node.",
        "Too many of your requests have a large body or a token that must be checked against many \
         keys or identities. No changes were made. Send fewer, or specify the key with kid and \
         the agent with client_id.",
    )
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use authrai_core::id::OrgId;
    use authrai_scheduling::{PAUSE_FACTOR, thread_cpu_time};

    use super::*;

    #[tokio::test]
    async fn urgent_work_does_not_wait_for_a_running_job() {
        let cpu_pool = CpuPool::new().expect("threads");
        let ordinary = RateLimitKey::from(Client::Organization(OrgId::from_ulid(1)));
        let urgent = RateLimitKey::from(Client::Urgent(OrgId::from_ulid(1)));

        let (send, receive) = std::sync::mpsc::channel();
        let (received, _) = tokio::join!(
            cpu_pool.run_unmetered(ordinary, move || receive.recv_timeout(Duration::from_secs(60))),
            cpu_pool.run_unmetered(urgent, move || send.send(())),
        );
        assert_eq!(received.expect("no panic"), Ok(()));
    }

    #[tokio::test]
    async fn urgent_work_does_not_wait_for_another_callers_backlog() {
        let cpu_pool = CpuPool::new().expect("threads");
        let [thief, responder] = [1, 2].map(|id| (Client::Urgent(OrgId::from_ulid(1)), [id; 16]));

        let mut senders = Vec::new();
        let mut backlog = Vec::new();
        for _ in 0..limits::URGENT_THREADS.total {
            let (send, receive) = std::sync::mpsc::channel();
            senders.push(send);
            backlog.push(
                cpu_pool.run_urgent(thief, move || receive.recv_timeout(Duration::from_secs(60))),
            );
        }

        let release = cpu_pool
            .run_urgent(responder, move || senders.iter().all(|send| send.send(()).is_ok()));
        let (_, was_in_time) = tokio::join!(futures_util::future::join_all(backlog), release);
        assert_eq!(was_in_time, Ok(true));
    }

    #[tokio::test]
    async fn work_delays_only_its_own_client() {
        const WORK: Duration = Duration::from_millis(20);
        let cpu_pool = CpuPool::new().expect("threads");
        let [attacker, other] =
            [1, 2].map(|org| Client::Organization(OrgId::from_ulid(org)).into());
        let work = || {
            let began = thread_cpu_time();
            while thread_cpu_time() < began + WORK {}
            (Instant::now(), std::thread::current().id())
        };
        let (ended, thread) = cpu_pool.run(attacker, work).await.expect("a turn");
        assert_ne!(thread, std::thread::current().id());
        let (of_attacker, of_other) =
            tokio::join!(cpu_pool.run(attacker, Instant::now), cpu_pool.run(other, Instant::now));
        let (of_attacker, of_other) = (of_attacker.expect("a turn"), of_other.expect("a turn"));
        assert!(of_attacker >= ended + WORK * PAUSE_FACTOR);
        assert!(of_other < of_attacker);
    }
}
