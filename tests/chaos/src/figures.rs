//! Measures the cost of exact revocation and the duration of outages, in one run on one machine.
//! Correctness is left to the checker.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use reqwest::Method;
use serde_json::{Value, json};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::{
    client::Written,
    cluster::{Cluster, RECOVERY_MAX, Size},
    history::{Outcome, Recorder, VerifyResult},
    network::Network,
    process::{SNAPSHOT_EVERY, Settings},
};

/// The number of writes of each kind on a healthy cluster.
const WRITES: usize = 300;
/// The number of writes on a high-latency cluster, where each takes longer and varies less.
const DISTANT_WRITES: usize = 20;
/// The number of repetitions of each failure.
const ROUNDS: usize = 5;
/// The number of revocations measured after the first one that follows a failure.
const NEXT_REVOKES: usize = 20;
/// The number of clients per node that verify during a leader failover.
const VERIFIERS: usize = 4;
/// The polling interval.
const POLL: Duration = Duration::from_millis(2);

/// Runs all measurements, and prints the results.
pub async fn run(
    binary: PathBuf,
    folder: &Path,
    nodes: u64,
    round_trip: Duration,
) -> io::Result<()> {
    let (recorder, written) = Recorder::create(&folder.join("history.jsonl"))?;
    let mut bench = Bench::create(binary, folder, nodes, recorder).await?;
    bench.cluster.world.network().set_round_trip(round_trip);
    println!("{nodes} nodes on loopback, {round_trip:?} apart, leases of 2 s, times in ms\n");
    println!("| what | median | worst | of |\n| --- | ---: | ---: | ---: |");
    bench.healthy().await?;
    bench.leader_killed().await?;
    bench.follower_killed().await?;
    bench.quorum_lost().await?;
    drop(bench);
    written.join().map_err(|_| io::Error::other("the history's writer panicked"))?
}

struct Bench {
    cluster: Cluster,
    agent: String,
}

/// The durations of one repeated operation.
#[derive(Default)]
struct Times(Vec<Duration>);

impl Times {
    fn median(&mut self) -> Duration {
        self.0.sort_unstable();
        self.0.get(self.0.len() / 2).copied().unwrap_or_default()
    }

    fn row(&mut self, what: &str) {
        let (median, worst) = (self.median(), self.0.last().copied().unwrap_or_default());
        let ms = |time: Duration| time.as_secs_f64() * 1_000.0;
        println!("| {what} | {:.1} | {:.1} | {} |", ms(median), ms(worst), self.0.len());
    }
}

impl Bench {
    async fn create(
        binary: PathBuf,
        folder: &Path,
        nodes: u64,
        recorder: Recorder,
    ) -> io::Result<Self> {
        let size = Size { voters: nodes, learners: 0 };
        let settings = Settings {
            binary,
            next_binary: None,
            folder: folder.to_owned(),
            network: Network::claim()?,
            own_disks: false,
            snapshot_every: *SNAPSHOT_EVERY.start(),
            archive: None,
        };
        let cluster = Box::pin(Cluster::create(settings, size, recorder)).await?;
        let mut bench = Self { cluster, agent: String::new() };
        let node = bench.cluster.leader().await?;
        bench.agent = bench.create_agent(node).await?;
        Ok(bench)
    }

    async fn write(&self, node: u64, path: &str, body: &Value) -> Written {
        let world = &self.cluster.world;
        let (api, node) = (world.api(), world.network().api(node));
        api.write(&api.api_key, Method::POST, node, path, Some(body)).await
    }

    async fn create_agent(&self, node: u64) -> io::Result<String> {
        let body = json!({"name": "figures", "owner": "figures"});
        let made = self.write(node, "/agents", &body).await;
        made.text("id").ok_or_else(|| io::Error::other(format!("no agent: {}", made.code)))
    }

    async fn issue(&self, node: u64) -> io::Result<(String, String)> {
        let body = json!({"agent_id": self.agent, "scope": ["a.b"], "ttl": 86_400});
        let made = self.write(node, "/tokens", &body).await;
        let error = || format!("no token: {} {:?}", made.code, made.unexpected);
        made.text("token").zip(made.text("token_id")).ok_or_else(|| io::Error::other(error()))
    }

    async fn revoke(&self, node: u64, id: &str) -> Outcome {
        self.write(node, "/tokens/revoke", &json!({"token_id": id})).await.outcome
    }

    /// Times a revocation, including retries.
    async fn revoke_at_last(&self, node: u64, id: &str) -> io::Result<Duration> {
        let start = Instant::now();
        while start.elapsed() < RECOVERY_MAX {
            if self.revoke(node, id).await == Outcome::Done {
                return Ok(start.elapsed());
            }
            sleep(POLL).await;
        }
        Err(io::Error::other("no revoke was acknowledged"))
    }

    async fn tokens(&self, node: u64, count: usize) -> io::Result<Vec<(String, String)>> {
        let mut tokens = Vec::new();
        for _ in 0..count {
            tokens.push(self.issue(node).await?);
        }
        Ok(tokens)
    }

    /// Compares a plain write, which waits for its commit, with a revocation, which waits for every
    /// node.
    async fn healthy(&mut self) -> io::Result<()> {
        let leader = self.cluster.leader().await?;
        let follower = self.other_than(&[leader]);
        let is_distant = !self.cluster.world.network().round_trip().is_zero();
        let writes = if is_distant { DISTANT_WRITES } else { WRITES };
        for (node, at) in [(leader, "at the leader"), (follower, "at a follower")] {
            let tokens = self.tokens(node, writes).await?;
            let (mut plain, mut revokes) = (Times::default(), Times::default());
            // Alternates between the two, so that both run under the same conditions.
            for (_, id) in tokens {
                let start = Instant::now();
                self.create_agent(node).await?;
                plain.0.push(start.elapsed());
                let start = Instant::now();
                if self.revoke(node, &id).await != Outcome::Done {
                    return Err(io::Error::other("a revoke failed on a healthy cluster"));
                }
                revokes.0.push(start.elapsed());
            }
            plain.row(&format!("plain write {at}"));
            revokes.row(&format!("revoke {at}"));
            let (plain, revoke) = (plain.median().as_secs_f64(), revokes.median().as_secs_f64());
            println!("| revoke / plain write, medians, {at} | {:.2} | | |", revoke / plain);
        }
        Ok(())
    }

    fn other_than(&self, not: &[u64]) -> u64 {
        self.cluster.ids().into_iter().find(|id| !not.contains(id)).unwrap_or(1)
    }

    /// Measures verifications on the surviving nodes during a leader failover.
    async fn leader_killed(&mut self) -> io::Result<()> {
        let mut elected = Times::default();
        let (mut first, mut next) = (Times::default(), Times::default());
        let (answered, refused) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
        for _ in 0..ROUNDS {
            let leader = self.cluster.leader().await?;
            let survivors: Vec<_> =
                self.cluster.ids().into_iter().filter(|id| *id != leader).collect();
            let tokens = self.tokens(leader, NEXT_REVOKES + 2).await?;
            let stop = Arc::new(AtomicBool::new(false));
            let mut clients = JoinSet::new();
            for node in survivors.iter().cycle().take(survivors.len() * VERIFIERS) {
                let (world, node) = (self.cluster.world.clone(), *node);
                let (token, stop) = (tokens[0].0.clone(), stop.clone());
                let (answered, refused) = (answered.clone(), refused.clone());
                clients.spawn(async move {
                    let address = world.network().api(node);
                    while !stop.load(Ordering::Relaxed) {
                        let (said, _) = world.api().verify(address, &[&token]).await;
                        let count =
                            if said == [VerifyResult::Valid] { &answered } else { &refused };
                        count.fetch_add(1, Ordering::Relaxed);
                    }
                });
            }
            self.cluster.node(leader)?.kill()?;
            let start = Instant::now();
            // One client writes, and another watches for the new leader.
            let led = async {
                while self.cluster.leader().await? == leader {
                    sleep(POLL).await;
                }
                io::Result::Ok(start.elapsed())
            };
            let (led, revoked) = tokio::join!(led, self.revoke_at_last(survivors[0], &tokens[1].1));
            elected.0.push(led?);
            first.0.push(revoked?);
            stop.store(true, Ordering::Relaxed);
            while clients.join_next().await.is_some() {}
            for (_, id) in &tokens[2..] {
                next.0.push(self.revoke_at_last(survivors[0], id).await?);
            }
            self.cluster.start(leader)?;
            self.cluster.ready().await.map_err(io::Error::other)?;
        }
        elected.row("leader killed: until another leads");
        first.row("leader killed: first revocation, from kill to response");
        next.row("leader killed: the revokes after it");
        let (answered, refused) =
            (answered.load(Ordering::Relaxed), refused.load(Ordering::Relaxed));
        println!(
            "| leader killed: verifications on other nodes that returned valid | {answered} | | |"
        );
        println!("| leader killed: verifications rejected or timed out | {refused} | | |");
        Ok(())
    }

    /// Times the first revocation after a follower dies, which waits for its lease to expire, and
    /// later ones, which do not.
    async fn follower_killed(&mut self) -> io::Result<()> {
        let (mut first, mut next) = (Times::default(), Times::default());
        for _ in 0..ROUNDS {
            let leader = self.cluster.leader().await?;
            let dead = self.other_than(&[leader]);
            let tokens = self.tokens(leader, NEXT_REVOKES + 1).await?;
            self.cluster.node(dead)?.kill()?;
            first.0.push(self.revoke_at_last(leader, &tokens[0].1).await?);
            for (_, id) in &tokens[1..] {
                next.0.push(self.revoke_at_last(leader, id).await?);
            }
            self.cluster.start(dead)?;
            self.cluster.ready().await.map_err(io::Error::other)?;
        }
        first.row("follower killed: first revoke");
        next.row("follower killed: the revokes after it");
        Ok(())
    }

    /// Measures when the last surviving node starts returning 503, and when it recovers after a
    /// peer returns.
    async fn quorum_lost(&mut self) -> io::Result<()> {
        let (mut refuses, mut recovers, mut writes) =
            (Times::default(), Times::default(), Times::default());
        let mut codes = Vec::new();
        for _ in 0..ROUNDS {
            let leader = self.cluster.leader().await?;
            let alone = self.other_than(&[leader]);
            let (token, _) = self.issue(leader).await?;
            // An unknown token would require a round trip to the leader.
            self.until(alone, &token, VerifyResult::Valid).await?;
            let dead: Vec<_> = self.cluster.ids().into_iter().filter(|id| *id != alone).collect();
            for id in &dead {
                self.cluster.node(*id)?.kill()?;
            }
            refuses.0.push(self.until(alone, &token, VerifyResult::Refused).await?);
            let start = Instant::now();
            let rejected = self.write(alone, "/agents", &json!({"name": "a", "owner": "a"})).await;
            writes.0.push(start.elapsed());
            codes.push(rejected.code);
            self.cluster.start(dead[0])?;
            recovers.0.push(self.until(alone, &token, VerifyResult::Valid).await?);
            for id in &dead[1..] {
                self.cluster.start(*id)?;
            }
            self.cluster.ready().await.map_err(io::Error::other)?;
        }
        codes.sort_unstable();
        codes.dedup();
        refuses.row("quorum lost: until verifications are a 503");
        writes.row(&format!("quorum lost: until a write is a 503 ({})", codes.join(", ")));
        recovers.row("quorum back: from the start of a second node until the first verifies again");
        Ok(())
    }

    /// Measures the time until `node` returns `what`.
    async fn until(&self, node: u64, token: &str, what: VerifyResult) -> io::Result<Duration> {
        let start = Instant::now();
        let (world, address) = (&self.cluster.world, self.cluster.world.network().api(node));
        while start.elapsed() < RECOVERY_MAX {
            if world.api().verify(address, &[token]).await.0 == [what] {
                return Ok(start.elapsed());
            }
            sleep(POLL).await;
        }
        Err(io::Error::other(format!("node {node} never returned {what:?}")))
    }
}
