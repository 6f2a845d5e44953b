//! Forces a snapshot transfer between two nodes, and proves that it took place.

use std::{collections::HashMap, fs, io, path::PathBuf, time::Duration};

use tokio::time::sleep;

use super::{
    restarts,
    session::{Session, number, until},
};
use crate::{
    client::READ_MAX,
    cluster::Cluster,
    process::{Process, REHEARSAL_LOG_ENTRIES},
};

/// A leader keeps its log for a member that has been silent for less than two seconds.
const PURGED_AFTER: Duration = Duration::from_secs(3);
/// Under load, a node replaces its snapshot as often as every second.
const SCAN_EVERY: Duration = Duration::from_millis(10);

/// Stops `follower` until `leader` has purged the entries that it needs, and starts it again.
/// Returns whether the leader then sent a snapshot, and the follower adopted the leader's file.
pub async fn transfer(cluster: &mut Cluster, leader: u64, follower: u64) -> io::Result<bool> {
    cluster.node(follower)?.stop().await?;
    let stopped_at = last_log_index(cluster, leader).await?;
    await_snapshot_after(cluster, leader, stopped_at + 2 * REHEARSAL_LOG_ENTRIES).await?;
    sleep(PURGED_AFTER).await;

    let sent_before = snapshots_sent(cluster, leader).await?;
    let mut written = SeenFiles::of(cluster.node(leader)?);
    let mut adopted = SeenFiles::of(cluster.node(follower)?);
    tokio::select! {
        started = restarts::start(cluster, follower) => started?,
        () = written.watch() => {}
        () = adopted.watch() => {}
    }
    adopted.scan();

    let was_sent = snapshots_sent(cluster, leader).await? > sent_before;
    Ok(was_sent && adopted.overlaps(&written))
}

/// Waits until every node has replaced the snapshot that it has now.
pub async fn await_fresh(cluster: &Cluster) -> io::Result<()> {
    let index = last_log_index(cluster, cluster.leader().await?).await?;
    for id in cluster.ids() {
        await_snapshot_after(cluster, id, index).await?;
    }
    Ok(())
}

async fn last_log_index(cluster: &Cluster, id: u64) -> io::Result<u64> {
    number(&Session::operator(cluster, id).get("/cluster").await?, "/node/last_log_index")
}

async fn await_snapshot_after(cluster: &Cluster, id: u64, index: u64) -> io::Result<u64> {
    let operator = Session::operator(cluster, id);
    until(&format!("a snapshot after index {index} on node {id}"), async || {
        let status = operator.get("/cluster").await?;
        Ok(status["node"]["snapshot_index"].as_u64().filter(|newest| *newest > index))
    })
    .await
}

async fn snapshots_sent(cluster: &Cluster, id: u64) -> io::Result<u64> {
    let api = cluster.world.api();
    let address = cluster.world.network().api(id);
    until(&format!("node {id} to report the snapshots that it sent"), async || {
        let response = api.read_text(&api.operator_key, address, "/metrics", READ_MAX).await;
        Ok(response.and_then(|(_, metrics)| parse_snapshots_sent(&metrics)))
    })
    .await
}

fn parse_snapshots_sent(metrics: &str) -> Option<u64> {
    let mut counters =
        metrics.lines().filter(|line| line.starts_with("authrai_peer_messages_total"));
    let line = counters.find(|line| line.contains(r#"kind="snapshot""#))?;
    line.rsplit(' ').next()?.parse().ok()
}

/// The snapshots that a node has had. A received file gets its `.snap` name only after the node has
/// restored its state from it.
struct SeenFiles {
    folder: PathBuf,
    contents: HashMap<PathBuf, Vec<u8>>,
}

impl SeenFiles {
    fn of(node: &Process) -> Self {
        Self { folder: node.data_dir().join("snapshots"), contents: HashMap::new() }
    }

    async fn watch(&mut self) {
        loop {
            self.scan();
            sleep(SCAN_EVERY).await;
        }
    }

    /// Ignores errors, because the node can delete a file at any time.
    fn scan(&mut self) {
        for entry in fs::read_dir(&self.folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.extension().is_some_and(|extension| extension == "snap")
                && !self.contents.contains_key(&path)
                && let Ok(bytes) = fs::read(&path)
            {
                self.contents.insert(path, bytes);
            }
        }
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.contents.values().any(|ours| other.contents.values().any(|theirs| ours == theirs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(name: &str, content: &str) -> SeenFiles {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join(name), content).expect("written");

        let mut seen = SeenFiles { folder: folder.path().into(), contents: HashMap::new() };
        seen.scan();
        seen
    }

    #[test]
    fn only_an_adopted_copy_of_the_leaders_file_proves_a_transfer() {
        let written = seen("7.snap", "leader");
        assert!(seen("7.snap", "leader").overlaps(&written));
        assert!(!seen("7.snap", "follower").overlaps(&written));
        assert!(!seen("7.writing", "leader").overlaps(&written));
    }
}
