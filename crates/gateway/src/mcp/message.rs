//! Parses a JSON-RPC message from a client, keeping only what is allowed.
//!
//! Unknown members are rejected, so `Name` cannot sit next to `name`, and nothing carries input
//! past the rules. Unknown `_meta` keys are dropped, since hosts add their own.

use authrai_json::verbatim::{compact, member};
use axum::http::StatusCode;
use serde_json::{Map, Value, json};

use super::form::limit_capabilities;
use crate::{
    arguments::Arguments,
    limits,
    mcp_names::{CAPABILITIES_KEY, CLIENT_KEY, VERSION_KEY},
    rejection::{Rejection, quote},
};

const LOG_LEVEL_KEY: &str = "io.modelcontextprotocol/logLevel";
/// The parameters of a request that answers a server's questions. Neither is ever forwarded.
const STATE: &str = "requestState";
const RESPONSES: &str = "inputResponses";

/// A server feature that is disabled unless the tools file gives it a scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    Resources,
    Prompts,
}

impl Feature {
    /// Returns the feature's read method, which doubles as its tool name in decisions.
    pub const fn tool(self) -> &'static str {
        match self {
            Self::Resources => "resources/read",
            Self::Prompts => "prompts/get",
        }
    }

    /// Returns the tools file key that enables the feature.
    pub const fn key(self) -> &'static str {
        match self {
            Self::Resources => "resources",
            Self::Prompts => "prompts",
        }
    }

    /// Returns the JSON Schema of the read method's arguments.
    pub fn input_schema(self) -> Value {
        match self {
            Self::Resources => {
                json!({"properties": {"uri": {"type": "string"}}, "required": ["uri"]})
            }
            Self::Prompts => json!({
                "properties": {"name": {"type": "string"}, "arguments": {"type": "object"}},
                "required": ["name"],
            }),
        }
    }
}

/// How the gateway treats a method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Forwarded, and its result is limited to what is pinned.
    Handshake,
    /// Forwarded for any caller.
    Plain,
    /// Forwarded only within a session. Outside a session, a notification could affect other
    /// callers' requests.
    Notification,
    /// Opens a stream of change notifications.
    Listen,
    /// Served from the tools file.
    ListTools,
    /// Validated against the tool's schema, and then authorized by a node.
    CallTool,
    /// Forwarded for callers with the feature's scope.
    Browse(Feature),
    /// Authorized by a node as if it were a tool call.
    Read(Feature),
}

/// Each allowed method, with its parameters besides `_meta`.
const METHODS: [(&str, Kind, &[&str]); 17] = [
    ("initialize", Kind::Handshake, &["protocolVersion", "capabilities", "clientInfo"]),
    ("server/discover", Kind::Handshake, &[]),
    ("ping", Kind::Plain, &[]),
    ("logging/setLevel", Kind::Plain, &["level"]),
    ("notifications/initialized", Kind::Notification, &[]),
    ("notifications/cancelled", Kind::Notification, &["requestId", "reason"]),
    ("subscriptions/listen", Kind::Listen, &["notifications"]),
    ("tools/list", Kind::ListTools, &["cursor"]),
    ("tools/call", Kind::CallTool, &["name", "arguments", STATE, RESPONSES]),
    ("resources/list", Kind::Browse(Feature::Resources), &["cursor"]),
    ("resources/templates/list", Kind::Browse(Feature::Resources), &["cursor"]),
    ("resources/subscribe", Kind::Browse(Feature::Resources), &["uri"]),
    ("resources/unsubscribe", Kind::Browse(Feature::Resources), &["uri"]),
    ("resources/read", Kind::Read(Feature::Resources), &["uri", STATE, RESPONSES]),
    ("prompts/list", Kind::Browse(Feature::Prompts), &["cursor"]),
    ("prompts/get", Kind::Read(Feature::Prompts), &["name", "arguments", STATE, RESPONSES]),
    // Completing a resource template requires the resources scope instead.
    ("completion/complete", Kind::Browse(Feature::Prompts), &["ref", "argument", "context"]),
];

/// A parsed request or notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// Null for a notification.
    pub id: Value,
    pub method: &'static str,
    pub kind: Kind,
    /// The parameters, which are always a JSON object.
    pub params: Value,
    /// The `arguments` to forward: the caller's original JSON, without whitespace.
    pub arguments: Option<String>,
}

/// A message received from a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Incoming {
    /// A request or notification that the gateway allows.
    Message(Message),
    /// A response to a server's question. `result` is unchecked, and `None` for an error.
    Response { id: Value, result: Option<Value> },
    /// A notification for a stripped capability.
    Ignored,
}

impl Incoming {
    /// Reads a request `body`, which was parsed from `text`.
    ///
    /// # Errors
    /// If it is not exactly one JSON-RPC message with an allowed method and parameters.
    pub fn parse(body: Value, text: &str) -> Result<Self, Rejection> {
        let id = id_of(&body);
        let Value::Object(mut members) = body else {
            return Err(Rejection::bad_request(
                "The body must be one JSON-RPC message, not a batch.",
            ));
        };
        if members.remove("jsonrpc").is_none_or(|version| version != "2.0") {
            return Err(Rejection::bad_request(r#"The message must have "jsonrpc": "2.0"."#));
        }
        if members.remove("id").is_some() && id.is_null() {
            return Err(Rejection::bad_request("The id must be a short string or an integer."));
        }

        let Some(Value::String(name)) = members.remove("method") else {
            return parse_response(id, members);
        };
        let params =
            members.remove("params").filter(|params| !params.is_null()).unwrap_or(json!({}));
        reject_unknown(members.keys().next())?;
        if name.starts_with("notifications/") != id.is_null() {
            return Err(Rejection::bad_request(
                "A request needs an id, and a notification has none.",
            ));
        }

        let Some(&(method, kind, names)) = METHODS.iter().find(|(method, ..)| *method == name)
        else {
            if id.is_null() {
                return Ok(Self::Ignored);
            }
            return Err(method_not_found(&name, "the gateway does not relay it"));
        };

        let params = parse_params(params, names)?;
        let is_resource_ref = params["ref"]["type"] == "ref/resource";
        let kind = if is_resource_ref { Kind::Browse(Feature::Resources) } else { kind };
        let arguments = params.get("arguments").map(|_| arguments_in(text)).transpose()?;
        Ok(Self::Message(Message { id, method, kind, params, arguments }))
    }
}

impl Message {
    /// Builds one of the gateway's own messages.
    pub fn own(id: Value, method: &'static str, params: Value) -> Self {
        Self { id, method, kind: Kind::Plain, params, arguments: None }
    }

    /// Returns the version in `_meta`, which only modern requests have.
    pub fn version(&self) -> Option<&str> {
        self.params["_meta"][VERSION_KEY].as_str()
    }

    /// Returns the tool name under which a call or a read is decided.
    pub fn tool(&self) -> &str {
        match self.kind {
            Kind::Read(feature) => feature.tool(),
            _ => self.params["name"].as_str().unwrap_or_default(),
        }
    }

    /// Returns whether this is an `initialize` or a modern request that declares form elicitation.
    pub fn declares_forms(&self) -> bool {
        let modern = &self.params["_meta"][CAPABILITIES_KEY];
        self.params.get("capabilities").unwrap_or(modern).get("elicitation").is_some()
    }

    /// Returns whether this request answers a server's questions, instead of starting a call.
    pub fn is_answer(&self) -> bool {
        self.params.get(STATE).is_some()
    }

    /// Serializes the message for the upstream.
    pub fn to_json(&self) -> String {
        let id = if self.id.is_null() {
            String::new()
        } else {
            [r#""id":"#, &to_json(&self.id), ","].concat()
        };
        let params = self.params_json(|_| true);
        [r#"{"jsonrpc":"2.0","#, &id, r#""method":""#, self.method, r#"","params":"#, &params, "}"]
            .concat()
    }

    /// Serializes some of the parameters as an object.
    pub fn params_json(&self, is_wanted: impl Fn(&str) -> bool) -> String {
        let params = self.params.as_object().into_iter().flatten();
        let mut json = String::with_capacity(512 + self.arguments.as_ref().map_or(0, String::len));
        json.push('{');
        for (name, value) in params.filter(|(name, _)| is_wanted(name)) {
            let comma = if json == "{" { "" } else { "," };
            json.extend([comma, "\"", name, "\":"]);
            match &self.arguments {
                Some(arguments) if name == "arguments" => json += arguments,
                Some(_) | None => json += &to_json(value),
            }
        }
        json + "}"
    }
}

/// Like `Value::to_string`, which takes twice as long because it writes through a formatter.
fn to_json(value: &Value) -> String {
    serde_json::to_string(value).expect("a JSON value can be serialized")
}

/// Returns the text of a message's `params.arguments`, without whitespace.
fn arguments_in(text: &str) -> Result<String, Rejection> {
    let arguments = member(text, "params").and_then(|params| member(params, "arguments"));
    arguments.map(compact).ok_or_else(|| invalid_params("The parameter arguments is invalid."))
}

/// Returns a message's ID, or null if it has no valid one.
pub fn id_of(body: &Value) -> Value {
    let id = &body["id"];
    if is_id(id) { id.clone() } else { Value::Null }
}

pub fn method_not_found(method: &str, why: &str) -> Rejection {
    let detail = format!("The method {} is not available: {why}.", quote(method));
    Rejection::new(StatusCode::NOT_FOUND, "method_not_found", detail)
}

pub fn invalid_params(detail: impl Into<String>) -> Rejection {
    Rejection::new(StatusCode::BAD_REQUEST, "invalid_params", detail)
}

fn is_id(value: &Value) -> bool {
    value.is_i64() || value.as_str().is_some_and(|text| text.len() <= limits::IDENTIFIER_MAX_BYTES)
}

fn parse_response(id: Value, mut members: Map<String, Value>) -> Result<Incoming, Rejection> {
    let has_outcome = members.contains_key("error") || members.contains_key("result");
    if !id.is_null() && members.len() == 1 && has_outcome {
        return Ok(Incoming::Response { id, result: members.remove("result") });
    }

    Err(Rejection::bad_request("The message needs a method, or an id and a result or an error."))
}

fn reject_unknown(name: Option<&String>) -> Result<(), Rejection> {
    match name {
        Some(name) => Err(Rejection::bad_request(format!("{} is not allowed here.", quote(name)))),
        None => Ok(()),
    }
}

fn parse_params(params: Value, names: &[&str]) -> Result<Value, Rejection> {
    let Value::Object(mut params) = params else {
        return Err(invalid_params("The params must be an object."));
    };

    reject_unknown(params.keys().find(|name| *name != "_meta" && !names.contains(&name.as_str())))?;

    params.retain(|name, value| !value.is_null() || name == "_meta");
    if params.contains_key(RESPONSES) && !params.contains_key(STATE) {
        return Err(invalid_params(
            "Send inputResponses with the requestState of their questions.",
        ));
    }
    for (name, value) in &mut params {
        sanitize(name, value)?;
    }
    for name in ["name", "uri", "ref"] {
        if names.contains(&name) && !params.contains_key(name) {
            return Err(invalid_params(format!("The parameter {name} is missing.")));
        }
    }

    Ok(params.into())
}

/// Checks a parameter's type, and strips what the gateway does not relay.
fn sanitize(name: &str, value: &mut Value) -> Result<(), Rejection> {
    let is_valid = match name {
        "_meta" => {
            *value = filter_metadata(value.take());
            true
        }
        "capabilities" => std::mem::replace(value, limit_capabilities(value)).is_object(),
        "clientInfo" => std::mem::replace(value, sanitize_client_info(value)).is_object(),
        "uri" => value.as_str().is_some_and(is_plain_uri),
        "requestId" => is_id(value),
        "arguments" | "notifications" | RESPONSES => value.is_object(),
        "argument" | "context" => Arguments::new(value.to_string()).is_ok(),
        "ref" => {
            Arguments::new(value.to_string()).is_ok()
                && (value["type"] == "ref/prompt" || value["type"] == "ref/resource")
        }
        _ => value.is_string(),
    };

    if !is_valid {
        return Err(invalid_params(format!("The parameter {name} is invalid.")));
    }
    Ok(())
}

/// Returns whether a URI's path survives URL parsing unchanged. Parsers drop tabs and resolve dots.
fn is_plain_uri(uri: &str) -> bool {
    let decoded = uri
        .to_ascii_lowercase()
        .replace("%25", "%")
        .replace("%2e", ".")
        .replace("%2f", "/")
        .replace("%5c", "/");
    uri.trim() == uri
        && !uri.contains(char::is_control)
        && !decoded.split(['/', '\\', '?', '#', ';']).any(|segment| [".", ".."].contains(&segment))
}

fn filter_metadata(meta: Value) -> Value {
    let Value::Object(mut meta) = meta else { return json!({}) };
    meta.retain(|key, value| {
        *value = match key.as_str() {
            "progressToken" | VERSION_KEY | LOG_LEVEL_KEY => return is_id(value),
            CAPABILITIES_KEY => limit_capabilities(value),
            CLIENT_KEY => sanitize_client_info(value),
            _ => return false,
        };
        true
    });
    meta.into()
}

fn sanitize_client_info(info: &Value) -> Value {
    json!({"name": identifier(&info["name"]), "version": identifier(&info["version"])})
}

fn identifier(value: &Value) -> &str {
    match value.as_str() {
        Some(text) if is_id(value) => text,
        _ => "unknown",
    }
}
