//! `authrai gateway`: adds upstreams, pins their tools, and runs the gateway.

mod add;
mod caveats;
mod config_text;
mod draft;
mod header_flags;
mod pin;
pub mod resource;
mod run;
mod schema_change;
#[cfg(test)]
mod tests;
pub mod tools;
mod update;

use authrai_cli::{Failure, remote::with_connection};
use authrai_sys::fair::half_the_cpus;
use clap::{ArgMatches, Subcommand};

/// `authrai gateway`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Put an MCP server or HTTP API behind the gateway
    #[command(after_help = "\
Writes the upstream into the configuration file, pins its tools in NAME.tools.yaml, and applies \
the resource that they define. Neither file contains a secret, so commit both. After you edit \
them, run `authrai apply -f gateway.yaml`.")]
    Add(Box<add::Add>),
    /// Write the MCP servers' changes to their tools files, without widening access
    #[command(after_help = "\
Shows how each MCP server's instructions and tools differ from its tools file, and rewrites the \
file. Hides each tool that is new or removed, loses its read-only hint, or changes its arguments. \
Needs no AuthRAI key. Afterward, run `authrai apply`, and send the gateway SIGHUP.")]
    Pin(pin::Pin),
    /// Start the gateway
    #[command(after_help = "\
Needs the upstreams' secrets, but no AuthRAI key. SIGHUP reloads the upstreams, and SIGTERM \
stops the gateway once its calls have finished.")]
    Run(run::Run),
}

/// Adds the connection flags to the command that calls the API.
pub fn with_flags(group: clap::Command) -> clap::Command {
    group.mut_subcommand("add", with_connection)
}

/// Returns one worker per two CPUs, unless `TOKIO_WORKER_THREADS` is set. A call is a chain of short
/// steps, and on two CPUs, handing them to a second worker makes it 5–15% slower.
pub fn worker_threads() -> Option<usize> {
    std::env::var_os("TOKIO_WORKER_THREADS").is_none().then(|| half_the_cpus().max(1))
}

/// Runs `authrai gateway`. `matches` are those of the whole command line.
///
/// # Errors
/// If the command fails.
pub async fn run(command: Command, matches: &ArgMatches) -> Result<(), Failure> {
    let flags = std::iter::successors(Some(matches), |it| Some(it.subcommand()?.1)).last();
    let flags = flags.unwrap_or(matches);
    match command {
        Command::Add(add) => add::run(&add, flags).await,
        Command::Pin(pin) => pin::run(&pin).await,
        Command::Run(run) => run::run(run).await,
    }
}
