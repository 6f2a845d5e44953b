//! The kinds of faults, and how to inject them.
//!
//! Each fault is injected, held for a seeded random duration, and then reverted.

use std::{io, process::ExitStatus, time::Duration};

use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::{
    cluster::{Cluster, RECOVERY_MAX},
    network::Link,
};

/// The clock drift that the guarantee tolerates.
const CLOCK_ERROR_PPM: i64 = 10_000;
/// The longest round-trip time that nodes tolerate by default.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(200);
/// How long a node may take to notice a full disk.
const FULL_DISK_MAX: Duration = Duration::from_secs(20);
/// How long a node must stay ready after a full disk. Until then, an earlier error may still
/// terminate it.
const SETTLED_AFTER: Duration = Duration::from_secs(2);
/// How long clients continue to use a removed node.
const REMOVED_FOR: Duration = Duration::from_millis(2_500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    KillLeader,
    KillFollower,
    KillAll,
    PauseShort,
    PauseLong,
    Partition,
    CutOutgoing,
    CutIncoming,
    SlowLinks,
    Distance,
    LossyLinks,
    SkewedClocks,
    FullDisk,
    ReplaceMember,
    TransferLeader,
    RollingRestart,
    RestartOnFullDisk,
    FullDescriptors,
    TwoAtOnce,
    KillGateway,
    PauseGateway,
}

impl Kind {
    /// Every kind, with its report label.
    const NAMES: [(Self, &'static str); 21] = [
        (Self::KillLeader, "SIGKILL of the leader"),
        (Self::KillFollower, "SIGKILL of a follower"),
        (Self::KillAll, "SIGKILL of all nodes"),
        (Self::PauseShort, "SIGSTOP shorter than a lease"),
        (Self::PauseLong, "SIGSTOP longer than a lease"),
        (Self::Partition, "a node cut off, both ways"),
        (Self::CutOutgoing, "a node cut off, outgoing only"),
        (Self::CutIncoming, "a node cut off, incoming only"),
        (Self::SlowLinks, "slow links"),
        (Self::Distance, "distant nodes, and SIGKILL of the leader"),
        (Self::LossyLinks, "lossy links"),
        (Self::SkewedClocks, "clocks 1 % fast and 1 % slow"),
        (Self::FullDisk, "a full disk"),
        (Self::ReplaceMember, "a member replaced by a new node"),
        (Self::TransferLeader, "leadership handed over"),
        (Self::RollingRestart, "rolling restart"),
        (Self::RestartOnFullDisk, "restarts while the disk is full"),
        (Self::FullDescriptors, "a full table of descriptors"),
        (Self::TwoAtOnce, "two faults at once"),
        (Self::KillGateway, "SIGKILL of a gateway"),
        (Self::PauseGateway, "SIGSTOP of a gateway"),
    ];

    pub fn all() -> impl Iterator<Item = Self> {
        Self::NAMES.into_iter().map(|(kind, _)| kind)
    }

    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(kind, _)| *kind == self).expect("every kind has a name").1
    }
}

/// Picks faults in a seeded order, using every kind once before repeating any.
pub struct Schedule {
    rng: fastrand::Rng,
    kinds: Vec<Kind>,
    remaining: Vec<Kind>,
    /// The number of complete rounds.
    pub rounds: usize,
}

impl Schedule {
    /// Uses the kinds whose names contain `only`, except the `skipped` ones.
    pub fn new(seed: u64, only: &str, skipped: &[Kind]) -> Self {
        let rng = fastrand::Rng::with_seed(seed);
        let is_wanted = |kind: &Kind| kind.name().contains(only) && !skipped.contains(kind);
        let kinds = Kind::all().filter(is_wanted).collect();
        Self { rng, kinds, remaining: Vec::new(), rounds: 0 }
    }

    /// Returns the next kind; `None` if there is no kind to choose from.
    pub fn next(&mut self) -> Option<Kind> {
        if self.remaining.is_empty() {
            self.remaining.clone_from(&self.kinds);
            self.rng.shuffle(&mut self.remaining);
        }
        let kind = self.remaining.pop();
        self.rounds += usize::from(self.remaining.is_empty());
        kind
    }

    pub fn millis(&mut self, range: std::ops::Range<u64>) -> Duration {
        Duration::from_millis(self.rng.u64(range))
    }

    /// Picks a node, with a bias: the leader is chosen half the time instead of a third.
    async fn victim(&mut self, cluster: &Cluster) -> io::Result<u64> {
        let any = self.any(&cluster.ids());
        if self.rng.bool() { cluster.leader().await } else { Ok(any) }
    }

    fn any(&mut self, ids: &[u64]) -> u64 {
        self.rng.choice(ids).copied().unwrap_or(1)
    }

    async fn follower(&mut self, cluster: &Cluster) -> io::Result<u64> {
        let leader = cluster.leader().await?;
        let ids: Vec<_> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
        Ok(self.any(&ids))
    }

    /// Injects a fault, waits, and reverts it. Returns a description.
    pub async fn inject(&mut self, kind: Kind, cluster: &mut Cluster) -> io::Result<String> {
        match kind {
            Kind::KillLeader => {
                let id = cluster.leader().await?;
                self.kill(&[id], cluster).await
            }
            Kind::KillFollower => {
                let id = self.follower(cluster).await?;
                self.kill(&[id], cluster).await
            }
            Kind::KillAll => self.kill(&cluster.ids(), cluster).await,
            Kind::PauseShort => {
                let id = self.victim(cluster).await?;
                self.pause(id, 300..1_600, cluster).await
            }
            Kind::PauseLong => {
                let id = self.victim(cluster).await?;
                self.pause(id, 2_500..6_000, cluster).await
            }
            Kind::Partition => self.cut(Link::Cut, Link::Cut, cluster).await,
            Kind::CutOutgoing => self.cut(Link::Cut, Link::Open, cluster).await,
            Kind::CutIncoming => self.cut(Link::Open, Link::Cut, cluster).await,
            Kind::SlowLinks => {
                let by = self.millis(10..80);
                self.degrade(Link::Slow(by), cluster).await
            }
            Kind::Distance => self.kill_distant_leader(cluster).await,
            Kind::LossyLinks => {
                let percent = self.rng.u8(3..25);
                self.degrade(Link::Lossy(percent), cluster).await
            }
            Kind::SkewedClocks => self.skew(cluster).await,
            Kind::FullDisk => self.fill_disk(0, cluster).await,
            Kind::RestartOnFullDisk => {
                let times = self.rng.usize(1..4);
                self.fill_disk(times, cluster).await
            }
            Kind::FullDescriptors => self.fill_descriptors(cluster).await,
            Kind::TwoAtOnce => self.two_at_once(cluster).await,
            Kind::ReplaceMember => self.replace(cluster).await,
            Kind::TransferLeader => self.transfer(cluster).await,
            Kind::RollingRestart => self.restart(cluster).await,
            Kind::KillGateway => {
                // If possible, the first gateway survives, so that its memory would show a leak.
                let ids = cluster.gateway_ids();
                let id = self.any(&ids[usize::from(ids.len() > 1)..]);
                self.kill(&[id], cluster).await
            }
            Kind::PauseGateway => {
                let id = self.any(&cluster.gateway_ids());
                self.pause(id, 300..6_000, cluster).await
            }
        }
    }

    async fn kill(&mut self, ids: &[u64], cluster: &mut Cluster) -> io::Result<String> {
        for id in ids {
            cluster.node(*id)?.kill()?;
        }
        let duration = self.millis(0..3_500);
        sleep(duration).await;
        for id in ids {
            cluster.start(*id)?;
        }
        Ok(format!("{ids:?}, down for {duration:?}"))
    }

    /// Adds latency between the nodes, kills the leader, and keeps the latency until a new one is
    /// elected.
    async fn kill_distant_leader(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let id = cluster.leader().await?;
        let before = cluster.world.network().set_round_trip(ROUND_TRIP_MAX);
        sleep(self.millis(500..1_500)).await;
        let killed = self.kill(&[id], cluster).await;
        let ready = cluster.ready().await.map_err(io::Error::other);
        cluster.world.network().set_round_trip(before);
        ready.and(killed)
    }

    async fn pause(
        &mut self,
        id: u64,
        range: std::ops::Range<u64>,
        cluster: &mut Cluster,
    ) -> io::Result<String> {
        let duration = self.millis(range);
        cluster.node(id)?.signal(Signal::STOP)?;
        sleep(duration).await;
        cluster.node(id)?.signal(Signal::CONT)?;
        Ok(format!("{id} for {duration:?}"))
    }

    async fn cut(&mut self, out: Link, back: Link, cluster: &mut Cluster) -> io::Result<String> {
        let id = self.victim(cluster).await?;
        let duration = self.millis(1_000..6_000);
        cluster.set_links(id, out, back);
        sleep(duration).await;
        cluster.world.network().heal();
        Ok(format!("{id} for {duration:?}"))
    }

    async fn degrade(&mut self, state: Link, cluster: &mut Cluster) -> io::Result<String> {
        let duration = self.millis(3_000..6_000);
        cluster.set_all_links(state);
        sleep(duration).await;
        cluster.world.network().heal();
        Ok(format!("{state:?} for {duration:?}"))
    }

    /// Slows one lease holder's clock and speeds up all others, so that it trusts its lease for as
    /// long as the guarantee allows. Then isolates the holder while clients revoke.
    async fn skew(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let slow = self.follower(cluster).await?;
        for id in cluster.ids() {
            let node = cluster.node(id)?;
            node.clock_ppm = if id == slow { -CLOCK_ERROR_PPM } else { CLOCK_ERROR_PPM };
            node.kill()?;
            cluster.start(id)?;
            cluster.ready().await.map_err(io::Error::other)?;
        }
        let duration = self.millis(2_500..5_000);
        cluster.set_links(slow, Link::Cut, Link::Cut);
        sleep(duration).await;
        cluster.world.network().heal();
        Ok(format!("{slow} slow, the others fast, and then it was cut off for {duration:?}"))
    }

    /// Fills a node's disk, and restarts the node several times before freeing space.
    async fn fill_disk(&mut self, restarts: usize, cluster: &mut Cluster) -> io::Result<String> {
        let id = self.victim(cluster).await?;
        cluster.node(id)?.fill_disk().await?;
        let deadline = Instant::now() + FULL_DISK_MAX;
        while cluster.node(id)?.runs() && Instant::now() < deadline {
            sleep(Duration::from_millis(20)).await;
        }
        for _ in 0..restarts {
            let node = cluster.node(id)?;
            // Restart the node as a supervisor would, killing it first if it is still running.
            node.kill()?;
            cluster.start(id)?;
            // Without a dedicated disk, the limit applies only to the running process.
            cluster.node(id)?.fill_disk().await?;
            sleep(self.millis(200..2_500)).await;
        }
        cluster.node(id)?.empty_disk()?;
        let then = match settled(id, cluster).await? {
            Some(status) => format!("ended with {status} and was started again"),
            None => "kept running".into(),
        };
        Ok(format!("{id} {then}; {restarts} starts while it was full"))
    }

    /// Exhausts a node's file descriptors while clients connect and snapshots are due.
    async fn fill_descriptors(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let id = self.victim(cluster).await?;
        let duration = self.millis(2_000..6_000);
        let before = cluster.node(id)?.fill_descriptors()?;
        sleep(duration).await;
        let node = cluster.node(id)?;
        node.free_descriptors(before)?;
        match node.ended()? {
            // This counts as a violation: running out of file descriptors must not terminate a
            // node.
            Some(status) => Ok(format!("{id} ended with {status} within {duration:?}")),
            None => Ok(format!("{id} for {duration:?}")),
        }
    }

    /// Kills one node while another is paused, or its links are slow or cut in one direction. The
    /// cluster may stop serving, but must recover and never return a wrong verdict.
    async fn two_at_once(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let killed = self.victim(cluster).await?;
        let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != killed).collect();
        let other = self.any(&others);
        let duration = self.millis(1_500..5_000);
        let second = self.rng.usize(0..4);
        match second {
            0 => cluster.set_links(other, Link::Cut, Link::Open),
            1 => cluster.set_links(other, Link::Open, Link::Cut),
            2 => cluster.set_all_links(Link::Lossy(20)),
            _ => cluster.node(other)?.signal(Signal::STOP)?,
        }
        sleep(self.millis(0..500)).await;
        cluster.node(killed)?.kill()?;
        sleep(duration).await;
        cluster.start(killed)?;
        sleep(self.millis(0..1_000)).await;
        cluster.world.network().heal();
        cluster.node(other)?.signal(Signal::CONT)?;
        let what = ["cut outgoing", "cut incoming", "among lossy links", "stopped"];
        Ok(format!("{killed} killed and {other} {} for {duration:?}", what[second]))
    }

    async fn replace(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let old = self.victim(cluster).await?;
        let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != old).collect();
        // Only a voter admits new nodes.
        let voters: Vec<_> =
            others.iter().copied().filter(|id| cluster.voters().contains(id)).collect();
        let via = self.any(&voters);
        let voter = cluster.node(old)?.voter;
        let join_first = self.rng.bool();
        let early = if join_first { Some(cluster.join(via, voter).await?) } else { None };
        cluster.remove(old).await?;
        // Clients keep using the removed node, which must not serve from its stale state.
        sleep(REMOVED_FOR).await;
        cluster.node(old)?.wipe()?;
        let new = match early {
            Some(new) => new,
            None => cluster.join(via, voter).await?,
        };
        let id = new.id;
        *cluster.node(old)? = new;
        cluster.world.replace_node(old, id);
        let order = if join_first { "joined before" } else { "joined after" };
        let sort = if voter { "" } else { ", a learner," };
        Ok(format!("{id}{sort} {order} {old} was removed"))
    }

    async fn transfer(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let leader = cluster.leader().await?;
        let voters: Vec<_> = cluster.voters().into_iter().filter(|id| *id != leader).collect();
        let to = self.any(&voters);
        let body = json!({"node_id": to});
        cluster.write_as_operator(Method::POST, "/cluster/leader", Some(&body), None).await?;
        Ok(format!("to {to}"))
    }

    async fn restart(&mut self, cluster: &mut Cluster) -> io::Result<String> {
        let ids = cluster.ids();
        for id in &ids {
            cluster.node(*id)?.stop().await?;
            cluster.start(*id)?;
            cluster.ready().await.map_err(io::Error::other)?;
        }
        Ok(format!("{ids:?}"))
    }
}

/// Waits until a node has survived a full disk, or has exited and been restarted. A node that
/// exited starts only once space is available.
async fn settled(id: u64, cluster: &mut Cluster) -> io::Result<Option<ExitStatus>> {
    let deadline = Instant::now() + RECOVERY_MAX;
    let mut ready_since = None;
    while Instant::now() < deadline {
        if let Some(status) = cluster.node(id)?.ended()? {
            cluster.start(id)?;
            return Ok(Some(status));
        }
        let world = &cluster.world;
        let is_ready = world.api().ready(world.network().api(id)).await;
        ready_since = is_ready.then(|| ready_since.unwrap_or_else(Instant::now));
        if ready_since.is_some_and(|since| since.elapsed() > SETTLED_AFTER) {
            break;
        }
        sleep(Duration::from_millis(20)).await;
    }
    Ok(None)
}
