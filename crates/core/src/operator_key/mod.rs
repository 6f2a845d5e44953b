//! Operator keys: credentials for managing organizations and the cluster. Operators cannot read an
//! organization's agents, tokens or audit events.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{CreateOperatorKey, DeleteOperatorKey, ReplaceOperatorKey};
pub use events::OperatorKeyEvent;
pub use records::{OperatorKey, OperatorKeys, OperatorRole};
