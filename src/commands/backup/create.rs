//! `authrai backup create`: atomically writes a backup of a running or stopped node to a file.

use std::fs::File;
use std::io::{self, Seek};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use authrai_cli::{
    Exit, Failure,
    output::{buffered, folder_of, new_file, print, unwritable},
    progress,
    remote::{Client, Request},
};
use authrai_cluster::backup::{self, Contents};
use authrai_core::rfc3339;
use authrai_net::outbound::fault;
use authrai_node::machine::AuthMachine;
use authrai_sys::clock;
use clap::Args;

use super::{
    directory,
    offline::{shown_gaps, shown_size},
};
use crate::commands::{
    cluster::operator::{Target, connect},
    run::serve::SkipEntries,
    stopped::Stopped,
};

/// `authrai backup create`
#[derive(Debug, Args)]
#[command(mut_arg("entries", |skip| skip.requires("data_dir")))]
pub struct Create {
    /// File to write, or with --keep, an existing directory
    #[arg(value_parser = new_file())]
    file: PathBuf,
    /// Overwrite the file if it exists
    #[arg(long)]
    force: bool,
    /// Write a timestamped file in the directory, and keep only the newest COUNT backups there
    #[arg(long, value_name = "COUNT", conflicts_with = "force")]
    keep: Option<NonZeroUsize>,
    #[command(flatten)]
    target: Target,
    /// Read a stopped node's data directory instead; needs no quorum or operator key
    #[arg(long, value_name = "DIR", conflicts_with_all = ["url", "context", "config"])]
    data_dir: Option<PathBuf>,
    /// Proceed even if corruption in the data directory destroyed later entries
    #[arg(long, requires = "data_dir")]
    allow_damage: bool,
    #[command(flatten)]
    skip: SkipEntries,
}

/// Writes the backup to a temporary file, verifies it, and renames it into place.
///
/// # Errors
/// If the backup is incomplete or the file cannot be written.
pub async fn run(create: Create) -> Result<(), Failure> {
    let Create { file: path, force, keep, target, data_dir, allow_damage, skip } = create;
    let folder = if keep.is_some() {
        directory::remove_abandoned_drafts(&path)?;
        path.as_path()
    } else if !force && path.exists() {
        return Err(exists_already(&path));
    } else {
        folder_of(&path)
    };

    let write_failed = |error: io::Error| cannot_write(&path, &error);
    let mut draft = directory::new_draft(folder).map_err(write_failed)?;
    let mut summary = String::new();
    if let Some(data_dir) = data_dir {
        let stopped = Stopped::open(&data_dir, folder, skip.entries)?;
        write_stopped(&stopped, allow_damage, draft.as_file_mut(), &path)?;
        summary = stopped.summary() + "\n";
    } else {
        download_backup(&connect(&target)?, draft.as_file_mut(), &path).await?;
    }

    draft.as_file().sync_all().map_err(write_failed)?;
    let contents = verify_draft(draft.as_file_mut(), &path)?;
    let file = if keep.is_some() {
        verify_restorable(draft.as_file_mut(), &path)?;
        folder.join(directory::file_name(clock::now_ms(), &contents.origin.cluster_hex()))
    } else {
        path.clone()
    };

    let persisted = if force { draft.persist(&file) } else { draft.persist_noclobber(&file) };
    persisted.map_err(|error| match error.error.kind() {
        io::ErrorKind::AlreadyExists => exists_already(&file),
        _ => write_failed(error.error),
    })?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(write_failed)?;
    print(&report(&file, &contents, &summary))?;

    if let Some(keep) = keep {
        directory::prune(&file, &contents, keep)?;
    }
    Ok(())
}

/// Backs up a stopped node. Corrupt data requires `--allow-damage`, because another node may have
/// more recent data.
fn write_stopped(
    stopped: &Stopped,
    allow_damage: bool,
    out: &mut File,
    file: &Path,
) -> Result<(), Failure> {
    if stopped.node.findings().damage.is_some() && !allow_damage {
        let message = format!(
            "{}Nothing was written. Use another node's data directory. If none has more recent \
             data, add --allow-damage",
            stopped.summary()
        );
        return Err(Failure::new(Exit::Data, message));
    }

    let program = format!("authrai {}", env!("CARGO_PKG_VERSION"));
    stopped.node.back_up(out, program, stopped.last_command_ms()).map_err(|error| {
        // Only errors on the output file carry an OS error code.
        if error.raw_os_error().is_some() {
            return cannot_write(file, &error);
        }
        let remedy = "Nothing was written. Use another node's data directory";
        Failure::new(Exit::Data, format!("cannot read the node's audit log: {error}. {remedy}"))
    })
}

/// Downloads the backup, showing progress on a terminal.
async fn download_backup(node: &Client, out: &mut File, file: &Path) -> Result<(), Failure> {
    let response =
        node.open(&Request::get("/v1/cluster/backup")).await.map_err(with_quorum_hint)?;
    progress::download(
        response,
        out,
        |error| interrupted(&error),
        |error| cannot_write(file, &error),
    )
    .await
}

fn with_quorum_hint(mut failure: Failure) -> Failure {
    if failure.exit == Exit::Unavailable {
        failure.message += "\nIf the cluster has lost its quorum for good, stop a node and back up \
                            its directory with --data-dir: see docs/runbooks/lost-quorum.md";
    }
    failure
}

fn interrupted(error: &reqwest::Error) -> Failure {
    let cause = fault::cause(fault::of(error));
    let message = format!("the backup was interrupted: {cause}. Nothing was written; try again");
    Failure::new(Exit::Unavailable, message)
}

/// Reads the backup back and verifies its frames. A connection can close early without an error,
/// which would leave the file truncated.
fn verify_draft(draft: &mut File, file: &Path) -> Result<Contents, Failure> {
    draft.rewind().map_err(|error| cannot_write(file, &error))?;
    backup::check_frames(buffered(draft)).map_err(|error| {
        Failure::new(
            Exit::Data,
            format!("the downloaded backup is incomplete: {error}. Nothing was written; try again"),
        )
    })
}

/// Runs the checks of `authrai backup verify`, so that a bad backup never displaces a good one.
fn verify_restorable(draft: &mut File, file: &Path) -> Result<(), Failure> {
    draft.rewind().map_err(|error| cannot_write(file, &error))?;
    backup::check(buffered(draft), &mut AuthMachine::default()).map(drop).map_err(|error| {
        let remedy = "It was discarded, and older backups were kept. Try another node";
        Failure::new(Exit::Data, format!("the new backup cannot be restored: {error}. {remedy}"))
    })
}

fn report(file: &Path, contents: &Contents, summary: &str) -> String {
    let Contents { origin, size, sha256, .. } = contents;
    format!(
        "\
{file}: a backup of cluster {cluster}

  log index  {index}
  up to      {at}
  bytes      {bytes}
  sha256     {sha256}

{summary}{gaps}Its secrets are encrypted with the cluster's key file (secrets.key_file), which is not in the backup: \
keep a separate copy of the key file. To verify the backup and list its contents:

  authrai backup verify {file}
",
        file = file.display(),
        cluster = origin.cluster_hex(),
        index = origin.index,
        at = rfc3339::seconds(origin.at_ms / 1000),
        bytes = shown_size(*size),
        gaps = shown_gaps(contents),
        sha256 = hex::encode(sha256),
    )
}

fn exists_already(file: &Path) -> Failure {
    Failure::new(
        Exit::CannotCreate,
        format!("{} already exists; choose another name, or add --force", file.display()),
    )
}

fn cannot_write(file: &Path, error: &io::Error) -> Failure {
    let is_full = error.kind() == io::ErrorKind::StorageFull;
    Failure { exit: if is_full { Exit::Io } else { Exit::CannotCreate }, ..unwritable(file, error) }
}
