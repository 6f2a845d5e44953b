//! Webhook filters: by resource, by approver group, and for self-confirmations.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::{
    api::people::actions::with,
    testkit::{
        browser::Person,
        harness::{Caller, TestNode, assert_fields, text, until},
        mcp_host::{Host, RESOURCE, resource},
        receiver::{Receiver, deliveries},
        tool_caller::{PAY, ToolCaller, decided, payments, policy},
    },
};

/// A webhook and its receiver.
struct Channel {
    id: String,
    receiver: Receiver,
}

impl Channel {
    async fn new(api: &Caller, filter: &Value) -> Self {
        let receiver = Receiver::start().await;
        let events = ["approval.requested", "approval.canceled", "domain.created"];
        let body = with(&json!({"url": receiver.url(), "events": events}), filter);
        Self { id: text(&api.post("/v1/webhooks", &body).await.expect(201), "id"), receiver }
    }

    /// Returns the approvals whose events of this `kind` arrived before the closing `domain.created`,
    /// which is about no resource and no approval. `count` is the number of all expected messages.
    async fn approvals(&self, api: &Caller, kind: &str, count: usize) -> BTreeSet<String> {
        until("the closing event", || async {
            let log = deliveries(api, &self.id).await;
            log.iter().any(|delivery| delivery["event"] == "domain.created").then_some(())
        })
        .await;

        let arrived = self.receiver.until_arrived(count).await;
        let of_kind = arrived.iter().filter(|message| message.kind() == kind);
        of_kind.map(|message| text(&message.body()["data"], "approval_id")).collect()
    }
}

async fn pending(caller: &ToolCaller, tool: &str) -> String {
    text(&decided("pending", caller.call(tool, &json!({})).await), "approval_id")
}

#[tokio::test]
async fn a_webhook_gets_only_the_approvals_that_its_filter_selects() {
    let node = TestNode::start().await;
    let api = &node.api;
    resource(api).await;
    payments(api).await;
    let rules = [
        json!({"effect": "require_approval", "tools": ["refund", "share"], "approvers": {"groups": ["finance"]}}),
        json!({"effect": "require_approval", "tools": ["export"]}),
        json!({"effect": "require_approval", "tools": ["write", "share"], "approvers": {"subject": true}}),
    ];
    policy(api, &rules).await;

    let bot = api.agent("bot").await;
    let payer = ToolCaller::of(api, &bot).await;
    let dana = Person::new(api, "Dana", &["member"]).await;
    let token = Host::register(api).await.connect(&dana.browser, &[("resource", RESOURCE)]).await;
    let mut host = ToolCaller::new(api, &text(&token, "access_token"));
    host.target = RESOURCE;
    host.scope = "files.read";

    let mut channels = Vec::new();
    for (filter, tools) in [
        (json!({}), vec!["refund", "export", "share"]),
        (json!({"include_self_confirmations": true}), vec!["refund", "export", "share", "write"]),
        (json!({"resources": ["payments"]}), vec!["refund", "export"]),
        (json!({"approver_groups": ["finance", "dba"]}), vec!["refund", "share"]),
        (json!({"resources": ["Files"], "approver_groups": ["finance"]}), vec!["share"]),
    ] {
        channels.push((Channel::new(api, &filter).await, tools));
    }

    let mut approvals = Vec::new();
    for (caller, tool) in
        [(&payer, "refund"), (&payer, "export"), (&host, "share"), (&host, "write")]
    {
        approvals.push((tool, pending(caller, tool).await));
    }
    api.delete(&format!("/v1/agents/{bot}")).await.expect(200);
    api.post("/v1/domains", &json!({"domain": "example.com"})).await.expect(201);

    for (channel, tools) in channels {
        let selected = approvals.iter().filter(|(tool, _)| tools.contains(tool));
        let requested: BTreeSet<_> = selected.map(|(_, id)| id.clone()).collect();
        let of_bot: BTreeSet<_> = approvals[..2].iter().map(|(_, id)| id.clone()).collect();
        let canceled = &requested & &of_bot;

        let count = requested.len() + canceled.len() + 1;
        assert_eq!(channel.approvals(api, "approval.requested", count).await, requested);
        assert_eq!(channel.approvals(api, "approval.canceled", count).await, canceled);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_filter_follows_its_resource_and_prevents_its_deletion() {
    let node = TestNode::start().await;
    let api = &node.api;
    let resource = payments(api).await;

    let misspelled = json!({"url": "https://a.example", "events": ["*"], "resources": ["Paymnts"]});
    let rejected = api.post("/v1/webhooks", &misspelled).await.expect(422);
    assert!(text(&rejected["errors"][0], "message").ends_with(r#"did you mean "Payments"?"#));

    let channel = Channel::new(api, &json!({"name": "money", "resources": ["Payments"]})).await;
    let webhook = format!("/v1/webhooks/{}", channel.id);
    api.patch(&resource, &json!({"name": "Billing"})).await.expect(200);
    assert_fields(&api.get(&webhook).await.expect(200), json!({"resources": ["Billing"]}));

    let rejected = api.delete(&resource).await.expect(422);
    assert!(text(&rejected, "detail").contains(r#"the webhook "money" filters"#), "{rejected}");
    let pruning = json!({"configuration": {"resources": []}, "prune": true});
    api.post("/v1/configuration/plan", &pruning).await.expect(422);

    // An export applies without changes, and one apply can replace the resource in the filter.
    let mut configuration = api.get("/v1/configuration?only=resources,webhooks").await.expect(200);
    let body = json!({"configuration": configuration});
    assert_eq!(api.post("/v1/configuration/apply", &body).await.expect(200)["changes"], json!([]));

    configuration["resources"][0]["name"] = "Ledger".into();
    configuration["resources"][0]["identifier"] = format!("{PAY}/ledger").into();
    configuration["webhooks"][0]["resources"] = json!(["Ledger"]);
    let body = json!({"configuration": configuration, "prune": true, "overwrite": ["money"]});
    api.post("/v1/configuration/apply", &body).await.expect(200);
    assert_fields(&api.get(&webhook).await.expect(200), json!({"resources": ["Ledger"]}));

    let cleared = api.patch(&webhook, &json!({"resources": null})).await.expect(200);
    assert_eq!(cleared["resources"], Value::Null);
    node.stop().await;
}
