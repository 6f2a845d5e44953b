//! Checks that replicas on different binaries have the same state, without stopping the load.

use std::{collections::HashSet, io, time::Duration};

use futures_util::future::try_join_all;
use serde_json::Value;
use tokio::time::sleep;

use super::{
    session::{Session, ensure, member, until},
    tenant::Tenant,
};
use crate::{cluster::Cluster, process::LEASE_MS};

/// The fields to compare. They are listed because the next release may add others.
const USAGE: &[&str] = &[
    "/usage/agents",
    "/usage/tokens_this_month",
    "/usage/webhooks",
    "/usage/state_bytes",
    "/usage/event_bytes_today",
];
const CAPACITY: &[&str] = &["/capacity/memory_used_bytes", "/capacity/disk_bytes_today"];

/// Compares the nodes' digests, quota usage, audit chains and used capacity.
pub async fn check(cluster: &Cluster, tenant: &Tenant) -> io::Result<()> {
    check_digests(cluster).await?;

    let api = cluster.world.api();
    for key in [&tenant.admin_key, &api.api_key] {
        compare(cluster, key, "/billing", USAGE).await?;
    }
    compare(cluster, &tenant.admin_key, "/audit/verify", &["/head_hash"]).await?;
    // The main chain is too long to verify on every poll.
    compare(cluster, &api.api_key, "/audit?limit=1", &["/data/0/hash"]).await?;
    compare(cluster, &api.operator_key, "/cluster", CAPACITY).await
}

/// Waits until every node has a new lease. A lease request carries the node's running digest, and
/// the leader rejects it if its own differs at that index.
async fn check_digests(cluster: &Cluster) -> io::Result<()> {
    sleep(Duration::from_millis(LEASE_MS)).await;

    for node in &cluster.nodes {
        let id = node.id;
        let operator = Session::operator(cluster, id);
        until(&format!("node {id} to get a lease"), async || {
            let status = operator.get("/cluster").await?;
            let rejection = &member(&status, id)["lease_rejected"];
            ensure!(rejection != "diverged", "the digest of node {id} differs from the leader's");
            Ok((rejection.is_null() && status["node"]["may_serve"] == true).then_some(()))
        })
        .await?;

        // A snapshot could have repaired a divergence in the meantime.
        let output = node.output()?;
        ensure!(!output.contains("state differs"), "node {id} logged a divergence: {output}");
    }
    Ok(())
}

/// Reads the values at these JSON pointers from all nodes until they agree.
async fn compare(cluster: &Cluster, key: &str, path: &str, pointers: &[&str]) -> io::Result<()> {
    let nodes: Vec<_> =
        cluster.ids().into_iter().map(|id| Session::new(cluster, id, key)).collect();
    let mut samples = vec![HashSet::new(); nodes.len()];
    let mut latest = Vec::new();

    let agreed = until(&format!("the nodes to agree on {pointers:?} in {path}"), async || {
        let bodies = try_join_all(nodes.iter().map(|node| node.get(path))).await?;
        latest.clear();
        for (body, seen) in bodies.iter().zip(&mut samples) {
            let values: Option<Value> =
                pointers.iter().map(|pointer| body.pointer(pointer).cloned()).collect();
            let values = values
                .ok_or_else(|| io::Error::other(format!("{body} lacks one of {pointers:?}")))?;
            seen.insert(values.to_string());
            latest.push(values.to_string());
        }
        Ok(all_match_first(&samples).then_some(()))
    })
    .await;
    agreed.map_err(|error| io::Error::other(format!("{error}. Last seen: {}", latest.join(", "))))
}

/// Returns whether each node has reported a value that the first node also reported.
///
/// Nodes are rarely at the same index at the same time. But each value includes a hash or a counter
/// that changes with every event, so equal values come from the same point in the log.
fn all_match_first(samples: &[HashSet<String>]) -> bool {
    samples.iter().all(|seen| !seen.is_disjoint(&samples[0]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_may_lag_but_not_differ() {
        let agree = |nodes: [[&str; 2]; 3]| {
            all_match_first(&nodes.map(|values| values.map(String::from).into()))
        };
        assert!(agree([["b", "c"], ["a", "b"], ["c", "d"]]));
        assert!(!agree([["b", "c"], ["b", "c"], ["B", "C"]]));
    }
}
