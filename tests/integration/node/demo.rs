//! `authrai dev --demo`: the sample company, and how the demo handles its data directory and
//! visitors.

use serde_json::{Value, json};

use crate::docs::pages::follow;
use crate::testkit::{
    browser::Browser,
    harness::{Caller, text, until_true},
    process::Node,
};

/// Starts the demo and waits for its last line of output.
async fn start(data_dir: &std::path::Path) -> Node {
    let node = Node::dev(data_dir, &["--demo"]).ready().await;
    until_true("the last line", async || {
        assert!(!node.log().contains("authrai: "), "{}", node.log());
        node.printed().ends_with("\nThe demo is running.\n")
    })
    .await;
    node
}

async fn list(api: &Caller, what: &str) -> Vec<Value> {
    let separator = if what.contains('?') { '&' } else { '?' };
    let mut page = api.get(&format!("/v1/{what}{separator}limit=100")).await.expect(200);
    serde_json::from_value(page["data"].take()).expect("a list")
}

async fn agent(api: &Caller, name: &str) -> String {
    let agents = list(api, "agents").await;
    text(agents.iter().find(|agent| agent["name"] == name).expect("the agent"), "id")
}

/// Returns the number of objects of each kind.
async fn census(api: &Caller) -> Vec<(&'static str, usize)> {
    let kinds = "agents people api-keys policies resources grants webhooks domains trusted-issuers \
        identity-providers approvals?status=pending";
    let mut counts = Vec::new();
    for kind in kinds.split(' ') {
        counts.push((kind, list(api, kind).await.len()));
    }
    counts
}

const POLICY_TESTS: &str = "
tests:
  - {name: Large refunds wait, agent: support-bot, resource: Payments, tool: refund,
     arguments: {order: 8, cents: 14900}, expect: pending}
  - {name: A loop hits the budget, agent: invoice-matcher, resource: Payments, tool: refund,
     arguments: {order: 34, cents: 9900}, before: [{repeat: 5}], expect: throttled}
  - {name: Hosts read pages, agent: Claude, person: {}, resource: Wiki, tool: read_page,
     arguments: {page: 12}, expect: allowed}
  - {name: Hosts move nothing, agent: Claude, person: {}, resource: Wiki, tool: move_page,
     arguments: {page: 12, folder: Archive}, expect: denied}
  - {name: Sales writes nothing, agent: mailer, resource: Orders database, scope: [db.write], expect: denied}
";

/// Runs `POLICY_TESTS` against an export.
fn check_the_policies(url: &str, key: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("tests.yaml"), POLICY_TESTS).expect("written");

    let commands = "authrai export --out acme\nauthrai check -f acme -f tests.yaml".to_owned();
    let environment = [("AUTHRAI_URL", url.to_owned()), ("AUTHRAI_KEY", key.to_owned())];
    follow(&[(commands, "…\n✓ 5 tests passed.")], folder.path(), &environment);
}

#[tier::extended]
#[tokio::test]
async fn the_demonstration_fills_every_list_and_survives_visitors_and_a_crash() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = start(folder.path()).await;
    let (api, key) = (node.api(), node.shown_key("rai_pk_live_"));
    let created = census(&api).await;
    assert!(created.iter().all(|(_, count)| *count > 0), "{created:?}");
    assert!(created.contains(&("approvals?status=pending", 5)), "{created:?}");

    let mailer = agent(&api, "mailer").await;
    let denials = api.events("token.denied").await;
    assert!(!denials.is_empty());
    for denial in &denials {
        assert_eq!(denial["agent_id"], mailer, "{denial}");
    }

    let allowed = api.events("call.allowed").await;
    assert!(allowed.iter().any(|it| it["data"]["approved_by"].is_array()), "{allowed:?}");
    assert!(allowed.iter().any(|it| it["data"]["client_name"] == "Claude"), "{allowed:?}");
    let denied = api.events("call.denied").await;
    for (tool, reason) in [("move_page", "policy_denied"), ("refund", "policy_throttled")] {
        let is_it = |it: &Value| it["data"]["tool"] == tool && it["data"]["reason"] == reason;
        assert!(denied.iter().any(is_it), "{tool}: {denied:?}");
    }
    let provider = text(&list(&api, "identity-providers").await[0], "id");
    let check = api.post(&format!("/v1/identity-providers/{provider}/check"), &json!({})).await;
    assert_eq!(check.expect(200)["problems"], json!([]));
    let planner = agent(&api, "planner").await;
    for helper in ["researcher", "crawler", "writer"] {
        let id = agent(&api, helper).await;
        let delegated = list(&api, &format!("tokens?agent_id={id}&subject={planner}")).await;
        assert!(!delegated.is_empty(), "{helper} does not act for the planner");
    }
    until_true("a delivery to the chat", async || {
        let webhooks = list(&api, "webhooks").await;
        let chat = webhooks.iter().find(|it| text(it, "url").contains("chat")).expect("a webhook");
        let deliveries = list(&api, &format!("webhooks/{}/deliveries", text(chat, "id"))).await;
        deliveries.iter().any(|it| it["response_status"] == 200)
    })
    .await;

    check_the_policies(&node.url(), &key);

    api.delete(&format!("/v1/agents/{planner}")).await.expect(200);
    node.kill();
    let mut node = start(folder.path()).await;
    let api = node.caller(&key);
    assert_eq!(census(&api).await, created);

    // Dana created much of the company, but must still be an independent reviewer for every
    // request.
    let printed = node.printed();
    let link = printed.lines().find_map(|line| line.strip_prefix("Dana Example (admin)  "));
    let dana = Browser::new(&node.url());
    assert_eq!(dana.open_link(link.expect("a link")).await.status, 303);
    for approval in list(&api, "approvals?status=pending").await {
        let path = format!("/v1/approvals/{}/approve", text(&approval, "id"));
        dana.post(&path, &json!({})).await.expect(200);
    }
    until_true("five more consumed approvals", async || {
        list(&api, "approvals?status=consumed").await.len() == 7
    })
    .await;
    node.stop();
}

#[tokio::test]
async fn the_demo_rejects_a_directory_with_other_data() {
    let folder = tempfile::tempdir().expect("a folder");
    Node::dev(folder.path(), &[]).ready().await.kill();
    let mut node = Node::dev(folder.path(), &["--demo"]);
    assert_eq!(node.ended().code(), Some(64));
    assert!(node.log().contains("has other data") && node.log().contains("--data-dir"));
    assert!(!folder.path().join("demo.json").exists());
}
