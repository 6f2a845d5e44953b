//! `authrai audit export --data-dir`: exports audit logs from the data directory of a stopped node.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use authrai_core::id::{Environment, OrgId, Tenant};
use clap::{Arg, ArgMatches, value_parser};
use tempfile::NamedTempFile;

use super::{
    Exit, Failure, flag,
    output::{print, unwritable},
    stopped::{Stopped, folder_of},
};
use crate::audit::{AuditError, Export, offline::Format};

/// Returns the flags of `authrai audit export` for a stopped node.
pub fn flags() -> [Arg; 3] {
    let data_dir = "Read the data directory of a stopped node. If FILE ends with neither .json nor \
                    .csv, it is a folder that gets every audit log";
    let organization = "The organisation whose log FILE gets [default: the cluster's own log]";
    [
        flag::with_value("data-dir", "DIR", data_dir).value_parser(value_parser!(PathBuf)),
        flag::with_value("organization-id", "ID", organization)
            .value_parser(|id: &str| id.parse::<OrgId>().map_err(|_| "not an organisation's id"))
            .requires("data-dir"),
        flag::with_value("environment", "NAME", "Its environment [default: live]")
            .value_parser(Environment::ALL.map(Environment::as_str))
            .requires("organization-id"),
    ]
}

/// Exports one audit log of the node in `data_dir` to the file `out`, or all logs into the folder
/// `out`.
///
/// # Errors
/// If a node runs in the directory, its data cannot be read, or a file cannot be written.
pub fn run(data_dir: &Path, out: &Path, flags: &ArgMatches) -> Result<(), Failure> {
    let stopped = Stopped::open(data_dir, folder_of(out), Vec::new())?;
    let org = flags.get_one::<OrgId>("organization-id").copied();
    let is_test = flags.get_one::<String>("environment").is_some_and(|name| name == "test");
    let environment = if is_test { Environment::Test } else { Environment::Live };
    let named = org.map(|org| Tenant { org, environment });
    let has_ending = |format: &Format| out.extension().is_some_and(|end| end == format.as_str());
    let format = Format::ALL.into_iter().find(has_ending);
    let chains = &stopped.node.machine().state().chains;
    if format.is_some() || named.is_some() {
        export(&stopped, named.unwrap_or(Tenant::SYSTEM), format.unwrap_or(Format::Json), out)?;
        let logs = chains.len();
        print(&format!("The node has {logs} audit logs. To export all, name a folder.\n"))?;
    } else {
        fs::create_dir_all(out).map_err(|error| unwritable(out, &error))?;
        for tenant in chains.keys() {
            let file = out.join(format!("{}-{}.json", tenant.org, tenant.environment));
            export(&stopped, *tenant, Format::Json, &file)?;
        }
    }
    print(&format!("\n{}", stopped.reach()))
}

/// Writes `file` completely or not at all.
fn export(stopped: &Stopped, tenant: Tenant, format: Format, file: &Path) -> Result<(), Failure> {
    let Tenant { org, environment } = tenant;
    let head = stopped.node.machine().state().chains.get(&tenant).ok_or_else(|| {
        let message = format!(
            "the node has no {environment} audit log of {org}. To export all logs, name a folder"
        );
        Failure::new(Exit::Negative, message)
    })?;
    let damaged = |error: AuditError| {
        Failure::new(Exit::Data, format!("{error}. Use the data directory of another node"))
    };
    let cannot = |error: io::Error| unwritable(file, &error);
    let journal = Arc::new(stopped.node.journal());
    let mut export = Export::whole(journal, tenant, format).map_err(damaged)?;
    let mut draft = NamedTempFile::new_in(folder_of(file)).map_err(cannot)?;
    while let Some(piece) = export.piece().map_err(damaged)? {
        draft.write_all(&piece).map_err(cannot)?;
    }
    let written: File = draft.persist(file).map_err(|error| cannot(error.error))?;
    written.sync_all().map_err(cannot)?;
    let (events, hash, file) =
        (super::output::counted(head.seq, "event"), hex::encode(head.hash), file.display());
    print(&format!("{events} in {file}. Check them: authrai audit verify {file} --head {hash}\n"))
}
