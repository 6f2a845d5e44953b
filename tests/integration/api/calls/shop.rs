//! The fixture of these tests: a shop whose agent refunds payments.

use serde_json::{Value, json};

use crate::{
    api::people::actions::{Bot, with},
    testkit::{
        harness::{Caller, TestNode, TestResponse, text},
        tool_caller::{PAY, ToolCaller, approve, payments, policy, spent},
    },
};

/// A node with one policy, an agent that has a token for refunds, and an independent reviewer.
pub struct Shop {
    pub node: TestNode,
    pub api: Caller,
    /// The policy's path.
    pub policy: String,
    pub bot: Bot,
    /// The holder of the agent's token.
    pub caller: ToolCaller,
    pub reviewer: Caller,
}

impl Shop {
    pub async fn with(rules: &[Value]) -> Self {
        Self::on(TestNode::start().await, rules).await
    }

    pub async fn on(node: TestNode, rules: &[Value]) -> Self {
        let api = node.api.clone();
        let bot = Bot::new(&api, "bot").await;
        let caller = ToolCaller::of(&api, &bot.id).await;
        let reviewer = node.key("live", &["approvals:write"]).await;
        Self { policy: policy(&api, rules).await, node, api, bot, caller, reviewer }
    }

    pub async fn set_rules(&self, rules: &[Value]) {
        self.api.patch(&self.policy, &json!({"rules": rules})).await.expect(200);
    }

    /// Lists the tools of [`PAY`], and returns its path.
    pub async fn register(&self, tools: &Value) -> String {
        let path = payments(&self.api).await;
        self.api.patch(&path, &json!({"tools": tools})).await.expect(200);
        path
    }

    pub async fn another_caller(&self, name: &str) -> ToolCaller {
        ToolCaller::of(&self.api, &self.api.agent(name).await).await
    }

    /// Requests a token for refunds at [`PAY`], unless `changes` say otherwise.
    pub async fn issue(&self, changes: &Value) -> TestResponse {
        let usual = json!({"agent_id": self.bot.id, "scope": ["refund"], "target_service": PAY});
        self.api.post("/v1/tokens", &with(&usual, changes)).await
    }

    /// Like [`Self::issue`], but returns the holder of the token.
    pub async fn holder(&self, changes: &Value) -> ToolCaller {
        ToolCaller::new(&self.api, &text(&self.issue(changes).await.expect(201), "token"))
    }

    /// Asserts that a new call gets the decision `expected`.
    pub async fn assert_decision(&self, expected: &str, tool: &str, arguments: &Value) {
        let call = self.caller.call(tool, arguments).await;
        assert_eq!(call["decision"], expected, "{tool} {:.200}", arguments.to_string());
    }

    pub async fn approve(&self, pending: &Value) {
        assert_eq!(approve(&self.reviewer, pending).await.expect(200)["status"], "approved");
    }

    pub async fn deny(&self, pending: &Value, reason: &str) {
        let path = format!("/v1/approvals/{}/deny", text(pending, "approval_id"));
        self.reviewer.post(&path, &json!({"reason": reason})).await.expect(200);
    }

    pub async fn spent(&self) -> u64 {
        spent(&self.api, &self.policy).await
    }

    pub async fn stop(self) {
        self.node.stop().await;
    }
}

/// Returns a rule that denies refunds under `condition`.
pub fn deny_if(condition: &str) -> Value {
    json!({"effect": "deny", "tools": ["refund"], "condition": condition})
}

/// Asserts that the response is a 422 on `field`, and returns the message.
#[track_caller]
pub fn invalid(response: &TestResponse, field: &str) -> String {
    let error = &response.expect_problem(422, "validation_failed")["errors"][0];
    assert_eq!(error["field"], field, "{}", response.text);
    text(error, "message")
}

#[track_caller]
pub fn assert_mentions(body: &Value, field: &str, words: &str) {
    assert!(text(body, field).contains(words), "{words:?} is not in the {field} of {body}");
}
