//! The cluster's own runtime, so that consensus never queues behind the application's tasks.
//!
//! Raft, leases and peer connections share one thread. An entry passes through half a dozen tasks,
//! and on one thread those hand-offs need no wake-up. Anything that can take long, such as applying
//! entries or reading the disk, must therefore go through [`blocking`] or a blocking task.

use std::cell::Cell;
use std::io;

use tokio::runtime::{Builder, Handle};

use super::descriptors::with_free_descriptors;

thread_local! {
    static IS_CLUSTER_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// A node's runtime. It stops when dropped.
pub(crate) struct Runtime {
    pub handle: Handle,
    /// `None` only during drop.
    owned: Option<tokio::runtime::Runtime>,
}

impl Runtime {
    pub(crate) fn new() -> io::Result<Runtime> {
        // Only the multi-threaded scheduler can move its tasks to another thread.
        let mut builder = Builder::new_multi_thread();
        builder
            .worker_threads(1)
            .thread_name("cluster")
            .on_thread_start(|| IS_CLUSTER_THREAD.set(true))
            .enable_all();

        let runtime = with_free_descriptors(|| builder.build())??;
        Ok(Runtime { handle: runtime.handle().clone(), owned: Some(runtime) })
    }
}

impl Drop for Runtime {
    /// Does not join the threads, because this may run in async code, even on one of them.
    fn drop(&mut self) {
        if let Some(runtime) = self.owned.take() {
            runtime.shutdown_background();
        }
    }
}

/// Returns whether the calling thread belongs to a [`Runtime`].
pub(super) fn is_current() -> bool {
    IS_CLUSTER_THREAD.get()
}

/// Runs `work` on the calling thread, while another thread takes over the cluster's other tasks.
/// Unlike a blocking task, `work` does not wait for a thread to wake up.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    if is_current() { tokio::task::block_in_place(work) } else { work() }
}
