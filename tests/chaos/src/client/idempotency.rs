//! Chooses the requests that carry an `Idempotency-Key` as the SDKs do: from the OpenAPI document.

use std::sync::LazyLock;

use serde_json::{Value, json};

const DOCUMENT: &str = include_str!("../../../../docs/reference/openapi.json");

/// The templates of the paths that accept a key, without `/v1`, such as `/agents/{id}/rotate-key`.
static TEMPLATES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let document: Value = DOCUMENT.parse().expect("the document is JSON");
    let paths = document["paths"].as_object().expect("the document has paths");
    let header = json!({"$ref": "#/components/parameters/IdempotencyKey"});

    paths
        .iter()
        .filter(|(_, item)| {
            let parameters = item["post"]["parameters"].as_array();
            parameters.is_some_and(|parameters| parameters.contains(&header))
        })
        .filter_map(|(path, _)| path.strip_prefix("/v1").map(str::to_owned))
        .collect()
});

/// Returns a new key if an SDK would send one in a POST to `path`.
pub fn key_for(path: &str) -> Option<String> {
    let is_keyed = TEMPLATES.iter().any(|template| matches(template, path));
    is_keyed.then(|| format!("{:032x}", fastrand::u128(..)))
}

fn matches(template: &str, path: &str) -> bool {
    let expected = template.split('/');
    let actual = path.split('/');
    expected.clone().count() == actual.clone().count()
        && expected.zip(actual).all(|(part, segment)| part == segment || part.starts_with('{'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_that_the_sdks_send_with_a_key_get_one() {
        for (path, is_keyed) in [
            ("/tokens", true),
            ("/organizations/org_1/api-keys", true),
            ("/resources/res_1/gateway-secret", true),
            ("/tokens/revoke", false),
            ("/agents/agent_1/revoke-tokens", false),
        ] {
            assert_eq!(key_for(path).is_some(), is_keyed, "{path}");
        }
    }
}
