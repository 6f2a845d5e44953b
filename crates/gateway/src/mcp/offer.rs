//! Fetches what an MCP server offers, for `authrai gateway add`, `pin` and `resource tools`.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use authrai_json::verbatim::Verbatim;
use axum::{
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::Response,
};
use secrecy::SecretString;
use serde_json::{Value, json};

use super::{
    definition::Definition, diagnosis, headers::ACCEPT, message::Message, peer::Peer,
    scanner::Scanner,
};
use crate::{
    config::{Config, ConfigError, UpstreamConfig},
    detector,
    endpoint::{Endpoint, Outgoing, next_chunk},
    limits,
    mcp_names::{
        MODERN, SESSION, VERSION, capabilities, is_modern_only, legacy_handshake, modern_handshake,
    },
    rejection::Rejection,
};

/// How long to wait for the first event of a server that may use the HTTP+SSE transport.
const SSE_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The instructions, tools and capabilities that a server advertises.
#[derive(Debug, Clone, Default)]
pub struct Offer {
    /// The server's usage instructions.
    pub instructions: Option<String>,
    /// The tools' definitions, in the server's order.
    pub tools: Vec<Definition>,
    /// The `capabilities` of its handshake.
    pub capabilities: Value,
    /// The temporary directories in which a stdio server left files.
    pub leftovers: Vec<PathBuf>,
}

impl Offer {
    /// Connects to the upstream `name` as the gateway would, and lists its tools. An upstream with
    /// personal accounts needs the operator's own `token`.
    ///
    /// # Errors
    /// If the upstream's secret cannot be read, or it does not respond as an MCP server.
    pub async fn fetch(
        config: &Config,
        name: &str,
        token: Option<SecretString>,
    ) -> Result<Self, ConfigError> {
        let mut endpoint = Endpoint::new(config, name)?;
        if let Some(token) = token {
            endpoint = endpoint.with_account(token)?;
        }
        Self::fetch_from(endpoint).await
    }

    /// Like [`Offer::fetch`], for a server outside `gateway.yaml`. `name` is used in error
    /// messages.
    ///
    /// # Errors
    /// As [`Offer::fetch`].
    pub async fn fetch_unlisted(name: &str, server: &UpstreamConfig) -> Result<Self, ConfigError> {
        Self::fetch_from(Endpoint::of(name, server, Path::new(""))?).await
    }

    async fn fetch_from(endpoint: Endpoint) -> Result<Self, ConfigError> {
        let headers = HeaderMap::from_iter([(header::ACCEPT, ACCEPT)]);
        let mut client = Client { peer: Peer { endpoint: Arc::new(endpoint), headers }, bytes: 0 };
        let mut offer = client.offer().await;

        let peer = client.peer;
        if peer.session().is_some() {
            // Ignore a failure, since the server will eventually expire the session anyway.
            let _ = peer.endpoint.send(peer.outgoing(Method::DELETE, None)).await;
        }
        if let Some(stdio) = peer.endpoint.stdio() {
            stdio.pool.stop().await;
            if let Ok(offer) = &mut offer {
                offer.leftovers = stdio.pool.leftovers();
            }
        }

        offer.map_err(|rejection| {
            let ConfigError(message) = peer.endpoint.setup_error(rejection);
            ConfigError(detector::mask(&peer.endpoint.url, &message))
        })
    }
}

/// A server's response, read up to the end of its JSON-RPC result or error.
struct Received {
    status: StatusCode,
    headers: HeaderMap,
    body: Vec<u8>,
    /// A JSON object that contains only the `result` or `error` member, with secrets masked.
    json: String,
    /// The parsed form of `json`.
    message: Value,
}

impl Received {
    fn result(&self) -> Option<&Value> {
        if self.status.is_success() { self.message.get("result") } else { None }
    }

    fn tools(&self) -> Option<Vec<Definition>> {
        let message = Verbatim::parse(&self.json)?;
        let Verbatim::Array(tools) = message.get("result")?.get("tools")? else { return None };
        tools.iter().map(Definition::new).collect()
    }
}

struct Client {
    peer: Peer,
    /// The size of the responses so far.
    bytes: usize,
}

impl Client {
    async fn offer(&mut self) -> Result<Offer, Rejection> {
        let (handshake, mut params) = self.connect().await?;
        let mut offer = Offer {
            instructions: handshake["instructions"].as_str().map(str::to_owned),
            tools: Vec::new(),
            capabilities: handshake["capabilities"].clone(),
            leftovers: Vec::new(),
        };
        if offer.capabilities.get("tools").is_none() {
            return Ok(offer);
        }

        for _ in 0..limits::TOOL_LIST_PAGES_MAX {
            let page = self.request("tools/list", &params).await?;
            let result = page.result().ok_or_else(|| self.explain("tools/list", &page))?;
            offer.tools.extend(page.tools().unwrap_or_default());

            match result["nextCursor"].as_str().filter(|cursor| !cursor.is_empty()) {
                Some(cursor) => params["cursor"] = json!(cursor),
                None => return Ok(offer),
            }
        }

        Err(self.upstream_error("has a tool list that does not end"))
    }

    /// Performs the legacy handshake, which most servers support, or else the modern one. Returns
    /// its result, and the parameters that every further request needs.
    async fn connect(&mut self) -> Result<(Value, Value), Rejection> {
        // A server may list some tools only for hosts with forms.
        let has_forms = true;
        let forms = capabilities(has_forms);
        let legacy = self.request("initialize", &legacy_handshake(&forms)).await?;

        if let Some(result) = legacy.result() {
            let version = result["protocolVersion"].as_str().and_then(|text| text.parse().ok());
            if let Some(version) = version {
                self.peer.headers.append(VERSION, version);
            }

            let initialized = Message::own(Value::Null, "notifications/initialized", json!({}));
            self.peer.endpoint.send(self.peer.post(&initialized, &[])).await?;
            return Ok((result.clone(), json!({})));
        }

        self.peer.headers.insert(VERSION, HeaderValue::from_static(MODERN));
        let params = modern_handshake(&forms);
        let modern = self.request("server/discover", &params).await;
        if let Some(result) = modern.as_ref().ok().and_then(Received::result) {
            return Ok((result.clone(), params));
        }

        if is_modern_only(&legacy.message) {
            return Err(self.explain("server/discover", &modern?));
        }
        if self.uses_legacy_sse(&legacy).await {
            return Err(self.upstream_error(
                "uses the deprecated HTTP+SSE transport at this URL. Use its Streamable HTTP \
                 endpoint, which is often /mcp, or add it as a stdio command",
            ));
        }
        Err(self.explain("initialize", &legacy))
    }

    /// Detects the old transport as MCP clients do: with a `GET` after a rejected `initialize`.
    async fn uses_legacy_sse(&mut self, rejected: &Received) -> bool {
        if !matches!(rejected.status.as_u16(), 400 | 404 | 405) {
            return diagnosis::is_legacy_sse(&rejected.body);
        }

        let get = self.peer.outgoing(Method::GET, None);
        let probe = tokio::time::timeout(SSE_PROBE_TIMEOUT, self.exchange(get)).await;
        matches!(probe, Ok(Ok(stream)) if diagnosis::is_legacy_sse(&stream.body))
    }

    async fn request(
        &mut self,
        method: &'static str,
        params: &Value,
    ) -> Result<Received, Rejection> {
        // The byte count grows with each response, so it doubles as a request ID.
        let message = Message::own(self.bytes.into(), method, params.clone());
        self.exchange(self.peer.post(&message, &[])).await
    }

    async fn exchange(&mut self, outgoing: Box<Outgoing>) -> Result<Received, Rejection> {
        let response = self.peer.endpoint.send(outgoing).await?;
        if let Some(id) = response.headers().get(SESSION) {
            self.peer.headers.insert(SESSION, id.clone());
        }

        let read = tokio::time::timeout(self.peer.endpoint.timeout, self.read(response)).await;
        read.map_err(|_| self.peer.endpoint.timeout_error())?
    }

    async fn read(&mut self, mut response: Response) -> Result<Received, Rejection> {
        let mut scanner = Scanner::new(response.headers());
        let mut body = Vec::<u8>::new();
        while !scanner.is_done()
            && !diagnosis::is_legacy_sse(&body)
            && let Some(chunk) = next_chunk(&mut response)
                .await
                .map_err(|error| self.peer.endpoint.connection_error(&error))?
        {
            self.bytes += chunk.len();
            if self.bytes > limits::TOOL_LIST_MAX_BYTES {
                return Err(self.upstream_error("sent more than 8 MiB"));
            }
            scanner.push(&chunk);
            body.extend_from_slice(&chunk);
        }

        // Rewriting the JSON removes any escapes that would hide the secret.
        let json = format!("{{{}}}", String::from_utf8_lossy(scanner.member()));
        let rewritten = Verbatim::parse(&json).unwrap_or(Verbatim::Null).to_string();
        let json = self.mask_text(rewritten.as_bytes());
        Ok(Received {
            status: response.status(),
            headers: response.headers().clone(),
            body,
            message: serde_json::from_str(&json).unwrap_or_default(),
            json,
        })
    }

    /// Reports a response to `method` that has no result.
    fn explain(&self, method: &str, received: &Received) -> Rejection {
        let status = received.status;
        if status.is_redirection()
            && let Some(location) = received.headers.get(header::LOCATION)
        {
            let location = self.peer.endpoint.quote_text(&self.mask_text(location.as_bytes()));
            return self.upstream_error(&format!(
                "redirects to {location}. Use that URL. If it is a sign-in page, check the secret \
                 (--secret-env)"
            ));
        }

        // A stdio server has no HTTP status of its own.
        let is_stdio = self.peer.endpoint.stdio().is_some();
        let status_note = if is_stdio && status == StatusCode::OK {
            String::new()
        } else {
            format!(" ({status})")
        };

        let is_rpc_error = received.message["error"]["message"].is_string();
        let mut why = if status.is_success() && !is_rpc_error {
            format!("did not respond to {method} as an MCP server{status_note}")
        } else {
            format!("rejected {method}{status_note}")
        };

        let body = if is_rpc_error { received.json.as_bytes() } else { received.body.as_slice() };
        let gist = diagnosis::gist(&self.mask_text(body));
        if !gist.is_empty() {
            why = format!("{why}: {}", self.peer.endpoint.quote_text(&gist));
        }

        if is_stdio {
            return self.upstream_error(&format!("{why}. Check its args and env"));
        }
        self.upstream_error(&format!("{why}. {}", diagnosis::fix(status, is_rpc_error)))
    }

    fn mask_text(&self, bytes: &[u8]) -> String {
        String::from_utf8_lossy(&self.peer.endpoint.mask(bytes.to_vec().into())).into_owned()
    }

    fn upstream_error(&self, why: &str) -> Rejection {
        self.peer.endpoint.bad_gateway("upstream_invalid", why)
    }
}
