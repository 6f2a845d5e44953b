//! Tests the monitor against a dishonest operator who has the data directory and the key file.

use std::{fs, path::Path};

use authrai_tlog::{Checkpoint, Receipt};
use ed25519_dalek::SigningKey;
use serde_json::Value;

use super::{
    Tenant, UNREACHABLE,
    forger::{Forgery, Trick},
};
use crate::testkit::harness::TestNode;

/// The number of events that the monitor has seen on the honest node.
const SEEN: usize = 9;

/// A tenant whose monitor has watched a real node, and the log that the operator later extracted
/// from it.
struct Fixture {
    tenant: Tenant,
    log: Forgery,
    /// The state file after the last honest run.
    state: String,
}

impl Fixture {
    /// Runs the monitor after event 5, and again after event [`SEEN`].
    async fn new() -> Self {
        let node = TestNode::start().await;
        let tenant = Tenant::of(&node.api);
        for seq in 2..=SEEN {
            node.api.agent(&format!("agent {seq}")).await;
            if [5, SEEN].contains(&seq) {
                tenant.monitor(&node.api.url, &["--events"], 0).await;
            }
        }
        let honest = node.api.get("/v1/audit/checkpoint").await.text;
        let origin = honest.lines().next().expect("an origin");
        let folder = node.stop_and_keep_folder().await;
        let log =
            tokio::task::block_in_place(|| Forgery::steal(&folder.path().join("data"), origin));
        assert_eq!((log.checkpoint(), log.events.len()), (honest.clone(), SEEN), "a perfect copy");
        let state = fs::read_to_string(tenant.path("state")).expect("a state file");
        Self { tenant, log, state }
    }

    /// Runs the monitor against `nodes`. It must exit with `code` and print `said`.
    async fn next(&self, nodes: &[&Forgery], flags: &[&str], code: i32, said: &str) -> String {
        let mut urls = Vec::new();
        for node in nodes {
            urls.push(node.serve().await);
        }
        let printed = self.tenant.monitor(&urls.join(","), flags, code).await;
        assert!(printed.contains(said), "no {said:?} in {printed}");
        printed
    }

    /// Like [`Self::next`], but first resets the state to the last honest run.
    async fn first(&self, nodes: &[&Forgery], flags: &[&str], code: i32, said: &str) -> String {
        fs::write(self.tenant.path("state"), &self.state).expect("written");
        self.next(nodes, flags, code, said).await
    }

    fn state(&self) -> Value {
        serde_json::from_slice(&fs::read(self.tenant.path("state")).expect("a file")).expect("JSON")
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_rewrite_of_history_is_reported_as_a_fork_with_evidence() {
    let scene = Fixture::new().await;
    let log = &scene.log;
    let dropped = log.with(|it| drop(it.events.remove(3))).grown(3);
    let swapped = log.with(|it| it.events.swap(6, 7));
    for forged in [dropped, swapped, log.rewritten(SEEN).grown(1), log.cut(7).grown(30)] {
        let printed = scene.first(&[&forged], &[], 1, "FORK").await;
        let folder = Path::new(printed.trim().rsplit(' ').next().expect("a folder"));
        let read = |name| fs::read_to_string(folder.join(name)).ok();
        assert_eq!(read("remembered.checkpoint"), Some(log.checkpoint()));
        assert_eq!(read("offered.checkpoint"), Some(forged.checkpoint()));
        assert_eq!(read("keys"), Some(log.verifier_keys()));
        assert_eq!(read("proof.json").is_some(), forged.events.len() > SEEN);
        assert_eq!(scene.state()["checkpoint"], log.checkpoint());
    }

    // Each of these trees extends the saved one, but the nodes disagree.
    let (long, short) = (log.grown(4), log.grown(2));
    scene.first(&[&short.rewritten(10), &long], &[], 1, "FORK").await;
    scene.first(&[&long, &long.rewritten(12)], &[], 1, "FORK").await;
    scene.first(&[&log.cut(6).rewritten(2), log], &[], 1, "FORK").await;
    scene.first(&[&log.cut(6), &short, &long], &["--events"], 0, "13 events").await;

    // The operator has shown another tree to a third party.
    let receipt = scene.tenant.path("theirs.tlog-proof");
    fs::write(&receipt, short.rewritten(11).receipt(11).to_string()).expect("written");
    scene.next(&[&long], &["--checkpoint", &receipt], 1, "FORK").await;

    // The tree is genuine, but the events are not.
    let lines = short.rewritten(10).lines(SEEN);
    let edited = short.lines(SEEN).replace("agent 2", "agent 0");
    for (lines, said) in [(lines, "do not match its signed checkpoint"), (edited, "was changed")] {
        scene.first(&[&short.playing("export", Trick::Text(lines))], &["--events"], 1, said).await;
    }
    scene.next(&[&short], &["--events"], 0, "11 events").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_cannot_hide_behind_errors_old_checkpoints_or_another_key() {
    let scene = Fixture::new().await;
    let (log, forged) = (&scene.log, scene.log.rewritten(3).grown(2));
    for (word, trick, code, said) in [
        ("checkpoint", Trick::Status(401), UNREACHABLE, "401"),
        ("checkpoint", Trick::Flood, 1, "at most"),
        ("consistency", Trick::Flood, 1, "at most"),
        ("consistency", Trick::Text(r#"{"hashes":[]}"#.into()), 1, "FORK"),
        ("consistency", Trick::Status(410), 1, "--archive"),
        ("consistency", Trick::Status(500), UNREACHABLE, "500"),
    ] {
        scene.first(&[&forged.playing(word, trick), log], &[], code, said).await;
    }
    // The withheld proof is still required after the nodes turn honest again.
    scene.next(&[&log.grown(3)], &[], 1, "FORK").await;

    // The node has erased events but claims to have them all.
    scene.first(&[&log.playing("proof", Trick::Status(410))], &[], 1, "claims to keep").await;

    // On a pruned log, a new monitor starts from a receipt. A receipt from the future would skip
    // events.
    fs::remove_file(scene.tenant.path("state")).expect("removed");
    let future = Trick::Text(log.grown(5).receipt(14).to_string());
    let pruned = log.playing("export", Trick::Status(410)).playing("proof", future);
    scene.next(&[&pruned], &["--events"], 1, "belongs to a different event").await;

    // The five-minute grace period for a truncated log starts at the first run that saw it.
    let (cut, down) = (log.cut(6), log.playing("checkpoint", Trick::Status(502)));
    scene.first(&[&cut, &down], &[], UNREACHABLE, "was truncated").await;
    let mut state = scene.state();
    let since_ms = &mut state["owed"][0]["since_ms"];
    *since_ms = (since_ms.as_u64().expect("a time") - 300_000).into();
    fs::write(scene.tenant.path("state"), state.to_string()).expect("written");
    scene.next(&[&cut], &[], 1, "was truncated").await;
    scene.next(&[&cut, log], &[], 0, "9 events").await;
    scene.first(&[&cut], &["--patience", "1"], 1, "was truncated").await;

    let (old, new) = (log.keys[0].clone(), SigningKey::from_bytes(&[7; 32]));
    let only_new = log.grown(1).with(|it| it.keys = vec![new.clone()]);
    scene.first(&[&only_new], &[], 1, "the pinned key").await;
    let both = log.with(|it| it.keys = vec![new, old]);
    scene.first(&[&both, &cut], &[], 0, "Pinned the key").await;
    // The old key may have been stolen, so it is accepted from a lagging node but not for anything
    // new.
    scene.next(&[&only_new, log], &[], 0, "10 events").await;
    scene.next(&[&log.grown(2)], &[], 1, "only by the replaced key").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forged_restore_is_reported_and_cannot_be_accepted_if_it_lies() {
    let scene = Fixture::new().await;
    let (log, accept) = (&scene.log, ["--accept-restore"]);
    let lossy = log.cut(7).restored();
    let printed = scene.first(&[&lossy.grown(4)], &[], 1, "events 8 to 9 were lost").await;
    assert!(printed.contains("The first 5 events are proved"), "{printed}");
    for lie in [log.rewritten(8).restored(), log.cut(7).rewritten(2).restored()] {
        scene.first(&[&lie], &accept, 1, "FORK").await;
    }
    let unannounced = lossy.cut(7).grown(5);
    scene.first(&[&unannounced], &[], 1, "cluster.restored event is missing").await;
    let of_tests = log.with(|it| it.origin = it.origin.replace("/live", "/test"));
    scene.first(&[&of_tests], &accept, 1, "another organization or environment").await;
    scene.first(&[&lossy, log], &accept, 1, "different clusters").await;

    scene.first(&[&lossy], &["--accept-restore", "--events"], 0, "8 to 9 were lost").await;
    scene.next(&[&lossy.grown(1)], &["--events"], 0, "9 events").await;
    scene.next(&[&log.grown(1)], &[], 1, "RESTORED").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receipt_proves_only_its_own_event_at_its_own_position_in_the_pinned_log() {
    use authrai_audit::offline::receipt::{ReceiptError, check};

    let Fixture { log, .. } = Fixture::new().await;
    let keys = [log.verifier_keys().trim().parse().expect("a key")];
    let verdict =
        |receipt: Receipt| check(&receipt, &keys, &log.origin).map(|(event, _)| event.seq);
    let with = |extra: Vec<u8>| Receipt { extra, ..log.receipt(4) };
    let text = String::from_utf8(log.receipt(4).extra).expect("text");
    assert_eq!(verdict(log.receipt(4)), Ok(4));
    assert_eq!(
        verdict(with(text.replace("agent 4", "agent 0").into())),
        Err(ReceiptError::Changed)
    );
    assert_eq!(verdict(with(log.rewritten(4).receipt(4).extra)), Err(ReceiptError::NotIncluded));
    assert_eq!(verdict(with(log.receipt(5).extra)), Err(ReceiptError::OtherIndex(5)));
    let twice = text.replacen('{', r#"{"event":"agent.revoked","#, 1);
    assert!(matches!(verdict(with(twice.into())), Err(ReceiptError::NotAnEvent(_))));
    let other = log.restored().receipt(4);
    let origin = Checkpoint::unverified(&other.checkpoint).expect("a checkpoint").origin;
    assert_eq!(verdict(other), Err(ReceiptError::OtherOrigin(origin)));
    let stranger = log.with(|it| it.keys = vec![SigningKey::from_bytes(&[7; 32])]);
    assert!(matches!(verdict(stranger.receipt(4)), Err(ReceiptError::Checkpoint(_))));
}
