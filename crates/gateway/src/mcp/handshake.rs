//! Limits the result of `initialize` or `server/discover` to what the gateway serves.

use serde_json::{Map, Value, json};

use crate::mcp_names::VERSIONS;

/// The members of a result that are relayed unchanged.
const RELAYED: [&str; 3] = ["protocolVersion", "resultType", "ttlMs"];
const SERVER_KEY: &str = "io.modelcontextprotocol/serverInfo";

/// The instructions and capabilities that the tools file allows a server to advertise.
pub struct Handshake {
    pub instructions: Option<String>,
    /// The capabilities that are relayed, besides tools.
    pub capabilities: Vec<&'static str>,
}

impl Handshake {
    /// Returns the message for the client, given the upstream's `result` or `error`.
    pub fn limit(&self, id: &Value, response: &Value) -> Value {
        match response.get("result") {
            Some(result) => json!({"jsonrpc": "2.0", "id": id, "result": self.result(result)}),
            None => json!({"jsonrpc": "2.0", "id": id, "error": response["error"]}),
        }
    }

    fn result(&self, upstream: &Value) -> Value {
        let mut result = pick(upstream, &RELAYED);
        result["capabilities"] = pick(&upstream["capabilities"], &self.capabilities);
        // The gateway always has a tool of its own.
        result["capabilities"]["tools"] = json!({});

        if let Some(instructions) = &self.instructions {
            result["instructions"] = json!(instructions);
        }
        if let Some(server) = upstream.get("serverInfo") {
            result["serverInfo"] = pick(server, &["name", "version"]);
        }
        if let Some(server) = upstream["_meta"].get(SERVER_KEY) {
            result["_meta"][SERVER_KEY] = pick(server, &["name", "version"]);
        }
        if let Some(versions) = upstream["supportedVersions"].as_array() {
            result["supportedVersions"] = versions
                .iter()
                .filter(|version| VERSIONS.iter().any(|supported| *version == supported))
                .cloned()
                .collect();
            result["cacheScope"] = json!("private");
        }

        result
    }
}

/// Copies the listed members of an object.
pub fn pick(object: &Value, names: &[&str]) -> Value {
    let mut members = Map::new();
    for &name in names {
        if let Some(value) = object.get(name) {
            members.insert(name.to_owned(), value.clone());
        }
    }
    members.into()
}
