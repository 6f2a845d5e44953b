//! The threads that evaluate and validate policies.

use std::io;

use authrai_core::id::OrgId;
use authrai_scheduling::{FairQueue, Threads, half_the_cpus};

use crate::{actors::CommandError, limits};

/// A pool of policy threads.
#[derive(Debug, Clone, Copy)]
pub(super) enum Lane {
    /// For work that takes milliseconds.
    Ordinary,
    /// For call rules on very large arguments, which can take most of a second.
    Heavy,
}

/// Both pools, and the queue of callers in front of them.
#[derive(Clone)]
pub(super) struct Lanes {
    ordinary: Threads<OrgId>,
    heavy: Threads<OrgId>,
    /// Limits concurrent evaluations per person or agent. An organization's queue is FIFO, so one
    /// caller could otherwise starve the others.
    pub(super) callers: FairQueue<[u8; 16]>,
}

impl Lanes {
    /// Fails if [`Threads::new`] does.
    pub(super) fn new() -> io::Result<Self> {
        // Limit each organization to half the CPUs, so that it cannot occupy all of them unless the
        // machine has only one.
        let ordinary = limits::POLICY_THREADS.per_key_at_most(half_the_cpus());
        Ok(Self {
            ordinary: Threads::new("policies", ordinary)?,
            heavy: Threads::new("policies-heavy", limits::HEAVY_POLICY_THREADS)?,
            callers: FairQueue::new(limits::CALL_EVALUATIONS),
        })
    }

    /// Runs `work` via [`Threads::run`]. Fails if `work` panics.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        lane: Lane,
        org: OrgId,
        cost: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        let threads = match lane {
            Lane::Ordinary => &self.ordinary,
            Lane::Heavy => &self.heavy,
        };

        threads
            .run(org, cost, work)
            .await
            .map_err(|error| CommandError::Failed(format!("policy evaluation panicked: {error}")))
    }
}
