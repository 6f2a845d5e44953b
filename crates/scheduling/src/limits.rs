//! The threads in each lane of the scheduler, keyed by a job's owner. Excess jobs wait.

use super::capacity::capacities;

capacities! {
    /// Threads for the work that a revocation may have to wait for.
    URGENT_THREADS { total: 8, per_key: 2 }
    /// Threads for short jobs. An owner also gets at most half the CPUs.
    SHORT_THREADS { total: 4, per_key: 2 }
    /// Threads for long jobs. Also capped at two more than half the CPUs.
    LONG_THREADS { total: 6, per_key: 1 }
    /// Threads for plans. Applies have as many again.
    PLAN_THREADS { total: 2, per_key: 1 }
}
