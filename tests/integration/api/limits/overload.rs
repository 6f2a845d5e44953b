//! A node that receives more token requests than it can handle.

use std::time::Instant;

use authrai_net::limits;
use serde_json::json;
use tokio::task::JoinSet;

use crate::testkit::harness::{Caller, TIMEOUT, TestNode};

/// More requests than one organization may have in flight.
const REQUESTS: usize = authrai_node::limits::TOKEN_REQUESTS.total * 7 / 8;

#[tier::nightly]
#[tier::alone]
#[tokio::test(flavor = "multi_thread")]
async fn surplus_token_requests_are_shed_while_the_node_verifies() {
    let node = TestNode::start().await;
    let agent = node.api.agent("worker").await;
    let (token, _) = node.api.token(&agent, &["db.read"]).await;
    let body = json!({"agent_id": agent, "scope": ["db.read"]});
    let ask = |api: Caller, body| async move { (api.post("/v1/tokens", &body).await, api) };
    let mut requests = JoinSet::new();
    let mut client = None;
    for number in 0..REQUESTS {
        // Each connection carries as many requests as it can.
        if number % limits::HTTP2_STREAMS_MAX as usize == 0 {
            let builder = reqwest::Client::builder().http2_prior_knowledge().timeout(TIMEOUT);
            client = Some(builder.build().expect("a client"));
        }
        let client = client.clone().expect("a client");
        requests.spawn(ask(Caller { client, ..node.api.clone() }, body.clone()));
    }
    let (mut issued, mut rejected) = (0, 0);
    let deadline = Instant::now() + TIMEOUT;
    while let Some(response) = requests.join_next().await {
        let (response, api) = response.expect("a response");
        match response.status.as_u16() {
            201 => issued += 1,
            429 | 503 => {
                rejected += 1;
                assert!(response.headers.contains_key("retry-after"), "{response:?}");
            }
            _ => panic!("{response:?}"),
        }
        // A fast node may keep up with one burst, so continue until it sheds load.
        if rejected == 0 && Instant::now() < deadline {
            requests.spawn(ask(api, body.clone()));
        }
        if (issued + rejected) % 100 == 0 {
            assert_eq!(node.api.verdict(&token).await, "valid");
        }
    }
    assert!(issued > 0 && rejected > 0, "{issued} issued, {rejected} rejected");
    node.api.token(&agent, &["db.read"]).await;
    node.stop().await;
}
