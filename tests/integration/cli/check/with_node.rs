//! Tests as part of `plan` and `apply`.

use super::{STORE, tests};
use crate::{cli::remote::User, testkit::harness::TestNode};

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_test_stops_plan_and_apply() {
    let node = TestNode::start().await;
    let user = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
    let file = user.path("store.yaml");
    let call = "resource: Store, tool: refund, arguments: {cents: 14900}";

    let failing = tests(&[&format!("{call}, expect: allowed")]);
    std::fs::write(&file, format!("{STORE}{failing}")).expect("written");
    for command in ["plan", "apply"] {
        let output = user.run(&[command, "-f", &file]).await;
        let shown = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(65), "1 would pass for drift: {shown}");
        assert!(shown.contains("Expected allowed, but the call is pending."), "{shown}");
    }
    assert_eq!(user.get(&["resource", "list", "-q"]).await, "");

    // A node rejects unknown sections, so this also shows that it never gets the tests.
    let passing = tests(&[&format!("{call}, expect: pending")]);
    std::fs::write(&file, format!("{STORE}{passing}")).expect("written");
    assert!(user.get(&["apply", "-f", &file]).await.starts_with("✓ 1 test passed."));

    let plan = user.get(&["plan", "-f", &file, "--output", "json"]).await;
    let plan: serde_json::Value = serde_json::from_str(&plan).expect("nothing but JSON");
    assert_eq!(plan["changes"], serde_json::json!([]));
    node.stop().await;
}
