//! What a process gets from its operating system: the clock, randomness, file descriptors,
//! environment variables, its output and log, changes to its TLS files, and whatever differs
//! between platforms.

pub mod clock;
pub mod descriptors;
pub mod limits;
pub mod log_limit;
pub mod mint;
pub mod output;
pub mod platform;
pub mod reload;
pub mod variables;
