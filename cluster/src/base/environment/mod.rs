//! A node's environment: its clock, tasks, files and network.
//!
//! [`Environment::system`] uses the operating system. The simulation provides its own environment.

mod descriptors;
pub(crate) mod files;
pub(crate) mod network;
pub(crate) mod rows;
pub(crate) mod runtime;
pub(crate) mod sled_files;
pub(crate) mod system_files;
pub(crate) mod tasks;

use std::sync::Arc;

use self::files::Files;
use self::network::Network;
use self::tasks::Tasks;
use super::clock::Clock;
use super::error::Fatal;

/// A node's external dependencies.
#[derive(Clone)]
pub(crate) struct Environment {
    pub clock: Clock,
    pub tasks: Tasks,
    pub files: Files,
    /// A replacement network, such as the simulation's. If `None`, peers use TLS over TCP.
    pub network: Option<Arc<dyn Network>>,
}

impl Environment {
    pub(crate) fn system() -> Result<Environment, Fatal> {
        Ok(Environment {
            clock: Clock::default(),
            tasks: Tasks::dedicated()?,
            files: system_files::system(),
            network: None,
        })
    }
}
