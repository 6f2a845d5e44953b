//! The threads that evaluate and check policies.
//!
//! Conditions can take milliseconds, so no thread that serves requests evaluates expensive ones. One
//! organisation uses at most half of the processors, but always at least one, so on two or more
//! processors another organisation finds a free one. This module must not know the content of
//! policies.

use std::{io, num::NonZeroUsize, thread::available_parallelism};

use authrai_core::id::OrgId;

use super::CommandError;
use crate::{
    fair::{Capacity, Threads},
    limits,
};

/// The threads of a node for policies. Clones share them.
#[derive(Debug, Clone)]
pub(super) struct PolicyThreads(pub(super) Threads<OrgId>);

impl PolicyThreads {
    /// Creates the pool.
    ///
    /// # Errors
    ///
    /// As [`Threads::new`].
    pub(super) fn new() -> io::Result<Self> {
        let processors = available_parallelism().map_or(1, NonZeroUsize::get);
        let per_organization = limits::POLICY_THREADS_PER_ORGANIZATION_MAX.min(processors / 2);
        let capacity = Capacity::new(limits::POLICY_THREADS_MAX, per_organization);
        Threads::new("policies", capacity).map(Self)
    }

    /// Runs `work` as [`Threads::run`] does.
    ///
    /// # Errors
    ///
    /// If `work` panics.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        org: OrgId,
        cost: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CommandError> {
        self.0.run(org, cost, work).await.map_err(|error| {
            CommandError::Failed(format!("the evaluation of policies panicked: {error}"))
        })
    }
}
