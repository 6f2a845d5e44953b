//! Plans, and the use of their limits.
//!
//! An operator configures the plans. Two nodes can have different configurations, so the state
//! holds the plans that apply: a node proposes its plans when it starts. The state counts usage in
//! the step that changes it, which makes each limit exact for any number of concurrent requests.
//! Both environments of an organisation share its limits. This module must not know prices or
//! request rates.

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
pub(crate) use counts::rest_of_day_s;
pub use counts::{EventDay, TokenCount, UsageCounts};
pub use events::BillingEvent;
pub use period::Period;
pub use plans::{Excess, Plan, PlanLimitReached, PlanLimits, PlanTooSmall, Plans, Quota};
pub use usage::Usage;
pub(crate) use usage::{Allowance, check};
