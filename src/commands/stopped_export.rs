//! `authrai audit export --data-dir`: exports audit logs from a stopped node's data directory.

use std::{
    fmt::Display,
    fs,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
};

use authrai_audit::Format;
use authrai_cli::{
    Exit, Failure, flag,
    output::{counted, folder_of, print, unwritable},
    remote::among,
};
use authrai_core::{
    audit::ChainState,
    id::{Environment, Tenant},
};
use authrai_node::audit::{Export, Gap, Records};
use clap::{ArgMatches, Command, value_parser};
use serde_json::json;
use tempfile::NamedTempFile;

use super::stopped::Stopped;

/// Adds `--data-dir` to the `export` command of the `audit` group.
pub fn with_flag(group: Command) -> Command {
    let help = "Read a stopped node's data directory. Exports the cluster's own log, or the log \
                of --organization-id. If FILE has no format extension, it is a folder that \
                receives every audit log";
    let flag = flag::with_value("data-dir", "DIR", help).value_parser(value_parser!(PathBuf));
    group.mut_subcommand("export", |export| export.arg(flag))
}

/// Exports one audit log of the node in `data_dir` to the file `out`, or all logs into the folder
/// `out`.
///
/// # Errors
/// If a node is running in the directory, its data cannot be read, or a file cannot be written.
pub fn run(
    data_dir: &Path,
    out: &Path,
    format: Option<Format>,
    flags: &ArgMatches,
) -> Result<(), Failure> {
    let format = format.or(Format::of_file(out)).unwrap_or(Format::Json);
    let stopped = Stopped::open(data_dir, folder_of(out), Vec::new())?;
    let selected = flag::tenant(flags).map(|selected| tenant(&stopped, selected)).transpose()?;

    let chains = &stopped.node.machine().state().chains;
    if Format::of_file(out).is_some() || selected.is_some() {
        export(&stopped, selected.unwrap_or(Tenant::SYSTEM), format, out)?;
        let logs = chains.len();
        print(&format!("The node has {logs} audit logs. To export all, name a folder.\n"))?;
    } else {
        fs::create_dir_all(out).map_err(|error| unwritable(out, &error))?;
        for tenant in chains.keys() {
            let file =
                out.join(format!("{}-{}.{}", tenant.org, tenant.environment, format.as_str()));
            export(&stopped, *tenant, format, &file)?;
        }
    }

    print(&format!("\n{}", stopped.summary()))
}

/// Resolves an organization's name or ID to a tenant.
fn tenant(stopped: &Stopped, (name, environment): (&str, Environment)) -> Result<Tenant, Failure> {
    let state = stopped.node.machine().state();
    let organizations: Vec<_> = state
        .organizations
        .values()
        .map(|org| json!({"id": org.id.to_string(), "name": org.name}))
        .collect();

    let org = among("organization", &organizations, name)?.parse().map_err(|_| {
        Failure::new(Exit::Usage, "--organization-id must be an organization's name or ID")
    })?;
    Ok(Tenant { org, environment })
}

/// Writes a log to `file`. A log with gaps gets one numbered file per intact part instead.
fn export(stopped: &Stopped, tenant: Tenant, format: Format, file: &Path) -> Result<(), Failure> {
    let Tenant { org, environment } = tenant;
    let state = stopped.node.machine().state();
    let chain = state.chains.get(&tenant).ok_or_else(|| {
        let message = format!(
            "the node has no {environment} audit log of {org}. To export all logs, name a folder"
        );
        Failure::new(Exit::Negative, message)
    })?;

    let journal = Arc::new(stopped.node.journal());
    let mut gaps = Records::gaps(journal.as_ref(), &tenant.chain_key());
    gaps.retain(|gap| gap.last > chain.pruned.seq && gap.first <= chain.head.seq);
    if gaps.is_empty() {
        write(Export::whole(journal, state, tenant, format).map_err(damaged)?, file)?;
        return print(&report(file, format, chain));
    }

    for gap in &gaps {
        print(&format!("The audit log has a gap: {gap}.\n"))?;
    }
    for seqs in Gap::around(&gaps, chain.first_seq()..=chain.head.seq) {
        let (first, last) = seqs.into_inner();
        let part = file.with_extension(format!("from-{first}.{}", format.as_str()));
        let export = Export::until_gap(journal.clone(), state, tenant, first, format);
        write(export.map_err(damaged)?, &part)?;
        print(&format!("Events {first} to {last} are in {}.\n", part.display()))?;
    }
    Ok(())
}

fn damaged(error: impl Display) -> Failure {
    Failure::new(Exit::Data, format!("{error}. Use another node's data directory"))
}

/// Writes `file` atomically.
fn write(mut export: Export, file: &Path) -> Result<(), Failure> {
    let mut draft =
        NamedTempFile::new_in(folder_of(file)).map_err(|error| unwritable(file, &error))?;
    while let Some(piece) = export.piece().map_err(damaged)? {
        draft.write_all(&piece).map_err(|error| unwritable(file, &error))?;
    }

    let written = draft.persist(file).map_err(|error| unwritable(file, &error.error))?;
    written.sync_all().map_err(|error| unwritable(file, &error))
}

/// Describes what `file` contains and how to verify it.
fn report(file: &Path, format: Format, ChainState { head, pruned, .. }: &ChainState) -> String {
    let events = counted(head.seq - pruned.seq, "event");
    let file = file.display();

    let (earlier, after) = match pruned.seq {
        0 => Default::default(),
        seq => (format!(", after the {seq} that were pruned"), format!(" --after-seq {seq}")),
    };
    let check = if format.is_verifiable() {
        let hash = hex::encode(head.hash);
        format!(" To verify: authrai audit verify {file}{after} --head {hash}")
    } else {
        String::new()
    };

    format!("{events} in {file}{earlier}.{check}\n")
}
