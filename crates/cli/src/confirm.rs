//! Confirmation of irreversible commands: a prompt on a terminal, and `--yes` everywhere else.

use std::io::{self, IsTerminal, Write};

use authrai_text::untrusted;
use clap::{ArgMatches, Args};

use super::{Exit, Failure};

/// The `--yes` flag. Flatten it into a derived command, or add it with [`Confirm::add_to`].
#[derive(Debug, Clone, Copy, Args)]
pub struct Confirm {
    /// Skip the confirmation prompt; required for irreversible changes outside a terminal
    #[arg(long, short, display_order = 900)]
    pub yes: bool,
}

impl Confirm {
    /// Adds the flag to a command that is built at run time.
    pub fn add_to(command: clap::Command) -> clap::Command {
        command.args(Self::augment_args(clap::Command::new("")).get_arguments())
    }

    /// Reads the flag that [`Confirm::add_to`] added.
    pub fn of(flags: &ArgMatches) -> Self {
        Self { yes: flags.get_flag("yes") }
    }

    /// Returns whether a person would get the question.
    pub fn is_interactive(self) -> bool {
        !self.yes && has_terminal()
    }

    /// Asks the user to confirm, unless `--yes` was given. `effect` describes what the command will
    /// do, in one or more full sentences.
    ///
    /// # Errors
    /// If the user declines, or there is no terminal to ask on.
    pub fn ask(self, effect: &str) -> Result<(), Failure> {
        self.warn(&format!("{effect} This cannot be undone."))
    }

    /// Like [`Confirm::ask`], but shows `warning` without appending "This cannot be undone."
    ///
    /// # Errors
    /// As [`Confirm::ask`].
    pub fn warn(self, warning: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }

        let warning = untrusted::harmless(warning);
        if !has_terminal() {
            let message = format!("{warning}\nNo changes were made. Add --yes to confirm.");
            return Err(Failure::new(Exit::Usage, message));
        }

        let mut reply = String::new();
        let read = write!(io::stderr(), "{warning}\nContinue? [y/N] ")
            .and_then(|()| io::stdin().read_line(&mut reply));
        if read.is_ok() && matches!(reply.trim().to_lowercase().as_str(), "y" | "yes") {
            return Ok(());
        }
        Err(Failure::new(Exit::Negative, "canceled; no changes were made"))
    }
}

/// Returns whether a prompt is possible. With stderr redirected, the command would appear to hang,
/// and a reply that is piped to stdin does not come from a person.
fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}
