//! Runs a node's CPU-heavy work on one pool of low-priority threads.
//!
//! Each [`Lane`] has its own share of the threads, so a job never waits for a job in another lane.
//! Within a lane, the jobs' owners take turns.

use std::{
    hash::{BuildHasher, Hash, RandomState},
    io,
    sync::Arc,
};

use authrai_sys::platform;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinError,
};

use super::{
    capacity::{Capacity, half_the_cpus},
    job::{Job, Output},
    limits,
    queue::FairQueue,
};

/// The threads' `nice` value, which keeps them from delaying leases and verifications. When all
/// CPUs are busy, each still gets about a tenth of a normal thread's time.
const NICE: i32 = 10;

/// The class of a job.
#[derive(Debug, Clone, Copy)]
pub enum Lane {
    /// Work that a revocation may have to wait for.
    Urgent {
        /// The ID of the key or person, if it is known. Each has one job in the lane at a time.
        /// Otherwise, a stolen key could queue enough jobs to delay the request that revokes it.
        caller: Option<[u8; 16]>,
    },
    /// Work that takes milliseconds, such as evaluating policies.
    Short {
        /// The expected duration relative to other short jobs, at least 1.
        cost: u64,
    },
    /// Work that can take most of a second, such as call rules on very large arguments.
    Long,
    /// Planning a configuration, which can take many seconds.
    Plan,
    /// Applying a configuration, which takes as long as a plan, but can revoke access.
    Apply,
}

/// A node's scheduler. Clones share the threads, which are spawned on first use.
#[derive(Clone)]
pub struct Scheduler(Arc<Pool>);

/// A keyed hash of a job's owner, so that owners of different types can share a queue.
type OwnerKey = u64;

struct Pool {
    hasher: RandomState,
    callers: FairQueue<(OwnerKey, [u8; 16])>,
    urgent: FairQueue<OwnerKey>,
    short: FairQueue<OwnerKey>,
    long: FairQueue<OwnerKey>,
    plans: FairQueue<OwnerKey>,
    applies: FairQueue<OwnerKey>,
    threads: Handle,
    /// Used only for its blocking threads. `None` only during drop.
    runtime: Option<Runtime>,
}

impl Scheduler {
    /// Creates an idle scheduler.
    ///
    /// # Errors
    ///
    /// Fails if its runtime cannot be created.
    pub fn new() -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .thread_name("cpu-pool")
            .on_thread_start(lower_priority)
            .build()?;

        Ok(Self(Arc::new(Pool {
            hasher: RandomState::new(),
            callers: FairQueue::new(Capacity::new(usize::MAX, 1)),
            urgent: FairQueue::new(limits::URGENT_THREADS),
            short: FairQueue::new(limits::SHORT_THREADS.per_key_at_most(half_the_cpus())),
            long: FairQueue::new(limits::LONG_THREADS.shrink_to(2 + half_the_cpus())),
            plans: FairQueue::new(limits::PLAN_THREADS),
            applies: FairQueue::new(limits::PLAN_THREADS),
            threads: runtime.handle().clone(),
            runtime: Some(runtime),
        })))
    }

    /// Waits for `owner`'s turn in `lane`, and runs `work`. Once started, the work keeps its thread
    /// even if the future is dropped.
    ///
    /// # Errors
    ///
    /// Fails if `work` panics.
    pub async fn run<T: Send + 'static>(
        &self,
        lane: Lane,
        owner: impl Hash,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let Self(pool) = self;
        pool.run(lane, pool.hasher.hash_one(owner), Job::new(work)).await.map(Output::take)
    }
}

impl Pool {
    async fn run(&self, lane: Lane, owner: OwnerKey, mut job: Job) -> Result<Output, JoinError> {
        if let Lane::Urgent { caller: Some(caller) } = lane {
            job = job.holding(self.callers.take((owner, caller), 1).await);
        }

        let (queue, cost) = match lane {
            Lane::Urgent { .. } => (&self.urgent, 1),
            Lane::Short { cost } => (&self.short, cost),
            Lane::Long => (&self.long, 1),
            Lane::Plan => (&self.plans, 1),
            Lane::Apply => (&self.applies, 1),
        };
        let slot = queue.take(owner, cost).await;
        job.holding(slot).spawn_on(&self.threads).await
    }
}

impl Drop for Pool {
    /// Does not join the threads, because the last clone may be dropped in async code, which must
    /// not block.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

fn lower_priority() {
    if let Err(error) = platform::lower_thread_priority(NICE) {
        tracing::debug!(%error, "failed to lower a thread's priority");
    }
}

#[cfg(test)]
mod tests {
    use std::{pin::Pin, sync::mpsc, time::Duration};

    use super::*;
    use crate::check::poll;

    /// Queues a job that runs until the result is dropped.
    fn occupy(scheduler: &Scheduler, lane: Lane, owner: u8) -> impl Sized {
        let (send, receive) = mpsc::channel::<()>();
        let mut job = Box::pin(scheduler.run(lane, owner, move || receive.recv()));
        assert!(poll(Pin::new(&mut job)).is_none());
        (send, job)
    }

    async fn assert_runs(scheduler: &Scheduler, lane: Lane, owner: u8) {
        let job = scheduler.run(lane, owner, || ());
        assert!(tokio::time::timeout(Duration::from_secs(60), job).await.is_ok(), "{lane:?}");
    }

    #[tokio::test]
    async fn a_job_waits_for_neither_another_lane_nor_one_busy_owner() {
        let mut lanes = [
            Lane::Urgent { caller: None },
            Lane::Short { cost: 1 },
            Lane::Long,
            Lane::Plan,
            Lane::Apply,
        ];
        for _ in 0..lanes.len() {
            lanes.rotate_left(1);
            let [own, others @ ..] = lanes;
            let scheduler = Scheduler::new().expect("a runtime");

            let mut jobs = Vec::new();
            for owner in 0..16 {
                jobs.extend(others.map(|lane| occupy(&scheduler, lane, owner)));
                jobs.push(occupy(&scheduler, own, 1));
            }
            assert_runs(&scheduler, own, 0).await;
        }
    }

    #[tokio::test]
    async fn urgent_work_does_not_wait_for_another_callers_backlog() {
        let scheduler = Scheduler::new().expect("a runtime");
        let [thief, responder] = [1, 2].map(|id| Lane::Urgent { caller: Some([id; 16]) });

        let _backlog: Vec<_> = (0..16).map(|_| occupy(&scheduler, thief, 0)).collect();
        assert_runs(&scheduler, responder, 0).await;
    }
}
