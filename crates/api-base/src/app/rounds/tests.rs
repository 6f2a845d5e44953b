//! Tests for round coalescing and queue fairness.

use std::{
    net::Ipv4Addr,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use authrai_core::id::OrgId;
use tokio::sync::Notify;

use super::*;

/// Runs all tasks until they are blocked.
async fn settle() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn waiting_requests_share_one_round_and_later_requests_get_the_next() {
    let rounds = Arc::new(Rounds::default());
    let (begun, go) = (Arc::new(AtomicU64::new(0)), Arc::new(Notify::new()));
    let ask = || {
        let (rounds, begun, go) = (Arc::clone(&rounds), Arc::clone(&begun), Arc::clone(&go));
        tokio::spawn(async move {
            rounds
                .next(|| async move {
                    let number = begun.fetch_add(1, Ordering::SeqCst) + 1;
                    go.notified().await;
                    number
                })
                .await
        })
    };
    let first = ask();
    while begun.load(Ordering::SeqCst) < 1 {
        tokio::task::yield_now().await;
    }
    let later: Vec<_> = (0..10).map(|_| ask()).collect();
    settle().await;
    assert_eq!(begun.load(Ordering::SeqCst), 1, "one in flight");
    go.notify_one();
    assert_eq!(first.await.unwrap(), 1);
    while begun.load(Ordering::SeqCst) < 2 {
        tokio::task::yield_now().await;
    }
    go.notify_one();
    for one in later {
        assert_eq!(one.await.unwrap(), 2, "a request that arrives during round 1 gets round 2");
    }
}

#[tokio::test]
async fn a_round_continues_without_its_first_waiter() {
    let rounds = Arc::new(Rounds::default());
    let (begun, go) = (Arc::new(AtomicU64::new(0)), Arc::new(Notify::new()));
    let ask = || {
        let (begun, go) = (Arc::clone(&begun), Arc::clone(&go));
        rounds.next(move || async move {
            begun.fetch_add(1, Ordering::SeqCst);
            go.notified().await;
        })
    };
    let (first, second) = (tokio::spawn(ask()), tokio::spawn(ask()));
    settle().await;
    first.abort();
    settle().await;
    go.notify_one();
    second.await.expect("answered");
    assert_eq!(begun.load(Ordering::SeqCst), 1, "the second caller did not start another round");
    // An abandoned round does not block the next one.
    let left = [ask(), ask()].map(tokio::spawn);
    settle().await;
    left.iter().for_each(tokio::task::JoinHandle::abort);
    settle().await;
    go.notify_one();
    tokio::time::timeout(Duration::from_secs(5), ask()).await.expect("the next round runs");
}

#[test]
fn one_client_cannot_fill_a_queue() {
    let rounds = ReadRounds::default();
    let fill = |asker| std::iter::from_fn(|| rounds.enter(asker).ok()).collect::<Vec<_>>();
    let networks = [1, 2, 3].map(|last| Client::Anonymous(Ipv4Addr::new(192, 0, 2, last).into()));
    let [one, two] = [1, 2].map(|org| Client::Organization(OrgId::from_ulid(org)));
    // Unauthenticated: two subnets take as much as they can.
    let anonymous = [fill(networks[0]), fill(networks[1])];
    assert_eq!(anonymous[0].len(), limits::ANONYMOUS_ROUND_WAITERS.total / 2);
    assert!(rounds.enter(networks[2]).is_ok(), "another network");
    // Authenticated: one organization takes as much as it can.
    let held = fill(one);
    assert_eq!(held.len(), limits::ROUND_WAITERS.per_key);
    assert!(rounds.enter(two).is_ok(), "another organization");
    drop((anonymous, held));
    assert_eq!(rounds.organizations.waiting.used() + rounds.anonymous.waiting.used(), 0);
}
