//! What changes when a cluster that 0.1.0 created raises its version.

use authrai_core::Version;
use serde_json::json;

use super::{Expected, activate_newest_version, files, restore, run_as, serve};
use crate::testkit::{
    fixtures,
    harness::{Caller, text},
    process::{Node, operate},
    tool_caller::{ToolCaller, budget, decided, payments, policy, spent},
};

/// Returns whether a new token of `admin` passes a verification that names nothing.
async fn passes_by_default(admin: &Caller) -> bool {
    let (token, _) = admin.token(&admin.agent("probe").await, &["a"]).await;
    let verdict = admin.post("/v1/tokens/verify", &json!({"token": token})).await.expect(200);
    verdict["valid"] == true
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_several_organizations_must_choose_its_default_to_raise_the_version() {
    let (fixture, folder) = (fixtures::directory(1), tempfile::tempdir().expect("a folder"));
    let operator_key = Expected::read(&fixture).test_only_operator_key;
    files::unpack(&fixture.join("data"), &folder.path().join("data"));
    let mut node = serve(&folder.path().join("data"), &operator_key).await;
    let operator = node.caller(&operator_key);

    let chosen = operator.organization("chosen", "unlimited").await;
    let other = operator.organization("other", "unlimited").await;
    let id = text(&chosen.get("/v1/session").await.expect(200), "organization_id");
    assert!(passes_by_default(&other).await);

    let rejected = operate(&operator, &["cluster", "raise-version", "--yes"]).await;
    assert!(String::from_utf8_lossy(&rejected.stderr).contains("--default-organization"));
    assert_eq!(operator.get("/v1/cluster").await.expect(200)["version"], 1);

    run_as(&operator, &["cluster", "raise-version", "--yes", "--default-organization", &id]).await;
    assert!(passes_by_default(&chosen).await && !passes_by_default(&other).await);
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_and_the_metrics_show_a_pending_raise_after_a_restore() {
    let fixture = fixtures::directory(2);
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let operator_key = restore(&fixture, &data).await;
    let mut node = serve(&data, &operator_key).await;
    let operator = node.caller(&operator_key);

    let newest = Version::NEWEST.0;
    for (active, status) in [(2, "FAULT"), (newest, "ok   ")] {
        let report = operate(&operator, &["cluster", "doctor"]).await.stdout;
        let report = String::from_utf8_lossy(&report);
        assert!(report.contains(&format!("{status}  state machine: version {active}")), "{report}");

        let metrics = operator.get("/metrics").await.text;
        assert!(metrics.contains(&format!("authrai_active_version{{node=\"1\"}} {active}")));
        assert!(metrics.contains(&format!("authrai_supported_version{{node=\"1\"}} {newest}")));

        activate_newest_version(&operator).await;
    }
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_development_node_raises_its_own_version() {
    let (fixture, folder) = (fixtures::directory(1), tempfile::tempdir().expect("a folder"));
    let expected = Expected::read(&fixture);
    files::unpack(&fixture.join("data"), &folder.path().join("data"));
    // This confirms the clock, if the fixture needs that.
    serve(&folder.path().join("data"), &expected.test_only_operator_key).await.stop();

    let mut node = Node::dev(&folder.path().join("data"), &[]).ready().await;
    let operator = node.caller(&expected.test_only_operator_key);
    assert_eq!(operator.get("/v1/cluster").await.expect(200)["version"], Version::NEWEST.0);
    let settings = operator.get("/v1/cluster/settings").await.expect(200);
    assert!(text(&settings, "default_organization").starts_with("org_"));
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn denials_fractions_and_new_functions_wait_for_the_raise_which_keeps_what_was_spent() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = fixtures::directory(1);
    let operator_key = Expected::read(&fixture).test_only_operator_key;
    files::unpack(&fixture.join("data"), &folder.path().join("data"));
    let mut node = serve(&folder.path().join("data"), &operator_key).await;
    let operator = node.caller(&operator_key);

    let admin = operator.organization("shop", "unlimited").await;
    let caller = ToolCaller::of(&admin, &admin.agent("bot").await).await;
    let tools = json!([{"name": "refund", "scope": "refund", "units": {"cents": "EUR"}}]);
    admin.patch(&payments(&admin).await, &json!({"tools": tools})).await.expect(200);
    let counted = policy(&admin, &[budget(500)]).await;
    let frozen = policy(&admin, &[json!({"effect": "deny"})]).await;

    decided("allowed", caller.refund(250).await);
    decided("denied", caller.refund(0.5).await);
    let newer =
        json!({"name": "a", "rules": [{"effect": "deny", "condition": "agent.name.trim() == ''"}]});
    assert!(admin.post("/v1/policies", &newer).await.text.contains("raise-version"));

    run_as(&operator, &["cluster", "raise-version", "--yes", "--default-organization", "any"])
        .await;
    decided("denied", caller.refund(1).await);
    admin.patch(&frozen, &json!({"is_active": false})).await.expect(200);
    admin.patch(&counted, &json!({"rules": [budget(600)]})).await.expect(200);
    admin.post("/v1/policies", &newer).await.expect(201);
    for _ in 0..2 {
        decided("allowed", caller.refund(0.5).await);
    }
    assert_eq!(spent(&admin, &counted).await, 251);
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_from_before_the_raise_get_a_revision_with_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = fixtures::directory(1);
    let expected = Expected::read(&fixture);
    files::unpack(&fixture.join("data"), &folder.path().join("data"));
    let mut node = serve(&folder.path().join("data"), &expected.test_only_operator_key).await;
    let operator = node.caller(&expected.test_only_operator_key);
    let api = node.caller(&expected.test_only_api_key);

    let path = format!("/v1/agents/{}", api.agent("old").await);
    let edited = api.patch(&path, &json!({"owner": "a"})).await.expect(200);
    assert_eq!(edited.get("revision"), None);
    let unchecked = api.patch(&path, &json!({"owner": "b", "revision": 1})).await;
    unchecked.expect_problem(409, "version_not_active");
    api.patch(&path, &json!({"status": "paused", "revision": 1})).await.expect(200);

    run_as(&operator, &["cluster", "raise-version", "--yes"]).await;
    assert_eq!(api.get(&path).await.expect(200)["revision"], 1);
    api.patch(&path, &json!({"owner": "b", "revision": 1})).await.expect(200);
    let outdated = api.patch(&path, &json!({"owner": "c", "revision": 1})).await;
    outdated.expect_problem(409, "object_changed");
    node.stop();
}
