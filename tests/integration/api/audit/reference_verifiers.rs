//! Third-party implementations of C2SP and RFC 9162 accept our checkpoints, receipts and
//! consistency proofs, and reject each of them with one bit flipped.

mod cases;
mod verifier;

use std::{collections::BTreeMap, convert::Infallible};

use authrai_core::{
    Hash,
    audit::{Head, chain, tree},
};
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};
use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::SigningKey;
use proptest::{
    prelude::RngExt,
    test_runner::{TestRng, TestRunner},
};
use serde_json::json;

use self::cases::{Case, Kind};

use crate::testkit::harness::{Caller, TestNode, text, until};

/// The node's tree is checked at every size up to this one.
const SMALL_SIZE_MAX: u64 = 300;
const LARGE_SIZE_MAX: u64 = 1_000_000;
const LARGE_SIZES: usize = 100;

/// Asserts that both reference verifiers accept every case and reject every forgery of it.
fn assert_references_agree(mut cases: Vec<Case>, random: &mut TestRng) {
    let genuine = cases.len();
    let forgeries: Vec<_> = cases.iter().flat_map(|case| case.forgeries(random)).collect();
    cases.extend(forgeries);
    for name in ["GO_VERIFIER", "RUST_VERIFIER"] {
        let verdicts = verifier::check(name, &cases);
        assert_eq!(verdicts.len(), cases.len(), "{name}");
        for (place, (case, verdict)) in cases.iter().zip(verdicts).enumerate() {
            assert_eq!(verdict.is_ok(), place < genuine, "{name} says {verdict:?} to {case}");
        }
    }
}

/// Returns an RNG that is seeded randomly unless `PROPTEST_RNG_SEED` is set.
fn random() -> TestRng {
    TestRunner::default().new_rng()
}

/// Collects the checkpoints and proofs that a node serves for one growing chain.
struct Auditor {
    operator: Caller,
    /// The query that selects the chain.
    chain: String,
    keys: Vec<String>,
    /// The checkpoints, by size.
    checkpoints: BTreeMap<u64, String>,
    cases: Vec<Case>,
    random: TestRng,
}

impl Auditor {
    async fn get(&self, route: &str, query: &str) -> String {
        let response = self.operator.get(&format!("/v1/audit{route}?{}{query}", self.chain)).await;
        assert_eq!(response.status, 200, "{route}{query}: {}", response.text);
        response.text
    }

    async fn fetch_keys(&mut self) {
        let keys = self.operator.with_key(None).get("/.well-known/audit-keys").await.text;
        self.keys = keys.lines().map(str::to_owned).collect();
    }

    fn add(&mut self, kind: Kind, file: String) {
        self.cases.push(Case { kind, keys: self.keys.clone(), file: file.into_bytes() });
    }

    /// Fetches the newest checkpoint, and returns its size.
    async fn checkpoint(&mut self) -> u64 {
        let note = self.get("/checkpoint", "").await;
        let size = note.lines().nth(1).and_then(|size| size.parse().ok()).expect("a size");
        self.checkpoints.insert(size, note.clone());
        self.add(Kind::Checkpoint, note);
        size
    }

    /// Fetches the latest checkpoint, plus the proofs that tie it to a random event at or after
    /// `first` and to that event's checkpoint. Returns its size.
    async fn audit(&mut self, first: u64) -> u64 {
        let size = self.checkpoint().await;
        let seq = self.random.random_range(first..=size);
        self.receipt(seq).await;
        let (&from, _) = self.checkpoints.range(seq..).next().expect("a checkpoint");
        self.consistency(from, size).await;
        size
    }

    async fn receipt(&mut self, seq: u64) {
        let receipt = self.get("/proof", &format!("&seq={seq}")).await;
        assert!(receipt.contains(&format!("\nindex {}\n", seq - 1)), "{receipt}");
        self.add(Kind::Receipt, receipt);
    }

    async fn consistency(&mut self, from: u64, to: u64) {
        let response = self.get("/consistency", &format!("&from={from}&to={to}")).await;
        let response: serde_json::Value = serde_json::from_str(&response).expect("JSON");
        let hashes = response["hashes"].as_array().expect("hashes").iter();
        let lines = hashes.map(|hash| format!("{}\n", hash.as_str().expect("base64"))).collect();
        let [older, newer] = [from, to].map(|size| self.checkpoints[&size].clone());
        self.add(Kind::Consistency { older, newer }, lines);
    }

    async fn first_seq(&self) -> u64 {
        let page = self.operator.get(&format!("/v1/audit?{}&limit=1", self.chain)).await;
        page.expect(200)["first_seq"].as_u64().expect("a number")
    }
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_nodes_proofs_hold_for_every_small_size_a_new_key_and_a_pruned_log() {
    let node = TestNode::start().await;
    let operator = &node.operator;
    let org = operator.post("/v1/organizations", &json!({"name": "Judged"})).await.expect(201);
    let (org, path) = (text(&org, "id"), format!("/v1/organizations/{}", text(&org, "id")));
    let mut auditor = Auditor {
        operator: operator.with_key(operator.key.as_deref()),
        chain: format!("organization_id={org}&environment=test"),
        keys: Vec::new(),
        checkpoints: BTreeMap::new(),
        cases: Vec::new(),
        random: random(),
    };
    auditor.fetch_keys().await;
    assert_eq!(auditor.checkpoint().await, 0);
    // The SHA-256 of the empty string (RFC 9162 section 2.1.1).
    assert!(auditor.checkpoints[&0].contains("\n47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"));

    let key = json!({"name": "key", "environment": "test"});
    let key = operator.post(&format!("{path}/api-keys"), &key).await.expect(201);
    let api = operator.with_key(key["key"].as_str());
    let agent = api.agent("judged").await;
    for size in 1..=SMALL_SIZE_MAX {
        if size == SMALL_SIZE_MAX / 2 {
            let rotated = operator.post("/v1/cluster/log-key/rotate", &json!({})).await;
            assert!(rotated.status.is_success(), "{}", rotated.text);
            auditor.fetch_keys().await;
        }
        assert_eq!(auditor.audit(1).await, size);
        api.token(&agent, &["a.read"]).await;
    }
    assert_eq!(auditor.checkpoints[&SMALL_SIZE_MAX].matches("\n— ").count(), 2);
    for size in 1..=SMALL_SIZE_MAX {
        auditor.consistency(size, SMALL_SIZE_MAX).await;
    }

    operator.patch(&path, &json!({"audit_retention": "1s", "confirm": true})).await.expect(200);
    until("pruning", || async { (auditor.first_seq().await > 1).then_some(()) }).await;
    operator.patch(&path, &json!({"audit_retention": null})).await.expect(200);
    let first = auditor.first_seq().await;
    for _ in 0..40 {
        api.token(&agent, &["a.read"]).await;
        auditor.audit(first).await;
        auditor.receipt(first).await;
    }
    node.stop().await;
    assert_references_agree(auditor.cases, &mut auditor.random);
}

/// A tree that stores every subtree root. Its events contain only a `seq`.
struct LargeTree {
    /// The subtree roots, by level.
    levels: Vec<Vec<Hash>>,
    checkpoints: BTreeMap<u64, String>,
}

impl LargeTree {
    const KEY_NAME: &str = "example.com/judged";

    /// Returns the hash and JSON of the event at `index`.
    fn event(index: u64) -> (Hash, String) {
        let text = format!(r#"{{"seq":{}}}"#, index + 1);
        (chain::event_hash(&[0; 32], text.as_bytes()), text)
    }

    /// Grows a tree, and signs it at each of these ascending sizes.
    fn grow(sizes: &[u64], key: &[SigningKey]) -> Self {
        let (mut head, mut levels) = (Head::START, vec![Vec::new(); u64::BITS as usize]);
        let mut checkpoints = BTreeMap::new();
        for &size in sizes {
            for index in head.seq..size {
                for (subtree, root) in head.push(Self::event(index).0) {
                    levels[subtree.level as usize].push(root);
                }
            }
            let checkpoint = Checkpoint { origin: "a/b/live".into(), size, root: head.root() };
            checkpoints.insert(size, checkpoint.sign(Self::KEY_NAME, key));
        }
        Self { levels, checkpoints }
    }

    fn read(&self) -> impl FnMut(tree::Subtree) -> Result<Hash, Infallible> {
        |tree::Subtree { level, index }| match level {
            0 => Ok(tree::leaf(&Self::event(index).0)),
            _ => Ok(self.levels[level as usize][index as usize]),
        }
    }

    fn receipt(&self, index: u64, size: u64) -> (Kind, String) {
        let (hash, text) = Self::event(index);
        let extra = chain::full_json(&[0; 32], &hash, &text).into_bytes();
        let Ok(path) = tree::inclusion_proof(index, size, self.read());
        let checkpoint = self.checkpoints[&size].clone();
        (Kind::Receipt, Receipt { extra, index, path, checkpoint }.to_string())
    }

    fn consistency(&self, from: u64, to: u64) -> (Kind, String) {
        let Ok(proof) = tree::consistency_proof(from, to, self.read());
        let lines = proof.iter().map(|hash| STANDARD.encode(hash) + "\n").collect();
        let [older, newer] = [from, to].map(|size| self.checkpoints[&size].clone());
        (Kind::Consistency { older, newer }, lines)
    }
}

#[tier::nightly]
#[test]
fn core_proofs_hold_for_random_sizes_up_to_a_million() {
    let mut random = random();
    let mut sizes = vec![(1 << 19) - 1, 1 << 19, (1 << 19) + 1, LARGE_SIZE_MAX];
    sizes.resize_with(LARGE_SIZES, || random.random_range(1..=LARGE_SIZE_MAX));
    sizes.sort_unstable();
    let key = SigningKey::from_bytes(&random.random());
    let verifier = VerifierKey::new(LargeTree::KEY_NAME, key.verifying_key().to_bytes());
    let tree = LargeTree::grow(&sizes, &[key]);
    let mut files = Vec::new();
    for (place, &size) in sizes.iter().enumerate() {
        files.push((Kind::Checkpoint, tree.checkpoints[&size].clone()));
        files.push(tree.receipt(random.random_range(0..size), size));
        files.push(tree.receipt(size - 1, size));
        files.push(tree.consistency(sizes[random.random_range(0..=place)], size));
    }
    let case = |(kind, file): (Kind, String)| Case {
        kind,
        keys: vec![verifier.to_string()],
        file: file.into_bytes(),
    };
    assert_references_agree(files.into_iter().map(case).collect(), &mut random);
}
