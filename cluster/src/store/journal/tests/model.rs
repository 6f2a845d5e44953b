//! Checks the journal against a trivial model, over random operation histories.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

const SLOTS: usize = 5;

#[derive(Debug, Clone)]
enum Step {
    Append {
        slot: usize,
        count: u64,
    },
    Prune {
        slot: usize,
        keep: u64,
    },
    /// Deletes the chain. The slot continues with a new key.
    Delete {
        slot: usize,
    },
    /// Installs a snapshot in which the chain has moved past the journal's head.
    CatchUp {
        slot: usize,
        gap: u64,
    },
    Seal,
    Snapshot,
    Compact {
        may_erase: bool,
    },
    Crash,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0..SLOTS, 1..200_u64).prop_map(|(slot, count)| Step::Append { slot, count }),
        2 => (0..SLOTS, 0..300_u64).prop_map(|(slot, keep)| Step::Prune { slot, keep }),
        1 => (0..SLOTS).prop_map(|slot| Step::Delete { slot }),
        1 => (0..SLOTS, 0..3_u64).prop_map(|(slot, gap)| Step::CatchUp { slot, gap }),
        3 => Just(Step::Seal),
        2 => Just(Step::Snapshot),
        3 => any::<bool>().prop_map(|may_erase| Step::Compact { may_erase }),
        1 => Just(Step::Crash),
    ]
}

type State = BTreeMap<Vec<u8>, RangeInclusive<u64>>;

struct Node {
    open: Fixture,
    generations: [u8; SLOTS],
    state: State,
    snapshot: (u64, State),
    /// The records of the entries after the snapshot.
    log: Vec<(u64, Vec<Record>)>,
}

impl Node {
    fn key(&self, slot: usize) -> Vec<u8> {
        vec![slot as u8, self.generations[slot]]
    }

    fn apply(&mut self, index: u64, step: &Step) {
        let shared = self.open.shared.clone();
        match *step {
            Step::Append { slot, count } => {
                let (key, head) = (self.key(slot), shared.head(&self.key(slot)));
                let records: Vec<_> =
                    (head + 1..=head + count).map(|it| record(&key, it)).collect();
                let first = self.state.get(&key).map_or(1, |seqs| *seqs.start());
                self.state.insert(key, first..=head + count);
                self.log.push((index, records.clone()));
                shared.append(index, records).expect("appends");
            }
            Step::Prune { slot, keep } => {
                if let Some(seqs) = self.state.get_mut(&self.key(slot)) {
                    *seqs = seqs.end().saturating_sub(keep).max(*seqs.start())..=*seqs.end();
                }
            }
            Step::Delete { slot } => {
                self.state.remove(&self.key(slot));
                self.generations[slot] += 1;
            }
            Step::CatchUp { slot, gap } => {
                let first = shared.head(&self.key(slot)) + 1 + gap;
                shared.import(index, slice(&self.key(slot), first..=first + 5)).expect("imports");
                self.state.insert(self.key(slot), first..=first + 5);
                self.apply(index, &Step::Snapshot);
            }
            Step::Seal => shared.seal().expect("seals"),
            Step::Snapshot => {
                shared.seal().expect("seals");
                (self.snapshot, self.log) = ((index, self.state.clone()), Vec::new());
                self.release();
            }
            Step::Compact { may_erase } => assert!(shared.compact(may_erase).is_ok()),
            Step::Crash => {
                self.open.restart().expect("opens");
                self.release();
                for (index, records) in self.log.clone() {
                    self.open.shared.append(index, records).expect("replays");
                }
            }
        }
    }

    fn release(&self) {
        let (index, state) = self.snapshot.clone();
        self.open.shared.needs.reduce_to(Retained::new(index, state.into_iter().collect()));
    }

    fn check(&self) {
        let journal = &self.open.journal;
        for (chain, seqs) in &self.state {
            let (after, last) = (seqs.start() - 1, *seqs.end());
            assert_eq!(self.open.read(chain, after + 1), all(seqs.clone()));
            assert_eq!(
                journal.count(chain, b"third", after + 1..u64::MAX),
                Ok(last / 3 - after / 3)
            );
            let thirds = seqs.clone().filter(|seq| seq.is_multiple_of(3)).skip(2);
            assert_eq!(
                journal.seqs(
                    chain,
                    b"third",
                    after + 1..u64::MAX,
                    Direction::Forward,
                    2,
                    usize::MAX
                ),
                Ok(thirds.collect())
            );
            let unique = format!("#{}", after + 1);
            assert_eq!(
                journal.seqs(
                    chain,
                    unique.as_bytes(),
                    after + 1..u64::MAX,
                    Direction::Forward,
                    0,
                    9
                ),
                Ok(vec![after + 1])
            );
        }
    }
}

proptest! {
    #[tier::randomized]
    #[test]
    fn the_journal_has_exactly_what_the_state_needs(steps in prop::collection::vec(step(), 1..60)) {
        let (generations, state, snapshot, log) = Default::default();
        let mut node = Node { open: Fixture::new(), generations, state, snapshot, log };
        for (index, step) in (1..).zip(steps.iter().chain([&Step::Snapshot])) {
            node.apply(index, step);
            node.check();
        }
        node.open.compact();
        node.check();
        let needed: usize = node.state.values().map(|seqs| seqs.clone().count()).sum();
        prop_assert_eq!(node.open.journal.disk_usage().0, needed as u64);
        prop_assert_eq!(node.open.segment_files().len(), node.open.shared.segments().len());
        prop_assert!(node.open.journal.chains().iter().eq(node.state.keys()));
    }
}
