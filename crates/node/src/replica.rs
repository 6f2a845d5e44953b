//! Starts this node's replica of the state machine.
//!
//! Rust compiles generic code and `async fn`s in the crate that uses them. These functions return
//! boxed futures, so that the cluster and openraft are compiled once, in this crate.

use authrai_cluster::{Config, JoinTarget, Node, StartError, WaitingNode};
use futures_util::future::BoxFuture;

use crate::machine::AuthMachine;

/// A replica that is starting.
pub type Starting = BoxFuture<'static, Result<Node<AuthMachine>, StartError>>;

/// Runs [`Node::start`].
pub fn start(config: Config, machine: AuthMachine, may_bootstrap: bool) -> Starting {
    Box::pin(Node::start(config, machine, may_bootstrap))
}

/// Runs [`Node::join`].
pub fn join(
    config: Config,
    machine: AuthMachine,
    targets: Vec<JoinTarget>,
    on_waiting: Box<dyn FnOnce(&WaitingNode) + Send>,
) -> Starting {
    Box::pin(Node::join(config, machine, targets, on_waiting))
}
