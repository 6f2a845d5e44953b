//! Cluster-wide settings: configuration only seeds them, and deleting events needs confirmation.

use serde_json::json;

use crate::{
    cluster::{backup::ended, backup_pruned::first_seq},
    testkit::{
        clock::{Clock, HOUR},
        harness::{TestNode, until_true},
        process::{Node, authrai, operate, output_of, word_in},
    },
};

const SETTINGS: &str = "/v1/cluster/settings";
const USAGE: i32 = 64;
const CONFIG: i32 = 78;

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_configuration_changes_nothing_and_gets_a_warning() {
    let folder = tempfile::tempdir().expect("a folder");
    let command = |words: &[&str], settings: &[&str]| {
        let mut command = authrai(words);
        command.arg("--data-dir").arg(folder.path()).args(["--set", "metrics.listen="]);
        command.args(settings.iter().flat_map(|setting| ["--set", *setting]));
        command
    };
    let seed = [
        "audit.retention=400d",
        "plans.offered=[{ name = 'team', price = 'x', requests_per_second = 100 }]",
        "plans.default=team",
    ];
    let key = word_in(&ended(&output_of(command(&["cluster", "init"], &seed)).await, 0), "rai_op_");
    let stale = [
        "audit.retention=1s",
        "audit.archive_url=file:///elsewhere",
        "plans.offered=[{ name = 'old', price = 'x', requests_per_second = 1 }]",
        "plans.default=old",
    ];
    ended(&output_of(command(&["cluster", "init"], &stale)).await, CONFIG);
    let node = Node::spawn(command(&["serve"], &stale)).ready().await;
    let warnings = || node.log().matches("only seeds a new cluster").count();
    until_true("a warning per key", async || warnings() == stale.len()).await;

    let operator = node.caller(&key);
    let created = operator.post("/v1/organizations", &json!({"name": "a"})).await.expect(201);
    assert_eq!((&created["plan"], &created["audit_retention"]), (&json!("team"), &json!("400d")));
    for event in ["audit.settings_changed", "plans.updated"] {
        assert_eq!(operator.count(event).await, 1, "{event}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shortening_a_retention_counts_the_events_and_needs_confirmation() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let ((org, api), operator) = (node.tenant("Acme", "live").await, &node.operator);
    api.agent("a").await;
    let (path, body) =
        (format!("/v1/organizations/{org}"), json!({"audit_retention": "1h", "name": "Renamed"}));
    clock.advance(2 * HOUR);
    let problem = operator.patch(&path, &body).await.expect_problem(409, "confirmation_required");
    let warning = "2 of 2 audit events will be permanently deleted";
    assert!(problem.to_string().contains(warning), "{problem}");

    let run = async |line: &str, code| {
        ended(&operate(operator, &line.split(' ').collect::<Vec<_>>()).await, code)
    };
    let shown = run("org update Acme --audit-retention 30d", USAGE).await;
    assert!(shown.contains("from forever to 30d. 0 of 2") && shown.contains("--yes"), "{shown}");
    run("cluster update-settings --audit-retention 1h --default-plan free", USAGE).await;
    assert_eq!(operator.get(SETTINGS).await.expect(200)["default_plan"], "unlimited");

    run("org update Acme --audit-retention forever", 0).await;
    let shown = run("cluster update-settings --audit-retention 1h --yes", 0).await;
    assert!(shown.contains("permanently deleted"), "{shown}");
    until_true("the pruning", async || first_seq(&node.api).await > 1).await;
    let inherit = operator.patch(&path, &json!({"audit_retention": null})).await;
    inherit.expect_problem(409, "confirmation_required");
    assert_eq!(first_seq(&api).await, 1);

    run("cluster update-settings --audit-retention 9d --archive-url file:///elsewhere", 0).await;
    let shown = run("cluster update-settings --archive-url none", USAGE).await;
    assert!(shown.contains("not archived yet"), "{shown}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_can_lengthen_the_retention_but_never_shortens_it() {
    let node = TestNode::start_with(&[("audit.retention", "30d")]).await;
    let path = |name: &str| node.folder().join(name).display().to_string();
    ended(&operate(&node.operator, &["backup", "create", &path("backup")]).await, 0);
    for (configured, expected) in [("1s", "30d"), ("forever", "forever")] {
        let (dir, setting) = (path(configured), format!("audit.retention={configured}"));
        let flags = ["--data-dir", &dir, "--set", &setting, "--set", "metrics.listen="];
        let mut restore = authrai(&["backup", "restore", &path("backup"), "--key-file-lost"]);
        restore.args(flags);
        let key = word_in(&ended(&output_of(restore).await, 0), "rai_op_");
        let restored = Node::spawn(authrai(&[&["serve"], &flags[..]].concat())).ready().await;
        let settings = restored.caller(&key).get(SETTINGS).await.expect(200);
        assert_eq!(settings["audit_retention"], expected);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cli_accepts_plans_in_configuration_syntax() {
    let node = TestNode::start().await;
    let plans = concat!(
        r#"[{ name = "a", price = "Free", agents = 1, requests_per_second = 5 }, "#,
        r#"{ name = "b", price = "9 USD", requests_per_second = 9 }]"#,
    );
    let update = ["cluster", "update-settings", "--plans", plans, "--default-plan", "b"];
    ended(&operate(&node.operator, &update).await, 0);
    let shown = ended(&operate(&node.operator, &["cluster", "settings"]).await, 0);
    // The output may be wrapped.
    assert!(shown.split_whitespace().collect::<Vec<_>>().join(" ").contains(plans), "{shown}");
    node.stop().await;
}
