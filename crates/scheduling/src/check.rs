//! The fairness test that runs on every row of a [`capacities`](super::capacities) table.

use std::{
    future::Future,
    pin::{Pin, pin},
    task::{Context, Poll, Waker},
};

use super::{capacity::Capacity, limiter::Limiter, queue::FairQueue, usage::Full};

const ATTACKER: u8 = 1;
const OTHER: u8 = 2;
/// Byte budgets are scaled down to this many units, so that the attacker can take them one by one.
const UNITS_MAX: usize = 8_192;

/// Returns the output of `future` if it is ready.
pub fn poll<F: Future + ?Sized>(future: Pin<&mut F>) -> Option<F::Output> {
    match future.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// Asserts that a limiter and a queue of this capacity both serve a new key immediately, while an
/// attacker holds everything it can get and asks for more.
pub fn assert_fair(name: &str, capacity: Capacity) {
    assert!(capacity.per_key <= capacity.total, "{name}: the per-key limit exceeds the total");
    let capacity = capacity.shrink_to(UNITS_MAX);

    let limiter = Limiter::new(capacity);
    let _permits: Vec<_> = std::iter::from_fn(|| limiter.enter(ATTACKER).ok()).collect();
    assert!(limiter.enter(OTHER).is_ok(), "{name}: one key takes every permit");
    assert_eq!(limiter.check(&ATTACKER), Err(Full::Share), "{name}");

    let queue = FairQueue::new(capacity);
    let mut attacks: Vec<_> =
        (0..=capacity.per_key).map(|_| Box::pin(queue.take(ATTACKER, 1))).collect();
    let slots: Vec<_> = attacks.iter_mut().filter_map(|attack| poll(attack.as_mut())).collect();
    assert!((1..=capacity.per_key).contains(&slots.len()), "{name}: {} slots", slots.len());
    let mut slot = pin!(queue.take(OTHER, 1));
    assert!(poll(slot.as_mut()).is_some(), "{name}: one key takes every slot");
}

#[test]
#[should_panic(expected = "one key takes every permit")]
fn a_single_unit_cannot_be_shared() {
    assert_fair("ONE", Capacity::new(1, 1));
}
