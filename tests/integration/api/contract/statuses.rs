//! The OpenAPI document lists every status that a query parameter can cause.

use authrai_api::route_table;
use authrai_api_base::schema::HISTORY_PREFIXES;
use reqwest::Method;
use serde_json::Value;

use crate::testkit::{
    browser::Person,
    harness::{TestNode, required_query, text},
};

/// Returns a name, and an ID of each kind that the parameter takes. None belongs to an object.
fn unknown_references(document: &Value, parameter: &Value) -> Vec<String> {
    let schema = &parameter["schema"];
    let variants = [schema, &schema["oneOf"][0], &schema["oneOf"][1]];
    let reference = variants.into_iter().find_map(|variant| variant["$ref"].as_str());
    let schema = reference.and_then(|name| document.pointer(&name[1..])).unwrap_or(schema);
    let pattern = schema["pattern"].as_str().unwrap_or_default();

    let prefixes = HISTORY_PREFIXES.into_iter().filter(|prefix| pattern.contains(prefix));
    let ids = prefixes.map(|prefix| format!("{prefix}_01j1qz4zk8e6m2v7x9c3b5n0ah"));
    ids.chain(["unknown".to_owned()]).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_object_in_any_query_parameter_gets_a_documented_status() {
    let node = TestNode::start().await;
    let person = Person::new(&node.api, "Dana", &["member"]).await.browser.caller("live");
    let document = node.api.get("/openapi.json").await.expect(200);

    let mut not_found = 0;
    for route in route_table() {
        if route.method != "GET" || !route.path.starts_with("/v1/") {
            continue;
        }
        let caller = match &route.access {
            access if access.operator => &node.operator,
            access if access.any_person => &person,
            _ => &node.api,
        };

        let parameters = document["paths"][&route.path]["get"]["parameters"].as_array();
        let in_query =
            parameters.into_iter().flatten().filter(|parameter| parameter["in"] == "query");
        for parameter in in_query {
            let name = text(parameter, "name");
            for value in unknown_references(&document, parameter) {
                let path = route.path.replace(['{', '}'], "");
                let path = format!("{path}?{}{name}={value}", required_query(&route.path));
                // Read only the status, because a stream never ends.
                let response = caller.request(Method::GET, &path).send().await;
                let status = response.expect("a response").status().as_u16();
                assert!(route.statuses.contains(&status), "{path}: {status}");
                not_found += u32::from(status == 404 && name == "resource");
            }
        }
    }

    assert!(not_found > 0, "no request reached a filter");
    node.stop().await;
}
