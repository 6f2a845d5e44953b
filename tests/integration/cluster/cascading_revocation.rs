//! Cascading revocation in a cluster of real processes: once any ancestor's revocation is
//! acknowledged, no node reports a descendant valid.
//!
//! For a longer run: `AUTHRAI_LEAVES=1000 AUTHRAI_RACES=100000 cargo test --test it
//! cascading_revocation::`.

use authrai_core::limits::DERIVED_COUNTED_MAX;
use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller, leader, signal},
    harness::{Caller, TestResponse, text, until, until_true},
};

/// The number of ancestors per leaf.
const ANCESTORS: usize = 7;
/// The number of leaves that are revoked only through the root.
const LEAVES_OF_ROOT: usize = 1_000;
const CONCURRENCY: usize = 24;

/// Parses an environment variable as a number.
fn number(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |text| text.parse().expect("a number"))
}

/// An agent that narrows its own tokens. Its methods wrap node indexes around.
struct Holder {
    /// One authenticated client per node.
    nodes: Vec<Caller>,
    id: String,
    secret: String,
    /// The path of its token endpoint.
    path: String,
}

impl Holder {
    async fn register(info: &Value) -> Self {
        let nodes: Vec<_> = (0..3).map(|node| caller(info, node, "api_key")).collect();
        let agent = json!({"name": "holder", "owner": "tests"});
        let agent = nodes[0].post("/v1/agents", &agent).await.expect(201);
        let (id, secret) = (text(&agent, "id"), text(&agent, "secret_key"));
        let token = json!({"agent_id": id, "scope": ["a"]});
        let issuer = text(&nodes[0].post("/v1/tokens", &token).await.expect(201), "issuer");
        let path = format!("{}/oauth/token", issuer.find("/o/").map_or("", |at| &issuer[at..]));
        Self { nodes, id, secret, path }
    }

    fn at(&self, node: usize) -> &Caller {
        &self.nodes[node % self.nodes.len()]
    }

    async fn root(&self, node: usize) -> String {
        let token = json!({"agent_id": self.id, "scope": ["a"], "ttl": 3_600});
        text(&self.at(node).post("/v1/tokens", &token).await.expect(201), "token")
    }

    async fn exchange(&self, node: usize, token: &str) -> TestResponse {
        let form = format!(
            "client_id={}&client_secret={}&grant_type=urn:ietf:params:oauth:grant-type:token-exchange\
             &subject_token={token}&subject_token_type=urn:ietf:params:oauth:token-type:access_token\
             &ttl=3600",
            self.id, self.secret
        );
        let request = self.at(node).with_key(None).request(Method::POST, &self.path).body(form);
        TestResponse::to(request).await.expect("a response")
    }

    async fn child(&self, node: usize, token: &str) -> String {
        text(&self.exchange(node, token).await.expect(200), "access_token")
    }

    /// Returns `token` followed by a chain of `more` descendants.
    async fn chain(&self, token: String, more: usize) -> Vec<String> {
        let mut chain = vec![token];
        for place in 0..more {
            let next = self.child(place, &chain[place]).await;
            chain.push(next);
        }
        chain
    }

    async fn leaves(&self, token: &str, count: usize) -> Vec<String> {
        let made = (0..count).map(|node| self.child(node, token));
        stream::iter(made).buffer_unordered(CONCURRENCY).collect().await
    }

    async fn revoke(&self, node: usize, token: &str) -> TestResponse {
        self.at(node).post("/v1/tokens/revoke", &json!({"token": token})).await
    }

    /// Asserts that the node's first verdict on each token is `expected`: a reason, or `valid`.
    /// Retries while the node has no lease.
    async fn assert_verdicts(&self, node: usize, tokens: &[String], expected: &str) {
        for batch in tokens.chunks(100) {
            let batch = json!({"tokens": batch});
            let ask = || async {
                let response = self.at(node).post("/v1/tokens/verify/batch", &batch).await;
                (response.status != 503).then(|| response.expect(200))
            };
            let response = until("a lease", ask).await;
            for result in response["results"].as_array().expect("results") {
                let verdict = result["reason"].as_str().unwrap_or("valid");
                assert_eq!(verdict, expected, "at node {node}: {result}");
            }
        }
    }

    /// Concurrently exchanges and revokes a new token. Returns whether the exchange won.
    async fn race(&self, round: usize) -> bool {
        // Cycle through every pair of nodes.
        let (here, there) = (round, round / 3);
        let parent = self.root(here).await;
        let (exchanged, revoked) =
            tokio::join!(self.exchange(here, &parent), self.revoke(there, &parent));
        let revoked_at = log_index(&revoked);
        if exchanged.status != 200 {
            assert_eq!(exchanged.expect(400)["error"], "invalid_request");
            return false;
        }
        assert!(log_index(&exchanged) < revoked_at, "a revoked token has got a child");
        let child = [text(&exchanged.json(), "access_token")];
        for node in 0..3 {
            self.assert_verdicts(node, &child, "origin_revoked").await;
        }
        true
    }
}

/// Returns the log index of a successful write.
fn log_index(response: &TestResponse) -> u64 {
    assert_eq!(response.status, 200, "{}", response.text);
    response.header("authrai-log-index").and_then(|index| index.parse().ok()).expect("an index")
}

#[tier::nightly]
#[tokio::test(flavor = "multi_thread")]
async fn revoking_any_ancestor_cascades_to_a_thousand_leaves_on_every_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    let holder = Holder::register(&info).await;

    // Each ancestor has its own branch, whose leaves are at depth eight.
    let chain = holder.chain(holder.root(0).await, ANCESTORS - 1).await;
    let mut leaves = Vec::new();
    for (place, token) in chain.iter().enumerate() {
        let mut branch = holder.chain(token.clone(), ANCESTORS - 1 - place).await;
        let count = if place == 0 { LEAVES_OF_ROOT } else { number("AUTHRAI_LEAVES", 20) };
        leaves.push(holder.leaves(&branch.pop().expect("a token"), count).await);
    }

    // Revoke from the last ancestor to the first, each on a different node, while a follower is
    // paused.
    for (place, token) in chain.iter().enumerate().rev() {
        // A leader would stop granting leases to a follower that repeatedly delays revocations.
        let leads = (until("a leader", || leader(&operator)).await + 1) % 3;
        until_true("a new leader", async || {
            operator.post("/v1/cluster/leader", &json!({"node_id": leads + 1})).await.status == 200
        })
        .await;
        // A leader's first revocation waits for all earlier leases, whether or not a node is
        // paused.
        holder.revoke(leads, &holder.root(leads).await).await.expect(200);
        holder.assert_verdicts(leads + 1, &leaves[place], "valid").await;
        let (paused, at) = ((leads + 1) % 3, if place % 2 == 0 { leads } else { leads + 2 });
        signal(&info, paused, "-STOP");
        let response = holder.revoke(at, token).await;
        signal(&info, paused, "-CONT");
        let derived = ANCESTORS - 1 - place + leaves[place].len();
        let counted = (derived <= DERIVED_COUNTED_MAX).then_some(derived);
        assert_eq!(response.expect(200)["delegated_tokens"], json!(counted));
        let below = leaves[place..].concat();
        for node in paused..paused + 3 {
            holder.assert_verdicts(node, &below, "origin_revoked").await;
        }
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_that_races_a_revocation_leaves_no_valid_child() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let holder = Holder::register(&script.start()).await;
    let races = number("AUTHRAI_RACES", 270);
    let results =
        stream::iter(0..races).map(|round| holder.race(round)).buffer_unordered(CONCURRENCY);
    let children = results.filter(|has_won| std::future::ready(*has_won)).count().await;
    println!("{children} of {races} exchanges came before the revocation");
}
