//! `authrai cluster replace`: lets a node that lost its disk return under the same ID.

use std::time::Duration;

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    output::{note, print},
    remote::{Client, Request},
};
use clap::Args;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::operator::{Target, connect, texts};

/// How long the node has to start and ask for its place.
const ASKS_WITHIN: Duration = Duration::from_secs(60);
const ELECTION_WITHIN: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// `authrai cluster replace`
#[derive(Debug, Args)]
pub struct Replace {
    /// Node ID
    node: u64,
    /// SHA-256 fingerprint of the node's certificate, as printed by the node [default: the
    /// certificate in founding.members]
    #[arg(long, value_name = "HEX")]
    fingerprint: Option<String>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    confirm: Confirm,
}

/// Runs `authrai cluster replace`.
pub(super) async fn run(replace: Replace) -> Result<(), Failure> {
    let (id, client) = (replace.node, connect(&replace.target)?);
    replace.confirm.ask(&format!(
        "This gives the ID {id} to an empty node. The old data directory can never be used again."
    ))?;
    let waiting = waiting_node(&client, id, replace.fingerprint.as_deref()).await?;
    let [fingerprint, directory, role] = texts(&waiting, ["fingerprint", "directory", "role"]);
    let body = json!({
        "node_id": id, "fingerprint": fingerprint, "directory": directory, "role": role,
        "replace": true,
    });
    client.send(&Request::post("/v1/cluster/nodes", body)).await?;
    print(&format!(
        "Node {id} is replaced. It serves as a {role} once it has caught up; `authrai cluster \
         status` shows its progress.\n"
    ))
}

/// Waits for node `id` to ask with the given certificate, or else with the listed one.
async fn waiting_node(
    client: &Client,
    id: u64,
    fingerprint: Option<&str>,
) -> Result<Value, Failure> {
    let is_meant = |node: &&Value| match fingerprint {
        Some(given) => node["fingerprint"] == given.to_ascii_lowercase(),
        None => node["listed"] == true,
    };
    let (started, mut has_noted) = (Instant::now(), false);
    loop {
        let status = match client.send(&Request::get("/v1/cluster")).await {
            // If the lost node was the leader, the others are holding an election.
            Err(Failure { exit: Exit::TryAgain | Exit::Unavailable, .. })
                if started.elapsed() < ELECTION_WITHIN =>
            {
                sleep(POLL_INTERVAL).await;
                continue;
            }
            status => status?,
        };
        let with_id = |list: &str| {
            Vec::from_iter(
                status[list].as_array().into_iter().flatten().filter(|it| it["id"] == id),
            )
        };
        let (mut waiting, members) = (with_id("waiting"), with_id("members"));
        // The same list has requests for a promotion, which only `cluster admit` may grant.
        waiting.retain(|node| node["replaces"] == true);
        let why = match (waiting.iter().copied().find(is_meant), members.first()) {
            (Some(node), _) => return Ok(node.clone()),
            _ if !waiting.is_empty() => format!(
                "node {id} is waiting with another certificate. Copy the command with \
                 --fingerprint from that node's log"
            ),
            (_, None) => format!("node {id} is not a member. Check `authrai cluster status`"),
            (_, Some(member)) if !member["role"].is_null() => format!(
                "node {id} is still running on its data directory. To replace it, restart it with \
                 an empty one first"
            ),
            _ if started.elapsed() >= ASKS_WITHIN => format!(
                "node {id} has not asked to return. Start it with an empty data directory, and \
                 check its log"
            ),
            _ => {
                if !std::mem::replace(&mut has_noted, true) {
                    note(&format!("Waiting for node {id} to start with an empty data directory."));
                }
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        return Err(Failure::new(Exit::Usage, format!("{why}. No changes were made")));
    }
}
