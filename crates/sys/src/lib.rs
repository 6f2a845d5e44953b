//! Process-level building blocks: platform differences, the clock, secrets, safe display of
//! untrusted text, and fair scheduling.

pub mod clock;
pub mod descriptors;
pub mod fair;
pub mod limits;
pub mod log_limit;
pub mod mint;
pub mod platform;
pub mod secrets;
pub mod spelling;
pub mod units;
pub mod untrusted;
pub mod variables;
