//! Creates a new cluster from a backup, without a running node.
//!
//! The cluster crate reads the files; this module interprets their state. This module must not know
//! the command line.

use std::io::Read;

use authrai_cluster::{
    ClusterId,
    backup::{self, Contents},
};
use authrai_core::{
    Actor, Command, State,
    cluster::{BackupOrigin, Restore},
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

/// Creates a cluster from a backup in the configured data directory. Needs the key file of the old
/// cluster. `show` gets the id of the new cluster, and prints its only operator key, which is not
/// stored. If `show` fails, no cluster is created.
///
/// # Errors
///
/// Returns a [`RestoreError`] if no cluster was created.
pub fn restore(
    config: &Config,
    from: impl Read,
    show: impl FnOnce(&Contents, ClusterId, &Secret) -> Result<(), String>,
) -> Result<(), RestoreError> {
    let key_file = KeyFile::load(&config.secrets.key_file).map_err(StartError::from)?;
    permissions::restrict(&config.data_dir)?;
    if config.data_dir.join(SIGNING_KEYS).exists() {
        let dir = config.data_dir.clone();
        return Err(backup::RestoreError::NotEmpty { dir }.into());
    }
    let operator_key = Secret::mint(KeyKind::Operator);
    let first = |machine: &AuthMachine, contents: &Contents, cluster| {
        let state = machine.state();
        check_key_file(config, &key_file, state)?;
        let command = command(contents, cluster, &operator_key);
        match state.decide(clock::now_ms().max(state.clock), &command) {
            Ok(_) => Ok(vec![command]),
            Err(refusal) => Err(format!("the state of the backup cannot be restored: {refusal:?}")),
        }
    };
    backup::restore(&storage(config)?, AuthMachine::default(), from, first, |restored| {
        show(&restored.contents, restored.cluster, &operator_key)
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
