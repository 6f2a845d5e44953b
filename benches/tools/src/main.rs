//! The programs of `scripts/bench`, which builds and runs them. Each prints one line of JSON.

mod ceiling;
mod client;
mod connection;
mod latencies;
mod noop;

use std::process::ExitCode;

use clap::Parser;

/// The allocator of the `authrai` binary, so that these servers differ only in their work.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Debug, Parser)]
enum Command {
    /// Serve a fixed answer to every verification
    Noop(noop::Noop),
    /// Issue signed, durable tokens with the least possible work
    Ceiling(ceiling::Ceiling),
    /// Send requests over many connections, and count the answers by status
    Load(client::Load),
}

#[tokio::main]
async fn main() -> ExitCode {
    let result = match Command::parse() {
        Command::Noop(noop) => noop::run(&noop).await,
        Command::Ceiling(ceiling) => ceiling::run(&ceiling).await,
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
