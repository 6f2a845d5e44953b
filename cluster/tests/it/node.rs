//! A node's public interface: start, propose, wait, snapshot, stop and restart.

use std::time::Duration;

use crate::support::{DEADLINE, hold, propose, snapshot_files, start, try_start, until};
use crate::toy::{BATCHES, Command, Counter, UNREADABLE_ID, add, record_bytes};
use authrai_cluster::{
    Config, Fatal, Handle, JournalError, Node, ProposeError, Role, StartError, Unavailable,
    Unproposable, limits,
};
use futures_util::future::join_all;

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_serves_all_acknowledged_writes_until_it_stops() {
    let dir = tempfile::tempdir().expect("a directory");
    for round in 0..3 {
        let node = start(dir.path()).await;
        let handle = node.handle();
        let status = handle.status();
        assert_eq!((status.role, status.leader, status.node_id), (Role::Leader, Some(1), 1));
        assert_eq!(status.cluster_id_hex().len(), 32);
        assert!(handle.may_serve());
        assert_eq!(handle.journal().head(b"\x01"), round);
        let committed = handle.propose(add(1, round), DEADLINE).await.expect("commits");
        assert_eq!(committed.reply, round + 1);
        assert!(handle.applied_index() >= committed.index);
        let records: Vec<_> = (0..=round).map(|id| (id + 1, record_bytes(id, 0, 0))).collect();
        assert_eq!(handle.journal().read(b"\x01", 1, 10, 1 << 20), Ok(records));
        node.shutdown().await.expect("stops");
        assert!(!handle.may_serve());
        assert_eq!(handle.propose(add(1, 1), DEADLINE).await, Err(ProposeError::ShuttingDown));
        assert_eq!(handle.journal().read(b"\x01", 1, 1, 1), Err(JournalError::Closed));
        assert_eq!(handle.read_index(DEADLINE).await, Err(Unavailable::ShuttingDown));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_proposals_are_applied_in_one_order() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    let proposed = (0..500).map(|id| {
        let handle = node.handle();
        tokio::spawn(async move { handle.propose(add(1, id), DEADLINE).await.expect("commits") })
    });
    let responses = join_all(proposed).await.into_iter();
    let mut responses: Vec<_> = responses.map(|response| response.expect("ends")).collect();
    responses.sort_by_key(|a| a.index);
    let replies = responses.iter().map(|a| a.reply).collect::<Vec<_>>();
    assert_eq!(replies, (1..=500).collect::<Vec<_>>());
    node.shutdown().await.expect("stops");
    crate::support::tamper(dir.path(), "log", |tree| {
        let rows = tree.scan_prefix(b"e").count();
        assert!(rows < 250, "the proposals do not share rows and syncs: {rows}");
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn effects_are_published_before_the_reply_and_covered_by_a_read_index() {
    let dir = tempfile::tempdir().expect("a directory");
    let counter = Counter::default();
    let published = counter.published.clone();
    let node = Node::start(Config::new(dir.path()), counter, true).await.expect("starts");
    let handle = node.handle();
    for id in 0..50 {
        let index = handle.propose(add(1, id), DEADLINE).await.expect("commits").index;
        assert!(published.load(std::sync::atomic::Ordering::SeqCst) >= index);
        assert_eq!(handle.journal().head(b"\x01"), id + 1);
        let read = handle.read_index(DEADLINE).await.expect("reads");
        assert!(read >= index && handle.applied_index() >= read);
        assert_eq!(handle.wait_applied(index, DEADLINE).await, Ok(()));
    }
    let last = handle.last_log_index();
    assert_eq!(handle.wait_applied(last + 1, DEADLINE).await, Err(Unavailable::Beyond { last }));
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_and_undecodable_commands_are_rejected_before_they_are_appended() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    let limit = limits::COMMAND_MAX_BYTES;
    let command = |bytes: usize| Command::Add { chain: 1, id: 1, padding: bytes - 10 };
    let last = node.handle().last_log_index();
    let detail = "an unknown command".to_owned();
    for (command, error) in [
        (
            command(limit + 1),
            ProposeError::from(Unproposable::TooLarge { bytes: limit + 1, limit }),
        ),
        (Command::Unreadable, ProposeError::from(Unproposable::Unreadable(detail))),
    ] {
        assert_eq!(node.handle().propose(command, DEADLINE).await, Err(error));
    }
    assert_eq!(node.handle().last_log_index(), last);
    assert!(node.handle().propose(command(limit), DEADLINE).await.is_ok());
    node.shutdown().await.expect("stops");
    let node = start(dir.path()).await;
    assert_eq!(node.handle().journal().head(b"\x01"), 1);
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timed_out_proposal_has_an_unknown_outcome_and_can_still_take_effect() {
    let dir = tempfile::tempdir().expect("a directory");
    let counter = Counter::default();
    let gate = counter.gate.clone();
    let node = Node::start(Config::new(dir.path()), counter, true).await.expect("starts");
    let handle = node.handle();
    handle.ready().await;
    let (held, before) = (hold(gate).await, handle.last_log_index());
    assert_eq!(
        handle.propose(Command::Gated { id: 1 }, Duration::from_millis(50)).await,
        Err(ProposeError::OutcomeUnknown)
    );
    until("the entry", || handle.last_log_index() > before).await;
    let last = handle.last_log_index();
    assert_eq!(
        handle.wait_applied(last, Duration::from_millis(50)).await,
        Err(Unavailable::Timeout)
    );
    assert_eq!(handle.journal().head(&[0]), 0);
    drop(held);
    assert_eq!(handle.wait_applied(last, DEADLINE).await, Ok(()));
    assert_eq!(handle.journal().head(&[0]), 1);
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_and_the_log_after_it_restore_the_same_state() {
    let dir = tempfile::tempdir().expect("a directory");
    let config =
        Config { snapshot_every_entries: 100, log_keep_entries: 10, ..Config::new(dir.path()) };
    let node = try_start(config.clone(), 0).await.expect("starts");
    let handle = node.handle();
    for id in 0..450 {
        propose(&handle, (id % 3) as u8, id).await;
    }
    until("a snapshot", || handle.status().snapshot_index.is_some_and(|i| i >= 350)).await;
    let head = handle.journal().head(&[0]);
    let before = handle.journal().read(&[0], 1, 1000, 1 << 20);
    node.shutdown().await.expect("stops");
    assert_eq!(snapshot_files(dir.path()).len(), 1);

    let counter = Counter::default();
    let restored = counter.view.clone();
    let node = Node::start(config, counter, false).await.expect("starts");
    let handle = node.handle();
    handle.ready().await;
    let restored = restored.lock().ids.len();
    assert!(restored >= 340, "the state is not from the snapshot");
    assert_eq!(handle.journal().head(&[0]), head);
    assert_eq!(handle.journal().read(&[0], 1, 1000, 1 << 20), before);
    assert_eq!(propose(&handle, 0, 1000).await, head + 1);
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_are_written_on_request_and_after_enough_bytes() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config { snapshot_every_bytes: 300_000, ..Config::new(dir.path()) };
    let node = try_start(config, 0).await.expect("starts");
    let handle = node.handle();
    let index = handle.propose(add(1, 0), DEADLINE).await.expect("commits").index;
    assert_eq!(handle.status().snapshot_index, None);
    handle.snapshot_now().await.expect("a snapshot");
    assert!(handle.status().snapshot_index >= Some(index));
    handle.snapshot_now().await.expect("the same snapshot");
    for id in 1..=4 {
        let command = Command::Add { chain: 1, id, padding: 100_000 };
        handle.propose(command, DEADLINE).await.expect("commits");
    }
    until("a snapshot", || handle.status().snapshot_index >= Some(index + 3)).await;
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_request_is_not_lost_while_the_previous_one_finishes() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = try_start(Config::new(dir.path()), 0).await.expect("starts");
    let handle = node.handle();
    let clients = (0..4).map(|client| {
        let handle = handle.clone();
        tokio::spawn(async move {
            for id in client * 100..client * 100 + 25 {
                handle.propose(add(1, id), DEADLINE).await.expect("commits");
                let written = tokio::time::timeout(DEADLINE, handle.snapshot_now()).await;
                written.expect("in time").expect("a snapshot");
            }
        })
    });
    for client in clients.collect::<Vec<_>>() {
        client.await.expect("ends");
    }
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limits_on_the_log_count_the_items_of_batches() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config {
        snapshot_every_entries: 5_000,
        log_keep_entries: 1_000,
        ..Config::new(dir.path())
    };
    let node = try_start(config, 0).await.expect("starts");
    let handle = node.handle();
    for id in 0..50 {
        propose(&handle, BATCHES, id).await;
    }
    until("a purge", || handle.status().purged_index.is_some()).await;
    let status = handle.status();
    let kept = status.snapshot_index.zip(status.purged_index).map(|(last, purged)| last - purged);
    // The first log entries are not batches, and lower the average slightly.
    assert!(matches!(kept, Some(10..=12)), "{kept:?}");
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_snapshot_replaces_neither_its_predecessor_nor_the_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let config =
        || Config { snapshot_every_bytes: 300_000, log_keep_entries: 5, ..Config::new(dir.path()) };
    let node = try_start(config(), 0).await.expect("starts");
    let handle = node.handle();
    propose(&handle, 1, 1).await;
    handle.snapshot_now().await.expect("a snapshot");
    let before = handle.status().snapshot_index;
    propose(&handle, 1, UNREADABLE_ID).await;
    let written = 100;
    for id in 2..2 + written {
        let command = Command::Add { chain: 1, id, padding: 10_000 };
        handle.propose(command, DEADLINE).await.expect("commits");
    }
    // Both an automatic and a requested snapshot fail.
    until("an error", || handle.snapshot_rejected().is_some()).await;
    let requested = handle.snapshot_now().await;
    let Err(Unavailable::SnapshotRejected { detail }) = requested else { panic!("{requested:?}") };
    assert!(detail.contains("cannot be read back"), "{detail}");
    let status = handle.status();
    assert_eq!(status.snapshot_index, before);
    assert_eq!(status.snapshot_rejected, Some(detail));
    assert!(status.purged_index <= before, "the log was purged up to {:?}", status.purged_index);
    assert_eq!(handle.not_ready(), None);
    // No write is lost.
    let head = propose(&handle, 1, 1_000).await;
    node.shutdown().await.expect("stops");
    let node = try_start(config(), 0).await.expect("starts on the snapshot before and the log");
    assert_eq!(propose(&node.handle(), 1, 1_001).await, head + 1);
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn write_right_after_startup_waits_for_leadership() {
    // Start many nodes concurrently, so that some become leaders before they notice.
    let started = (0..24).map(|_| {
        tokio::spawn(async {
            let dir = tempfile::tempdir().expect("a directory");
            let node = try_start(Config::new(dir.path()), 0).await.expect("starts");
            let handle = node.handle();
            let writing = (0..100).map(|id| {
                let handle = handle.clone();
                tokio::spawn(async move { propose(&handle, 1, id).await })
            });
            for written in join_all(writing).await {
                written.expect("commits");
            }
            node.shutdown().await.expect("stops");
        })
    });
    for started in join_all(started).await {
        started.expect("writes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committed_undecodable_command_stops_the_node_immediately_and_at_every_start() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    let handle = node.handle();
    propose(&handle, 1, 1).await;
    let got = handle.propose(Command::Garbage, DEADLINE).await;
    assert_eq!(got, Err(ProposeError::OutcomeUnknown));
    let fatal = tokio::time::timeout(DEADLINE, node.fatal()).await.expect("in time");
    assert!(matches!(fatal, Fatal::Undecodable { .. }), "{fatal}");
    until("the node stops serving", || !handle.may_serve()).await;
    let got = handle.propose(add(1, 2), DEADLINE).await;
    assert_eq!(got, Err(ProposeError::Fatal(fatal.clone())));
    assert_eq!(node.shutdown().await, Err(fatal.clone()));
    let got = try_start(Config::new(dir.path()), 0).await.map(|_| ());
    assert_eq!(got, Err(StartError::Fatal(fatal)));
}

#[tokio::test(flavor = "multi_thread")]
async fn state_machine_panic_stops_the_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    let got = node.handle().propose(Command::Panic, DEADLINE).await;
    assert_eq!(got, Err(ProposeError::OutcomeUnknown));
    let fatal = tokio::time::timeout(DEADLINE, node.fatal()).await.expect("in time");
    assert!(matches!(fatal, Fatal::MachinePanicked { .. }), "{fatal}");
    assert_eq!(node.shutdown().await, Err(fatal));
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_during_a_snapshot_succeed_and_are_not_part_of_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let counter = Counter::default();
    let gate = counter.gate.clone();
    let node = Node::start(Config::new(dir.path()), counter, true).await.expect("starts");
    let handle = node.handle();
    handle.ready().await;
    let before = handle.propose(add(1, 0), DEADLINE).await.expect("commits").index;
    let held = hold(gate).await;
    let requesting = handle.clone();
    let requested = tokio::spawn(async move { requesting.snapshot_now().await });
    let writing =
        || snapshot_files(dir.path()).iter().any(|p| p.extension() == Some("writing".as_ref()));
    until("a snapshot begins", writing).await;
    // The request repeats until it sees a snapshot, so it could start a second, newer one.
    requested.abort();
    requested.await.expect_err("is cancelled");
    for id in 1..20 {
        propose(&handle, 1, id).await;
    }
    assert_eq!(handle.status().snapshot_index, None);
    drop(held);
    until("the snapshot ends", || handle.status().snapshot_index.is_some()).await;
    assert_eq!(handle.status().snapshot_index, Some(before));
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_can_be_started_and_used_from_any_task() {
    fn sendable<T: Send + Sync + Clone>(_: &T) {}
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config::new(dir.path());
    let task = tokio::spawn(async move {
        let node = Node::start(config, Counter::default(), true).await.expect("starts");
        sendable(&node.handle());
        sendable(&node.handle().journal());
        node.handle().propose(add(1, 1), DEADLINE).await.expect("commits");
        node.shutdown().await.expect("stops");
    });
    task.await.expect("ends");
}

/// Writes enough entries that replaying them takes noticeable time.
async fn write_long_tail(handle: &Handle<Counter>) {
    for first in (0..10_200).step_by(600) {
        join_all((first..first + 600).map(|id| propose(handle, 1, id))).await;
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn clean_shutdown_and_idle_node_write_a_snapshot_after_many_entries() {
    for is_quiet in [false, true] {
        let dir = tempfile::tempdir().expect("a directory");
        let node = start(dir.path()).await;
        let handle = node.handle();
        write_long_tail(&handle).await;
        assert_eq!(handle.status().snapshot_index, None);
        if is_quiet {
            until("the quiet node has a snapshot", || handle.status().snapshot_index.is_some())
                .await;
        }
        node.shutdown().await.expect("stops");
        let node = start(dir.path()).await;
        let status = node.handle().status();
        assert!(status.snapshot_index >= Some(10_200), "{status:?}");
        node.shutdown().await.expect("stops");
    }
}
