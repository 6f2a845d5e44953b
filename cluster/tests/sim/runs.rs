//! Runs the simulation: each seed twice to check determinism, and with injected bugs that it must
//! find.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::clients::client;
use super::cluster::{Cluster, NodeSlot};
use super::executor::{self, OUTSIDE, Simulation};
use super::faults;
use super::history::Violation;
use super::tasks::spawn_on;
use super::vault::{Command, State};
use crate::handle::Handle;
use crate::lease::Rule;
use crate::node::state::timing::Timing;

/// The number of seeds in a normal test run. Only about one in twenty installs a snapshot.
const SEEDS: u64 = 64;
/// The number of seeds within which the simulation must find each injected bug.
const MUTANT_SEEDS: u64 = 40;
/// How long faults are injected, and how long the cluster then has to recover.
const FAULTS_FOR: Duration = Duration::from_secs(10);
const RECOVERY_MAX: Duration = Duration::from_secs(30);
pub const CLIENTS: usize = 6;
/// In one of every N runs, the nodes are as far apart as the default timing allows.
const DISTANT_EVERY: u64 = 4;
/// Events that must occur, along with every kind of fault, for [`SEEDS`] runs to be meaningful.
const MUST_HAPPEN: [&str; 12] = [
    "chains of the greatest depth",
    "died during a disk operation",
    "leadership handed over",
    "logs cut back",
    "logs purged",
    "manifests written",
    "segments removed",
    "snapshots installed",
    "stopped by a disk error",
    "unsynced writes lost",
    "verifications below a revoked key",
    "writes torn",
];

/// An injected bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// Disk syncs succeed but do nothing.
    SyncsDoNothing,
    /// Verifications ignore the lease.
    LeaseIgnored,
    /// Verifications ignore a key's ancestors.
    AncestorsIgnored,
    /// Revocations are acknowledged as soon as they commit.
    RevokeAcknowledgedEarly,
    /// No node follows this lease rule.
    WithoutRule(Rule),
}

impl Mutant {
    /// Returns whether faults that endanger leases expose this bug.
    pub fn is_about_leases(self) -> bool {
        !matches!(self, Mutant::SyncsDoNothing | Mutant::AncestorsIgnored)
    }
}

/// The result of a run.
#[derive(Debug, Default)]
pub struct Run {
    /// The hash of every message and disk operation, in order.
    digest: [u8; 32],
    lines: u64,
    /// The states and journals of all nodes.
    bytes: Vec<u8>,
    violations: Vec<Violation>,
    counts: BTreeMap<&'static str, u64>,
    last: Vec<String>,
}

fn run(seed: u64, mutant: Option<Mutant>) -> Run {
    executor::run(seed, |simulation| async move {
        let timing = Timing::default();
        if seed.is_multiple_of(DISTANT_EVERY) {
            simulation.world.links().round_trip = timing.round_trip_max();
        }
        let cluster = Cluster::new(simulation.clone(), mutant, timing);
        let size = simulation.chance(|dice| if dice.chance(250) { 5 } else { 3 });
        cluster.found(size).await;
        let until = Instant::now() + FAULTS_FOR;
        let clients = (0..CLIENTS).map(|_| spawn_on(OUTSIDE, client(cluster.clone(), until)));
        let clients: Vec<_> = clients.collect();
        faults::inject_until(cluster.clone(), seed, until).await;
        faults::heal(&cluster);
        settle(&cluster).await;
        for client in clients {
            // A client exits after its last call, which the healed cluster serves.
            let _ = client.await;
        }
        let bytes = compare(&cluster).await;
        outcome(&cluster, &simulation, bytes)
    })
}

/// Returns the nodes that do not serve, except those that correctly refuse to start.
fn not_serving(cluster: &Cluster) -> Vec<u64> {
    let places = cluster.places();
    let serves = |place: &NodeSlot| place.handle.as_ref().map_or(place.refused, Handle::may_serve);
    places.iter().filter(|(_, place)| !serves(place)).map(|(id, _)| *id).collect()
}

/// Waits until every node with an undamaged disk serves and accepts writes.
pub async fn settle(cluster: &Cluster) {
    let end = Instant::now() + RECOVERY_MAX;
    loop {
        let down = not_serving(cluster);
        if down.is_empty() && write_everywhere(cluster).await {
            return;
        }
        if Instant::now() >= end {
            cluster.history().violates(format!("no recovery in time; not serving: {down:?}"));
            return;
        }
        sleep(Duration::from_millis(50)).await;
    }
}

/// Writes through each running node. Returns whether all writes succeeded.
async fn write_everywhere(cluster: &Cluster) -> bool {
    for node in cluster.ids() {
        if !cluster.is_up(node) {
            continue;
        }
        let (key, sent) = {
            let mut history = cluster.history();
            (history.fresh_key(), history.now())
        };
        let work = |handle: Handle<_>, _| async move {
            handle.propose_everywhere(Command::Issue { key }, Duration::from_secs(5)).await
        };
        let Some(Ok(committed)) = cluster.on(node, work).await else { return false };
        let mut history = cluster.history();
        history.acked(sent, committed.index);
        history.issued.push(key);
    }
    true
}

/// Compares the nodes with each other and with the acknowledged writes. Returns the states and
/// journals of all nodes.
pub async fn compare(cluster: &Cluster) -> Vec<u8> {
    let highest = cluster.history().highest();
    let mut all = Vec::new();
    let mut first: Option<(u64, Vec<u8>)> = None;
    for node in cluster.ids() {
        if !cluster.is_up(node) {
            continue;
        }
        let work = move |handle: Handle<_>, view: super::vault::View| async move {
            handle.wait_applied(highest, Duration::from_secs(10)).await.ok()?;
            let state = view.lock().1.clone();
            let mut bytes = state.bytes();
            let journal = handle.journal();
            for (chain, seqs) in state.retained_ranges() {
                let mut from = *seqs.start();
                while from <= journal.head(&chain) {
                    let records = journal.read(&chain, from, usize::MAX, usize::MAX).ok()?;
                    from += records.len() as u64;
                    records.iter().for_each(|(_, record)| bytes.extend(record));
                }
            }
            Some((state, bytes))
        };
        let Some(Some((state, bytes))) = cluster.on(node, work).await else {
            cluster.history().violates(format!("node {node} does not reach {highest}"));
            continue;
        };
        cluster.until("pruned records are removed", |it| is_pruned(it, node, &state)).await;
        let mut history = cluster.history();
        history.check_kept(node, &state);
        for (chain, (head, _)) in &state.heads {
            let there = cluster.places()[&node]
                .handle
                .as_ref()
                .map(|h| h.journal().head(&chain.to_be_bytes()));
            if there.is_some_and(|there| there != *head) {
                history
                    .violates(format!("node {node}: chain {chain} is {there:?} long, not {head}"));
            }
        }
        match &first {
            None => first = Some((node, bytes.clone())),
            Some((other, same)) if *same != bytes => {
                history.violates(format!("nodes {other} and {node} differ"));
            }
            Some(_) => {}
        }
        all.extend(bytes);
    }
    cluster.history().check_order();
    all
}

/// Returns whether the journal of `node` has exactly the records that `state` needs.
fn is_pruned(cluster: &Cluster, node: u64, state: &State) -> bool {
    let Some(journal) = cluster.places()[&node].handle.as_ref().map(Handle::journal) else {
        return false;
    };
    let (retained_ranges, (on_disk, _)) = (state.retained_ranges(), journal.disk_usage());
    let needed: usize = retained_ranges.iter().map(|(_, seqs)| seqs.clone().count()).sum();
    let is_clean = journal
        .shared
        .segments()
        .iter()
        .all(|it| it.live_records() == u64::from(it.footer.records));
    is_clean
        && on_disk <= needed as u64
        && journal.chains().len() == retained_ranges.len()
        && retained_ranges.iter().all(|(chain, seqs)| journal.first(chain) == *seqs.start())
}

pub fn outcome(cluster: &Cluster, simulation: &Simulation, bytes: Vec<u8>) -> Run {
    let trace = simulation.trace.lock();
    let mut history = cluster.history();
    let mut counts = std::mem::take(&mut history.counts);
    {
        let links = simulation.world.links();
        counts.insert("messages carried", links.carried);
        counts.insert("messages lost", links.lost);
    }
    counts.extend(simulation.world.counts().iter().map(|(what, n)| (*what, *n)));
    for node in cluster.ids() {
        let disk = cluster.disk(node);
        let state = disk.state();
        *counts.entry("disk operations").or_default() += state.operations;
        *counts.entry("unsynced writes lost").or_default() += state.lost;
        *counts.entry("writes torn").or_default() += state.torn;
    }
    Run {
        digest: trace.digest(),
        lines: trace.lines,
        bytes,
        violations: std::mem::take(&mut history.violations),
        counts,
        last: trace.last().cloned().collect(),
    }
}

/// Runs a seed, and reports a panic as a violation.
fn run_guarded(run: impl FnOnce() -> Run) -> Run {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| Run {
        violations: vec![format!("panic: {}", crate::base::error::panic_message(&*panic))],
        ..Run::default()
    })
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect("a number"))
}

#[tier::randomized]
#[test]
fn no_seed_breaks_a_promise_and_the_same_seed_gives_the_same_bytes() {
    let required = MUST_HAPPEN.into_iter().chain(faults::names());
    run_seeds("runs", |seed| run(seed, None), required);
}

/// Runs the `scenario` in `module` twice per seed. The `required` events must occur in some run.
pub fn run_seeds(
    module: &str,
    scenario: fn(u64) -> Run,
    required: impl Iterator<Item = &'static str>,
) {
    let (one, many) = (number("AUTHRAI_SIM_SEED"), number("AUTHRAI_SIM_SEEDS"));
    let first = one.unwrap_or(1);
    let count = many.unwrap_or(if one.is_some() { 1 } else { SEEDS });
    let alone = one.is_some() && many.is_none();
    let (next, totals) = (AtomicU64::new(first), Mutex::new(BTreeMap::new()));
    let begun = std::time::Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + count {
                        return;
                    }
                    let counts = run_twice(module, scenario, seed, alone);
                    let mut totals = totals.lock();
                    for (what, n) in counts {
                        *totals.entry(what).or_default() += n;
                    }
                }
            });
        }
    });
    let totals: BTreeMap<&'static str, u64> = totals.into_inner();
    println!("{count} seeds, each twice, in {:?}", begun.elapsed());
    totals.iter().for_each(|(what, n)| println!("{n:>10} {what}"));
    if count >= SEEDS {
        let missing = required.filter(|what| totals.get(what).is_none_or(|times| *times == 0));
        assert_eq!(missing.collect::<Vec<_>>(), [""; 0], "these events never occurred");
    }
}

/// Runs `seed` twice, and returns the counts of its events.
fn run_twice(
    module: &str,
    scenario: fn(u64) -> Run,
    seed: u64,
    shown: bool,
) -> BTreeMap<&'static str, u64> {
    let done = run_guarded(|| scenario(seed));
    if !done.violations.is_empty() || shown {
        done.last.iter().for_each(|line| println!("{line}"));
    }
    let replay = format!(
        "AUTHRAI_SIM_SEED={seed} cargo test -p authrai-cluster --lib sim::{module}::no_seed -- --nocapture"
    );
    let violations = &done.violations;
    assert!(violations.is_empty(), "seed {seed}: {violations:#?}\nreplay it: {replay}");
    let again = run_guarded(|| scenario(seed));
    assert!(
        done.digest == again.digest && done.bytes == again.bytes,
        "seed {seed} produced two different runs, of {} and {} lines\nreplay it: {replay}",
        done.lines,
        again.lines
    );
    done.counts
}

#[tier::nightly]
#[test]
fn injected_bugs_are_found() {
    let mutants = [
        Mutant::SyncsDoNothing,
        Mutant::LeaseIgnored,
        Mutant::AncestorsIgnored,
        Mutant::RevokeAcknowledgedEarly,
        Mutant::WithoutRule(Rule::Expiry),
        Mutant::WithoutRule(Rule::WaitsForBelow),
        Mutant::WithoutRule(Rule::EpochStartWait),
    ];
    for mutant in mutants {
        let caught = (1..=MUTANT_SEEDS).find_map(|seed| {
            let violations = run_guarded(|| run(seed, Some(mutant))).violations;
            violations.into_iter().next().map(|violation| (seed, violation))
        });
        let (seed, violation) = caught.unwrap_or_else(|| panic!("{mutant:?} was not found"));
        println!("{mutant:?}: seed {seed}: {violation}");
    }
}
