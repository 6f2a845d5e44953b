//! The commands that run a node, `authrai serve` and `authrai dev`, plus logging, tracing and the
//! demo.

mod demo;
pub(super) mod dev;
mod dev_keys;
pub(super) mod logging;
pub(super) mod node;
mod paced_writer;
pub(super) mod serve;
pub(super) mod traces;
