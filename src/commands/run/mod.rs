//! The commands that run a node, `authrai serve` and `authrai dev`, plus the demo.

mod demo;
pub(super) mod dev;
mod dev_keys;
pub(super) mod logging;
pub(super) mod node;
pub(super) mod serve;
