//! Runs this build on the data directory and the backup that each version recorded in `vN`.
//! `README.md` in this folder lists the other tests of those fixtures.

mod files;
mod raising;
mod recording;
mod script;
mod spellings;

use std::{collections::BTreeMap, fs, path::Path};

use authrai_core::Permission;
use authrai_tlog::Checkpoint;
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::testkit::{
    fixtures,
    harness::{Caller, free_address, text, until_true},
    process::{Node, authrai, operate, output_of, word_in},
    receiver::Receiver,
};

/// The contents of `expected.json`.
#[derive(Serialize, Deserialize)]
struct Expected {
    test_only_operator_key: String,
    /// Created with `--permissions '*'`.
    test_only_api_key: String,
    test_only_webhook_secret: String,
    webhook_id: String,
    /// The public key that verifies audit checkpoints.
    log_key: String,
    /// Responses by path, without the fields that change by themselves.
    objects: BTreeMap<String, Value>,
    audit_hashes: Vec<String>,
}

impl Expected {
    fn read(fixture: &Path) -> Self {
        let file = fs::read(fixture.join("expected.json")).expect("a file; run scripts/fixtures");
        serde_json::from_slice(&file).expect("the expected data")
    }
}

/// Runs a command that creates a cluster in `data_dir`, and returns the operator key.
async fn create_cluster(arguments: &[&str], data_dir: &Path) -> String {
    let mut command = authrai(arguments);
    command.arg("--data-dir").arg(data_dir);

    let output = output_of(command).await;
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    word_in(&String::from_utf8_lossy(&output.stdout), "rai_op_")
}

/// Runs an operator command that must succeed, and returns its output.
async fn run_as(operator: &Caller, arguments: &[&str]) -> String {
    let output = operate(operator, arguments).await;
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Starts a node, even if this machine's clock is earlier than the recorded log.
async fn serve(data_dir: &Path, operator_key: &str) -> Node {
    let address = free_address().to_string();
    let mut command = authrai(&["serve", "--listen", &address]);
    command.arg("--data-dir").arg(data_dir);
    for setting in [
        "public_url=https://authrai.example",
        &format!("metrics.listen={address}"),
        "server.drain_ms=0",
        "storage.snapshot_every_entries=100",
        "webhooks.private_hosts=*",
    ] {
        command.args(["--set", setting]);
    }

    let node = Node::spawn_as_configured(command, &address);
    let operator = node.caller(operator_key);
    let confirm_clock = async {
        until_true("readiness", async || {
            let response = operator.try_send(Method::GET, "/readyz", None, &[]).await;
            let Ok(response) = response else { return false };
            if response.text.contains("clock_behind") {
                operate(&operator, &["cluster", "confirm-clock", "--yes"]).await;
            }
            response.status == 200
        })
        .await;
    };

    let (node, ()) = tokio::join!(node.ready(), confirm_clock);
    node
}

async fn activate_newest_version(operator: &Caller) {
    operator.post("/v1/cluster/version", &json!({"default_organization": "any"})).await.expect(200);
}

async fn audit_hashes(api: &Caller) -> Vec<String> {
    let events = api.get("/v1/audit/export").await.expect(200);
    events.as_array().expect("events").iter().map(|event| text(event, "hash")).collect()
}

/// Describes the first difference between two responses. `actual` may have additional fields.
fn difference(expected: &Value, actual: &Value) -> Option<String> {
    match (expected, actual) {
        (Value::Object(fields), Value::Object(actual)) => {
            fields.iter().find_map(|(name, field)| {
                let Some(actual) = actual.get(name) else {
                    return Some(format!(".{name} is missing"));
                };
                difference(field, actual).map(|rest| format!(".{name}{rest}"))
            })
        }
        (Value::Array(items), Value::Array(actual)) if items.len() == actual.len() => {
            items.iter().enumerate().find_map(|(index, item)| {
                difference(item, &actual[index]).map(|rest| format!("[{index}]{rest}"))
            })
        }
        _ => (expected != actual).then(|| format!(" was {expected}, but is {actual}")),
    }
}

async fn assert_same_data(api: &Caller, expected: &Expected) {
    for (path, recorded) in &expected.objects {
        let response = api.get(path).await.expect(200);
        if let Some(difference) = difference(recorded, &response) {
            panic!("GET {path}: {difference}. See docs/adding-a-field.md");
        }
    }

    let mut hashes = audit_hashes(api).await;
    hashes.truncate(expected.audit_hashes.len());
    assert_eq!(hashes, expected.audit_hashes, "the audit log changed");

    let verified = api.get("/v1/audit/verify").await.expect(200);
    assert_eq!(verified["ok"], true, "{verified}");
}

/// Asserts that the node can still sign with the log key and with the webhook's secret.
async fn assert_secrets_unseal(api: &Caller, expected: &Expected) {
    let log_key = expected.log_key.parse().expect("a verifier key");
    let note = api.get("/v1/audit/checkpoint").await.text;
    Checkpoint::open(&note, &[log_key]).unwrap_or_else(|error| panic!("{error}: {note}"));

    let receiver = Receiver::start().await;
    let webhook = format!("/v1/webhooks/{}", expected.webhook_id);
    api.patch(&webhook, &json!({"url": receiver.url()})).await.expect(200);
    api.send(Method::POST, &format!("{webhook}/test"), None).await.expect(200);
    assert!(receiver.arrived()[0].is_signed_with(&expected.test_only_webhook_secret));
}

/// Asserts that `api` is an administrator before and after the newest version is activated.
async fn assert_stays_administrator(api: &Caller, operator: &Caller) {
    // Only administrators can create people.
    let person = json!({"name": "Another administrator", "roles": ["admin"]});
    api.post("/v1/people", &person).await.expect(201);

    activate_newest_version(operator).await;
    api.post("/v1/people", &person).await.expect(201);

    // A key can only grant permissions that it has.
    let permissions = Permission::ALL.map(Permission::as_str).to_vec();
    let key = json!({"name": "newest", "environment": "live", "permissions": permissions});
    api.post("/v1/api-keys", &key).await.expect(201);
}

async fn assert_works(operator: &Caller, expected: &Expected) {
    let api = operator.with_key(Some(&expected.test_only_api_key));
    assert_same_data(&api, expected).await;
    assert_secrets_unseal(&api, expected).await;
    assert_stays_administrator(&api, operator).await;
}

async fn start_on_data_directory(fixture: &Path, data_dir: &Path) {
    let expected = Expected::read(fixture);
    files::unpack(&fixture.join("data"), data_dir);

    let mut node = serve(data_dir, &expected.test_only_operator_key).await;
    assert_works(&node.caller(&expected.test_only_operator_key), &expected).await;
    node.stop();
}

/// Restores the fixture's backup, and returns the new operator key.
async fn restore(fixture: &Path, data_dir: &Path) -> String {
    let key_file = fs::read(fixture.join("data/secrets.key")).expect("a key file");
    files::write_private(&data_dir.join("secrets.key"), &key_file);

    let backup = fixture.join("backup").display().to_string();
    create_cluster(&["backup", "restore", &backup], data_dir).await
}

async fn restore_backup(fixture: &Path, data_dir: &Path) {
    let operator_key = restore(fixture, data_dir).await;
    let mut node = serve(data_dir, &operator_key).await;
    let operator = node.caller(&operator_key);
    run_as(&operator, &["backup", "lift", "--all"]).await;

    assert_works(&operator, &Expected::read(fixture)).await;
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_and_the_backup_of_every_version_still_work() {
    if let Some(version) = fixtures::version_to_write() {
        recording::record(&fixtures::directory(version)).await;
    }

    for version in fixtures::versions() {
        let fixture = fixtures::directory(version);
        let folder = tempfile::tempdir().expect("a folder");

        println!("Starting on tests/upgrade/v{version}/data");
        start_on_data_directory(&fixture, &folder.path().join("copied")).await;

        println!("Restoring tests/upgrade/v{version}/backup");
        restore_backup(&fixture, &folder.path().join("restored")).await;
    }
}

#[test]
fn a_response_may_only_gain_fields() {
    let recorded = json!({"data": [{"owner": null}]});
    for (actual, expected) in [
        (json!({"data": [{"owner": null, "team": 1}], "total": 1}), None),
        (json!({"data": [{"owner": 1}]}), Some(".data[0].owner was null, but is 1")),
        (json!({"data": [{}]}), Some(".data[0].owner is missing")),
        (json!({"data": []}), Some(r#".data was [{"owner":null}], but is []"#)),
    ] {
        assert_eq!(difference(&recorded, &actual).as_deref(), expected);
    }
}
