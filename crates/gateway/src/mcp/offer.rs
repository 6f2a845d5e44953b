//! Fetches what an MCP server offers, for `authrai gateway add`, `pin` and `resource tools`.

use std::path::Path;

use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use serde_json::{Value, json};

use super::{
    channel::ACCEPT,
    headers::{self, VERSION},
    message::{CAPABILITIES_KEY, CLIENT_KEY, Kind, MODERN, Message, VERSION_KEY, VERSIONS},
    scanner::Scanner,
    session::SESSION,
};
use crate::{
    config::{Config, ConfigError, UpstreamConfig},
    endpoint::{Endpoint, Outgoing},
    limits,
    rejection::{Rejection, quote},
};

/// What a server shows to a model.
#[derive(Debug, Clone, Default)]
pub struct Offer {
    /// The server's usage instructions.
    pub instructions: Option<String>,
    /// The tools' definitions.
    pub tools: Vec<Value>,
}

impl Offer {
    /// Connects to the upstream `name` as the gateway would, and lists its tools.
    ///
    /// # Errors
    /// If the upstream's secret cannot be read, or it does not respond as an MCP server.
    pub async fn fetch(config: &Config, name: &str) -> Result<Self, ConfigError> {
        Self::fetch_from(Endpoint::new(config, name)?).await
    }

    /// Like [`Offer::fetch`], for a server that is in no `gateway.yaml`. Errors call it `name`.
    ///
    /// # Errors
    /// As [`Offer::fetch`].
    pub async fn fetch_unlisted(name: &str, server: &UpstreamConfig) -> Result<Self, ConfigError> {
        Self::fetch_from(Endpoint::of(name, server, Path::new(""))?).await
    }

    async fn fetch_from(endpoint: Endpoint) -> Result<Self, ConfigError> {
        let headers = HeaderMap::from_iter([(header::ACCEPT, ACCEPT)]);
        let mut client = Client { endpoint, headers, meta: None, bytes: 0 };
        let offer = client.offer().await;
        if client.headers.contains_key(SESSION) {
            // The server expires the session anyway.
            let _ = client.send(Method::DELETE, None).await;
        }
        offer.map_err(|rejection| client.endpoint.setup_error(rejection))
    }
}

struct Client {
    endpoint: Endpoint,
    headers: HeaderMap,
    /// The `_meta` of each request, in a modern version.
    meta: Option<Value>,
    /// The size of the responses so far.
    bytes: usize,
}

impl Client {
    async fn offer(&mut self) -> Result<Offer, Rejection> {
        let handshake = self.connect().await?;
        let instructions = handshake["instructions"].as_str().map(str::to_owned);
        let (mut offer, mut params) = (Offer { instructions, tools: Vec::new() }, json!({}));
        if handshake["capabilities"].get("tools").is_none() {
            return Ok(offer);
        }
        for _ in 0..limits::TOOL_LIST_PAGES_MAX {
            let page = self.request("tools/list", params).await?;
            offer.tools.extend(page["tools"].as_array().into_iter().flatten().cloned());
            match page["nextCursor"].as_str().filter(|it| !it.is_empty()) {
                Some(cursor) => params = json!({"cursor": cursor}),
                None => return Ok(offer),
            }
        }
        Err(self.failed("has a tool list that does not end"))
    }

    /// Performs the legacy handshake, which most servers support, or else the modern one.
    async fn connect(&mut self) -> Result<Value, Rejection> {
        let info = json!({"name": "authrai-gateway", "version": env!("CARGO_PKG_VERSION")});
        let params =
            json!({"protocolVersion": VERSIONS[1], "capabilities": {}, "clientInfo": info});
        let error = match self.request("initialize", params).await {
            Ok(result) => {
                let version = result["protocolVersion"].as_str().and_then(|it| it.parse().ok());
                self.headers.extend(version.map(|version| (VERSION, version)));
                let initialized = self.message(Value::Null, "notifications/initialized", json!({}));
                self.send(Method::POST, Some(&initialized)).await?;
                return Ok(result);
            }
            Err(error) if error.code == "upstream_invalid" => error,
            Err(error) => return Err(error),
        };
        self.headers.insert(VERSION, HeaderValue::from_static(MODERN));
        self.meta = Some(json!({VERSION_KEY: MODERN, CAPABILITIES_KEY: {}, CLIENT_KEY: info}));
        self.request("server/discover", json!({})).await.map_err(|_| error)
    }

    fn message(&self, id: Value, method: &'static str, mut params: Value) -> Message {
        if let Some(meta) = &self.meta {
            params["_meta"] = meta.clone();
        }
        Message { id, method, kind: Kind::Plain, params }
    }

    async fn request(&mut self, method: &'static str, params: Value) -> Result<Value, Rejection> {
        let message = self.message(self.bytes.into(), method, params);
        let response = self.send(Method::POST, Some(&message)).await?;
        self.headers.extend(response.headers().get(SESSION).map(|id| (SESSION, id.clone())));
        let (status, location) =
            (response.status(), response.headers().get(header::LOCATION).cloned());
        let read = tokio::time::timeout(self.endpoint.timeout, self.read(response)).await;
        let mut reply = read.map_err(|_| self.endpoint.silent())??;
        match reply.get_mut("result").filter(|it| it.is_object() && status.is_success()) {
            Some(result) => Ok(result.take()),
            None => Err(self.failed(&self.explain(method, status, location, &reply))),
        }
    }

    async fn send(
        &self,
        method: Method,
        message: Option<&Message>,
    ) -> Result<reqwest::Response, Rejection> {
        let mut headers = self.headers.clone();
        headers.extend(message.map(|it| headers::mirror(it, &[])).unwrap_or_default());
        let (url, json) = (self.endpoint.url.clone(), message.map(Message::to_json));
        self.endpoint.send(Outgoing { method, url, headers, json }).await
    }

    async fn read(&mut self, mut response: reqwest::Response) -> Result<Value, Rejection> {
        let mut scanner = Scanner::new(response.headers());
        while !scanner.is_done()
            && let Some(chunk) = response.chunk().await.map_err(|it| self.endpoint.broken(&it))?
        {
            self.bytes += chunk.len();
            if self.bytes > limits::TOOL_LIST_MAX_BYTES {
                return Err(self.failed("sent more than 8 MiB"));
            }
            scanner.push(&chunk);
        }
        Ok(scanner.response().and_then(|it| self.endpoint.mask_json(&it)).unwrap_or_default())
    }

    fn explain(
        &self,
        method: &str,
        status: StatusCode,
        location: Option<HeaderValue>,
        reply: &Value,
    ) -> String {
        if let Some(location) = location.filter(|_| status.is_redirection()) {
            let location = self.endpoint.mask(location.as_bytes().to_vec().into());
            return format!(
                "redirects to {}. Use that URL",
                quote(&String::from_utf8_lossy(&location))
            );
        }
        match (reply["error"]["message"].as_str(), status) {
            (Some(message), _) => format!("rejected {method} ({status}): {}", quote(message)),
            (None, StatusCode::FORBIDDEN | StatusCode::MISDIRECTED_REQUEST) => format!(
                "rejected {method} ({status}). Check its secret, and which host names it accepts"
            ),
            (None, _) => format!(
                "did not respond to {method} as an MCP server ({status}). Check the URL's path, \
                 which is often /mcp. Put a stdio or SSE server behind a bridge such as mcp-proxy, \
                 and add an HTTP API with --http"
            ),
        }
    }

    fn failed(&self, why: &str) -> Rejection {
        self.endpoint.bad_gateway("upstream_invalid", why)
    }
}
