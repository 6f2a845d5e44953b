//! Limits the result of `initialize` or `server/discover` to what the gateway serves.

use serde_json::{Map, Value, json};

use crate::mcp_names::VERSIONS;

/// The members of a result that are relayed unchanged.
const RELAYED: [&str; 3] = ["protocolVersion", "resultType", "ttlMs"];
const SERVER_KEY: &str = "io.modelcontextprotocol/serverInfo";

/// What the tools file lets a server say about itself.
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

    fn result(&self, theirs: &Value) -> Value {
        let mut result = pick(theirs, &RELAYED);
        result["capabilities"] = pick(&theirs["capabilities"], &self.capabilities);
        // The gateway always has a tool of its own.
        result["capabilities"]["tools"] = json!({});
        if let Some(instructions) = &self.instructions {
            result["instructions"] = json!(instructions);
        }
        if let Some(server) = theirs.get("serverInfo") {
            result["serverInfo"] = pick(server, &["name", "version"]);
        }
        if let Some(server) = theirs["_meta"].get(SERVER_KEY) {
            result["_meta"][SERVER_KEY] = pick(server, &["name", "version"]);
        }
        if let Some(versions) = theirs["supportedVersions"].as_array() {
            let known = versions.iter().filter(|version| VERSIONS.iter().any(|it| *version == it));
            result["supportedVersions"] = known.cloned().collect();
            result["cacheScope"] = json!("private");
        }
        result
    }
}

/// Copies the listed members of an object.
pub fn pick(object: &Value, names: &[&str]) -> Value {
    let member = |name: &&str| Some(((*name).to_owned(), object.get(name)?.clone()));
    names.iter().filter_map(member).collect::<Map<_, _>>().into()
}
