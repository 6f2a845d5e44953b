//! What a stolen key file exposes, and how rotation makes it useless.

use std::{fs, path::Path};

use authrai_core::{Actor, id::OrgId, key_file::ActivateKeyVersion};
use authrai_node::actors::RequestContext;
use authrai_protocol::oauth::grant_secrets::{Binding, GrantSecret};
use authrai_secrets::KeyFile;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::future::join_all;
use reqwest::Method;
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::{
    api::people::grants::{Fixture, assert_error, assert_no_write, post},
    cluster::{
        backup::{ended, run},
        backup_pruned::{copy_key_file, restored},
    },
    testkit::{
        browser::Browser,
        cluster::{Script, caller, has_ended, signal},
        harness::{Caller, TestNode, TestResponse, assert_fields, text, until_true},
        identity_provider::Provider,
        mcp_host::VERIFIER,
        process::operate,
        receiver::{Receiver, register},
    },
};

const ROTATE: &str = "/v1/cluster/key-file/rotate";
const CONFIG: i32 = 78;

async fn rotate(operator: &Caller) -> TestResponse {
    operator.post(ROTATE, &json!({})).await
}

fn steal(data_dir: &Path) -> KeyFile {
    KeyFile::load(&data_dir.join("secrets.key")).expect("the key file")
}

/// Returns the ciphertexts in the state that `stolen` decrypts.
fn exposed(node: &TestNode, stolen: &KeyFile) -> Vec<Vec<u8>> {
    let view = node.server().app().views.without_lease();
    let secrets = view.state.stored_secrets();
    let opened = secrets.filter(|it| stolen.open(&it.owner.associated_data(), &it.sealed).is_ok());
    opened.map(|it| it.sealed).collect()
}

/// Asserts that the node behind `api` can decrypt a webhook's secret.
async fn assert_signs(api: &Caller, receiver: &Receiver, (id, secret): &(String, String)) {
    let (before, path) = (receiver.arrived().len(), format!("/v1/webhooks/{id}/test"));
    until_true("a test message", async || api.post(&path, &json!({})).await.status == 200).await;
    assert!(receiver.arrived()[before].is_signed_with(secret));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_file_can_neither_use_nor_revoke_a_grant() {
    let scene = Fixture::start().await;
    let (api, host) = (&scene.node.api, &scene.host);
    let key = steal(&scene.node.folder().join("data")).newest();
    let issuer = &text(&api.get("/v1/settings").await.expect(200), "issuer");
    let code = host.code(&scene.person.browser, &[]).await;
    let seen = GrantSecret::parse(&code).expect("a code");
    let challenge = &URL_SAFE_NO_PAD.encode(Sha256::digest(VERIFIER));
    let binding = Binding { issuer, client_id: &host.client_id, challenge };
    let forged_code = GrantSecret::code(&key, seen.grant, binding).text();
    assert_error(&host.redeem(&forged_code, &[]).await, 400, "invalid_grant");

    let genuine = text(&host.redeem(&code, &[]).await.expect(200), "refresh_token");
    let forged = seen.refresh_token(&key, issuer, 1).text();
    assert_no_write(&scene, async || {
        assert_error(&host.redeem(&forged_code, &[]).await, 400, "invalid_grant");
        assert_error(&host.refresh(&forged).await, 400, "invalid_grant");
        let form = [("client_id", &*host.client_id), ("token", &forged)];
        assert_eq!(post(&api.with_key(None), host, "revoke", &form).await.status, 200);
    })
    .await;
    api.post("/v1/tokens/revoke", &json!({"token": forged})).await.expect(404);
    host.refresh(&genuine).await.expect(200);
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_rotation_the_old_file_decrypts_nothing_and_clients_keep_working() {
    let (scene, receiver) = (Fixture::start().await, Receiver::start().await);
    let Fixture { node, host, person, .. } = &scene;
    let (api, tokens) = (&node.api, scene.connect().await);
    let webhook = register(api, &receiver.url(), &["domain.deleted"]).await;
    let renew = api.request(Method::POST, &format!("/v1/webhooks/{}/rotate-secret", webhook.0));
    let renew = renew.header("idempotency-key", "once").json(&json!({}));
    let retry = renew.try_clone().expect("a request");
    let renewed = TestResponse::to(renew).await.expect("a response").expect(200);
    let provider = Provider::new(api, json!({"default_role": "member"})).await;
    let sign_in = async || {
        let browser = Browser::new(&api.url);
        provider.sign_in(&browser, &json!({"sub": "kim"})).await;
        browser.get("/v1/me").await.expect(200);
        api.count("person.created").await
    };
    let (people, dashboard) = (sign_in().await, Browser::new(&api.url));
    dashboard.send(api.request(Method::POST, "/v1/session")).await.expect(200);
    let form = host.ask(&person.browser, &[]).await;
    let stolen = steal(&node.folder().join("data"));
    let ciphertexts = exposed(node, &stolen);
    assert_eq!(ciphertexts.len(), 6, "a log key, a client secret, and two webhook secrets twice");

    let printed =
        ended(&operate(&node.operator, &["cluster", "rotate-key-file", "--yes"]).await, 0);
    assert!(printed.contains("Save a copy"), "{printed}");
    assert_eq!(exposed(node, &stolen).len(), 0);
    let state = format!("{:?}", node.server().app().views.without_lease().state);
    for old in ciphertexts {
        assert!(!state.contains(format!("{old:?}").trim_matches(['[', ']'])), "a copy remains");
    }
    assert_eq!(node.operator.count("log_key.registered").await, 2);
    assert_eq!(node.operator.count("signing_key.retired").await, 1);
    dashboard.get("/v1/agents").await.expect(401);
    assert_eq!(form.press(&person.browser, "allow").await.status, 403);

    assert_eq!(api.verdict(&tokens.access).await, "valid");
    host.refresh(&tokens.refresh).await.expect(200);
    assert_eq!(sign_in().await, people);
    assert_signs(api, &receiver, &webhook).await;
    assert_eq!(
        TestResponse::to(retry).await.expect("a response").expect(200)["secret"],
        renewed["secret"]
    );
    let later = scene.connect().await;
    let leaked = GrantSecret::parse(&later.refresh).expect("a refresh token");
    let forged = leaked.refresh_token(&stolen.newest(), &text(&later.claims, "iss"), 1);
    assert_error(&host.refresh(&forged.text()).await, 400, "invalid_grant");
    scene.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_interrupted_after_activation_completes_automatically() {
    let node = TestNode::start().await;
    register(&node.api, "http://127.0.0.1:1/", &["domain.deleted"]).await;
    let (stolen, app) = (steal(&node.folder().join("data")), node.server().app());
    until_true("the first keys", async || app.keys.can_sign()).await;
    let key = app.key_file.generate(2).expect("a key");
    let log_key = app.log_signer.new_key(&app.views.without_lease().state, &key);
    let context = RequestContext::new(Actor::Setup, OrgId::SYSTEM, "interrupted".into());
    app.requests
        .propose(context, ActivateKeyVersion { version: 2, log_key })
        .await
        .expect("active");
    let node = node.restart().await;
    until_true("re-encryption", async || exposed(&node, &stolen).is_empty()).await;
    until_true("a new signing key", async || {
        node.operator.count("signing_key.registered").await > 1
    })
    .await;
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn the_new_file_restores_every_backup_and_the_old_file_no_later_one() {
    let node = TestNode::start().await;
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| format!("{}/{name}", folder.path().display());
    let back_up = async |name: &str| {
        ended(&operate(&node.operator, &["backup", "create", &path(name)]).await, 0)
    };
    let (webhook, secret) = register(&node.api, "http://127.0.0.1:1/", &["domain.deleted"]).await;
    copy_key_file(node.folder(), &path("stolen"));
    back_up("earlier").await;
    rotate(&node.operator).await.expect(200);
    back_up("later").await;

    let rejected = run(&["backup", "restore", &path("later"), "--data-dir", &path("stolen")], "");
    assert!(ended(&rejected, CONFIG).contains("needs key version 2"));
    for backup in ["earlier", "later"].map(path) {
        let data_dir = format!("{backup}.new");
        copy_key_file(node.folder(), &data_dir);
        let (_node, api) = restored(&backup, &data_dir, &[], &node.api).await;
        let found = api.post("/v1/search", &json!({"q": secret})).await.text;
        assert!(found.contains(&webhook), "the secret must decrypt: {found}");
        let log_keys = api.get("/.well-known/audit-keys").await.text;
        assert_eq!(log_keys.lines().count(), 2, "a restore must not undo the rotation");
    }
    let (_node, api) =
        restored(&path("later"), &path("lost"), &["--key-file-lost"], &node.api).await;
    assert_eq!(api.get("/v1/audit/checkpoint").await.status, 200);
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_survives_absent_nodes_crashes_and_concurrent_rotations() {
    let (dir, receiver) = (tempfile::tempdir().expect("a folder"), Receiver::start().await);
    let script = Script::new(dir.path());
    let mut info = script.start();
    let [apis, operators] =
        ["api_key", "operator_key"].map(|key| [0, 1, 2].map(|node| caller(&info, node, key)));
    let data_dir = |node: usize| dir.path().join(format!("node-{}", node + 1));
    let newest = |node| steal(&data_dir(node)).newest().version();
    let webhook = register(&apis[0], &receiver.url(), &["domain.deleted"]).await;
    let assert_all_work = async || {
        for api in &apis {
            assert_signs(api, &receiver, &webhook).await;
            until_true("readiness", async || api.get("/readyz").await.status == 200).await;
        }
    };

    // A directory in the file's place cannot be replaced, even by root.
    let blocked = data_dir(1).join("secrets.key");
    fs::remove_file(&blocked).and_then(|()| fs::create_dir(&blocked)).expect("replaced");
    let rejected = rotate(&operators[0]).await.expect_problem(409, "conflict");
    assert!(text(&rejected, "detail").contains("Node 2 cannot store"), "{rejected}");
    assert_eq!(operators[0].count("cluster.key_file_rotated").await, 0);
    fs::remove_dir(&blocked).expect("removed");

    signal(&info, 2, "-TERM");
    until_true("node 3 has stopped", async || has_ended(&info, 2)).await;
    let rotated = rotate(&operators[0]).await.expect(200);
    assert_fields(&rotated, json!({"updated_nodes": [1, 2], "absent_nodes": [3]}));
    info = script.start();
    assert_all_work().await;
    assert_eq!(rotated["key_version"], newest(2));

    // Kill the coordinator twice: after it stores the key, and after a peer does.
    for watched in [0, 1] {
        let before = newest(watched);
        let request = tokio::spawn(operators[0].request(Method::POST, ROTATE).send());
        until_true("a new key", async || newest(watched) > before).await;
        signal(&info, 0, "-KILL");
        request.abort();
        until_true("node 1 has died", async || has_ended(&info, 0)).await;
        assert_signs(&apis[2], &receiver, &webhook).await;
        info = script.start();
        assert_all_work().await;
    }

    let rivals = join_all(operators.iter().map(rotate)).await;
    assert!(rivals.iter().any(|it| it.status == 200), "{}", rivals[0].text);
    assert_all_work().await;
}
