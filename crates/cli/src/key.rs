//! `authrai key`: generates keys offline.

use std::io::{self, IsTerminal};

use authrai_secrets::{KeyKind, Secret};
use clap::{Subcommand, ValueEnum};

use super::{Failure, output};
use crate::output::print;

/// `authrai key`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Print a new API key for `authrai dev --api-key`; no other node accepts it
    Generate {
        /// The key's environment
        #[arg(long, value_enum, default_value_t = Environment::Live)]
        environment: Environment,
    },
}

/// The environment of a key.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Environment {
    /// `rai_pk_live_…`
    Live,
    /// `rai_pk_test_…`
    Test,
}

/// Runs `authrai key`.
///
/// # Errors
/// If standard output cannot be written.
pub fn run(command: &Command) -> Result<(), Failure> {
    let Command::Generate { environment } = command;
    let kind = match environment {
        Environment::Live => KeyKind::ApiLive,
        Environment::Test => KeyKind::ApiTest,
    };

    if io::stdout().is_terminal() {
        output::note(
            "this key works only with `authrai dev --api-key KEY`. For any other node, use \
             `authrai key create`",
        );
    }
    print(&format!("{}\n", Secret::mint(kind).expose()))
}
