//! Compares what a replay predicts with what really happens once the policies are applied.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{
    create,
    ways::{Clients, PLATFORM, Way, Wish},
};
use crate::{
    harness::{Caller, TestNode, text},
    people::provider::changed,
};

/// A seeded generator (xorshift64*).
struct Dice(u64);

impl Dice {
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

fn wishes(dice: &mut Dice) -> Vec<Wish> {
    let db: &[&[&str]] = &[&["db.read"], &["db.write"], &["db.write", "db.read"], &["db.*"]];
    let ways: [(Way, &[&[&str]]); 10] = [
        (Way::ApiKey, db),
        (Way::Secret, &[&["db.read", "mail.send"], &["db.write"]]),
        (Way::Signed, db),
        (Way::Workload, db),
        (Way::Exchange(1), db),
        (Way::Exchange(2), db),
        (Way::Asserted(true), &db[..3]),
        (Way::Asserted(false), &db[..3]),
        (Way::Refresh, &[&["files.read", "files.delete"]]),
        (Way::Service, &[&["files.read"], &["files.write"]]),
    ];
    let wish = |(place, (way, scopes)): (usize, (Way, &[&[&'static str]]))| Wish {
        way,
        scope: scopes[place / 10 % scopes.len()].to_vec(),
        ttl: dice.one(&[60, 300, 1800]),
        target: dice.one(&["any", "reports", "HTTPS://Bank.example:443/v1"]),
        intent: format!("{} {place}", dice.one(&["TICKET", "chore"])),
        single_use: !matches!(way, Way::Refresh) && dice.below(4) == 0,
    };
    ways.into_iter().cycle().take(30).enumerate().map(wish).collect()
}

/// Returns one matcher for everything that a rule can read of a request.
fn matchers(clients: &Clients) -> Vec<Value> {
    let conditions = [
        "request.ttl > 1500".into(),
        "request.intent.startsWith('TICKET')".into(),
        "request.single_use".into(),
        "request.client_auth in ['secret', 'none']".into(),
        "request.grant_type.endsWith('jwt-bearer') || !has(request.grant_type)".into(),
        format!("request.trusted_issuer == '{PLATFORM}'"),
        format!("request.trusted_issuer == '{}'", clients.provider.issuer),
        "request.delegation.depth == 2".into(),
        format!("request.delegation.parent_agent == '{}'", clients.narrow.id),
        format!("request.delegation.subject == '{}'", clients.narrow.id),
        "has(request.delegation.subject)".into(),
        "'developer' in person.roles".into(),
        "request.scope[0] == 'db.write' || size(request.scope) > 1".into(),
        "request.target_service == 'https://bank.example/v1'".into(),
        "size(request.details) == 0 && agent.metadata.tier == '1'".into(),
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

/// Returns a policy whose first rule has this matcher and changes some decision, and one that is all random.
fn policies(dice: &mut Dice, matchers: &[Value], first: &Value, default: &str) -> [Value; 2] {
    let effects = [
        json!({"effect": "deny"}),
        json!({"effect": "allow"}),
        json!({"effect": "allow", "max_ttl": 1500}),
        json!({"effect": "require_approval"}),
        json!({"effect": "require_approval", "single_use": true}),
        json!({"effect": "require_approval", "approvers": {"subject": true}}),
    ];
    let rule = |matcher: &Value, effect: &Value| changed(matcher.clone(), effect);
    let first = rule(first, &effects[usize::from(default == "deny")]);
    let others: Vec<_> = (0..3).map(|_| rule(&dice.one(matchers), &dice.one(&effects))).collect();
    let priority = dice.one(&[50, 100]);
    [
        json!({"name": "first", "rules": [first]}),
        json!({"name": "others", "priority": priority, "rules": others}),
    ]
}

/// What has become of a request.
struct Fate {
    /// The decision, and the scopes that the policies have withheld.
    outcome: String,
    /// An exchange that needs an approval which no rule requires is not replayed.
    is_logged: bool,
}

fn outcome(decision: &str, withheld: &Value) -> String {
    format!("{decision} without {withheld}")
}

/// Returns the scopes that policies see, sorted.
fn seen_scope(wish: &Wish) -> BTreeSet<&str> {
    wish.scope.iter().copied().filter(|scope| *scope != "mail.send").collect()
}

async fn send_all(api: &Caller, clients: &Clients, wishes: &[Wish], round: usize) -> Vec<Fate> {
    let mut fates = Vec::new();
    for wish in wishes {
        // An equal request would share the approval or the denial event of an earlier one.
        let intent = format!("{} {round}", wish.intent);
        let answer = clients.send(&Wish { intent, ..wish.clone() }).await;
        let (body, mut withheld) = (answer.json(), Vec::new());
        let (decision, is_logged) = match (answer.status.as_u16(), body["code"].as_str()) {
            (200 | 201, _) => ("allow", true),
            (202, _) | (_, Some("approval_pending")) => ("require_approval", true),
            (_, Some("policy_denied")) => ("deny", true),
            _ if answer.text.contains("no scope that the policies allow") => ("deny", true),
            _ if answer.text.contains("polic") => ("deny", false),
            _ => panic!("{wish:?}: {body}"),
        };
        if let (200, Some(granted)) = (answer.status.as_u16(), body["scope"].as_str()) {
            withheld.extend(seen_scope(wish).into_iter().filter(|it| !granted.contains(it)));
        }
        if let Some(id) = body["approval_id"].as_str() {
            // An agent can have only so many open approvals.
            api.post(&format!("/v1/approvals/{id}/deny"), &json!({})).await.expect(200);
        }
        fates.push(Fate { outcome: outcome(decision, &json!(withheld)), is_logged });
    }
    fates
}

/// The number of changed requests by agent, scopes, and the two outcomes.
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

fn real(clients: &Clients, wishes: &[Wish], before: &[Fate], after: &[Fate]) -> Changes {
    let mut changes = Changes::new();
    for (wish, (before, after)) in wishes.iter().zip(before.iter().zip(after)) {
        if before.is_logged && before.outcome != after.outcome {
            let (agent, scope) = (clients.agent_of(wish.way), json!(seen_scope(wish)));
            let key =
                [agent.into(), scope.to_string(), before.outcome.clone(), after.outcome.clone()];
            *changes.entry(key).or_default() += 1;
        }
    }
    changes
}

/// Returns the changes that replace all policies by `new`.
async fn replacing(api: &Caller, new: &[Value]) -> Vec<Value> {
    let old = api.get("/v1/policies").await.expect(200);
    let old = old["data"].as_array().expect("policies").iter();
    let deleted = old.map(|policy| json!({"action": "delete", "id": policy["id"]}));
    deleted.chain(new.iter().map(create)).collect()
}

#[tokio::test]
async fn a_replay_predicts_what_the_same_requests_get_once_the_changes_are_applied() {
    let node = TestNode::start().await;
    let (api, mut dice) = (&node.api, Dice(0x2026_1226));
    let clients = Clients::new(api).await;
    let (wishes, matchers) = (wishes(&mut dice), matchers(&clients));
    let (mut round, mut seen) = (0, BTreeSet::new());
    for (default, firsts) in ["allow", "deny"].into_iter().zip(matchers.rchunks(matchers.len() - 6))
    {
        api.patch("/v1/settings", &json!({"default_effect": default})).await.expect(200);
        round += 1;
        let mut before = send_all(api, &clients, &wishes, round).await;
        for first in firsts {
            let changes = replacing(api, &policies(&mut dice, &matchers, first, default)).await;
            let logged = before.iter().filter(|fate| fate.is_logged).count();
            let body = json!({"changes": changes, "limit": logged});
            let replay = api.post("/v1/policies/replay", &body).await.expect(200);
            api.post("/v1/policies/apply", &json!({"changes": changes})).await.expect(200);
            round += 1;
            let after = send_all(api, &clients, &wishes, round).await;
            let real = real(&clients, &wishes, &before, &after);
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
