//! Plans and usage tracking.
//!
//! An operator configures the plans. Since nodes' configurations can differ, the effective plans
//! live in the replicated state, and each node proposes its own at startup. Usage is updated
//! atomically with the change that causes it, so limits are exact under any concurrency. An
//! organization's two environments share its limits.

mod commands;
mod counts;
mod events;
mod period;
mod plans;
#[cfg(test)]
mod tests;
mod usage;

pub use commands::{ChangePlan, SetPlans};
pub(crate) use commands::{change_plan, unknown_plan};
pub use counts::{EventDay, TokenCount, UsageCounts, rest_of_day_s};
pub use events::BillingEvent;
pub use period::Period;
pub use plans::{Excess, Plan, PlanLimitReached, PlanLimits, PlanTooSmall, Plans, Quota};
pub use usage::Usage;
pub(crate) use usage::{Allowance, check};
