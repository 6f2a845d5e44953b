//! `authrai cluster`: creates a cluster, adds nodes to it, and administers it.

pub(super) mod operator;
mod operator_key;
mod replace;
pub(super) mod status;

use std::net::{Ipv4Addr, SocketAddr};

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    invocation,
    output::print_once,
    styled::{joined, shown_once},
};
use authrai_cluster::JoinTarget;
use authrai_core::id::OperatorKeyId;
use authrai_node::{config::Config, requests::setup};
use authrai_secrets::Secret;
use clap::Subcommand;

use super::{
    NodeFlags,
    run::{
        logging,
        serve::{self, Serve, has_no_node},
    },
};
use crate::commands::certs::{self, Certs};
use crate::commands::exit;
use crate::server::{BootstrapMode, Server};

/// `authrai cluster`
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create a cluster: its data directory, key file and first operator key
    Init(NodeFlags),
    /// Create a CA, node certificates and the secrets that found a cluster
    Certs(Certs),
    /// Join a cluster as a new node, then serve requests
    #[command(after_help = "\
The node needs its own ID and certificate. It prints the command that an operator must run to \
admit it, and waits. A voter then receives the key file from another member. Once the node has \
joined, you can start it with either this command or `authrai serve`.")]
    Join {
        /// A voter's node ID and peer address; if you give several, they are tried in order
        #[arg(value_name = "ID@HOST:PORT", required = true, value_parser = seed)]
        members: Vec<JoinTarget>,
        #[command(flatten)]
        serve: Serve,
    },
    #[command(flatten)]
    Operator(operator::Command),
    /// Let a node that lost its disk return under the same ID
    #[command(after_help = operator::OPERATOR_KEY)]
    Replace(replace::Replace),
    /// Replace a lost operator key; requires access to a stopped node's data directory
    #[command(after_help = "\
Stop the node first, and restart it afterward. The cluster's other nodes must be running. The command \
prints a new operator key and deletes the lost one; the audit log records both.")]
    ReplaceOperatorKey {
        /// ID of the lost key; optional if the cluster has only one operator key
        #[arg(long, value_name = "ID")]
        lost: Option<OperatorKeyId>,
        #[command(flatten)]
        confirm: Confirm,
        #[command(flatten)]
        node: NodeFlags,
    },
}

fn seed(text: &str) -> Result<JoinTarget, String> {
    parse_join_target(text)
        .ok_or_else(|| "expected ID@HOST:PORT, such as 1@10.0.0.1:7600".to_owned())
}

fn parse_join_target(text: &str) -> Option<JoinTarget> {
    let (node, address) = text.split_once('@')?;
    let (host, port) = address.rsplit_once(':')?;
    if host.is_empty() || port.parse::<u16>().is_err() {
        return None;
    }

    Some(JoinTarget { node: node.parse().ok()?, address: address.to_owned() })
}

/// Runs `authrai cluster`.
///
/// # Errors
/// If the command fails.
pub async fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Init(args) => Box::pin(init(args)).await,
        Command::Certs(args) => certs::run(&args),
        Command::Join { members, serve } => {
            Box::pin(serve::run(serve, BootstrapMode::Joining(members))).await
        }
        Command::Operator(command) => operator::run(command).await,
        Command::Replace(args) => replace::run(args).await,
        Command::ReplaceOperatorKey { lost, confirm, node } => {
            Box::pin(operator_key::run(lost, confirm, node)).await
        }
    }
}

async fn init(node: NodeFlags) -> Result<(), Failure> {
    let mut config = node.config()?;
    let _log = logging::start(&config)?;
    if !has_no_node(&config.data_dir) && !config.secrets.key_file.exists() {
        return Err(Failure::new(
            Exit::Config,
            format!(
                "the data directory {} holds a node, but its key file {} is missing. Restore the key \
                 file, or choose an empty data directory",
                config.data_dir.display(),
                config.secrets.key_file.display(),
            ),
        ));
    }

    // Suggest the local URL, because the public one works only once DNS and the proxy are set up.
    let url = config.local_url(config.listen);
    // This command serves no clients, so bind any free port. The configured ones may be in use.
    config.listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    config.metrics.listen = None;

    let server = Server::start(&config, BootstrapMode::Allowed).await?;
    let app = server.app();
    let operator_key = async {
        // A cluster with other voters is already initialized, even if this node's state lags
        // behind.
        if server.has_other_voters() {
            return Ok(None);
        }
        setup::seed_settings(&app.requests, config.seed()).await?;
        setup::first_operator_key(&app.requests, |key| print_once(&next_steps(&config, &url, key)))
            .await
    }
    .await;
    server.stop().await.map_err(exit::stopped)?;

    if operator_key.map_err(exit::setup_failed)?.is_some() {
        return Ok(());
    }
    Err(Failure::new(
        Exit::Config,
        format!(
            "the data directory {} already holds a cluster with an operator key. No changes were \
             made. If you lost that key, run `{}`",
            config.data_dir.display(),
            invocation::with_command(2, "cluster replace-operator-key"),
        ),
    ))
}

fn next_steps(config: &Config, url: &str, key: &Secret) -> String {
    format!(
        "\
A cluster was created in {data_dir}.

  Key file      {key_file}
                Keep a copy outside the data directory.

Start the node:

  {serve}

Log in with the operator key below, and create the first organization and its API key:

  authrai login {url}
  authrai org create Acme
  authrai org create-key Acme --name first --environment live
{key}",
        data_dir = config.data_dir.display(),
        serve = invocation::with_command(2, "serve"),
        key_file = config.secrets.key_file.display(),
        key = joined(&shown_once("operator key", key.expose())),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_parsed_as_id_and_address() {
        for (text, node, address) in
            [("1@10.0.0.1:7600", 1, "10.0.0.1:7600"), ("12@[::1]:1", 12, "[::1]:1")]
        {
            assert_eq!(seed(text), Ok(JoinTarget { node, address: address.into() }));
        }
        for text in ["", "1", "10.0.0.1:7600", "1@host", "1@:7600", "x@h:1", "1@h:99999"] {
            assert!(seed(text).is_err(), "{text}");
        }
    }
}
