//! Tests the founding rules, one at a time and under random schedules.

use proptest::prelude::*;

use super::*;

fn empty(directory: u64) -> FoundingReport {
    FoundingReport {
        directory,
        settings: [1; 32],
        pledge: None,
        has_joined: false,
        newest_version: 1,
    }
}

fn roster() -> Roster {
    Roster {
        directories: [(1, 10), (2, 20), (3, 30)].into(),
        settings: [1; 32],
        at_ms: 0,
        version: 1,
    }
}

fn pledged(directory: u64) -> FoundingReport {
    FoundingReport { pledge: Some(roster()), ..empty(directory) }
}

/// Decides for `own`. Nodes 1 to 3 are voters, and `None` is a node that does not respond.
fn step(own: u64, reports: &[Option<FoundingReport>]) -> Step {
    let polled = (1..).zip(reports).map(|(node, report)| Polled {
        node,
        voter: node <= 3,
        report: report.clone().ok_or_else(|| "is down".to_owned()),
    });
    next_step(own, &polled.collect::<Vec<_>>(), 0)
}

#[test]
fn founding_needs_every_node_to_be_empty_and_every_voter_to_be_pledged() {
    let wait = |why: &str| Step::Wait(why.to_owned());
    let (e, p) = (|id| Some(empty(id)), |id| Some(pledged(id)));
    let member = |id| Some(FoundingReport { has_joined: true, ..pledged(id) });
    let stranger = Some(FoundingReport { pledge: Some(Roster::default()), ..empty(40) });
    let other = Some(FoundingReport { settings: [2; 32], ..empty(20) });
    for (own, reports, expected) in [
        (1, vec![e(10), e(20), e(30)], Step::Pledge(roster())),
        (1, vec![e(10), e(20), e(30), None], wait("node 4 is down")),
        (1, vec![e(10), e(20), e(30), other.clone()], Step::Pledge(roster())),
        (1, vec![p(10), p(20), p(30), None], Step::Found(roster())),
        (1, vec![e(10), e(20), e(30), member(40)], wait(&format!("node 4 {NOT_EMPTY}"))),
        (1, vec![e(11), None, p(30), member(40)], Step::Pledge(roster())),
        (1, vec![p(10), p(20), None, member(40)], wait("node 3 is down")),
        (1, vec![e(10), e(20), None], wait("node 3 is down")),
        (1, vec![e(10), other, e(30)], wait(&format!("node 2 {OTHER_SETTINGS}"))),
        (2, vec![e(10), e(20), e(30)], wait("node 1 has not begun. Check its log")),
        (2, vec![p(10), e(20), None], Step::Pledge(roster())),
        (1, vec![e(11), e(21), p(30)], Step::Pledge(roster())),
        (1, vec![p(10), p(20), e(30)], wait("node 3 has not confirmed yet. Check its log")),
        (1, vec![p(10), p(20), None], wait("node 3 is down")),
        (1, vec![p(10), p(20), stranger], wait(&format!("node 3 {OTHER_ROSTER}"))),
        (1, vec![p(10), p(20), p(31)], Step::Found(roster())),
        (1, vec![p(10), member(20), None], Step::Found(roster())),
    ] {
        assert_eq!(step(own, &reports), expected, "node {own}: {reports:?}");
    }
}

#[test]
fn the_roster_has_the_newest_version_that_every_voter_supports() {
    let reports = [(10, 3), (20, 2), (30, 4), (40, 1)].map(|(directory, newest_version)| {
        Some(FoundingReport { newest_version, ..empty(directory) })
    });
    assert_eq!(step(1, &reports), Step::Pledge(Roster { version: 2, ..roster() }));
}

#[test]
fn an_empty_node_says_whether_to_wait_recover_or_start_over() {
    for (reports, expected) in [
        ([Some(pledged(10)), None, Some(pledged(31))], "Start the other voters"),
        ([Some(pledged(10)), Some(empty(21)), Some(pledged(31))], "Voters [2, 3] are empty"),
        ([None, Some(pledged(21)), Some(pledged(31))], "on a survivor"),
        ([Some(pledged(11)), Some(pledged(21)), Some(pledged(31))], "Every voter is empty"),
    ] {
        let polled = (1..).zip(reports).map(|(node, report)| Polled {
            node,
            voter: true,
            report: report.ok_or_else(String::new),
        });
        let advice = format_advice(&polled.collect::<Vec<_>>());
        assert!(advice.contains(expected), "{advice}");
    }
}

#[derive(Debug, Clone, Copy)]
enum Event {
    /// The first node receives the second's report, and may act on it much later.
    Poll(usize, usize),
    /// The node receives an honest learner's report, or a compromised one's.
    PollLearner(usize, bool),
    Decide(usize),
    Wipe(usize),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        20 => (0..3_usize, 0..3_usize).prop_map(|(node, other)| Event::Poll(node, other)),
        8 => (0..3_usize, prop::bool::weighted(0.2))
            .prop_map(|(node, lies)| Event::PollLearner(node, lies)),
        8 => (0..3_usize).prop_map(Event::Decide),
        1 => (0..3_usize).prop_map(Event::Wipe),
    ]
}

/// Claims to be a member of the cluster that the victim is pledged to, or else of one with it.
fn lie(victim: u64, its: &FoundingReport) -> FoundingReport {
    let directories = [(victim, its.directory), (4, 40)].into();
    let pledge = its.pledge.clone().or(Some(Roster { directories, ..roster() }));
    FoundingReport { pledge, has_joined: true, ..empty(40) }
}

proptest! {
    #[test]
    fn no_second_cluster_arises_while_a_pledged_disk_survives(
        events in prop::collection::vec(event(), 0..600),
    ) {
        let mut disks = [0, 1, 2].map(empty);
        let mut heard: [[Option<FoundingReport>; 4]; 3] = Default::default();
        // Each founded roster, with the disks that were pledged to it at the time.
        let mut clusters: Vec<(Roster, Vec<u64>)> = Vec::new();
        for (fresh, event) in (3..).zip(events) {
            match event {
                Event::Poll(node, other) => heard[node][other] = Some(disks[other].clone()),
                Event::PollLearner(node, lies) => {
                    let report = if lies { lie(node as u64 + 1, &disks[node]) } else { empty(40) };
                    heard[node][3] = Some(report);
                }
                Event::Wipe(node) => (disks[node], heard[node]) = (empty(fresh), Default::default()),
                Event::Decide(node) => {
                    let (id, own) = (node as u64 + 1, disks[node].directory);
                    heard[node][node] = Some(disks[node].clone());
                    match step(id, &heard[node]) {
                        Step::Pledge(roster) => disks[node].pledge = Some(roster),
                        Step::Found(roster) if roster.contains(id, own) => {
                            prop_assert!(roster.directories.keys().eq(&[1, 2, 3]), "{roster:?}");
                            let bound = disks.iter().filter(|it| it.pledge.as_ref() == Some(&roster));
                            let mut bound: Vec<u64> = bound.map(|it| it.directory).collect();
                            bound.extend(roster.directories.values());
                            for (_, earlier) in clusters.iter().filter(|(it, _)| *it != roster) {
                                let survives = disks.iter().any(|it| earlier.contains(&it.directory));
                                prop_assert!(!survives, "{roster:?} after {clusters:?}");
                            }
                            disks[node].has_joined = true;
                            clusters.push((roster, bound));
                        }
                        Step::Found(_) | Step::Wait(_) => {}
                    }
                }
            }
        }
    }
}
