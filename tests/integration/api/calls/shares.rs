//! What calls count against, and that one caller cannot use up what the others need.

use authrai_api_base::{
    limits::{CALL_BYTES, RESPONSE_BYTES},
    request::client::Client,
};
use authrai_node::limits::BODY_MAX_BYTES;
use futures_util::future::select_all;
use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use super::shop::{Shop, assert_mentions};
use crate::testkit::{
    harness::{TestNode, until},
    tool_caller::{ToolCaller, approval_above, budget, decided},
};

const PLANS: &str = "[\
    { name = 'small', price = 'Free', self_service = true, agents = 2, tokens_per_month = 4, webhooks = 0, requests_per_second = 100000 }, \
    { name = 'slow', price = 'Free', self_service = true, requests_per_second = 2 }]";

async fn on_small_plan() -> TestNode {
    TestNode::start_with(&[("plans.offered", PLANS), ("dev.plan", "small")]).await
}

#[tokio::test]
async fn admitted_calls_count_against_the_plan_like_tokens() {
    let shop = Shop::on(on_small_plan().await, &[budget(100)]).await;
    decided("throttled", shop.caller.refund(101).await);
    for _ in 0..3 {
        decided("allowed", shop.caller.refund(1).await);
    }
    let body = shop.caller.body("refund", &json!({"cents": 1}));
    shop.caller.send(&body).await.expect_problem(402, "plan_limit_reached");
    shop.issue(&json!({})).await.expect_problem(402, "plan_limit_reached");
    assert_eq!(shop.spent().await, 3);
    shop.stop().await;
}

#[tokio::test]
async fn a_caller_over_its_rate_stops_neither_other_callers_nor_its_own_token_requests() {
    let shop = Shop::on(on_small_plan().await, &[budget(100)]).await;
    let another = shop.another_caller("another").await;
    shop.api.put("/v1/billing/plan", &json!({"plan": "slow"})).await.expect(200);
    let limited = until("the rate limit", || async {
        let response = shop.caller.send(&shop.caller.body("lookup", &json!({}))).await;
        (response.status != 200).then_some(response)
    })
    .await;
    assert_mentions(&limited.expect_problem(429, "rate_limited"), "detail", "One agent or person");
    decided("allowed", another.refund(1).await);
    assert!(shop.bot.ask(&[]).await["access_token"].is_string());
    shop.stop().await;
}

#[tokio::test]
async fn invalid_tokens_count_against_the_limit_per_address_and_valid_ones_do_not() {
    let node = TestNode::start_with(&[("rate_limits.verify_per_address", "1")]).await;
    let caller = ToolCaller::of(&node.api, &node.api.agent("bot").await).await;
    let (forger, body) = (ToolCaller::new(&node.api, "x"), caller.body("lookup", &json!({})));
    until("the rate limit", || async { (forger.send(&body).await.status == 429).then_some(()) })
        .await;
    for _ in 0..5 {
        decided("allowed", caller.refund(1).await);
    }
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn small_closed_approvals_make_room_for_a_large_one() {
    let shop = Shop::on(on_small_plan().await, &[approval_above(0)]).await;
    for (cents, bytes) in (1..).zip([[0; 130].as_slice(), &[65_000; 20]].concat()) {
        let arguments = json!({"cents": cents, "note": "x".repeat(bytes)});
        shop.deny(&decided("pending", shop.caller.call("refund", &arguments).await), "No").await;
    }
    shop.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_agent_cannot_fill_the_storage_for_approvals() {
    let shop = Shop::on(on_small_plan().await, &[approval_above(0)]).await;
    let large = |cents: u64| json!({"cents": cents, "note": "x".repeat(64_000)});
    let mut cents = 1;
    let rejected = loop {
        let response = shop.caller.send(&shop.caller.body("refund", &large(cents))).await;
        if response.status != 200 {
            break response;
        }
        cents += 1;
    };
    assert_mentions(&rejected.expect(429), "detail", "for this agent");
    assert!((10..20).contains(&cents), "a sixteenth of 16 MiB holds {cents} approvals");
    decided("pending", shop.another_caller("another").await.call("refund", &large(1)).await);
    shop.stop().await;
}

#[tokio::test]
async fn unread_held_calls_do_not_block_administrators() {
    let shop = Shop::with(&[approval_above(0)]).await;
    let large = json!({"cents": 1, "note": "x".repeat(64_000)});
    let pending = decided("pending", shop.caller.call("refund", &large).await);
    let allowed = decided("allowed", shop.caller.refund(0).await);
    let org = allowed["organization_id"].as_str().and_then(|id| id.parse().ok()).expect("an ID");
    let mut unread = shop.node.server().app().budgets.responses.empty_permit(Client::Calls(org));
    unread.force(RESPONSE_BYTES.per_key);
    shop.caller.held(&pending).await.expect_problem(429, "limit_reached");
    shop.api.get("/v1/approvals").await.expect(200);
    shop.stop().await;
}

/// Sends all but the last byte of a 1 MiB call. Returns the status line, or nothing if the node
/// resets the connection.
async fn stalled_upload(caller: &ToolCaller) -> String {
    let request = format!(
        "POST /v1/calls HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nContent-Type: \
         application/json\r\nContent-Length: {BODY_MAX_BYTES}\r\n\r\n{}",
        caller.token(),
        " ".repeat(BODY_MAX_BYTES - 1)
    );
    let address = caller.http.url.trim_start_matches("http://");
    let mut stream = BufReader::new(TcpStream::connect(address).await.expect("a connection"));
    let mut line = String::new();
    if stream.write_all(request.as_bytes()).await.is_ok() {
        stream.read_line(&mut line).await.unwrap_or_default();
    }
    line
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_uploads_fill_only_their_callers_share_of_memory() {
    let shop = Shop::with(&[budget(100)]).await;
    let uploads = (0..=CALL_BYTES.per_key / BODY_MAX_BYTES).map(|_| stalled_upload(&shop.caller));
    let (rejected, _, stalled) = select_all(uploads.map(Box::pin)).await;
    assert!(rejected.is_empty() || rejected.contains(" 429 "), "{rejected}");
    let large = json!({"cents": 1, "note": "x".repeat(1_000_000)});
    decided("allowed", shop.another_caller("another").await.call("refund", &large).await);
    drop(stalled);
    shop.stop().await;
}
