//! Shares a node's limited resources fairly between organizations and clients.
//!
//! First come, first served would give everything to the client that sends the most requests. So
//! each resource is partitioned by key: the organization, or the client's subnet if it has no API
//! key.
//!
//! - [`Limiter`] limits concurrent operations or bytes, and rejects the excess.
//! - [`FairQueue`] makes excess operations wait for a slot, and weighs them by cost.
//! - [`Scheduler`] runs CPU-heavy work, and [`CpuMeter`] limits a key to a share of a CPU.
//! - [`RoundRobin`] orders items for a single consumer, without locks or wakeups.
//! - [`RateLimiter`] limits requests per second or minute.
//! - [`FailureCounter`] counts failures per second. Unlike a rate limit, a count can be read
//!   without charging it, and can be refunded.
//!
//! Each crate declares its resources in a [`capacities`] table in its `limits.rs`.

mod capacity;
#[cfg(any(test, feature = "testing"))]
pub mod check;
mod failure_counter;
mod job;
mod limiter;
mod limits;
mod meter;
mod queue;
mod rate_limiter;
mod round_robin;
mod scheduler;
mod usage;

pub use capacity::{Capacity, capacities, half_the_cpus};
pub use failure_counter::FailureCounter;
pub use job::{Job, Output};
pub use limiter::{Limiter, Permit};
pub use meter::{CpuMeter, MeteredTurn, thread_cpu_time};
pub use queue::{FairQueue, Slot};
pub use rate_limiter::RateLimiter;
pub use round_robin::RoundRobin;
pub use scheduler::{Lane, Scheduler};
pub use usage::Full;
