//! How a command ends: with one sentence on standard error and an exit code. The codes follow
//! `sysexits.h` where it defines one; docs/command-line.md lists them.
//!
//! A supervisor decides by the code whether to start a node again (`deploy/authrai.service`). So
//! [`Exit::Usage`], [`Exit::Data`] and [`Exit::Config`] are only for failures that need a person.

use authrai_cluster::Fatal;

use crate::actors::{CommandError, KeyStoreError};
use crate::config::ConfigError;
use crate::secrets::KeyFileError;
use crate::server::StartError;
use crate::sys::variables::InvalidVariables;

/// Exit codes other than 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// A check failed: a node is not ready, or a file is not intact.
    Negative = 1,
    /// The command line is wrong.
    Usage = 64,
    /// Stored or given data is damaged, or has an unsupported version.
    Data = 65,
    /// A given file cannot be read.
    NoInput = 66,
    /// A required service does not answer, or an address to listen on is not available.
    Unavailable = 69,
    /// An internal error of AuthRAI.
    Internal = 70,
    /// A file or directory cannot be created or written.
    CannotCreate = 73,
    /// The disk failed or is full.
    Io = 74,
    /// A later attempt can succeed: another process uses the data directory, or the next start
    /// repairs the node.
    TryAgain = 75,
    /// The configuration is wrong, or the node has not been set up.
    Config = 78,
    /// Stopped by a signal before requests were finished or the node had joined.
    Interrupted = 130,
}

/// Why a command failed.
#[derive(Debug)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// The problem, its cause and the remedy. Contains no secret.
    pub message: String,
}

impl Failure {
    /// Creates a failure with its message.
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into() }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::new(Exit::Config, error.to_string())
    }
}

impl From<InvalidVariables> for Failure {
    fn from(error: InvalidVariables) -> Self {
        Self::new(Exit::Config, error.to_string())
    }
}

impl From<StartError> for Failure {
    fn from(error: StartError) -> Self {
        use authrai_cluster::StartError as Store;
        let exit = match &error {
            StartError::Listen { .. } | StartError::Handover(_) => Exit::Unavailable,
            StartError::DataDir { .. } | StartError::KeyFile(KeyFileError::Unwritable(..)) => {
                Exit::CannotCreate
            }
            StartError::Config(_)
            | StartError::KeyFile(_)
            | StartError::CaFile(_)
            | StartError::Variables(_)
            | StartError::Lease(_) => Exit::Config,
            StartError::KeyStore(KeyStoreError::Io { .. }) => Exit::Io,
            StartError::KeyStore(KeyStoreError::Sealed { .. }) => Exit::Data,
            StartError::Actors(_) => Exit::Internal,
            StartError::Store(store) => match store {
                Store::Locked { .. } | Store::RebuildsAtNextStart(_) => Exit::TryAgain,
                Store::Unwritable { .. } => Exit::CannotCreate,
                Store::DiskFull { .. } => Exit::Io,
                Store::Listen { .. } | Store::NotAdmitted { .. } => Exit::Unavailable,
                Store::NotInitialised { .. }
                | Store::RestoreUnfinished { .. }
                | Store::Certificate { .. }
                | Store::ForeignNode { .. }
                | Store::ForeignCluster { .. } => Exit::Config,
                Store::Version { .. } | Store::Damaged { .. } => Exit::Data,
                Store::Fatal(fatal) => return fatal.clone().into(),
            },
        };
        Self::new(exit, error.to_string())
    }
}

impl From<Fatal> for Failure {
    fn from(fatal: Fatal) -> Self {
        let message = match &fatal {
            Fatal::Disk { full: true, doing, .. } => format!(
                "the disk is full (found while {doing}). Free some space and start the node again: \
                 no acknowledged write is lost"
            ),
            Fatal::Disk { .. } | Fatal::Damaged { lasting: false, .. } => format!(
                "{fatal}. Check the disk, then start the node again: no acknowledged write is lost"
            ),
            Fatal::Damaged { .. } => {
                format!(
                    "{fatal}. Check the disk. Then replace this node with a new one, or, if it is the \
                     only node, restore a backup: `authrai backup restore`"
                )
            }
            _ => format!("the node had to stop: {fatal}"),
        };
        Self::new(exit_of(&fatal), message)
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        Self::new(Exit::Internal, format!("cannot set the node up: {error}. Start the node again"))
    }
}

/// Returns the exit code of a fatal error.
pub fn exit_of(fatal: &Fatal) -> Exit {
    match fatal {
        Fatal::Disk { .. } | Fatal::Damaged { lasting: false, .. } => Exit::Io,
        // Each start of this program would stop at the same place.
        Fatal::Damaged { lasting: true, .. }
        | Fatal::Version { .. }
        | Fatal::VersionUnknown { .. }
        | Fatal::Unrestorable { .. }
        | Fatal::Undecodable { .. }
        | Fatal::MachinePanicked { .. }
        | Fatal::RecordOverLimits { .. } => Exit::Data,
        Fatal::SkipRefused { .. } => Exit::Config,
        Fatal::JournalRewritten { .. }
        | Fatal::JournalGap { .. }
        | Fatal::RecordTooLarge { .. }
        | Fatal::Consensus { .. }
        | Fatal::Closed => Exit::Internal,
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use authrai_cluster::{DamagedPart, SkipEntry, StartError as Store, Unappliable};

    use super::*;

    /// Returns whether the systemd unit starts a node again that has ended with `exit`.
    fn is_restarted(exit: Exit) -> bool {
        let unit = include_str!("../../deploy/authrai.service");
        assert!(unit.contains("\nRestart=on-failure\n"));
        let mut lines = unit.lines();
        let prevented = lines.find_map(|line| line.strip_prefix("RestartPreventExitStatus="));
        !prevented.expect("the setting").split(' ').any(|code| code == (exit as u8).to_string())
    }

    #[test]
    fn the_systemd_unit_restarts_every_node_whose_message_says_to_start_it_again() {
        let dir = PathBuf::from("/data");
        let disk = |full| Fatal::Disk { doing: "syncing".into(), detail: "EIO".into(), full };
        let (what, place, detail) = (DamagedPart::Log, "row 7".to_owned(), "sum".to_owned());
        let damaged = |lasting| Fatal::Damaged {
            what,
            place: place.clone(),
            detail: detail.clone(),
            lasting,
        };
        let cases = [
            (Store::Locked { dir: dir.clone() }, Exit::TryAgain),
            (Store::RebuildsAtNextStart(damaged(true)), Exit::TryAgain),
            (Store::DiskFull { dir: dir.clone() }, Exit::Io),
            (Store::Fatal(disk(false)), Exit::Io),
            (Store::Fatal(disk(true)), Exit::Io),
            (Store::Fatal(damaged(false)), Exit::Io),
            (Store::Fatal(damaged(true)), Exit::Data),
            (Store::Fatal(Fatal::VersionUnknown { version: 9, newest: 8 }), Exit::Data),
            (Store::Unwritable { path: dir.clone(), detail: "no".into() }, Exit::CannotCreate),
            (Store::NotInitialised { dir: dir.clone() }, Exit::Config),
            (Store::Certificate { path: dir.clone(), detail: "no".into() }, Exit::Config),
            (Store::NotAdmitted { detail: "no".into() }, Exit::Unavailable),
            (Store::ForeignNode { dir, stored: 1, configured: 2 }, Exit::Config),
            (Store::Damaged { what, place, detail }, Exit::Data),
        ];
        for (error, expected) in cases {
            let Failure { exit, message } = StartError::Store(error).into();
            assert_eq!(exit, expected, "{message}");
            assert!(!message.contains("node again") || is_restarted(exit), "{message}");
        }
        assert!(!is_restarted(Exit::Data) && !is_restarted(Exit::Config));
    }

    #[test]
    fn a_node_that_cannot_go_on_says_what_to_do() {
        let full =
            Fatal::Disk { doing: "appending".into(), detail: "Os { 28 }".into(), full: true };
        let failure = Failure::from(full);
        assert_eq!(failure.exit, Exit::Io);
        assert!(failure.message.contains("Free some space"), "{}", failure.message);
        assert!(!failure.message.contains("Os {"), "{}", failure.message);
        let entry = SkipEntry { index: 9, sha256: [7; 32] };
        let command = Unappliable { entry, command: Some("CreatePolicy".into()) };
        let failure = Failure::from(Fatal::MachinePanicked { command });
        assert_eq!(failure.exit, Exit::Data);
        for said in ["log index 9", "CreatePolicy", "--skip-entry 9:0707", "docs/recovery.md"] {
            assert!(failure.message.contains(said), "{said}: {}", failure.message);
        }
    }
}
