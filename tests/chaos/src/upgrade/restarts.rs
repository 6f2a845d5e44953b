//! Restarts a process on another binary, while clients test that one retry is always enough.

use std::{cell::Cell, io, time::Duration};

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    session::{Session, ensure, new_idempotency_key},
    tenant::Tenant,
};
use crate::{
    cluster::Cluster,
    history::{Event, Recorder, upgrade::UpgradeEvent},
    process::Release,
};

const PAUSE: Duration = Duration::from_millis(50);
/// How many more rounds each client completes once the restarted node is ready.
const ROUNDS_AFTER_RESTART: usize = 4;

/// Like [`switch`], while one client per node writes and verifies.
pub async fn switch_node(
    cluster: &mut Cluster,
    tenant: &Tenant,
    id: u64,
    release: Release,
) -> io::Result<()> {
    let ids = cluster.ids();
    let mut clients = Vec::new();
    for &first in &ids {
        // Like a load balancer, never retry on the node that is down. Under a revocation load, any
        // node may briefly lose its lease.
        let others: Vec<_> = ids.iter().filter(|other| ![first, id].contains(other)).collect();
        let fallback = *fastrand::choice(others).expect("there are at least three nodes");
        clients.push(Client {
            nodes: [tenant.admin(cluster, first), tenant.admin(cluster, fallback)],
            token: &tenant.token,
            recorder: cluster.world.recorder().clone(),
        });
    }

    let is_over = Cell::new(false);
    let requests = join_all(clients.iter().map(|client| client.run(&is_over)));
    let restart = async {
        let outcome = switch(cluster, id, release).await;
        is_over.set(true);
        outcome
    };
    let (outcome, _) = tokio::join!(restart, requests);
    outcome
}

/// Stops a node or gateway gracefully, and starts it on `release`.
pub async fn switch(cluster: &mut Cluster, id: u64, release: Release) -> io::Result<()> {
    let process = cluster.node(id)?;
    process.stop().await?;
    process.release = release;
    start(cluster, id).await
}

/// Starts a process and waits until it is ready. It must accept its own data: a node that sets the
/// data aside and copies the leader's would become ready too.
pub async fn start(cluster: &mut Cluster, id: u64) -> io::Result<()> {
    cluster.start(id)?;
    let ready = cluster.ready().await;

    let process = cluster.node(id)?;
    let name = process.name();
    let output = process.output()?;
    ready.map_err(|why| io::Error::other(format!("{why}. The log of {name}: {output}")))?;
    ensure!(!process.data_dir().join("damaged").exists(), "{name} discarded its data: {output}");
    Ok(())
}

struct Client<'a> {
    /// The preferred node, and the one for retries.
    nodes: [Session; 2],
    token: &'a str,
    recorder: Recorder,
}

impl Client<'_> {
    async fn run(&self, is_over: &Cell<bool>) {
        while !is_over.get() {
            self.round().await;
        }
        for _ in 0..ROUNDS_AFTER_RESTART {
            self.round().await;
        }
    }

    async fn round(&self) {
        self.send("/agents", &json!({"name": "retried", "owner": "chaos"}), 201).await;
        self.send("/tokens/verify", &json!({"token": self.token}), 200).await;
        sleep(PAUSE).await;
    }

    async fn send(&self, path: &str, body: &Value, expected: u16) {
        let idempotency_key = new_idempotency_key();
        let mut failures = Vec::new();
        for node in &self.nodes {
            match node.send_once(Method::POST, path, Some(body), &idempotency_key).await {
                Ok(response) if response.status == expected => break,
                Ok(response) => {
                    failures.push(response.to_string());
                    sleep(response.retry_after).await;
                }
                Err(error) => failures.push(error.to_string()),
            }
        }
        self.recorder.record(Event::Upgrade { what: UpgradeEvent::Request { failures } });
    }
}
