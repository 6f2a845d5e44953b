//! The part of the audit log that needs no I/O: linking events to a hash chain, and checking it.

pub mod chain;
