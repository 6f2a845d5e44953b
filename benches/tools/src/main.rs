//! Benchmark tools, built and run by `scripts/bench`. Each prints one line of JSON.

mod ceiling;
mod client;
mod connection;
mod latencies;
mod noop;

use std::{io, process::ExitCode};

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

/// The same allocator as the `authrai` binary, for a fair comparison.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Debug, Parser)]
enum Command {
    /// Serve a fixed response to every verification request
    Noop(noop::Noop),
    /// Issue signed, durable tokens with the least possible work
    Ceiling(ceiling::Ceiling),
    /// Send requests over many connections, and count the responses by status
    Load(client::Load),
}

#[tokio::main]
async fn main() -> ExitCode {
    let result = match Command::parse() {
        Command::Noop(noop) => until_terminated(noop::run(&noop)).await,
        Command::Ceiling(ceiling) => until_terminated(ceiling::run(&ceiling)).await,
        Command::Load(load) => client::run(load).await,
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("authrai-bench: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a server until SIGTERM. An instrumented binary writes its profile only on a normal exit.
async fn until_terminated(server: impl Future<Output = io::Result<()>>) -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        result = server => result,
        _ = terminate.recv() => Ok(()),
    }
}
