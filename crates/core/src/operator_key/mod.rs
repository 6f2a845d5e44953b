//! Operator keys: credentials of people who manage organisations and the cluster. An operator
//! cannot read the agents, tokens or audit events of an organisation.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{CreateOperatorKey, DeleteOperatorKey, ReplaceOperatorKey};
pub use events::OperatorKeyEvent;
pub use records::{OperatorKey, OperatorKeys};
