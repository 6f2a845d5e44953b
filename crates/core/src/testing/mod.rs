//! Test fixtures: sample commands and a state to run them in. Other crates get them through the
//! `testing` feature.

pub mod audit_samples;
pub mod call_samples;
pub mod client_samples;
pub mod people_samples;
pub mod samples;
pub mod shapes;
mod shortcuts;
pub mod upstream_samples;
pub mod world;
