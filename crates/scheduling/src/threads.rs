//! A thread pool for work that takes milliseconds, shared between keys by a fair queue.
//!
//! The threads run at a lower priority than all others, so they do not delay leases or
//! verifications.

use std::{io, sync::Arc};

use authrai_sys::platform;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinError,
};

use super::{
    capacity::Capacity,
    job::{Job, Output},
    queue::FairQueue,
};

/// The threads' `nice` value. When all CPUs are busy, each still gets about a tenth of a normal
/// thread's time.
const NICE: i32 = 10;

/// A thread pool with a fair queue. Shared between clones.
#[derive(Debug, Clone)]
pub struct Threads<K: Ord + Clone> {
    /// The queue, with one slot per thread.
    queue: FairQueue<K>,
    pool: Arc<Pool>,
}

impl<K: Ord + Clone + Send + 'static> Threads<K> {
    /// Creates a pool of threads with this name. They are spawned on first use.
    ///
    /// # Errors
    ///
    /// Fails if the pool's runtime cannot be created.
    pub fn new(name: &str, capacity: Capacity) -> io::Result<Self> {
        let pool = Arc::new(Pool::new(name, capacity.total)?);
        Ok(Self { queue: FairQueue::new(capacity), pool })
    }

    /// Waits for a thread and runs `work` on it. The work holds its slot until it finishes, even if
    /// the caller is dropped. `cost` is its expected duration relative to other work, at least 1.
    ///
    /// # Errors
    ///
    /// Fails if `work` panics.
    pub async fn run<T: Send + 'static>(
        &self,
        key: K,
        cost: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        self.run_job(key, cost, Job::new(work)).await.map(Output::take)
    }

    /// Like [`Threads::run`], for a caller that has already erased its work's type.
    ///
    /// # Errors
    ///
    /// Fails if `job` panics.
    pub async fn run_job(&self, key: K, cost: u64, job: Job) -> Result<Output, JoinError> {
        let slot = self.queue.take(key, cost).await;
        job.holding(slot).spawn_on(&self.pool.threads).await
    }
}

/// A Tokio runtime that is used only for its blocking threads.
#[derive(Debug)]
struct Pool {
    threads: Handle,
    /// `None` only during drop.
    runtime: Option<Runtime>,
}

impl Pool {
    fn new(name: &str, threads: usize) -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .thread_name(name)
            .max_blocking_threads(threads)
            .on_thread_start(lower_priority)
            .build()?;
        Ok(Self { threads: runtime.handle().clone(), runtime: Some(runtime) })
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
