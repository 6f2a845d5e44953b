//! A single node as an operator sees it: startup, shutdown, crashes, files, TLS and telemetry.

mod actors;
mod crash;
mod demo;
mod fuzz_seeds;
mod log_output;
mod observability;
#[cfg(feature = "skewed-clock")]
mod platform;
mod private_files;
mod shutdown;
mod startup;
mod time_zones;
mod tls;
mod traces;
mod wrong_clock;
