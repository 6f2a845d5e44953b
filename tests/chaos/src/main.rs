//! Injects faults into a cluster of real processes under load, and checks the responses. Built and
//! run by `scripts/chaos`.
//!
//! [`load`] contains the clients, and [`history`] records their requests and responses. [`fault`]
//! disrupts the nodes and [`gateways`] ([`process`]) and the nodes' connections ([`network`]),
//! while the archive's [`store`] suffers outages. [`checker`] validates the history, and reads
//! nothing else. [`upgrade`] rehearses the move to another binary before the faults begin.

mod checker;
mod client;
mod cluster;
mod coverage;
mod fault;
mod figures;
mod final_checks;
mod gateways;
mod growth;
mod history;
mod load;
mod network;
mod organizations;
mod process;
mod receiver;
mod report;
mod run;
mod store;
mod upgrade;

use std::{path::PathBuf, process::ExitCode};

use clap::{Parser, Subcommand};

/// Inject faults into a cluster of real processes and check the responses to its clients
#[derive(Debug, Parser)]
#[command(name = "scripts/chaos", args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: Option<run::Options>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Measure the cost of revocations and the duration of outages
    Figures {
        /// Number of nodes
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=7))]
        nodes: u64,
        /// Constant round-trip time between any two nodes, in milliseconds
        #[arg(long, value_name = "MS", default_value_t = 0)]
        round_trip_ms: u64,
        /// The binary under test
        #[arg(long, value_name = "FILE", env = "AUTHRAI_BIN")]
        binary: PathBuf,
    },
    /// Check a recorded history
    Check {
        /// The history.jsonl of a run
        history: PathBuf,
    },
    /// Act as the MCP server behind the gateways
    #[command(hide = true)]
    StdioServer {
        /// The file to which calls are appended
        arrivals: PathBuf,
    },
}

#[tokio::main]
async fn main() -> ExitCode {
    let arguments = Arguments::parse();
    // The HTTP client requires a TLS provider, although no connection uses TLS.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let passed = match arguments.command {
        Some(Command::Check { history }) => run::check(&history),
        Some(Command::Figures { nodes, round_trip_ms, binary }) => {
            run::figures(binary, nodes, round_trip_ms).await
        }
        Some(Command::StdioServer { arrivals }) => {
            gateways::stdio_server::serve(&arrivals).map(|()| true)
        }
        None => run::run(arguments.run.expect("--binary is required without a subcommand")).await,
    };
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("scripts/chaos: {error}");
            ExitCode::from(2)
        }
    }
}
