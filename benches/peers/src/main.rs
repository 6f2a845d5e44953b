//! Benchmarks etcd for `scripts/bench --peers` and prints one line of JSON.

mod etcd;

use std::{error::Error, process::ExitCode};

use clap::Parser;

#[derive(Parser)]
enum Command {
    /// Write keys to etcd
    Etcd(etcd::Etcd),
}

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> ExitCode {
    let Command::Etcd(etcd) = Command::parse();
    match etcd::run(etcd).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("authrai-peers: {error}");
            ExitCode::FAILURE
        }
    }
}
