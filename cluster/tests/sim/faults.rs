//! Fault injection. The seed determines each fault's time, kind and duration.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cluster::Cluster;
use super::executor::OUTSIDE;
use super::runs::Mutant;
use super::tasks::spawn_on;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    DieInOperation,
    Restart,
    Pause,
    CutOneWay,
    CutBothWays,
    Isolate,
    SlowLinks,
    LossyLinks,
    DiskError,
    DiskFull,
    Damage,
    Transfer,
    KillAll,
}

/// Every fault with its name, and its weight.
const FAULTS: [(Fault, &str, usize); 14] = [
    (Fault::Kill, "fault: node killed", 3),
    (Fault::DieInOperation, "fault: node to die in a disk operation", 3),
    (Fault::Restart, "fault: node shut down and started", 1),
    (Fault::Pause, "fault: node paused", 3),
    (Fault::CutOneWay, "fault: one direction cut", 2),
    (Fault::CutBothWays, "fault: both directions cut", 1),
    (Fault::Isolate, "fault: node isolated", 2),
    (Fault::SlowLinks, "fault: slow links", 1),
    (Fault::LossyLinks, "fault: messages lost", 1),
    (Fault::DiskError, "fault: EIO", 1),
    (Fault::DiskFull, "fault: ENOSPC", 1),
    (Fault::Damage, "fault: bit flipped", 1),
    (Fault::Transfer, "fault: leadership handed over", 1),
    (Fault::KillAll, "fault: all nodes killed", 1),
];

/// Faults that endanger leases. They expose a disabled lease rule fastest.
const LEASE_FAULTS: [Fault; 5] =
    [Fault::Isolate, Fault::Isolate, Fault::Isolate, Fault::CutOneWay, Fault::Kill];

fn name(fault: Fault) -> &'static str {
    FAULTS.iter().find(|(known, ..)| *known == fault).expect("every fault has a name").1
}

/// Returns every fault's name, as used in a run's counters.
pub fn names() -> impl Iterator<Item = &'static str> {
    FAULTS.iter().map(|(_, name, _)| *name)
}

/// Injects random faults. The first depends only on `seed`, so consecutive seeds cover every kind.
pub async fn inject_until(cluster: Cluster, seed: u64, until: Instant) {
    let for_leases = cluster.mutant().is_some_and(Mutant::is_about_leases);
    let weighted = FAULTS.iter().flat_map(|(fault, _, weight)| vec![*fault; *weight]);
    let faults = if for_leases { LEASE_FAULTS.to_vec() } else { weighted.collect() };
    let (between, damage) =
        cluster.simulation().chance(|dice| (300 + dice.below(3_000), dice.chance(200)));
    let between = if for_leases { 1_500 } else { between };
    let mut first = (!for_leases).then_some(FAULTS[seed as usize % FAULTS.len()].0);
    // A corrupt disk and a wiped one together could cost the quorum.
    let wipes_disks = cluster.places().values().any(|place| place.listed);
    let damage = !wipes_disks && (damage || first == Some(Fault::Damage));
    while Instant::now() < until {
        let (pause, fault, node, other, ms) = cluster.simulation().chance(|dice| {
            let ids = cluster.ids();
            let at = dice.below(ids.len());
            let other = (at + 1 + dice.below(ids.len() - 1)) % ids.len();
            let ms = if for_leases {
                1_000 + dice.below(3_000)
            } else if dice.chance(800) {
                dice.below(1_000)
            } else {
                dice.below(6_000)
            };
            let fault = first.take().unwrap_or_else(|| dice.pick(&faults));
            (dice.below(between), fault, ids[at], ids[other], ms)
        });
        sleep(Duration::from_millis(pause as u64)).await;
        cluster.simulation().note(format_args!("{} {node} {other} {ms}", name(fault)));
        if matches!(fault, Fault::Damage) && !damage {
            continue;
        }
        cluster.history().count(name(fault));
        inject(&cluster, fault, node, other, Duration::from_millis(ms as u64));
    }
}

fn inject(cluster: &Cluster, fault: Fault, node: u64, other: u64, lasts: Duration) {
    let operations = || cluster.simulation().chance(|dice| dice.below(60)) as u32;
    match fault {
        Fault::Kill => cluster.kill(node),
        Fault::KillAll => cluster.ids().into_iter().for_each(|node| cluster.kill(node)),
        Fault::DieInOperation => {
            let operations = operations();
            cluster.disk(node).set(|faults| faults.dies_in = Some(operations));
        }
        Fault::Restart => cluster.stop(node),
        Fault::DiskError if cluster.is_up(node) => {
            let operations = operations();
            cluster.places().entry(node).or_default().faulted = true;
            cluster.disk(node).set(|faults| faults.fails_in = Some(operations));
        }
        Fault::DiskFull if cluster.is_up(node) => {
            cluster.places().entry(node).or_default().faulted = true;
            cluster.disk(node).set(|faults| faults.full = true);
        }
        Fault::DiskError | Fault::DiskFull => {}
        // Only corrupt a minority: the guarantee needs a majority of intact disks.
        Fault::Damage => {
            let damaged = cluster.places().values().filter(|p| p.damaged.is_some()).count();
            let max = (cluster.ids().len() - 1) / 2;
            if damaged < max {
                cluster.kill(node);
                cluster.damage(node);
            }
        }
        Fault::Transfer => {
            let cluster = cluster.clone();
            spawn_on(OUTSIDE, async move {
                let deadline = Duration::from_secs(3);
                let work = |handle: authrai_cluster::Handle<_>, _| async move {
                    handle.transfer_leader(other, deadline).await.is_ok()
                };
                if cluster.on(node, work).await == Some(true) {
                    cluster.history().count("leadership handed over");
                }
            });
        }
        Fault::Pause
        | Fault::CutOneWay
        | Fault::CutBothWays
        | Fault::Isolate
        | Fault::SlowLinks
        | Fault::LossyLinks => inject_for(cluster, fault, node, other, lasts),
    }
}

/// Injects a fault that ends after `lasts`.
fn inject_for(cluster: &Cluster, fault: Fault, node: u64, other: u64, lasts: Duration) {
    let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != node).collect();
    let directions: Vec<(u64, u64)> = match fault {
        Fault::CutOneWay => vec![(node, other)],
        Fault::CutBothWays => vec![(node, other), (other, node)],
        Fault::Isolate => others.iter().flat_map(|id| [(node, *id), (*id, node)]).collect(),
        _ => Vec::new(),
    };
    let simulation = cluster.simulation();
    {
        let mut links = simulation.world.links();
        directions.iter().for_each(|(from, to)| links.cut(*from, *to));
        match fault {
            Fault::SlowLinks => links.slow(node, 250),
            Fault::LossyLinks => links.lost_permille = 150,
            _ => {}
        }
    }
    if matches!(fault, Fault::Pause) {
        simulation.pause(node);
    }
    let cluster = cluster.clone();
    spawn_on(OUTSIDE, async move {
        sleep(lasts).await;
        let simulation = cluster.simulation();
        let mut links = simulation.world.links();
        directions.iter().for_each(|(from, to)| links.reconnect(*from, *to));
        match fault {
            Fault::SlowLinks => links.fast(node),
            Fault::LossyLinks => links.lost_permille = 0,
            Fault::Pause => simulation.resume(node),
            _ => {}
        }
    });
}

pub fn heal(cluster: &Cluster) {
    let simulation = cluster.simulation();
    for node in cluster.ids() {
        simulation.resume(node);
        cluster.disk(node).set(|faults| {
            (faults.full, faults.fails_in, faults.dies_in) = (false, None, None);
        });
        let mut links = simulation.world.links();
        links.fast(node);
        links.lost_permille = 0;
        cluster.ids().into_iter().for_each(|other| links.reconnect(node, other));
    }
}
