//! Records a data directory and a backup through the real binary's API.
//!
//! Tokens, approvals and sign-in links expire, so only their audit events are compared later.

use std::{collections::BTreeMap, fs, path::Path};

use serde_json::{Value, json};

use super::{
    Expected, activate_newest_version, audit_hashes, create_cluster, files, run_as, serve,
};
use crate::testkit::{
    harness::{Caller, text, until_true},
    receiver::register,
};

/// The lists whose objects must stay the same.
const LISTS: [&str; 8] = [
    "/v1/agents",
    "/v1/api-keys",
    "/v1/identity-providers",
    "/v1/people",
    "/v1/policies",
    "/v1/resources",
    "/v1/trusted-issuers",
    "/v1/webhooks",
];

/// Fields that change when a key is used, a restore suspends an object, or a message is reworded.
const UNSTABLE_FIELDS: [&str; 3] = ["last_used_at", "updated_at", "warnings"];

const ADMINISTRATOR_KEY_NAME: &str = "test-only administrator";

pub async fn record(fixture: &Path) {
    let folder = tempfile::tempdir().expect("a folder");
    let data_dir = folder.path().join("data");
    let snapshots = data_dir.join("snapshots");
    files::write_private(&data_dir.join("secrets.key"), key_file().as_bytes());
    let operator_key = create_cluster(&["cluster", "init"], &data_dir).await;

    // The first run leaves a snapshot, and its clean shutdown seals a journal segment.
    let mut node = serve(&data_dir, &operator_key).await;
    let operator = node.caller(&operator_key);
    activate_newest_version(&operator).await;
    let api_key = create_administrator_key(&operator).await;
    let api = node.caller(&api_key);

    // This event never occurs, so nothing is sent to the recorded address.
    let (webhook_id, webhook_secret) =
        register(&api, "https://127.0.0.1/hook", &["domain.verified"]).await;
    let agent = create_objects(&api, "early").await;
    api.approval(&json!({"intent": "Read the ledger"})).await;
    for _ in 0..100 {
        api.token(&agent, &["files.read"]).await;
    }
    until_true("a snapshot", async || !files::list(&snapshots).is_empty()).await;
    node.stop();
    let early_snapshots = files::list(&snapshots);

    // The second run crashes, so its changes must be replayed from the log.
    let mut node = serve(&data_dir, &operator_key).await;
    let api = node.caller(&api_key);
    create_objects(&api, "late").await;
    api.patch(&format!("/v1/agents/{agent}"), &json!({"status": "paused"})).await.expect(200);
    api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);

    let expected = Expected {
        test_only_operator_key: operator_key.clone(),
        test_only_api_key: api_key,
        test_only_webhook_secret: webhook_secret,
        webhook_id,
        log_key: api.get("/.well-known/audit-keys").await.text.trim().to_owned(),
        objects: objects(&api).await,
        audit_hashes: audit_hashes(&api).await,
    };
    node.kill();

    assert!(!early_snapshots.is_empty(), "the snapshot was not finished");
    assert_eq!(files::list(&snapshots), early_snapshots, "the last changes are in a snapshot");
    let journal = files::list(&data_dir.join("journal"));
    assert!(journal.iter().any(|file| file.extension() == Some("seg".as_ref())), "{journal:?}");

    // The clock record contains this machine's boot id. A node can start without the record.
    fs::remove_file(data_dir.join("clock")).expect("a clock record");
    files::pack(&data_dir, &fixture.join("data"));
    let json = serde_json::to_string_pretty(&expected).expect("JSON");
    fs::write(fixture.join("expected.json"), json + "\n").expect("written");

    let mut node = serve(&data_dir, &operator_key).await;
    let backup = fixture.join("backup").display().to_string();
    run_as(&node.caller(&operator_key), &["backup", "create", &backup]).await;
    node.stop();
}

/// Returns a key file that nobody can mistake for a real one.
fn key_file() -> String {
    let line = format!("1 {}", "7e57".repeat(16));
    format!("authrai key file 1\n{line} {:08x}\n", crc32fast::hash(line.as_bytes()))
}

async fn create_administrator_key(operator: &Caller) -> String {
    run_as(operator, &["org", "create", "Fixture"]).await;

    let mut create = vec!["org", "create-key", "Fixture", "--name", ADMINISTRATOR_KEY_NAME];
    create.extend(["--environment", "live", "--permissions", "*", "--json"]);
    let key: Value = serde_json::from_str(&run_as(operator, &create).await).expect("JSON");
    text(&key, "key")
}

/// Creates one object of each kind, and a revoked token. Returns the agent's id.
async fn create_objects(api: &Caller, name: &str) -> String {
    let url = format!("https://{name}.example");
    let rules = json!([{"effect": "deny", "condition": "agent.owner == 'contractors'"}]);
    let scopes = json!([{"name": "files.read", "description": "Read your files"}]);

    for (path, mut body) in [
        ("/v1/api-keys", json!({"environment": "live", "permissions": ["agents:read"]})),
        ("/v1/people", json!({"email": format!("{name}@example.com"), "roles": ["approver"]})),
        ("/v1/policies", json!({"rules": rules})),
        ("/v1/resources", json!({"identifier": format!("{url}/mcp"), "scopes": scopes})),
        ("/v1/trusted-issuers", json!({"kind": "workload", "issuer": format!("{url}/ci")})),
        (
            "/v1/identity-providers",
            json!({"issuer": url, "client_id": "authrai", "client_secret": "test-only"}),
        ),
    ] {
        body["name"] = name.into();
        api.post(path, &body).await.expect(201);
    }

    let agent = json!({"name": name, "owner": "engineering", "metadata": {"region": "eu"}});
    let agent = text(&api.post("/v1/agents", &agent).await.expect(201), "id");
    let (token, _) = api.token(&agent, &["files.read"]).await;
    api.post("/v1/tokens/revoke", &json!({"token": token})).await.expect(200);
    agent
}

async fn objects(api: &Caller) -> BTreeMap<String, Value> {
    // The default client lists come from the binary, not from the data.
    let mut settings = api.get("/v1/settings").await.expect(200);
    settings.as_object_mut().expect("an object").remove("clients");
    let mut responses = BTreeMap::from([("/v1/settings".to_owned(), settings)]);

    for path in LISTS {
        let mut list = api.get(path).await.expect(200)["data"].take();
        for object in list.as_array_mut().expect("a list") {
            let fields = object.as_object_mut().expect("an object");
            fields.retain(|name, _| !UNSTABLE_FIELDS.contains(&name.as_str()));

            // An administrator gains the permissions of later versions.
            if fields["name"] == ADMINISTRATOR_KEY_NAME {
                fields.remove("permissions");
            }
        }
        responses.insert(path.to_owned(), json!({"data": list}));
    }
    responses
}
