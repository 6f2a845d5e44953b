//! Tests for slot assignment order.

use std::{future::Future, pin::Pin};

use proptest::prelude::*;

use super::*;
use crate::check::poll;

type Waiting<'a> = (u32, Pin<Box<dyn Future<Output = Slot<u32>> + 'a>>);

fn wait(queue: &FairQueue<u32>, key: u32, cost: u64) -> Waiting<'_> {
    let mut waiting: Pin<Box<dyn Future<Output = Slot<u32>>>> = Box::pin(queue.take(key, cost));
    assert!(poll(waiting.as_mut()).is_none(), "{key} waits");
    (key, waiting)
}

/// Returns the keys in the order in which they are served, one at a time.
fn order(mut held: Slot<u32>, mut waiting: Vec<Waiting<'_>>) -> Vec<u32> {
    let mut served = Vec::new();
    while !waiting.is_empty() {
        drop(held);
        let woken = waiting
            .iter_mut()
            .enumerate()
            .find_map(|(place, (key, future))| Some((place, *key, poll(future.as_mut())?)));
        let (place, key, turn) = woken.expect("a slot is free and an operation waits");
        drop(waiting.remove(place));
        served.push(key);
        held = turn;
    }
    served
}

fn alone(queue: &FairQueue<u32>, key: u32) -> Slot<u32> {
    let mut first: Pin<Box<dyn Future<Output = Slot<u32>> + '_>> = Box::pin(queue.take(key, 1));
    poll(first.as_mut()).expect("a free slot")
}

#[test]
fn a_new_key_is_served_soon_although_another_has_a_thousand_waiting() {
    let queue = FairQueue::new(Capacity::new(1, 1));
    let held = alone(&queue, 1);
    let mut waiting: Vec<_> = (0..1_000).map(|_| wait(&queue, 1, 1)).collect();
    waiting.extend((0..3).map(|_| wait(&queue, 2, 1)));
    let served = order(held, waiting);
    let places: Vec<_> = (0..served.len()).filter(|place| served[*place] == 2).collect();
    assert_eq!(places, [0, 2, 4], "both keys alternate");
}

#[test]
fn other_keys_are_served_more_often_after_an_expensive_operation() {
    let queue = FairQueue::new(Capacity::new(1, 1));
    let held = alone(&queue, 9);
    let mut waiting: Vec<_> = (0..4).map(|_| wait(&queue, 1, 10)).collect();
    waiting.extend((0..40).map(|_| wait(&queue, 2, 1)));
    let served = order(held, waiting);
    let of_the_first: Vec<_> = (0..served.len()).filter(|place| served[*place] == 1).collect();
    assert_eq!(of_the_first[0], 0);
    for pair in of_the_first.windows(2) {
        assert!((10..=12).contains(&(pair[1] - pair[0])), "{of_the_first:?}");
    }
}

#[test]
fn a_key_does_not_lose_its_debt_by_leaving_the_queue() {
    let queue = FairQueue::new(Capacity::new(1, 1));
    let held = alone(&queue, 9);
    let expensive = wait(&queue, 1, 100);
    let others: Vec<_> = (0..30).map(|_| wait(&queue, 2, 1)).collect();
    drop(held);
    let (_, mut future) = expensive;
    let held = poll(future.as_mut()).expect("the first in order");
    drop(future);
    let mut waiting = others;
    waiting.push(wait(&queue, 1, 1));
    let served = order(held, waiting);
    assert_eq!(served.iter().position(|key| *key == 1), Some(30), "after those that it delayed");
}

#[test]
fn a_greedy_key_leaves_one_slot_free() {
    for (total, per_key, share) in [(2, 2, 1), (4, 4, 3), (8, 3, 3), (1, 1, 1)] {
        let queue = FairQueue::new(Capacity::new(total, per_key));
        let held: Vec<_> = (0..share).map(|_| alone(&queue, 1)).collect();
        let waiting = wait(&queue, 1, 1);
        if total > 1 {
            drop(alone(&queue, 2));
        }
        drop(held);
        let (_, mut future) = waiting;
        assert!(poll(future.as_mut()).is_some(), "{total} slots");
    }
}

#[test]
fn a_dropped_waiter_leaves_nothing_behind() {
    let queue = FairQueue::new(Capacity::new(1, 1));
    let held = alone(&queue, 1);
    let gone = wait(&queue, 2, 1);
    let (_, mut next) = wait(&queue, 3, 1);
    drop(gone);
    assert_eq!(queue.lock().waiting.len(), 1);
    drop(held);
    // The waiter gets its slot but is dropped before it is polled: the slot is free again.
    let (_, after) = wait(&queue, 4, 1);
    let woken = poll(next.as_mut()).expect("its turn");
    drop(woken);
    drop(after);
    let locked = queue.lock();
    assert_eq!((locked.usage.total, locked.flows.len(), locked.waiting.len()), (0, 0, 0));
    assert!(locked.ahead.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    /// For any sequence of operations: no slot is lost or assigned twice, no slot stays free while
    /// a key is eligible for it, and no state is kept for unused keys.
    #[test]
    fn slots_are_neither_lost_nor_duplicated(
        total in 1usize..5,
        steps in prop::collection::vec((0u32..4, 1u64..20, 0u8..4), 1..120),
    ) {
        let queue = FairQueue::new(Capacity::new(total, total));
        let mut waiting: Vec<Waiting<'_>> = Vec::new();
        let mut held = Vec::new();
        for (key, cost, what) in steps {
            match what {
                0 | 1 => waiting.push((key, Box::pin(queue.take(key, cost)))),
                2 if !waiting.is_empty() => drop(waiting.remove(key as usize % waiting.len())),
                _ if !held.is_empty() => drop(held.remove(key as usize % held.len())),
                _ => {}
            }
            let mut still = Vec::new();
            for (key, mut future) in waiting {
                match poll(future.as_mut()) {
                    Some(turn) => held.push(turn),
                    None => still.push((key, future)),
                }
            }
            waiting = still;
            let locked = queue.lock();
            prop_assert!(held.len() <= total);
            prop_assert_eq!(locked.usage.total, held.len());
            let can_have = waiting.iter().any(|(key, _)| locked.usage.can_have_slot(key));
            prop_assert!(!can_have, "an operation waits although a slot is free");
        }
        drop(waiting);
        drop(held);
        let locked = queue.lock();
        prop_assert_eq!((locked.usage.total, locked.flows.len(), locked.ahead.len()), (0, 0, 0));
    }
}
