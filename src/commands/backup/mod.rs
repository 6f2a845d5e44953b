//! `authrai backup`: backs up a cluster to a single file, and restores it as a new cluster.

mod create;
mod directory;
mod lift;
mod offline;

use std::path::PathBuf;

use authrai_cli::Failure;
use clap::Subcommand;

use super::{NodeFlags, block_on, cluster::operator::Target};

/// `authrai backup`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Back up a running cluster or a stopped node to a file
    #[command(after_help = "\
Uses the operator key from AUTHRAI_OPERATOR_KEY or `authrai login`. Any node can produce the \
backup, and the cluster keeps accepting writes. The file contains every write acknowledged before \
the command started. It does not contain the key file: keep a separate copy of secrets.key_file.

For scheduled backups, use a key from `authrai cluster create-operator-key NAME --role backup`, \
which can do nothing else. With --keep, the new backup is fully verified before older backups of \
the same cluster are deleted, which needs as much memory as a node needs for the state.

With --data-dir, backs up everything on one stopped node without modifying the directory. Use this \
to recover a cluster that has permanently lost its quorum: see docs/runbooks/lost-quorum.md.")]
    Create(create::Create),
    /// Verify a backup offline and list its contents
    #[command(after_help = "\
Recomputes every checksum and the audit log's hashes, trees and chain heads, and reports the first \
corruption it finds. Needs as much memory as a node needs for the state.

Exit codes: 0 intact, 1 not intact, 66 the file cannot be read.")]
    Verify {
        /// The backup file, or a directory from `create --keep` to use its newest backup
        file: PathBuf,
    },
    /// Create a new cluster from a backup, in an empty data directory
    #[command(after_help = "\
Stop the old cluster first, and put its key file at secrets.key_file. The new cluster has a new ID, and \
this node is its only member. Other nodes join as new nodes.

Revocations made after the backup are lost. To be safe, the old cluster's tokens and operator keys \
stop working, and API keys, agents and trust anchors are suspended until you run \
`authrai backup lift`.")]
    Restore {
        /// The backup file, or a directory from `create --keep` to use its newest backup
        file: PathBuf,
        /// Restore without the old key file; its secrets are lost, and the audit log gets a new key
        #[arg(long)]
        key_file_lost: bool,
        #[command(flatten)]
        node: NodeFlags,
    },
    /// List everything a restore suspended, and how it affects each kind of credential
    Suspended(Target),
    /// Lift the suspension of API keys, agents and trust anchors after a restore
    #[command(after_help = "\
Uses the operator key from AUTHRAI_OPERATOR_KEY or `authrai login`. Everything returns to its \
state at the time of the backup, so first redo any later revocations and deletions.")]
    Lift {
        #[command(flatten)]
        selection: lift::Selection,
        #[command(flatten)]
        target: Target,
    },
}

/// Runs `authrai backup`.
///
/// # Errors
/// If the command fails.
pub fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Create(args) => block_on(create::run(args)),
        Command::Verify { file } => offline::verify(&directory::resolve(file)?),
        Command::Restore { file, key_file_lost, node } => {
            offline::restore(&directory::resolve(file)?, key_file_lost, node)
        }
        Command::Suspended(args) => block_on(lift::suspended(args)),
        Command::Lift { selection, target } => block_on(lift::run(selection, target)),
    }
}
