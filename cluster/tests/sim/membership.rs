//! Simulates founding and replacement under random faults, and voters that miss membership changes.

use std::time::Duration;

use authrai_cluster::{Admission, Handle, MemberError, MemberRejection, Timing, WaitingNode};
use tokio::time::{Instant, sleep};

use super::clients::client;
use super::cluster::Cluster;
use super::disk::Disk;
use super::executor::{self, OUTSIDE};
use super::faults::{heal, inject_until};
use super::pruning::commit;
use super::runs::{CLIENTS, Run, compare, outcome, run_seeds, settle};
use super::tasks::spawn_on;
use super::vault::{Command, Vault};

/// How long faults are injected during the founding, and during each replacement.
const FAULTS_FOR: Duration = Duration::from_secs(5);
const DEADLINE: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);
const REPLACED: &str = "voters replaced";

fn handle(cluster: &Cluster, node: u64) -> Option<Handle<Vault>> {
    cluster.places()[&node].handle.clone()
}

fn serves(cluster: &Cluster, node: u64) -> bool {
    handle(cluster, node).is_some_and(|handle| handle.may_serve())
}

/// Returns whether `node` serves, and its promotion is complete.
fn votes(cluster: &Cluster, node: u64) -> bool {
    let Some(handle) = handle(cluster, node) else { return false };
    let known = handle.core.members.state();
    let is_settled = known.membership.membership().get_joint_config().len() == 1;
    handle.may_serve() && handle.core.is_in(&known.membership) && known.is_voter(node) && is_settled
}

/// Kills `nodes`, and keeps them down.
fn stop(cluster: &Cluster, nodes: &[u64]) {
    for node in nodes {
        cluster.places().entry(*node).or_default().held = true;
        cluster.kill(*node);
    }
}

fn start(cluster: &Cluster, nodes: &[u64]) {
    for node in nodes {
        cluster.places().entry(*node).or_default().held = false;
    }
}

/// Restarts `node` on `disk`, and returns its previous disk.
fn swap_disk(cluster: &Cluster, node: u64, disk: Disk) -> Disk {
    cluster.kill(node);
    cluster.places().entry(node).or_default().joins = true;
    cluster.simulation().world.swap_disk(node, disk)
}

/// Returns the admission that a waiting replacement needs.
async fn requested(handle: &Handle<Vault>) -> Option<Admission> {
    let waiting = handle.waiting().await.into_iter().find(|waiting| waiting.replaces)?;
    let WaitingNode { id: node, fingerprint, directory, voter, .. } = waiting;
    Some(Admission { node, fingerprint, directory, voter })
}

/// Wipes `node`, and approves its replacement through random nodes until it votes again.
async fn replace(cluster: Cluster, node: u64) {
    swap_disk(&cluster, node, Disk::new(node));

    let operator = cluster.clone();
    let approving = spawn_on(OUTSIDE, async move {
        loop {
            let through = operator.simulation().chance(|dice| dice.pick(&operator.ids()));
            let approve = |handle: Handle<Vault>, _| async move {
                handle.replace_member(requested(&handle).await?, "operator", DEADLINE).await.ok()
            };
            operator.on(through, approve).await;
            sleep(POLL).await;
        }
    });

    cluster.until("the replacement votes", |cluster| votes(cluster, node)).await;
    approving.abort();
    cluster.history().count(REPLACED);
}

/// Runs clients and random faults for a while, and then heals the cluster.
async fn disrupt(cluster: &Cluster, seed: u64) {
    let until = Instant::now() + FAULTS_FOR;
    let clients = (0..CLIENTS).map(|_| spawn_on(OUTSIDE, client(cluster.clone(), until)));
    let clients: Vec<_> = clients.collect();
    inject_until(cluster.clone(), seed, until).await;

    heal(cluster);
    for client in clients {
        // A client exits after its last call.
        let _ = client.await;
    }
}

fn found_and_replace(seed: u64) -> Run {
    executor::run(seed, |simulation| async move {
        let cluster = Cluster::new(simulation.clone(), None, Timing::default());
        cluster.start_founders(simulation.chance(|dice| dice.pick(&[3, 3, 5])));
        disrupt(&cluster, seed).await;
        settle(&cluster).await;

        for round in 1..=2 {
            let node = simulation.chance(|dice| dice.pick(&cluster.ids()));
            let replacing = spawn_on(OUTSIDE, replace(cluster.clone(), node));
            disrupt(&cluster, seed + round).await;
            assert!(replacing.await.is_ok());
            settle(&cluster).await;
        }

        let bytes = compare(&cluster).await;
        outcome(&cluster, &simulation, bytes)
    })
}

#[tier::randomized]
#[test]
fn no_seed_breaks_a_promise_during_founding_or_replacement() {
    let required = [REPLACED, "died during a disk operation", "snapshots installed"];
    run_seeds("membership", found_and_replace, required.into_iter());
}

/// Runs `script` on a cluster of `size` voters that restart without join targets.
fn simulate<F>(size: u64, script: impl FnOnce(Cluster) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send,
{
    let violations = executor::run(1, |simulation| async move {
        let cluster = Cluster::new(simulation, None, Timing::default());
        cluster.found(size).await;
        settle(&cluster).await;
        script(cluster.clone()).await;
        std::mem::take(&mut cluster.history().violations)
    });
    assert_eq!(violations, [""; 0]);
}

/// Commits a write that the `absent` voters miss, and leaves nodes 3 to 5 to elect a leader.
async fn fail_over(cluster: &Cluster, absent: &[u64]) {
    stop(cluster, absent);
    commit(cluster, Command::Fill { records: 1 }).await;

    stop(cluster, &[1, 2]);
    start(cluster, absent);
    cluster.until("three voters serve", |cluster| (3..=5).all(|node| serves(cluster, node))).await;

    start(cluster, &[1, 2]);
    settle(cluster).await;
    compare(cluster).await;
}

#[test]
fn a_voter_that_missed_replacements_elects_one_of_them() {
    for replaced in [3..=3, 3..=4] {
        simulate(5, |cluster| async move {
            stop(&cluster, &[5]);
            for node in replaced {
                replace(cluster.clone(), node).await;
            }
            fail_over(&cluster, &[4, 5]).await;
        });
    }
}

#[test]
fn a_voter_that_missed_an_addition_elects_the_new_voter() {
    simulate(4, |cluster| async move {
        stop(&cluster, &[4]);
        cluster.add(5);
        cluster.until("the new node votes", |cluster| votes(cluster, 5)).await;
        fail_over(&cluster, &[3, 4]).await;
    });
}

#[test]
fn changes_that_could_strand_an_absent_voter_are_rejected() {
    simulate(3, |cluster| async move {
        stop(&cluster, &[3]);
        cluster.add(4);
        cluster.until("the new node votes", |cluster| votes(cluster, 4)).await;

        let changes = cluster.on(1, |handle, _| async move {
            let fifth = Admission { node: 5, fingerprint: [0; 32], directory: 5, voter: true };
            [
                handle.admit_member(fifth, "operator", DEADLINE).await,
                handle.remove_member(2, DEADLINE).await,
                handle.remove_member(3, DEADLINE).await,
            ]
        });
        let rejected = Err(MemberError::Rejected(MemberRejection::VoterAbsent));
        assert_eq!(changes.await, Some([rejected.clone(), rejected, Ok(())]));
    });
}

/// Makes node 2 the leader, and keeps it from reaching node 3 for the next half second.
async fn elect_a_leader_that_reaches_a_voter_late(cluster: &Cluster) {
    cluster.simulation().world.links().cut(2, 3);
    let elected =
        cluster.on(2, |handle, _| async move { handle.transfer_leader(2, DEADLINE).await });
    assert_eq!(elected.await, Some(Ok(())));

    let cluster = cluster.clone();
    spawn_on(OUTSIDE, async move {
        sleep(Duration::from_millis(500)).await;
        cluster.simulation().world.links().reconnect(2, 3);
    });
}

#[test]
fn a_new_leader_waits_for_a_slow_voter_before_it_judges_a_removal() {
    simulate(3, |cluster| async move {
        elect_a_leader_that_reaches_a_voter_late(&cluster).await;
        let removed =
            cluster.on(2, |handle, _| async move { handle.remove_member(1, DEADLINE).await });
        assert_eq!(removed.await, Some(Ok(())));
    });
}

#[test]
fn a_new_leader_waits_for_a_slow_voter_before_it_judges_a_transfer() {
    simulate(3, |cluster| async move {
        elect_a_leader_that_reaches_a_voter_late(&cluster).await;
        let transferred =
            cluster.on(2, |handle, _| async move { handle.transfer_leader(3, DEADLINE).await });
        assert_eq!(transferred.await, Some(Ok(())));
    });
}

#[test]
fn a_replacement_loses_its_admission_when_the_old_disk_returns() {
    simulate(3, |cluster| async move {
        let leader = handle(&cluster, 1).expect("runs");
        let old_disk = swap_disk(&cluster, 3, Disk::new(3));
        cluster.until("the replacement asks", |_| !leader.core.waiting.list().is_empty()).await;
        stop(&cluster, &[3]);
        let approved = cluster.on(1, |handle, _| async move {
            handle.replace_member(requested(&handle).await?, "operator", DEADLINE).await.ok()
        });
        assert_eq!(approved.await, Some(Some(())));
        assert_eq!(leader.admitted().len(), 1);

        // The old disk runs only for a moment.
        let before = leader.core.members.state().with_admission(3, None);
        let new_disk = swap_disk(&cluster, 3, old_disk);
        start(&cluster, &[3]);
        cluster.until("the old disk serves", |cluster| serves(cluster, 3)).await;
        swap_disk(&cluster, 3, new_disk);

        sleep(2 * DEADLINE).await;
        assert_eq!(*leader.core.members.state(), before);
    });
}
