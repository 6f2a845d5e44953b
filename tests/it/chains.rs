//! Chains of tokens in a cluster of real processes: after the answer to the revocation of any ancestor, no node
//! calls a descendant valid.
//!
//! Two variables make a longer run: `AUTHRAI_LEAVES=1000 AUTHRAI_RACES=100000 cargo test --test it chains::`.

use authrai_core::limits::DERIVED_COUNTED_MAX;
use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    cluster::{Script, caller, leader, signal},
    harness::{Answer, Caller, text, until, until_true},
};

/// The number of tokens above a leaf.
const ANCESTORS: usize = 7;
/// The number of leaves that only the revocation of the root ends.
const LEAVES_OF_ROOT: usize = 1_000;
const AT_ONCE: usize = 24;

/// Returns the number in an environment variable.
fn number(variable: &str, default: usize) -> usize {
    std::env::var(variable).map_or(default, |text| text.parse().expect("a number"))
}

/// An agent that narrows its own tokens. Its methods take any number as a node.
struct Holder {
    /// A client with the API key for each node.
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

    async fn exchange(&self, node: usize, token: &str) -> Answer {
        let form = format!(
            "client_id={}&client_secret={}&grant_type=urn:ietf:params:oauth:grant-type:token-exchange\
             &subject_token={token}&subject_token_type=urn:ietf:params:oauth:token-type:access_token\
             &ttl=3600",
            self.id, self.secret
        );
        let request = self.at(node).with_key(None).request(Method::POST, &self.path).body(form);
        Answer::to(request).await.expect("an answer")
    }

    async fn child(&self, node: usize, token: &str) -> String {
        text(&self.exchange(node, token).await.expect(200), "access_token")
    }

    /// Returns `token`, and a chain of `more` tokens below it.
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
        stream::iter(made).buffer_unordered(AT_ONCE).collect().await
    }

    async fn revoke(&self, node: usize, token: &str) -> Answer {
        self.at(node).post("/v1/tokens/revoke", &json!({"token": token})).await
    }

    /// Asserts that the first verdict of a node on each token has this reason, or is `valid`. A node without a
    /// lease is asked again.
    async fn assert_verdicts(&self, node: usize, tokens: &[String], expected: &str) {
        for batch in tokens.chunks(100) {
            let batch = json!({"tokens": batch});
            let ask = || async {
                let answer = self.at(node).post("/v1/tokens/verify/batch", &batch).await;
                (answer.status != 503).then(|| answer.expect(200))
            };
            let answer = until("a lease", ask).await;
            for result in answer["results"].as_array().expect("results") {
                let verdict = result["reason"].as_str().unwrap_or("valid");
                assert_eq!(verdict, expected, "at node {node}: {result}");
            }
        }
    }

    /// Exchanges and revokes a new token at the same time. Returns whether the exchange has won.
    async fn race(&self, round: usize) -> bool {
        // Every pair of nodes has its turn.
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
fn log_index(answer: &Answer) -> u64 {
    assert_eq!(answer.status, 200, "{}", answer.text);
    answer.header("authrai-log-index").and_then(|index| index.parse().ok()).expect("an index")
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_any_ancestor_ends_a_thousand_leaves_at_every_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    let holder = Holder::register(&info).await;

    // Each ancestor has a branch of its own, whose leaves are the eighth tokens of their chains.
    let chain = holder.chain(holder.root(0).await, ANCESTORS - 1).await;
    let mut leaves = Vec::new();
    for (place, token) in chain.iter().enumerate() {
        let mut branch = holder.chain(token.clone(), ANCESTORS - 1 - place).await;
        let count = if place == 0 { LEAVES_OF_ROOT } else { number("AUTHRAI_LEAVES", 20) };
        leaves.push(holder.leaves(&branch.pop().expect("a token"), count).await);
    }

    // From the last ancestor to the first: each revocation is at another node, while a follower is paused.
    for (place, token) in chain.iter().enumerate().rev() {
        // Under one leader, a follower that delays revokes again and again would get no lease.
        let leads = (until("a leader", || leader(&operator)).await + 1) % 3;
        until_true("a new leader", async || {
            operator.post("/v1/cluster/leader", &json!({"node_id": leads + 1})).await.status == 200
        })
        .await;
        // The first revoke of a leader waits for all earlier leases, whether a node is paused or not.
        holder.revoke(leads, &holder.root(leads).await).await.expect(200);
        holder.assert_verdicts(leads + 1, &leaves[place], "valid").await;
        let (paused, at) = ((leads + 1) % 3, if place % 2 == 0 { leads } else { leads + 2 });
        signal(&info, paused, "-STOP");
        let answer = holder.revoke(at, token).await;
        signal(&info, paused, "-CONT");
        let derived = ANCESTORS - 1 - place + leaves[place].len();
        assert_eq!(answer.expect(200)["delegated_tokens"], derived.min(DERIVED_COUNTED_MAX));
        let below = leaves[place..].concat();
        for node in paused..paused + 3 {
            holder.assert_verdicts(node, &below, "origin_revoked").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exchange_that_races_a_revocation_leaves_no_valid_child() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let holder = Holder::register(&script.start()).await;
    let races = number("AUTHRAI_RACES", 270);
    let results = stream::iter(0..races).map(|round| holder.race(round)).buffer_unordered(AT_ONCE);
    let children = results.filter(|has_won| std::future::ready(*has_won)).count().await;
    println!("{children} of {races} exchanges came before the revocation");
}
