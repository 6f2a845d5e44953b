//! Shell completions and man pages, generated from the command definitions. The shell calls the
//! binary for each completion, so IDs can be completed too: see [`super::remote`].

use std::{fs, path::Path};

use clap_complete::{Shell, env::Shells};

use super::{Exit, Failure};
use crate::output::print;

/// The binary's name on `PATH`.
const NAME: &str = "authrai";

/// Runs `authrai completions SHELL`.
///
/// # Errors
/// If standard output cannot be written.
pub fn completions(shell: Shell) -> Result<(), Failure> {
    let mut script = Vec::new();
    if let Some(completer) = Shells::builtins().completer(&shell.to_string()) {
        // Writing to memory cannot fail.
        let _ = completer.write_registration("COMPLETE", NAME, NAME, NAME, &mut script);
    }
    print(&String::from_utf8_lossy(&script))
}

/// Runs `authrai docs man`.
///
/// # Errors
/// If standard output or a file cannot be written.
pub fn man(command: clap::Command, out: Option<&Path>) -> Result<(), Failure> {
    // A man page links to the page of each subcommand. Omit `help`, which has no page.
    let command = command.disable_help_subcommand(true);
    if let Some(dir) = out {
        let written = fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(command, dir));
        return written.map_err(|error| {
            let message = format!("cannot write manual pages to {}: {error}", dir.display());
            Failure::new(Exit::CannotCreate, message)
        });
    }

    let mut page = Vec::new();
    clap_mangen::Man::new(command).render(&mut page).map_err(|error| {
        Failure::new(Exit::Internal, format!("cannot write the manual page: {error}"))
    })?;
    print(&String::from_utf8_lossy(&page))
}
