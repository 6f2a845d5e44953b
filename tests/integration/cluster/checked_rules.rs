//! Whatever is written to resources and policies, in any order and at any nodes at once, the stored
//! configuration has no error.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller},
    harness::{Caller, text, until},
};

const SEEDS: [u64; 3] = [1, 62, 0x5eed];
const STEPS: usize = 60;

/// The names are few, so that writes collide.
const NAMES: [&str; 4] = ["Git", "Store", "Mail", "Wiki"];
const TOOLS: [&str; 2] = ["send", "drop"];
const ARGUMENTS: [&str; 2] = ["count", "size"];

/// SplitMix64, so that a seed always makes the same choices.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) as usize % bound
    }

    fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len())]
    }

    fn identifier(&mut self) -> String {
        format!("https://host-{}.example", self.below(8))
    }

    fn tools(&mut self) -> Value {
        if self.below(8) == 0 {
            return Value::Null;
        }

        let mut tools = Vec::new();
        for name in TOOLS {
            let argument = *self.pick(&ARGUMENTS);
            let kind = self.pick(&["integer", "integer", "integer", "string"]);
            let schema = json!({"properties": {argument: {"type": kind}}, "required": [argument]});
            let hidden = self.below(6) == 0;
            if self.below(4) > 0 {
                tools.push(
                    json!({"name": name, "scope": "use", "input_schema": schema, "hidden": hidden}),
                );
            }
        }
        tools.into()
    }

    fn rule(&mut self, resource: Option<&Value>) -> Value {
        let mut rule = json!({"effect": "deny"});
        match self.below(6) {
            0 => return json!({"effect": "deny", "target_services": [self.pick(&NAMES)]}),
            1 => {}
            2 | 3 => rule["tools"] = json!([self.pick(&TOOLS)]),
            _ => {
                rule["tools"] = json!([self.pick(&TOOLS)]);
                rule["condition"] = json!(format!("call.arguments.{} > 5", self.pick(&ARGUMENTS)));
            }
        }
        if let Some(resource) = resource.filter(|_| self.below(5) > 0) {
            rule["resources"] = json!([resource["name"]]);
        }
        rule
    }
}

struct Write {
    kind: &'static str,
    method: Method,
    path: String,
    body: Option<Value>,
}

impl Write {
    fn to_resource(random: &mut Random, resource: Option<&Value>) -> Self {
        let Some(resource) = resource.filter(|_| random.below(5) > 0) else {
            let body = json!({
                "name": random.pick(&NAMES), "identifier": random.identifier(),
                "scopes": [{"name": "use"}], "tools": random.tools(),
            });
            let path = "/v1/resources".to_owned();
            return Self {
                kind: "create a resource",
                method: Method::POST,
                path,
                body: Some(body),
            };
        };

        let (kind, body) = match random.below(6) {
            0 => ("rename a resource", Some(json!({"name": random.pick(&NAMES)}))),
            1 => ("move a resource", Some(json!({"identifier": random.identifier()}))),
            2 | 3 => ("change tools", Some(json!({"tools": random.tools()}))),
            _ => ("delete a resource", None),
        };
        Self::on("resources", resource, kind, body)
    }

    fn to_policy(random: &mut Random, policies: &[Value], resource: Option<&Value>) -> Self {
        let rules = json!([random.rule(resource)]);
        if random.below(3) >= policies.len() {
            let name = format!("Policy {}", random.below(1 << 30));
            let body = json!({"name": name, "rules": rules, "is_active": random.below(4) > 0});
            let path = "/v1/policies".to_owned();
            return Self { kind: "create a policy", method: Method::POST, path, body: Some(body) };
        }

        let policy = random.pick(policies);
        let (kind, body) = match random.below(3) {
            0 => ("edit a policy", Some(json!({"rules": rules}))),
            1 => ("toggle a policy", Some(json!({"is_active": policy["is_active"] == false}))),
            _ => ("delete a policy", None),
        };
        Self::on("policies", policy, kind, body)
    }

    /// Updates an object, or deletes it if there is no `body`.
    fn on(collection: &str, object: &Value, kind: &'static str, body: Option<Value>) -> Self {
        let method = if body.is_some() { Method::PATCH } else { Method::DELETE };
        Self { kind, method, path: format!("/v1/{collection}/{}", text(object, "id")), body }
    }
}

/// Sends a request, and retries it while the node is busy.
async fn send(node: &Caller, method: Method, path: &str, body: Option<&Value>) -> (u16, Value) {
    let response = until("a response", || async {
        let response = node.send(method.clone(), path, body).await;
        (![429, 503].contains(&response.status.as_u16())).then_some(response)
    })
    .await;
    (response.status.as_u16(), serde_json::from_str(&response.text).unwrap_or_default())
}

async fn list(node: &Caller, path: &str) -> Vec<Value> {
    items(&send(node, Method::GET, path, None).await.1["data"]).to_vec()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns what is wrong with one of the generated rules, without the checker's help.
fn fault(rule: &Value, resources: &[Value]) -> Option<&'static str> {
    let is_registered = |name: &Value| resources.iter().any(|resource| resource["name"] == *name);
    if items(&rule["target_services"]).iter().any(is_registered) {
        return Some("a target is a resource's name");
    }
    if !items(&rule["resources"]).iter().all(is_registered) {
        return Some("a resource does not exist");
    }

    let name = items(&rule["tools"]).first()?;
    let covered: Vec<_> = resources
        .iter()
        .filter(|resource| rule["resources"].is_null() || rule["resources"][0] == resource["name"])
        .collect();
    let tools: Vec<_> = covered
        .iter()
        .flat_map(|resource| items(&resource["tools"]))
        .filter(|tool| tool["name"] == *name)
        .collect();
    let are_listed =
        !covered.is_empty() && covered.iter().all(|resource| resource["tools"].is_array());
    if are_listed && tools.is_empty() {
        return Some("a tool does not exist");
    }

    let condition = rule["condition"].as_str()?;
    let argument = ARGUMENTS.into_iter().find(|argument| condition.contains(argument))?;
    let is_declared = tools.iter().all(|tool| {
        tool["hidden"] == true || tool["input_schema"]["properties"][argument]["type"] == "integer"
    });
    (!is_declared).then_some("an argument is missing, or has another type")
}

/// Asserts that the stored configuration has no error. `stranger` belongs to an empty organization,
/// to which every error would be new.
async fn assert_sound(node: &Caller, stranger: &Caller, history: &[String]) {
    let resources = list(node, "/v1/resources").await;
    for policy in
        list(node, "/v1/policies").await.iter().filter(|policy| policy["is_active"] == true)
    {
        let fault = fault(&policy["rules"][0], &resources);
        assert_eq!(fault, None, "{policy}\n{resources:?}\n{history:#?}");
    }

    let (_, exported) = send(node, Method::GET, "/v1/configuration", None).await;
    let mut sections = json!({"resources": items(&exported["resources"]), "policies": []});
    let policies =
        items(&exported["policies"]).iter().filter(|policy| policy["is_active"] != false);
    sections["policies"] = policies.cloned().collect();
    for section in ["resources", "policies"] {
        for entry in sections[section].as_array_mut().expect("entries") {
            entry.as_object_mut().expect("an entry").remove("id");
        }
    }

    let body = json!({"configuration": sections});
    let (status, plan) = send(stranger, Method::POST, "/v1/configuration/plan", Some(&body)).await;
    assert_eq!(status, 200, "{plan}\n{body}\n{history:#?}");
    let entries = resources.len() + items(&sections["policies"]).len();
    assert_eq!(items(&plan["changes"]).len(), entries, "{plan}");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn no_sequence_of_concurrent_writes_stores_a_rule_with_an_error() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let stranger = caller(&info, 0, "operator_key").organization("Empty", "unlimited").await;

    let mut outcomes: BTreeMap<(&str, u16), usize> = BTreeMap::new();
    let mut history = Vec::new();
    for seed in SEEDS {
        let mut random = Random(seed);
        for step in 0..STEPS {
            let resources = list(&nodes[0], "/v1/resources").await;
            let policies = list(&nodes[0], "/v1/policies").await;

            // The writes concern one resource, so each may be valid only without the others.
            let resource = (!resources.is_empty()).then(|| random.pick(&resources));
            let mut writes = vec![
                Write::to_resource(&mut random, resource),
                Write::to_policy(&mut random, &policies, resource),
                Write::to_policy(&mut random, &policies, resource),
            ];
            writes.rotate_left(random.below(3));
            writes.truncate(*random.pick(&[1, 3, 3, 3]));

            let requests = writes.iter().zip(&nodes).map(|(write, node)| {
                send(node, write.method.clone(), &write.path, write.body.as_ref())
            });
            for (write, (status, response)) in writes.iter().zip(join_all(requests).await) {
                assert!([200, 201, 404, 409, 422].contains(&status), "{}: {response}", write.kind);
                *outcomes.entry((write.kind, status)).or_default() += 1;
                let body = write.body.clone().unwrap_or_default();
                history
                    .push(format!("{seed}/{step}: {} {} {body}: {status}", write.kind, write.path));
            }

            let recent = &history[history.len().saturating_sub(9)..];
            assert_sound(random.pick(&nodes), &stranger, recent).await;
        }
    }

    // Otherwise, a node that rejects or accepts everything might pass.
    for outcome in [
        ("create a policy", 201),
        ("create a policy", 422),
        ("rename a resource", 200),
        ("move a resource", 200),
        ("change tools", 200),
        ("change tools", 422),
        ("delete a resource", 200),
        ("delete a resource", 422),
    ] {
        assert!(outcomes.contains_key(&outcome), "{outcome:?} never happened: {outcomes:#?}");
    }
}
