//! Opens a stopped node's data directory for `backup create` and `audit export`, and reports how
//! recent its data is.

use std::{os::unix::fs::PermissionsExt, path::Path};

use authrai_cli::{Exit, Failure};
use authrai_cluster::{
    Config, SkipEntry,
    backup::{DamageReport, StoppedError, StoppedNode},
};
use authrai_core::rfc3339;
use authrai_node::machine::AuthMachine;
use tempfile::TempDir;

use super::exit::exit_of;
use crate::server::StartError;

/// A stopped node, with working copies of its files.
pub struct Stopped {
    /// The node's state and audit log.
    pub node: StoppedNode<AuthMachine>,
    /// Removed after the node is closed.
    _scratch: TempDir,
}

impl Stopped {
    /// Reads `data_dir` without modifying it, and loads the state into memory. Working copies go in
    /// `folder`, the command's output directory, because the temp directory is often small.
    ///
    /// # Errors
    /// If a node is running in the directory or its data cannot be read.
    pub fn open(data_dir: &Path, folder: &Path, skip: Vec<SkipEntry>) -> Result<Self, Failure> {
        let scratch = tempfile::Builder::new()
            .prefix(".authrai-")
            .permissions(PermissionsExt::from_mode(0o700))
            .tempdir_in(folder)
            .map_err(|error| {
                Failure::new(
                    Exit::CannotCreate,
                    format!("cannot write to {}: {error}", folder.display()),
                )
            })?;

        let config = Config { skip_entries: skip, ..Config::new(data_dir) };
        let node =
            StoppedNode::open(&config, scratch.path(), AuthMachine::default).map_err(failure)?;
        Ok(Self { node, _scratch: scratch })
    }

    /// Returns the time of the last command, in milliseconds since the Unix epoch.
    pub fn last_command_ms(&self) -> u64 {
        self.node.machine().state().clock
    }

    /// Describes how recent the data is, and any corruption found.
    pub fn summary(&self) -> String {
        let DamageReport { corrected_bits, damage, records_without_commands } =
            self.node.findings();
        let index = self.node.index();
        let at = rfc3339::millis(self.last_command_ms());
        let chains = &self.node.machine().state().chains;
        let events: u64 = chains.values().map(|chain| chain.head.seq - chain.pruned.seq).sum();

        let mut text = format!(
            "The node's data goes up to log entry {index}, written at {at}, and has {events} \
             audit events. Writes that reached only other nodes are missing.\n"
        );
        if *corrected_bits > 0 {
            text +=
                &format!("Flipped bits that the store's checksums corrected: {corrected_bits}.\n");
        }
        if let Some(damage) = damage {
            text += &format!("The node's later entries are lost: {damage}.\n");
        }
        if *records_without_commands > 0 {
            text += &format!(
                "The last {records_without_commands} audit events are kept, but their changes are \
                 lost: redo them after a restore.\n"
            );
        }

        text
    }
}

fn failure(error: StoppedError) -> Failure {
    let message = error.to_string();
    let exit = match error {
        StoppedError::Running(_) => Exit::TryAgain,
        StoppedError::NoData(_) | StoppedError::Copy { .. } => Exit::NoInput,
        StoppedError::Data(fatal) => exit_of(&fatal),
        StoppedError::Start(error) => return StartError::from(error).into(),
    };
    Failure::new(exit, message)
}
