//! `authrai cluster replace`: lets a node that lost its disk return under the same ID.

use std::time::Duration;

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    model::{Cluster, ClusterMember, ClusterWaiting},
    output::{note, print},
    remote::{Client, Request},
};
use authrai_text::untrusted::word;
use clap::Args;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::operator::{Target, connect};

/// How long to wait for the node to start and request admission.
const START_TIMEOUT: Duration = Duration::from_secs(60);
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
    let id = replace.node;
    let client = connect(&replace.target)?;
    replace.confirm.ask(&format!(
        "This gives the ID {id} to an empty node. The old data directory can never be used again."
    ))?;

    let ClusterWaiting { fingerprint, directory, role, .. } =
        waiting_node(&client, id, replace.fingerprint.as_deref()).await?;
    let role = word(role.as_str());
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

/// Waits for node `id` to request admission. Its certificate must match `fingerprint`, or be listed
/// in `founding.members` if no fingerprint is given.
async fn waiting_node(
    client: &Client,
    id: u64,
    fingerprint: Option<&str>,
) -> Result<ClusterWaiting, Failure> {
    let started = Instant::now();
    let mut has_noted = false;

    loop {
        let cluster: Cluster = match client.fetch(&Request::get("/v1/cluster")).await {
            // If the lost node was the leader, the others are holding an election.
            Err(Failure { exit: Exit::TryAgain | Exit::Unavailable, .. })
                if started.elapsed() < ELECTION_WITHIN =>
            {
                sleep(POLL_INTERVAL).await;
                continue;
            }
            result => result?,
        };

        if let Some(node) = find_replacement(cluster, id, fingerprint)? {
            return Ok(node);
        }
        if started.elapsed() >= START_TIMEOUT {
            return Err(not_replaced(&format!(
                "node {id} has not asked to return. Start it with an empty data directory, and \
                 check its log"
            )));
        }

        if !has_noted {
            note(&format!("Waiting for node {id} to start with an empty data directory."));
            has_noted = true;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the node that is waiting to replace member `id`, or `None` if it may still appear.
fn find_replacement(
    cluster: Cluster,
    id: u64,
    fingerprint: Option<&str>,
) -> Result<Option<ClusterWaiting>, Failure> {
    // The list also contains learners that are waiting for promotion. Skip them, because only
    // `cluster admit` may promote a node.
    let mut candidates = cluster.waiting;
    candidates.retain(|node| node.id == id && node.replaces);

    if candidates.is_empty() {
        check_member_is_down(&cluster.members, id)?;
        return Ok(None);
    }

    for node in candidates {
        let is_match = match fingerprint {
            Some(fingerprint) => node.fingerprint == fingerprint.to_ascii_lowercase(),
            None => node.listed,
        };
        if is_match {
            return Ok(Some(node));
        }
    }

    Err(not_replaced(&format!(
        "node {id} is waiting with another certificate. Copy the command with --fingerprint from \
         that node's log"
    )))
}

fn check_member_is_down(members: &[ClusterMember], id: u64) -> Result<(), Failure> {
    let Some(member) = members.iter().find(|member| member.id == id) else {
        return Err(not_replaced(&format!(
            "node {id} is not a member. Check `authrai cluster status`"
        )));
    };

    if member.role.is_some() {
        return Err(not_replaced(&format!(
            "node {id} is still running on its data directory. To replace it, restart it with an \
             empty one first"
        )));
    }
    Ok(())
}

fn not_replaced(reason: &str) -> Failure {
    Failure::new(Exit::Usage, format!("{reason}. No changes were made"))
}
