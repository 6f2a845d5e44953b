//! `authrai audit`: checks an exported audit log. Needs no node.

use std::io;
use std::path::{Path, PathBuf};

use authrai_core::Hash;
use clap::{Subcommand, ValueEnum};

use super::{
    Exit, Failure,
    output::{buffered, open, unreadable},
    print,
};
use crate::audit::offline::{self, BadRow, Defect, Intact};

/// `authrai audit`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Check that an exported audit log is complete and unchanged
    #[command(after_help = "\
FILE is an answer of GET /v1/audit/export without filters. The command recomputes every hash and names the \
first row that was changed, removed, moved or repeated. Rows that are missing at the end can only be \
detected with --head.

Exit codes: 0 intact, 1 not intact, 66 the file cannot be read.

Examples:
  authrai audit verify audit.json
  authrai audit verify audit.csv --head \"$HEAD\"     where HEAD is head_hash of GET /v1/audit/verify")]
    Verify {
        /// The export, CSV or JSON; - reads standard input
        file: PathBuf,
        /// A hash that the log is known to have reached: the file must contain it
        #[arg(long, value_name = "HASH", value_parser = head)]
        head: Option<Hash>,
        /// Format of the file [default: detected]
        #[arg(long, value_enum)]
        format: Option<Format>,
    },
}

/// The format of an export.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Format {
    /// One event in each line
    Csv,
    /// One array with all events
    Json,
}

impl From<Format> for offline::Format {
    fn from(format: Format) -> Self {
        match format {
            Format::Csv => Self::Csv,
            Format::Json => Self::Json,
        }
    }
}

fn head(text: &str) -> Result<Hash, String> {
    offline::hash_from_hex(text).ok_or_else(|| {
        "not a hash: 64 lowercase hexadecimal digits, such as head_hash of GET /v1/audit/verify"
            .into()
    })
}

/// Runs `authrai audit`.
///
/// # Errors
/// If the file cannot be read or is not intact.
pub fn run(command: Command) -> Result<(), Failure> {
    let Command::Verify { file, head, format } = command;
    let format = format.map(Into::into);
    let (name, checked) = if file == Path::new("-") {
        ("standard input".to_owned(), offline::check(buffered(io::stdin()), format, head))
    } else {
        (file.display().to_string(), offline::check(open(&file)?, format, head))
    };
    match checked {
        Ok(intact) => print(&report(&name, &intact)),
        Err(offline::Failure::Unreadable(error)) => Err(unreadable(&name, &error)),
        Err(offline::Failure::Bad(BadRow { defect: Defect::NotAnExport(why), .. })) => {
            let why = crate::untrusted::line(&why);
            let message = format!(
                "{name} is not an exported audit log: {why}.\nGET /v1/audit/export returns one"
            );
            Err(Failure::new(Exit::Negative, message))
        }
        Err(offline::Failure::Bad(bad)) => Err(Failure::new(
            Exit::Negative,
            format!(
                "{name}: {}.\nThe rows before it are intact. Export the log again and check the new \
                 file. GET /v1/audit/verify checks the log of the node itself.",
                crate::untrusted::line(&bad.to_string())
            ),
        )),
    }
}

fn report(name: &str, intact: &Intact) -> String {
    let Intact { length, head, confirmed } = *intact;
    let next = match confirmed {
        None => {
            "Rows that are missing at the end cannot be detected this way. Compare the head with \
                 head_hash of GET /v1/audit/verify, or run this command again with --head HASH."
                .to_owned()
        }
        Some(confirmed) if confirmed == length => {
            "The log ends at the given head: no row is missing. Keep the head: later exports must \
             contain it."
                .to_owned()
        }
        Some(confirmed) => format!(
            "The given head is row {confirmed}, and the later rows continue from it. Keep the new head: \
             later exports must contain it."
        ),
    };
    format!("{name}: intact\nevents: {length}\nhead: {}\n\n{next}\n", hex::encode(head))
}
