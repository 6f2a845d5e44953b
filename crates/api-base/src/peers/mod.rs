//! Requests between nodes, and the per-node records that they fetch.

pub mod failure_log;
pub mod handover;
pub mod wrong_secrets;
