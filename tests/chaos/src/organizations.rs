//! The small organizations that share the cluster with the main one. Each has its own audit chain,
//! so snapshots, catch-up, pruning and the archive deal with many chains of different lengths.

use std::io;

use futures_util::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use serde_json::json;

use crate::{
    cluster::{Cluster, create},
    history::Event,
};

/// The number of organizations created concurrently.
const CONCURRENCY: usize = 16;
/// The shortest retention. Its chain is pruned during every fault.
const SHORT_RETENTION_S: u64 = 1;
/// Most organizations keep their events this many times longer than the cluster does.
pub const LONG_RETENTION_FACTOR: u64 = 100;

/// An organization with one API key and one agent.
#[derive(Debug, Clone)]
pub struct Organization {
    /// The name of its audit chain in the history.
    pub chain: String,
    pub key: String,
    pub agent: String,
}

/// Creates `count` organizations, ordered by their share of the load, and adds them to the pool.
pub async fn create_all(cluster: &Cluster, count: usize, retention_s: u64) -> io::Result<()> {
    let creations = stream::iter(1..=count).map(|rank| create_one(cluster, rank, retention_s));
    let organizations: Vec<_> = creations.buffered(CONCURRENCY).try_collect().await?;
    let chains = organizations.iter().map(|it| it.chain.clone()).collect();
    cluster.world.recorder().record(Event::SmallChains { chains });
    cluster.world.pool().organizations = organizations;
    Ok(())
}

async fn create_one(cluster: &Cluster, rank: usize, retention_s: u64) -> io::Result<Organization> {
    let (api, network) = (cluster.world.api(), cluster.world.network());
    let post = async |key: &str, path: &str, body, field: &str| {
        let created = create(api, network, key, path, body).await?;
        created.text(field).ok_or_else(|| io::Error::other(format!("{path} returned no {field}")))
    };
    let chain = format!("small-{rank}");
    let id = post(&api.operator_key, "/organizations", json!({"name": chain}), "id").await?;
    let path = format!("/organizations/{id}");
    if let Some(seconds) = own_retention_s(rank, retention_s) {
        let body = json!({"audit_retention": format!("{seconds}s"), "confirm": true});
        cluster.write_as_operator(Method::PATCH, &path, Some(&body), None).await?;
    }
    let body = json!({"name": "first", "environment": "live"});
    let key = post(&api.operator_key, &format!("{path}/api-keys"), body, "key").await?;
    let agent = post(&key, "/agents", json!({"name": "small", "owner": "chaos"}), "id").await?;
    Ok(Organization { chain, key, agent })
}

/// Returns `None` for an organization that inherits the cluster's retention.
const fn own_retention_s(rank: usize, of_cluster_s: u64) -> Option<u64> {
    match rank {
        2 => Some(SHORT_RETENTION_S),
        _ if rank.is_multiple_of(8) => None,
        _ => Some(of_cluster_s * LONG_RETENTION_FACTOR),
    }
}
