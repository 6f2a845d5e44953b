//! Admits a request's CPU-heavy work to the scheduler.
//!
//! Each [`RateLimitKey`] has one turn at a time, and an eighth of a CPU. A request that would wait
//! too long for its turn, or behind too many others, gets a 429.

use std::time::Duration;

use authrai_scheduling::{CpuMeter, Full, Job, Lane, Limiter, MeteredTurn, Output, Scheduler};
use tokio::time::timeout;

use crate::{
    limits,
    problem::{ApiResult, Code, Problem, internal_error},
    request::client::RateLimitKey,
};

/// A metered queue in front of one lane. Clones share it.
#[derive(Clone)]
pub struct CpuQueue {
    scheduler: Scheduler,
    lane: Lane,
    waiting: Limiter<RateLimitKey>,
    meter: CpuMeter<RateLimitKey>,
    wait_max: Duration,
    /// What waits in this queue, for error messages.
    items: &'static str,
    /// What a client can do if its share is full.
    remedy: &'static str,
}

/// A turn in a [`CpuQueue`]. It ends when the last clone is dropped.
#[derive(Clone)]
pub struct CpuTurn {
    queue: CpuQueue,
    limit_key: RateLimitKey,
    metered: MeteredTurn<RateLimitKey>,
}

impl CpuQueue {
    /// Creates the queue for work that anyone can cause: parsing large bodies, trying many keys and
    /// matching many identities.
    pub fn for_input(scheduler: &Scheduler) -> Self {
        Self {
            scheduler: scheduler.clone(),
            lane: Lane::Long,
            waiting: Limiter::new(limits::CPU_JOBS),
            meter: CpuMeter::new(1, Duration::ZERO),
            wait_max: Duration::from_millis(limits::LONG_WORK_WAIT_MAX_MS),
            items: "large bodies or tokens with many possible keys or identities",
            remedy: "Send fewer, or specify the key with kid and the agent with client_id.",
        }
    }

    /// Creates a queue for plans or applies. It allows a burst, so that a CI pipeline can plan a
    /// large configuration several times in a row.
    pub fn for_configurations(scheduler: &Scheduler, lane: Lane) -> Self {
        Self {
            scheduler: scheduler.clone(),
            lane,
            waiting: Limiter::new(limits::PLANS),
            meter: CpuMeter::new(1, Duration::from_millis(limits::PLAN_BURST_CPU_MS)),
            wait_max: Duration::from_millis(limits::PLAN_WAIT_MAX_MS),
            items: "configurations",
            remedy: "Send one at a time per environment.",
        }
    }

    /// Waits until the earlier work of `limit_key` has finished, and it has CPU time left.
    ///
    /// # Errors
    ///
    /// If the queue is full, or the wait would be too long.
    pub async fn turn(&self, limit_key: RateLimitKey) -> ApiResult<CpuTurn> {
        let _waiting = self.waiting.enter(limit_key).map_err(|full| self.too_many(full))?;
        let wait = self.meter.time_in_debt(&limit_key);
        if wait > self.wait_max {
            return Err(self.out_of_time(wait));
        }

        match timeout(self.wait_max, self.meter.turn(limit_key)).await {
            Ok(metered) => Ok(CpuTurn { queue: self.clone(), limit_key, metered }),
            Err(_) => Err(self.too_many(Full::Share)),
        }
    }

    /// Runs `work` in a turn of its own.
    ///
    /// # Errors
    ///
    /// See [`CpuQueue::turn`] and [`CpuTurn::run`].
    pub async fn run<T: Send + 'static>(
        &self,
        limit_key: RateLimitKey,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        self.turn(limit_key).await?.run(work).await
    }

    /// Runs `work` without taking a turn, for a request that is already rate-limited.
    ///
    /// # Errors
    ///
    /// If `work` panics.
    pub async fn run_unmetered<T: Send + 'static>(
        &self,
        limit_key: RateLimitKey,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        let lane = if limit_key.is_urgent { Lane::Urgent { caller: None } } else { self.lane };
        self.scheduler.run(lane, limit_key.client, work).await.map_err(|_| internal_error())
    }

    fn too_many(&self, full: Full) -> Problem {
        let Self { items, remedy, .. } = self;
        match full {
            Full::Node => Code::OVERLOADED.problem(format!(
                "Too many {items} are waiting on this node. No changes were made. Retry shortly, \
                 or use another node."
            )),
            Full::Share => Code::LIMIT_REACHED.problem(format!(
                "Too many of your {items} are waiting on this node. No changes were made. {remedy}"
            )),
        }
    }

    fn out_of_time(&self, wait: Duration) -> Problem {
        let wait_s = wait.as_secs() + 1;
        let detail = format!(
            "You have used your share of this node's CPU time for {}. No changes were made. Retry \
             in {wait_s} s, or use another node.",
            self.items
        );
        Code::RATE_LIMITED.problem(detail).retry_after(wait_s)
    }
}

impl CpuTurn {
    /// Runs `work` and charges for it, even if the client disconnects meanwhile.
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
        let metered = self.metered.clone();
        // Run the whole job on the parser's thread. Otherwise, parsing conditions would spawn
        // threads whose CPU time is not metered.
        let work = move || authrai_policy::on_parser_stack(|| metered.run(|| job.run()));
        self.queue.run_unmetered(self.limit_key, work).await?.ok_or_else(internal_error)
    }

    /// Charges `used` CPU time for work that the caller runs inline, and ends the turn.
    pub fn charge(self, used: Duration) {
        self.metered.charge(used);
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::id::{OrgId, Tenant};
    use authrai_scheduling::{check::poll, thread_cpu_time};
    use tokio::time::Instant;

    use super::*;
    use crate::request::client::Client;

    fn two_keys() -> [RateLimitKey; 2] {
        [1, 2].map(|org| Tenant::live(OrgId::from_ulid(org)).into())
    }

    #[tokio::test]
    async fn urgent_work_does_not_wait_for_a_running_job() {
        let queue = CpuQueue::for_input(&Scheduler::new().expect("a runtime"));
        let ordinary = RateLimitKey::from(Client::Anonymous([192, 0, 2, 1].into()));
        let urgent = RateLimitKey { is_urgent: true, ..ordinary };

        let (send, receive) = std::sync::mpsc::channel();
        let (received, _) = tokio::join!(
            queue.run(ordinary, move || receive.recv_timeout(Duration::from_secs(60))),
            queue.run(urgent, move || send.send(())),
        );
        assert_eq!(received.expect("no panic"), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_burst_a_tenant_gets_an_eighth_of_a_cpu() {
        const BURST: Duration = Duration::from_millis(limits::PLAN_BURST_CPU_MS);
        const SECOND: Duration = Duration::from_secs(1);
        let queue = CpuQueue::for_configurations(&Scheduler::new().expect("a runtime"), Lane::Plan);
        let [tenant, other] = two_keys();
        let start = Instant::now();

        for (waited_s, used) in [(0, BURST), (0, SECOND), (8, SECOND), (16, BURST)] {
            queue.turn(tenant).await.expect("a turn").charge(used);
            assert_eq!(start.elapsed().as_secs(), waited_s);
        }

        let rejection = queue.turn(tenant).await.err().expect("too long a wait");
        assert_eq!(rejection.code, Code::RATE_LIMITED);
        queue.turn(other).await.expect("a turn");
        assert_eq!(start.elapsed().as_secs(), 16);
    }

    #[tokio::test]
    async fn work_on_the_parser_stack_delays_only_its_own_client() {
        const WORK: Duration = Duration::from_millis(20);
        let queue = CpuQueue::for_input(&Scheduler::new().expect("a runtime"));
        let [attacker, other] = two_keys();
        let spin = || {
            let began = thread_cpu_time();
            while thread_cpu_time() < began + WORK {}
            Instant::now()
        };

        let ended = queue.run(attacker, move || authrai_policy::on_parser_stack(spin)).await;
        let ended = ended.ok().flatten().expect("no panic");
        assert!(poll(Box::pin(queue.turn(other)).as_mut()).is_some());

        queue.turn(attacker).await.expect("a turn");
        assert!(Instant::now() >= ended + WORK * 8);
    }
}
