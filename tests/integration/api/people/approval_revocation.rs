//! Collecting an approval a second time must not bypass a revocation.

use serde_json::json;

use super::actions::{Bot, PAYMENTS, consume, refund, register_payments};
use crate::{
    api::tokens::oauth,
    testkit::harness::{TestNode, text},
};

#[tokio::test]
async fn every_revocation_route_revokes_an_approval_that_was_collected_twice() {
    let node = TestNode::start().await;
    let (api, none) = (&node.api, json!({}));
    register_payments(api).await;
    let rules = json!([{"effect": "require_approval", "single_use": true}]);
    api.post("/v1/policies", &json!({"name": "Refunds", "rules": rules})).await.expect(201);
    let (bot, approver) =
        (Bot::new(api, "bot").await, node.key("live", &["approvals:write"]).await);
    let details = refund(500).to_string();
    for route in ["token", "token_id", "oauth", "deny", "revoke-tokens"] {
        let form = [
            ("resource", PAYMENTS),
            ("authorization_details", details.as_str()),
            ("intent", route),
        ];
        let id = text(&bot.ask(&form).await, "approval_id");
        approver.post(&format!("/v1/approvals/{id}/approve"), &none).await.expect(200);
        let (first, second) = (bot.ask(&form).await, bot.ask(&form).await);
        let token = text(&first, "access_token");
        let revoked = match route {
            "token" => api.post("/v1/tokens/revoke", &json!({"token": token})).await,
            "token_id" => {
                api.post("/v1/tokens/revoke", &json!({"token_id": first["token_id"]})).await
            }
            "oauth" => {
                let (http, form) = (api.with_key(None), [("token", token.as_str())]);
                oauth::post(&http, "/oauth/revoke", &form, Some((&bot.id, &bot.secret))).await
            }
            "deny" => approver.post(&format!("/v1/approvals/{id}/deny"), &none).await,
            _ => api.post(&format!("/v1/agents/{}/revoke-tokens", bot.id), &none).await,
        };
        assert_eq!(revoked.status, 200, "{route}");
        assert_eq!(
            consume(api, &text(&second, "access_token"), "a", &none).await,
            "revoked",
            "{route}"
        );
        assert!(bot.ask(&form).await["access_token"].is_null(), "{route}");
    }
    node.stop().await;
}
