//! Runs configuration plans on dedicated threads, and meters their CPU time.
//!
//! A plan can take seconds, so it shares no queue with other work. Each tenant has a token bucket
//! of CPU time that refills at an eighth of a CPU. We use a bucket instead of pausing after every
//! plan, so that a CI pipeline can plan a large configuration several times in a row.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use authrai_core::id::{OrgId, Tenant};
use authrai_scheduling::{
    FairQueue, Full, Job, Limiter, Output, PAUSE_FACTOR, Slot, Threads, thread_cpu_time,
};
use tokio::time::{Instant, sleep, timeout_at};

use crate::{
    limits,
    problem::{ApiResult, Code, Problem, internal_error},
};

/// How many seconds it takes to earn one second of CPU time.
const REFILL_FACTOR: u32 = PAUSE_FACTOR + 1;
const BURST: Duration = Duration::from_millis(limits::PLAN_BURST_CPU_MS);

/// A metered queue of plans. Clones share it.
#[derive(Clone)]
pub struct PlanQueue {
    waiting: Limiter<Tenant>,
    turns: FairQueue<Tenant>,
    threads: Threads<OrgId>,
    /// When each tenant's bucket will be full again. Tenants without an entry have a full bucket.
    full_at: Arc<Mutex<BTreeMap<Tenant, Instant>>>,
}

/// A tenant's turn to plan. It ends when the last clone is dropped.
#[derive(Clone)]
pub struct PlanTurn {
    queue: PlanQueue,
    tenant: Tenant,
    _slot: Arc<Slot<Tenant>>,
}

impl PlanQueue {
    /// Creates an idle queue whose threads have this name.
    ///
    /// # Errors
    ///
    /// See [`Threads::new`].
    pub fn new(name: &str) -> io::Result<Self> {
        Ok(Self {
            waiting: Limiter::new(limits::PLANS),
            turns: FairQueue::new(limits::PLANS.per_key_at_most(1)),
            threads: Threads::new(name, limits::PLAN_THREADS)?,
            full_at: Arc::default(),
        })
    }

    /// Waits until `tenant`'s earlier plans have finished, and it has CPU time left.
    ///
    /// # Errors
    ///
    /// If the queue is full, or the wait would exceed [`limits::PLAN_WAIT_MAX_MS`].
    pub async fn turn(&self, tenant: Tenant) -> ApiResult<PlanTurn> {
        let _waiting = self.waiting.enter(tenant).map_err(too_many)?;
        let deadline = Instant::now() + Duration::from_millis(limits::PLAN_WAIT_MAX_MS);
        let slot = timeout_at(deadline, self.turns.take(tenant, 1))
            .await
            .map_err(|_| too_many(Full::Share))?;

        if let Some(wait) = self.time_in_debt(tenant) {
            if Instant::now() + wait > deadline {
                return Err(out_of_time(wait));
            }
            sleep(wait).await;
        }
        Ok(PlanTurn { queue: self.clone(), tenant, _slot: Arc::new(slot) })
    }

    /// Deducts `used` CPU time from `tenant`'s bucket. The balance may become negative.
    pub fn charge(&self, tenant: Tenant, used: Duration) {
        let now = Instant::now();
        let mut buckets = self.buckets();
        buckets.retain(|_, full_at| *full_at > now);
        *buckets.entry(tenant).or_insert(now) += used * REFILL_FACTOR;
    }

    fn time_in_debt(&self, tenant: Tenant) -> Option<Duration> {
        let until_full = self.buckets().get(&tenant)?.duration_since(Instant::now());
        until_full.checked_sub(BURST * REFILL_FACTOR)
    }

    fn buckets(&self) -> MutexGuard<'_, BTreeMap<Tenant, Instant>> {
        self.full_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PlanTurn {
    /// Runs `work` and charges the tenant for it, even if the client disconnects meanwhile.
    ///
    /// # Errors
    ///
    /// If `work` panics.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        self.run_job(Job::new(work)).await.map(Output::take)
    }

    async fn run_job(&self, job: Job) -> ApiResult<Output> {
        let turn = self.clone();
        let running = self.queue.threads.run(self.tenant.org, 1, move || {
            // Run the whole job on the parser's thread. Otherwise, parsing conditions would spawn
            // threads whose CPU time is not metered.
            authrai_policy::on_parser_stack(|| turn.meter(job))
        });
        running.await.ok().flatten().ok_or_else(internal_error)
    }

    fn meter(&self, job: Job) -> Output {
        let before = thread_cpu_time();
        let result = job.run();

        self.queue.charge(self.tenant, thread_cpu_time().saturating_sub(before));
        result
    }
}

fn too_many(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "Too many configurations are waiting to be planned on this node. No changes were made. \
         Retry shortly, or use another node.",
        "Too many of this environment's configurations are waiting to be planned on this node. No \
         changes were made. Send one at a time.",
    )
}

fn out_of_time(wait: Duration) -> Problem {
    let wait_s = wait.as_secs() + 1;
    let detail = format!(
        "This environment has used its share of this node's CPU time for planning configurations. \
         No changes were made. Retry in {wait_s} s, or use another node."
    );
    Code::RATE_LIMITED.problem(detail).retry_after(wait_s)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn after_a_burst_a_tenant_gets_an_eighth_of_a_cpu() {
        let queue = PlanQueue::new("plans").expect("threads");
        let [tenant, other] = [1, 2].map(|org| Tenant::live(OrgId::from_ulid(org)));
        let start = Instant::now();

        queue.charge(tenant, BURST);
        for waited_s in [0, 8, 16] {
            queue.turn(tenant).await.expect("a turn");
            assert_eq!(start.elapsed().as_secs(), waited_s);
            queue.charge(tenant, Duration::from_secs(1));
        }

        queue.charge(tenant, BURST);
        let rejection = queue.turn(tenant).await.err().expect("too long a wait");
        assert_eq!(rejection.code, Code::RATE_LIMITED);
        queue.turn(other).await.expect("a turn");
        assert_eq!(start.elapsed().as_secs(), 16);
    }

    #[tokio::test]
    async fn work_on_the_parser_stack_is_charged() {
        const WORK: Duration = Duration::from_millis(20);
        let queue = PlanQueue::new("plans").expect("threads");
        let spin = || {
            let began = thread_cpu_time();
            while thread_cpu_time() < began + WORK {}
            Instant::now()
        };

        let turn = queue.turn(Tenant::SYSTEM).await.expect("a turn");
        let ended = turn.run(move || authrai_policy::on_parser_stack(spin)).await;
        let ended = ended.ok().flatten().expect("no panic");
        assert!(queue.buckets()[&Tenant::SYSTEM] >= ended + WORK * REFILL_FACTOR);
    }
}
