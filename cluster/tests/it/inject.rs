//! Disk fault injection during startup, snapshots, seals and compactions, joins, restores and
//! rebuilds.
//!
//! Each scenario runs in its own process (`scenario.rs`), with a preloaded library that counts
//! calls on the data directory and makes one of them fail (`inject.c`). Afterward, the node must
//! start cleanly and have everything that it acknowledged. The tests crash at every call of a first
//! and a later startup, and sample the other failures; `AUTHRAI_INJECT_ALL=1` tries them all.

mod peers;
mod run;
mod scenario;

use std::path::Path;

use futures_util::StreamExt;
use run::{Attempt, FAILURES, Failure, run};
use scenario::{Scenario, check};

/// The number of calls to try for each kind of failure.
const SAMPLE: u64 = 6;
/// The number of concurrent runs, which mostly wait for the disk.
const AT_A_TIME: usize = 4;

/// The calls at which to inject a crash.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Deaths {
    All,
    Sample,
}

/// Runs `scenario` on copies of `pristine`, each with a different failing call, and checks every
/// result.
async fn every_call(scenario: Scenario, pristine: &Path, deaths: Deaths) {
    let temp = tempfile::tempdir().expect("a directory");
    // The library compares paths, so the path must not contain symbolic links.
    let temp = temp.path().canonicalize().expect("a path");
    let clean = attempt(scenario, pristine, &temp.join("clean"), None).await;
    assert!(clean.ended_well, "{scenario:?} failed without a fault: {}", clean.output);
    let all = std::env::var_os("AUTHRAI_INJECT_ALL").is_some();
    let mut runs = Vec::new();
    for (nth, kind) in (0..).zip(FAILURES) {
        let each = all || kind == Failure::Kill && deaths == Deaths::All;
        let step = if each { 1 } else { clean.calls.div_ceil(SAMPLE).max(1) };
        // A different offset for each kind, so that together they cover more calls.
        let first = 1 + nth * step / FAILURES.len() as u64;
        runs.extend((first..=clean.calls).step_by(step as usize).map(|at| (kind, at)));
    }
    let reached = futures_util::stream::iter(&runs)
        .map(|(kind, at)| {
            let dir = temp.join(format!("{kind:?}-{at}"));
            async move { !attempt(scenario, pristine, &dir, Some((*kind, *at))).await.ended_well }
        })
        .buffer_unordered(AT_A_TIME)
        .filter(|reached| std::future::ready(*reached))
        .count()
        .await;
    let calls = clean.calls;
    println!("{scenario:?}: {} runs over {calls} calls, {reached} ended early", runs.len());
    assert!(reached * 2 > runs.len(), "only {reached} of {} runs reached their fault", runs.len());
}

/// Runs `scenario` once in `dir`, checks the result, and removes `dir`.
async fn attempt(
    scenario: Scenario,
    pristine: &Path,
    dir: &Path,
    fault: Option<(Failure, u64)>,
) -> Attempt {
    if pristine.exists() {
        crate::support::copy_dir(pristine, dir);
    }
    let attempt = run(scenario, dir, fault).await;
    let (path, acknowledged) = (dir.to_owned(), attempt.acknowledged.clone());
    let checked = tokio::spawn(async move { check(scenario, &path, &acknowledged).await });
    if let Err(error) = checked.await {
        panic!("{scenario:?}, {fault:?}: {error}\n{}", attempt.output);
    }
    std::fs::remove_dir_all(dir).expect("removes");
    peers::remove(dir);
    attempt
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn first_startup_can_be_retried_after_a_failure_at_any_call() {
    every_call(Scenario::First, Path::new("/nonexistent"), Deaths::All).await;
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn startup_can_be_retried_after_a_failure_at_any_call() {
    let pristine = tempfile::tempdir().expect("a directory");
    scenario::write(pristine.path(), 300, false).await;
    every_call(Scenario::Start, pristine.path(), Deaths::All).await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_fails_at_any_call_loses_no_write() {
    let pristine = tempfile::tempdir().expect("a directory");
    scenario::write(pristine.path(), 300, true).await;
    every_call(Scenario::Snapshot, pristine.path(), Deaths::Sample).await;
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn a_seal_or_compaction_that_fails_at_any_call_loses_no_write() {
    let pristine = tempfile::tempdir().expect("a directory");
    scenario::write(pristine.path(), 300, true).await;
    every_call(Scenario::Segment, pristine.path(), Deaths::All).await;
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn restore_can_be_retried_after_a_failure_at_any_call() {
    let backup = scenario::backup().await;
    // The child process finds the backup through its environment.
    every_call(Scenario::Restore, Path::new("/nonexistent"), Deaths::Sample).await;
    drop(backup);
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn join_can_be_retried_after_a_failure_at_any_call() {
    every_call(Scenario::Join, Path::new("/nonexistent"), Deaths::Sample).await;
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_completes_after_a_failure_at_any_call() {
    every_call(Scenario::Rebuild, Path::new("/nonexistent"), Deaths::Sample).await;
}

/// The child process's entry point.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "the child process of another test"]
async fn child_under_a_fault() {
    Box::pin(scenario::child()).await;
}

/// The disk stays full across several restarts, as under a supervisor, and then has space again.
#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_node_restarted_repeatedly_on_a_full_disk_starts_once_there_is_space() {
    let temp = tempfile::tempdir().expect("a directory");
    let dir = temp.path().canonicalize().expect("a path").join("node");
    scenario::write(&dir, 300, true).await;
    let mut acknowledged = Vec::new();
    for at in [1, 3, 5, 7, 9, 12, 15, 18, 22, 26, 30, 40] {
        let attempt = run(Scenario::Start, &dir, Some((Failure::Full, at))).await;
        acknowledged.extend(attempt.acknowledged);
    }
    check(Scenario::Start, &dir, &acknowledged).await;
}
