//! Compares a replay's predictions with what actually happens once the policies are applied.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::create;
use crate::{
    api::policies::replay::flows::{Clients, Flow, PLATFORM, RequestSpec},
    testkit::{
        harness::{Caller, TestNode, text},
        identity_provider::changed,
    },
};

/// A seeded generator (xorshift64*).
struct Xorshift(u64);

impl Xorshift {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        (self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33) as usize % bound
    }

    fn one<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }
}

fn specs(rng: &mut Xorshift) -> Vec<RequestSpec> {
    let db: &[&[&str]] = &[&["db.read"], &["db.write"], &["db.write", "db.read"], &["db.*"]];
    let ways: [(Flow, &[&[&str]]); 10] = [
        (Flow::ApiKey, db),
        (Flow::Secret, &[&["db.read", "mail.send"], &["db.write"]]),
        (Flow::Signed, db),
        (Flow::Workload, db),
        (Flow::Exchange(1), db),
        (Flow::Exchange(2), db),
        (Flow::Asserted(true), &db[..3]),
        (Flow::Asserted(false), &db[..3]),
        (Flow::Refresh, &[&["files.read", "files.delete"]]),
        (Flow::Service, &[&["files.read"]]),
    ];
    let spec = |(place, (flow, scopes)): (usize, (Flow, &[&[&'static str]]))| RequestSpec {
        flow,
        scope: scopes[place / 10 % scopes.len()].to_vec(),
        ttl: rng.one(&[60, 300, 1800]),
        target: rng.one(&["any", "reports", "HTTPS://Bank.example:443/v1"]),
        intent: format!("{} {place}", rng.one(&["TICKET", "chore"])),
    };
    ways.into_iter().cycle().take(30).enumerate().map(spec).collect()
}

/// Returns one matcher per request attribute that a rule can read.
fn matchers(clients: &Clients) -> Vec<Value> {
    let conditions = [
        "request.ttl > 1500".into(),
        "request.intent.startsWith('TICKET')".into(),
        "request.client_auth in ['secret', 'none']".into(),
        "request.grant_type.endsWith('jwt-bearer') || !has(request.grant_type)".into(),
        format!("request.trusted_issuer == '{PLATFORM}'"),
        format!("request.trusted_issuer == '{}'", clients.provider.issuer),
        "request.delegation.depth == 2".into(),
        format!("request.delegation.parent_agent == '{}'", clients.narrow.id),
        format!("request.delegation.subject == '{}'", clients.narrow.id),
        "has(request.delegation.subject)".into(),
        "'developer' in person.roles".into(),
        "'db.write' in request.scope || size(request.scope) > 1".into(),
        "request.target_service == 'https://bank.example/v1'".into(),
        "agent.metadata.tier == '1'".into(),
    ];
    let fields = [
        json!({"scopes": ["db.write", "files.write"]}),
        json!({"scopes": ["files.delete"]}),
        json!({"scopes": ["files.*", "db.read"]}),
        json!({"target_services": ["https://*.example/*"]}),
        json!({"agents": ["nar*"]}),
        json!({"groups": ["fin*"]}),
        json!({"signed": true}),
    ];
    conditions.into_iter().map(|it: String| json!({"condition": it})).chain(fields).collect()
}

/// Returns two policies: one whose first rule has this matcher and changes some decision, and one
/// that is entirely random.
fn policies(rng: &mut Xorshift, matchers: &[Value], first: &Value, default: &str) -> [Value; 2] {
    let effects = [
        json!({"effect": "deny"}),
        json!({"effect": "allow"}),
        json!({"effect": "allow", "max_ttl": 1500}),
        json!({"effect": "require_approval"}),
        json!({"effect": "require_approval", "approvers": {"subject": true}}),
    ];
    let rule = |matcher: &Value, effect: &Value| changed(matcher.clone(), effect);
    let first = rule(first, &effects[usize::from(default == "deny")]);
    let others: Vec<_> = (0..3).map(|_| rule(&rng.one(matchers), &rng.one(&effects))).collect();
    let priority = rng.one(&[50, 100]);
    [
        json!({"name": "first", "rules": [first]}),
        json!({"name": "others", "priority": priority, "rules": others}),
    ]
}

/// Describes a decision, and the scopes that policies withheld.
fn outcome(decision: &str, withheld: &Value) -> String {
    format!("{decision} without {withheld}")
}

/// Returns the scopes that policies see, sorted.
fn seen_scope(spec: &RequestSpec) -> BTreeSet<&str> {
    spec.scope.iter().copied().filter(|scope| *scope != "mail.send").collect()
}

async fn send_all(
    api: &Caller,
    clients: &Clients,
    specs: &[RequestSpec],
    round: usize,
) -> Vec<String> {
    let mut fates = Vec::new();
    for spec in specs {
        // An identical request would share an earlier one's approval or denial event.
        let intent = format!("{} {round}", spec.intent);
        let response = clients.send(&RequestSpec { intent, ..spec.clone() }).await;
        let (body, mut withheld) = (response.json(), Vec::new());
        let decision = match (response.status.as_u16(), body["code"].as_str()) {
            (200 | 201, _) => "allow",
            (202, _) | (_, Some("approval_pending")) => "require_approval",
            (_, Some("policy_denied")) => "deny",
            _ if response.text.contains("no scope that the policies allow") => "deny",
            _ => panic!("{spec:?}: {body}"),
        };
        if let (200, Some(granted)) = (response.status.as_u16(), body["scope"].as_str()) {
            withheld.extend(seen_scope(spec).into_iter().filter(|it| !granted.contains(it)));
        }
        if let Some(id) = body["approval_id"].as_str() {
            // Pending approvals are limited per agent.
            api.post(&format!("/v1/approvals/{id}/deny"), &json!({})).await.expect(200);
        }
        fates.push(outcome(decision, &json!(withheld)));
    }
    fates
}

/// The number of changed requests, by agent, scopes, and old and new outcome.
type Changes = BTreeMap<[String; 4], u64>;

fn predicted(replay: &Value) -> Changes {
    let mut changes = Changes::new();
    for group in replay["groups"].as_array().expect("groups") {
        let [current, proposed] = [&group["current"], &group["proposed"]]
            .map(|it| outcome(&text(it, "decision"), &it["withheld_scope"]));
        let key = [text(group, "agent_id"), group["scope"].to_string(), current, proposed];
        *changes.entry(key).or_default() += group["requests"].as_u64().expect("a number");
    }
    changes
}

fn real(clients: &Clients, specs: &[RequestSpec], before: &[String], after: &[String]) -> Changes {
    let mut changes = Changes::new();
    for (spec, (before, after)) in specs.iter().zip(before.iter().zip(after)) {
        if before != after {
            let (agent, scope) = (clients.agent_of(spec.flow), json!(seen_scope(spec)));
            let key = [agent.into(), scope.to_string(), before.clone(), after.clone()];
            *changes.entry(key).or_default() += 1;
        }
    }
    changes
}

/// Returns the changes that replace all policies with `new`.
async fn replacing(api: &Caller, new: &[Value]) -> Vec<Value> {
    let old = api.get("/v1/policies").await.expect(200);
    let old = old["data"].as_array().expect("policies").iter();
    let deleted = old.map(|policy| json!({"action": "delete", "id": policy["id"]}));
    deleted.chain(new.iter().map(create)).collect()
}

#[tier::extended]
#[tokio::test]
async fn a_replay_predicts_what_the_same_requests_get_once_the_changes_are_applied() {
    let node = TestNode::start().await;
    let (api, mut rng) = (&node.api, Xorshift(0x2026_1226));
    let clients = Clients::new(api).await;
    let (specs, matchers) = (specs(&mut rng), matchers(&clients));
    let (mut round, mut seen) = (0, BTreeSet::new());
    for (default, firsts) in ["allow", "deny"].into_iter().zip(matchers.rchunks(matchers.len() - 6))
    {
        api.patch("/v1/settings", &json!({"default_effect": default})).await.expect(200);
        round += 1;
        let mut before = send_all(api, &clients, &specs, round).await;
        // Random policies rarely withhold just one scope.
        let rules = json!([{"effect": "deny", "scopes": ["files.delete"]}]);
        let mut sets = vec![vec![json!({"name": "one scope", "rules": rules})]];
        sets.extend(
            firsts.iter().map(|first| policies(&mut rng, &matchers, first, default).to_vec()),
        );

        for set in sets {
            let changes = replacing(api, &set).await;
            let logged = before.len();
            let body = json!({"changes": changes, "limit": logged});
            let replay = api.post("/v1/policies/replay", &body).await.expect(200);
            for change in json!(changes).as_array().expect("changes") {
                match change["id"].as_str() {
                    Some(id) => api.delete(&format!("/v1/policies/{id}")).await.expect(200),
                    None => api.post("/v1/policies", &change["policy"]).await.expect(201),
                };
            }
            round += 1;
            let after = send_all(api, &clients, &specs, round).await;
            let real = real(&clients, &specs, &before, &after);
            assert_eq!(predicted(&replay), real, "{body}");
            let numbers = ["examined", "changed", "uncertain"].map(|name| replay[name].as_u64());
            assert_eq!(numbers, [logged as u64, real.values().sum(), 0].map(Some), "{body}");
            seen.extend(real.into_keys().map(|[.., after]| after));
            before = after;
        }
    }
    for decision in ["allow", "deny", "require_approval"] {
        assert!(seen.contains(&outcome(decision, &json!([]))), "{seen:?}");
    }
    assert!(seen.contains(&outcome("allow", &json!(["files.delete"]))), "{seen:?}");
    node.stop().await;
}
