//! What a node without a quorum still answers, before and after a crash of its own.

use authrai::limits::MIN_INDEX_WAIT_MS;
use serde_json::json;

use crate::{
    cluster::{Script, caller, has_ended, signal},
    harness::{Caller, TIMEOUT, text, until_true},
    people::{grants::assert_error, host::Host, support::Person},
    process::authrai,
};

/// A process that ends with the test.
struct Running(std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        // The process can have ended already.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

async fn is_stale(node: &Caller) -> bool {
    let answer = node.try_send(reqwest::Method::GET, "/.well-known/jwks.json", None, &[]).await;
    answer.is_ok_and(|answer| answer.header("authrai-stale") == Some("true"))
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quorum_only_keys_metadata_and_the_status_are_answered() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let (api, operator) = (caller(&info, 0, "api_key"), caller(&info, 0, "operator_key"));
    let body = json!({"identifier": "https://mcp.example/mcp", "name": "mcp", "scopes": [{"name": "a"}], "allowed_people": "everyone"});
    let resource = text(&api.post("/v1/resources", &body).await.expect(201), "id");
    let issuer = text(&api.get("/v1/session").await.expect(200), "issuer");
    let tenant = issuer.strip_prefix(&api.url).expect("an issuer below the URL");
    let public = [
        "/.well-known/jwks.json".to_owned(),
        format!("/.well-known/oauth-authorization-server{tenant}"),
        format!("/v1/resources/{resource}/metadata"),
    ];
    let (host, person) = (Host::register(&api).await, Person::new(&api, "Ada", &["member"]).await);
    let refresh_token =
        text(&host.connect(&person.browser, &[("scope", "a")]).await, "refresh_token");
    let nobody = api.with_key(None);
    let mut before = Vec::new();
    for path in &public {
        before.push(nobody.get(path).await.expect(200));
    }
    let check = async || {
        until_true("an answer without a lease", async || is_stale(&nobody).await).await;
        for (path, known) in public.iter().zip(&before) {
            let answer = nobody.get(path).await;
            assert_eq!(
                (&answer.expect(200), answer.header("authrai-stale")),
                (known, Some("true"))
            );
        }
        let unknown =
            format!("/.well-known/oauth-authorization-server/o/org_{}/live", "0".repeat(26));
        // This many requests would time out if each waited for a leader.
        let mut left = 2 * TIMEOUT.as_millis() / u128::from(MIN_INDEX_WAIT_MS);
        until_true("responses that need no leader", async || {
            nobody.get(&unknown).await.expect(404);
            left -= 1;
            left == 0
        })
        .await;
        assert_eq!(operator.get("/v1/cluster").await.expect(200)["node"]["may_serve"], false);
        nobody.get("/v1/cluster").await.expect(401);
        assert_error(&host.refresh(&refresh_token).await, 503, "temporarily_unavailable");
        for (caller, path) in
            [(&api, "/v1/cluster"), (&api, "/v1/agents"), (&operator, "/v1/cluster/keys")]
        {
            caller.get(path).await.expect_problem(503, "verification_unavailable");
        }
    };
    signal(&info, 1, "-9");
    signal(&info, 2, "-9");
    check().await;
    let file = dir.path().join("backup").display().to_string();
    let mut backup = authrai(&["backup", "create", &file, "--url", &api.url]);
    let refused = backup.env("AUTHRAI_OPERATOR_KEY", text(&info, "operator_key")).output();
    let said = String::from_utf8(refused.expect("a process").stderr).expect("text");
    assert!(said.contains("--data-dir"), "{said}");

    signal(&info, 0, "-9");
    until_true("the end of the node", async || has_ended(&info, 0)).await;
    let config = dir.path().join("node-1.toml").display().to_string();
    let mut serve = authrai(&["serve", "--config", &config]);
    let _node = Running(serve.stderr(std::process::Stdio::null()).spawn().expect("a process"));
    check().await;
}
