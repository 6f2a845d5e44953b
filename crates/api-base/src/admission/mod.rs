//! Admission control: rate limits, memory budgets and queues for CPU-heavy work.

pub mod auth_failures;
pub mod budget;
pub mod cpu_queue;
pub mod notes;
pub mod page_renderer;
pub mod purpose;
pub mod rate;
pub mod signature_checks;
pub mod tarpit;
pub mod upstreams;
