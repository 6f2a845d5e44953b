//! Reads a stopped node, checks backups, and creates a new cluster from one, without a running node.
//!
//! The cluster crate reads the files; this module interprets their state. This module must not know
//! the command line.

use std::{cell::Cell, io::Read, path::Path};

use authrai_cluster::{
    ClusterId, SkipEntry,
    backup::{self, BackupError, Contents, StoppedError},
};
use authrai_core::{
    Actor, Command, State,
    cluster::{BackupOrigin, Restore},
    verify::Views,
};

use super::{SIGNING_KEYS, StartError, permissions, storage};
use crate::{
    config::Config,
    machine::AuthMachine,
    requests::new_operator_key,
    secrets::{KeyFile, KeyKind, Secret},
    sys::{clock, mint},
    webhooks::SigningSecret,
};

/// The contents of a backup.
#[derive(Debug)]
pub struct Inventory {
    /// Origin, size and checksum.
    pub contents: Contents,
    pub state: State,
}

/// A cluster that was created from a backup.
pub struct Restored<'a> {
    /// The contents of the backup.
    pub inventory: Inventory,
    /// The id of the new cluster.
    pub cluster: ClusterId,
    /// The only operator key of the new cluster.
    pub operator_key: &'a Secret,
}

/// Why a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The key file or the configuration is wrong.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The backup is damaged, or the data directory is not empty.
    #[error(transparent)]
    Restore(#[from] backup::RestoreError),
}

/// The state and the audit log of a stopped node.
pub type StoppedNode = backup::StoppedNode<AuthMachine>;

/// Reads the data directory of a stopped node without changing it. `scratch` is an empty directory
/// for working copies. Loads the state into memory.
///
/// # Errors
///
/// If a node runs there, or the data cannot be read.
pub fn read_stopped(
    data_dir: &Path,
    scratch: &Path,
    skip_entries: Vec<SkipEntry>,
) -> Result<StoppedNode, StoppedError> {
    let config = authrai_cluster::Config { skip_entries, ..authrai_cluster::Config::new(data_dir) };
    StoppedNode::open(&config, scratch, || AuthMachine::new(Views::default()))
}

/// Checks a whole backup: every frame, the hash of every record, and that state and journal match.
/// Loads the state into memory.
///
/// # Errors
///
/// Returns the first problem.
pub fn inspect(from: impl Read) -> Result<Inventory, BackupError> {
    let mut machine = AuthMachine::default();
    let contents = backup::check(from, &mut machine)?;
    Ok(Inventory { contents, state: machine.state().clone() })
}

/// Creates a cluster from a backup in the configured data directory. Needs the key file of the old
/// cluster. `show` prints the new operator key, which is not stored. If `show` fails, no cluster is
/// created.
///
/// # Errors
///
/// Returns a [`RestoreError`] if no cluster was created.
pub fn restore(
    config: &Config,
    from: impl Read,
    show: impl FnOnce(&Restored) -> Result<(), String>,
) -> Result<(), RestoreError> {
    let key_file = KeyFile::load(&config.secrets.key_file).map_err(StartError::from)?;
    permissions::restrict(&config.data_dir)?;
    if config.data_dir.join(SIGNING_KEYS).exists() {
        let dir = config.data_dir.clone();
        return Err(backup::RestoreError::NotEmpty { dir }.into());
    }
    let operator_key = Secret::mint(KeyKind::Operator);
    let inventory = Cell::new(None);
    let machine = AuthMachine::new(Views::default());
    let first = |machine: &AuthMachine, contents: &Contents, cluster| {
        let state = machine.state();
        check_key_file(config, &key_file, state)?;
        inventory.set(Some(Inventory { contents: contents.clone(), state: state.clone() }));
        let command = command(contents, cluster, &operator_key);
        match state.decide(clock::now_ms().max(state.clock), &command) {
            Ok(_) => Ok(vec![command]),
            Err(refusal) => Err(format!("the state of the backup cannot be restored: {refusal:?}")),
        }
    };
    backup::restore(&storage(config)?, machine, from, first, |restored| {
        let inventory = inventory.take().ok_or("the state of the backup was not read")?;
        show(&Restored { inventory, cluster: restored.cluster, operator_key: &operator_key })
    })?;
    Ok(())
}

fn command(contents: &Contents, cluster: ClusterId, operator_key: &Secret) -> Command {
    let Contents { origin, sha256, .. } = contents;
    let restore = Restore {
        cluster,
        backup: BackupOrigin {
            cluster: origin.cluster,
            index: origin.index,
            at: origin.at_ms,
            sha256: *sha256,
        },
        operator_key: new_operator_key("first operator after the restore".into(), operator_key),
    };
    Command {
        actor: Actor::Setup(()),
        request_id: format!("restore-{:032x}", mint::ulid()),
        action: restore.into(),
        idempotency: None,
        credential: None,
    }
}

/// Checks that the key file decrypts the webhook secrets. Another key file would decrypt none of
/// them.
fn check_key_file(config: &Config, key_file: &KeyFile, state: &State) -> Result<(), String> {
    for webhook in state.webhooks.values() {
        let opened = SigningSecret::open(key_file, webhook.tenant, webhook.id, &webhook.secret);
        opened.map_err(|why| {
            format!(
                "{} is not the key file of the cluster that the backup was made of: it does not \
                 decrypt the secret of webhook {} ({why}). Restore a copy of that cluster's \
                 secrets.key_file",
                config.secrets.key_file.display(),
                webhook.id
            )
        })?;
    }
    Ok(())
}
