//! Command failures: a message on stderr and an exit code. Codes follow `sysexits.h` where
//! possible, and docs/command-line.md lists them.
//!
//! Supervisors use the code to decide whether to restart a node (`deploy/authrai.service`), so
//! [`Exit::Usage`], [`Exit::Data`] and [`Exit::Config`] are reserved for failures that need manual
//! intervention.

use authrai_sys::variables::InvalidVariables;
use serde_json::Value;

/// Nonzero exit codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// A check failed: a node is not ready, or a file is corrupt.
    Negative = 1,
    /// Invalid arguments.
    Usage = 64,
    /// Stored or input data is corrupt or has an unsupported version.
    Data = 65,
    /// An input file cannot be read.
    NoInput = 66,
    /// A required service is unreachable, or a listen address is unavailable.
    Unavailable = 69,
    /// An internal error.
    Internal = 70,
    /// A file or directory cannot be created or written.
    CannotCreate = 73,
    /// The disk failed or is full.
    Io = 74,
    /// A retry may succeed: an approval is pending, another process is using the data directory, or
    /// a restart will repair the node.
    TryAgain = 75,
    /// A call was denied.
    Denied = 77,
    /// The configuration is invalid, or the node is not initialized.
    Config = 78,
    /// A call would exceed a budget.
    Throttled = 79,
    /// Stopped by a signal before requests finished or the node joined.
    Interrupted = 130,
}

/// Why a command failed.
#[derive(Debug)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// The problem, its cause and the fix. Never contains a secret.
    pub message: String,
    /// The response body, if a server rejected an API request.
    pub rejection: Option<Box<Value>>,
}

impl Failure {
    /// Creates a failure.
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into(), rejection: None }
    }

    /// Appends a line to the message.
    pub fn with_hint(self, hint: &str) -> Self {
        Self { message: format!("{}\n{hint}", self.message), ..self }
    }
}

impl From<InvalidVariables> for Failure {
    fn from(error: InvalidVariables) -> Self {
        Self::new(Exit::Config, error.to_string())
    }
}
