//! Decides which requests this node takes, and when: rates, budgets of memory, and the queues for
//! long work.

pub mod auth_failures;
pub mod budget;
pub mod caller_rate;
pub mod long_work;
pub mod page_renderer;
pub mod purpose;
pub mod rate;
pub mod refusals;
pub mod signature_checks;
