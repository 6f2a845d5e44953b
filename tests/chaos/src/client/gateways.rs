//! Tool calls through a gateway, over plain HTTP or MCP. An error describes a contract violation.

use std::net::SocketAddr;

use reqwest::{RequestBuilder, header::ACCEPT};
use serde_json::{Value, json};

use super::{Api, WRITE_MAX};
use crate::{
    gateways::{TOOL, stdio_server::RESULT},
    history::gateways::{Reply, Upstream},
};

const MCP_VERSION: &str = "2025-11-25";
const SESSION: &str = "Mcp-Session-Id";

impl Api {
    pub async fn call_http(
        &self,
        gateway: SocketAddr,
        upstream: Upstream,
        token: &str,
        body: &Value,
    ) -> Result<Reply, String> {
        let request = self.client.post(format!("http://{gateway}{}/{TOOL}", upstream.path()));
        let request = request.bearer_auth(token).json(body).timeout(WRITE_MAX);
        let Some((status, text)) = send(request).await else { return Ok(Reply::Unknown) };

        // The upstream fails some calls, which must not tempt the gateway to retry them.
        if matches!(status, 204 | 500) && text.is_empty() {
            return Ok(Reply::Forwarded);
        }
        rejection(status, &text)
    }

    /// Opens a session with the stdio server, and returns its ID.
    pub async fn open_session(&self, gateway: SocketAddr, token: &str) -> Option<String> {
        let initialize = json!({"jsonrpc": "2.0", "id": 0, "method": "initialize", "params": {
            "protocolVersion": MCP_VERSION,
            "capabilities": {},
            "clientInfo": {"name": "chaos", "version": "1"},
        }});
        let response = self.mcp_request(gateway, token, &initialize).send().await.ok()?;
        let session = response.headers().get(SESSION)?.to_str().ok()?.to_owned();

        let initialized = json!({"jsonrpc": "2.0", "method": "notifications/initialized"});
        let request = self.mcp_request(gateway, token, &initialized).header(SESSION, &session);
        request.send().await.ok()?.status().is_success().then_some(session)
    }

    pub async fn call_mcp(
        &self,
        gateway: SocketAddr,
        session: &str,
        token: &str,
        arguments: &Value,
    ) -> Result<Reply, String> {
        let call = json!({
            "jsonrpc": "2.0", "id": arguments["id"], "method": "tools/call",
            "params": {"name": TOOL, "arguments": arguments},
        });
        let request = self.mcp_request(gateway, token, &call).header(SESSION, session);
        let Some((status, text)) = send(request).await else { return Ok(Reply::Unknown) };

        // The response is either JSON or an event stream.
        let json = text.lines().rev().find_map(|line| line.strip_prefix("data:")).unwrap_or(&text);
        let message: Value = serde_json::from_str(json).unwrap_or(Value::Null);

        // A tool result has no error code, so read it as a model would.
        match message["result"]["content"][0]["text"].as_str() {
            Some(RESULT) => Ok(Reply::Forwarded),
            Some(error) if error.starts_with("The call was denied") => Ok(Reply::Denied),
            Some(error) if error.starts_with("The outcome is unknown") => Ok(Reply::Unknown),
            Some(_) => Ok(Reply::Refused),
            None => rejection(status, json),
        }
    }

    fn mcp_request(&self, gateway: SocketAddr, token: &str, message: &Value) -> RequestBuilder {
        self.client
            .post(format!("http://{gateway}{}", Upstream::Stdio.path()))
            .header(ACCEPT, "application/json, text/event-stream")
            .header("MCP-Protocol-Version", MCP_VERSION)
            .bearer_auth(token)
            .json(message)
            .timeout(WRITE_MAX)
    }
}

/// Returns the status and body, or `None` if the response is missing or incomplete.
async fn send(request: RequestBuilder) -> Option<(u16, String)> {
    let response = request.send().await.ok()?;
    Some((response.status().as_u16(), response.text().await.ok()?))
}

/// Classifies a problem document or a JSON-RPC error.
fn rejection(status: u16, text: &str) -> Result<Reply, String> {
    let body: Value = serde_json::from_str(text).unwrap_or(Value::Null);
    let code = body["code"].as_str().or(body["error"]["data"]["code"].as_str());
    match (status, code.unwrap_or_default()) {
        (403, "call_denied") => Ok(Reply::Denied),
        (401, "invalid_token") => Ok(Reply::InvalidToken),
        (429, "rate_limited")
        | (502, "upstream_unreachable")
        | (503, "authrai_unavailable" | "account_unavailable" | "overloaded") => Ok(Reply::Refused),
        (_, "outcome_unknown") => Ok(Reply::Unknown),
        _ => Err(format!("the gateway: {status} {text}")),
    }
}
