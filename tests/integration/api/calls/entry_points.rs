//! What `POST /v1/calls` accepts, and that no other endpoint takes a call.

use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use super::shop::{Shop, assert_mentions, invalid};
use crate::{
    api::{people::actions::with, tokens::oauth},
    testkit::{
        harness::{Caller, text},
        tool_caller::{PAY, ToolCaller, assert_same_admission, budget, decided},
    },
};

#[tokio::test]
async fn an_allowed_call_reports_its_caller_like_a_verification_and_signs_nothing() {
    let shop = Shop::with(&[budget(100)]).await;
    let allowed = shop.caller.refund(1).await;
    let question = json!({"token": shop.caller.token(), "target_service": PAY});
    let verdict = shop.api.post("/v1/tokens/verify", &question).await.expect(200);
    let seq = &shop.api.newest("call.allowed").await["seq"];
    let handle = text(&allowed, "result_handle");
    let own = json!({"decision": "allowed", "seq": seq, "result_handle": handle});
    assert_eq!(allowed, with(&verdict, &own));
    assert_eq!(shop.api.count("token.issued").await, 1);
    shop.stop().await;
}

#[tokio::test]
async fn only_a_valid_token_for_the_resource_and_scope_can_call() {
    let shop = Shop::with(&[budget(100)]).await;
    let (api, caller) = (&shop.api, &shop.caller);
    let body = caller.body("refund", &json!({"cents": 1}));
    api.with_key(None).post("/v1/calls", &body).await.expect_problem(401, "missing_token");
    let (revoked, paused) = (shop.holder(&json!({})).await, api.agent("paused").await);
    api.post("/v1/tokens/revoke", &json!({"token": revoked.token()})).await.expect(200);
    let of_paused = ToolCaller::of(api, &paused).await;
    api.patch(&format!("/v1/agents/{paused}"), &json!({"status": "paused"})).await.expect(200);
    for other in [
        revoked,
        of_paused,
        shop.holder(&json!({"target_service": "any"})).await,
        shop.holder(&json!({"target_service": "https://other.example"})).await,
        ToolCaller::new(api, api.key.as_deref().expect("a key")),
        ToolCaller::new(api, &shop.bot.secret),
    ] {
        let response = other.send(&body).await;
        response.expect_problem(401, "invalid_token");
        let challenge = response.header("www-authenticate").expect("a challenge");
        assert!(challenge.contains("invalid_token") && !response.text.contains(other.token()));
    }
    let (other_organization, _) = shop.node.tenant("other", "live").await;
    for condition in [
        json!({"environment": "test"}),
        json!({"organization_id": other_organization}),
        json!({"target_service": "any"}),
    ] {
        caller.send(&with(&body, &condition)).await.expect_problem(401, "invalid_token");
    }
    let more = caller.send(&with(&body, &json!({"required_scope": ["refund", "payout"]}))).await;
    more.expect_problem(403, "insufficient_scope");
    assert!(more.header("www-authenticate").is_some_and(|it| it.contains("payout refund")));
    assert_eq!((shop.spent().await, api.count("call.allowed").await), (0, 0));
    shop.stop().await;
}

#[tokio::test]
async fn a_call_names_its_tool_target_scopes_and_attempt() {
    let shop = Shop::with(&[budget(100)]).await;
    let caller = shop.holder(&json!({"scope": ["*"]})).await;
    let body = caller.body("refund", &json!({"cents": 1}));
    for field in [
        "tool",
        "arguments",
        "target_service",
        "required_scope",
        "attempt_id",
        "organization_id",
        "environment",
    ] {
        let mut partial = body.clone();
        partial.as_object_mut().expect("an object").remove(field);
        invalid(&caller.send(&partial).await, field);
    }
    for (field, value, rule) in [
        ("tool", json!("refund "), "1 to 128 ASCII"),
        ("tool", json!("refu\u{200b}nd"), "1 to 128 ASCII"),
        ("tool", json!("x".repeat(129)), "1 to 128 ASCII"),
        ("required_scope", json!([]), "at least one"),
        ("required_scope", json!(["refund.*"]), "*"),
        ("attempt_id", json!("1"), "16"),
        ("call_id", json!(""), "1 to 200"),
    ] {
        let message = invalid(&caller.send(&with(&body, &json!({field: value}))).await, field);
        assert!(message.contains(rule), "{field} {message}");
    }
    decided("allowed", caller.call(&format!("Aa0_./-{}", "x".repeat(121)), &json!({})).await);
    assert_eq!(shop.spent().await, 0);
    shop.stop().await;
}

/// Announces a large call, and returns the first status line. It is 100 if the node wants the body.
async fn first_status(client: &Caller) -> String {
    let key = client.key.as_ref().map(|key| format!("Authorization: Bearer {key}\r\n"));
    let head = format!(
        "POST /v1/calls HTTP/1.1\r\nHost: x\r\n{}Content-Type: application/json\r\n\
         Content-Length: 1000000\r\nExpect: 100-continue\r\n\r\n",
        key.unwrap_or_default()
    );
    let address = client.url.trim_start_matches("http://");
    let mut stream = BufReader::new(TcpStream::connect(address).await.expect("a connection"));
    stream.write_all(head.as_bytes()).await.expect("sent");
    let mut line = String::new();
    stream.read_line(&mut line).await.expect("a response");
    line.trim().to_owned()
}

#[tokio::test]
async fn an_unauthenticated_client_writes_nothing_and_its_body_is_not_read() {
    let shop = Shop::with(&[budget(100)]).await;
    assert_eq!(first_status(&shop.caller.http).await, "HTTP/1.1 100 Continue");
    let token = shop.caller.token();
    let forged = format!("{}AAAAAAAA", &token[..token.len() - 8]);
    let index = || shop.node.server().app().handle.last_log_index();
    for key in [None, Some("hunter2"), Some(forged.as_str())] {
        let (client, before) = (shop.api.with_key(key), index());
        assert_eq!(first_status(&client).await, "HTTP/1.1 401 Unauthorized");
        for _ in 0..20 {
            client.post("/v1/calls", &shop.caller.body("refund", &json!({}))).await.expect(401);
        }
        // The node makes occasional writes of its own.
        assert!(index() - before < 20, "{key:?}");
    }
    assert_eq!(shop.api.count("call.denied").await, 0);
    shop.stop().await;
}

#[tokio::test]
async fn a_retried_attempt_is_charged_once_and_rechecks_the_token() {
    let shop = Shop::with(&[budget(100)]).await;
    let caller = &shop.caller;
    let body = caller.body("refund", &json!({"cents": 100}));
    let first = decided("allowed", caller.send(&body).await.expect(200));
    assert_same_admission(&first, &caller.send(&body).await.expect(200));
    let renewed = shop.holder(&json!({"scope": ["refund", "read"]})).await;
    assert_eq!(renewed.send(&body).await.expect(200)["seq"], first["seq"]);

    let another = shop.another_caller("another").await;
    another.send(&body).await.expect_problem(409, "attempt_id_reused");
    for change in [
        json!({"arguments": {"cents": 99_999}}),
        json!({"tool": "payout"}),
        json!({"call_id": "2"}),
        json!({"required_scope": ["read"]}),
    ] {
        renewed.send(&with(&body, &change)).await.expect_problem(409, "attempt_id_reused");
    }
    assert_eq!((shop.spent().await, shop.api.count("call.allowed").await), (100, 1));

    shop.api.post("/v1/tokens/revoke", &json!({"token": caller.token()})).await.expect(200);
    caller.send(&body).await.expect_problem(401, "invalid_token");
    shop.stop().await;
}

#[tokio::test]
async fn an_attempt_and_its_charge_survive_a_restart() {
    let Shop { node, caller, .. } = Shop::with(&[budget(100)]).await;
    let body = caller.body("refund", &json!({"cents": 100}));
    let first = decided("allowed", caller.send(&body).await.expect(200));
    let node = node.restart().await;
    let caller = caller.at(&node.api);
    assert_eq!(caller.send(&body).await.expect(200)["seq"], first["seq"]);
    decided("throttled", caller.refund(1).await);
    node.stop().await;
}

#[tokio::test]
async fn a_request_to_limit_a_token_to_one_call_is_rejected_and_never_ignored() {
    let shop = Shop::with(&[budget(100)]).await;
    let token = shop.caller.token();
    let request = json!({"agent_id": shop.bot.id, "scope": ["refund"], "target_service": PAY});
    let name = "authorization_details";
    let value = json!([{"type": "refund", "arguments": {"cents": 1}}]);

    let limit = json!({name: value});
    for (path, body) in [
        ("/v1/tokens", &request),
        ("/v1/policies/simulate", &request),
        ("/v1/tokens/verify", &json!({"token": token})),
    ] {
        invalid(&shop.api.post(path, &with(body, &limit)).await, name);
    }
    let verification = json!({"token": token, name: value});
    let anonymous = shop.api.with_key(None);
    invalid(&anonymous.post("/v1/tokens/verify", &verification).await, name);
    let batch = anonymous.post("/v1/tokens/verify/batch", &json!({"tokens": [verification]})).await;
    invalid(&batch, &format!("tokens[0].{name}"));

    let rules = json!({"rules": [{"effect": "require_approval", name: value}]});
    invalid(&shop.api.patch(&shop.policy, &rules).await, &format!("rules[0].{name}"));

    let value = value.to_string();
    let parameter = (name, value.as_str());
    let client = Some((shop.bot.id.as_str(), shop.bot.secret.as_str()));
    let form = [("token", token), parameter];
    for rejected in [
        shop.bot.ask(&[parameter]).await,
        shop.bot.exchange(token, &[parameter]).await,
        oauth::post(&anonymous, "/oauth/introspect", &form, client).await.json(),
        oauth::post(&anonymous, "/oauth/revoke", &form, client).await.json(),
    ] {
        assert_eq!(rejected["error"], "invalid_authorization_details", "{rejected}");
        assert_mentions(&rejected, "error_description", "POST /v1/calls");
    }

    let form = [("grant_type", "client_credentials"), ("scope", "refund")];
    oauth::post(&anonymous, &format!("/oauth/token?{name}=x"), &form, client).await.expect(400);
    assert_eq!(shop.api.count("token.issued").await, 1);
    shop.stop().await;
}
