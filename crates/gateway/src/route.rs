//! An upstream together with its protocol, as loaded from the configuration.

use std::{collections::BTreeMap, sync::Arc};

use axum::{body::Body, extract::Request, http::StatusCode, response::Response};
use http_body_util::BodyExt;

use crate::{
    config::{Config, ConfigError, ProtocolName, parse_yaml, read},
    credential::{Callers, Credential},
    declared::{DeclaredTool, ToolsFileError},
    endpoint::Endpoint,
    exchange::{Exchange, Shared},
    http, mcp,
    rejection::Rejection,
    upstream::{Nodes, Upstream},
};

/// What callers can do at an upstream, according to its tools file.
enum Protocol {
    /// An MCP server's pinned tools.
    Mcp(mcp::Server),
    /// An HTTP API's operations.
    Http(http::Api),
}

impl Protocol {
    /// Compiles `text`, the tools file of the upstream `name`.
    fn parse(config: &Config, name: &str, text: &str) -> Result<Self, ToolsFileError> {
        let path = config.tools_file(name);
        match config.upstreams[name].protocol {
            ProtocolName::Mcp => mcp::Server::new(&parse_yaml(text, &path)?).map(Self::Mcp),
            ProtocolName::Http => http::Api::new(parse_yaml(text, &path)?).map(Self::Http),
        }
    }

    /// Returns the scope of each tool that can be called.
    fn scopes(&self) -> BTreeMap<String, String> {
        match self {
            Self::Mcp(server) => server.scopes(),
            Self::Http(api) => api.scopes(),
        }
    }
}

/// Validates `text`, the tools file of the upstream `name`, and returns the tools of its resource.
/// Needs no secret and no network.
///
/// # Errors
/// If the gateway could not serve the file, or a callable tool has no definition.
pub fn declared_tools(
    config: &Config,
    name: &str,
    text: &str,
) -> Result<Vec<DeclaredTool>, ToolsFileError> {
    let path = config.tools_file(name);
    match config.upstreams[name].protocol {
        ProtocolName::Mcp => {
            let pins = mcp::Pins::parse(text, &path)?;
            mcp::Server::new(&pins)?;
            pins.declared(name)
        }
        ProtocolName::Http => Ok(http::Api::new(parse_yaml(text, &path)?)?.declared()),
    }
}

/// Serves the requests under one upstream's path.
pub struct Route {
    pub upstream: Arc<Upstream>,
    protocol: Protocol,
    callers: Arc<Callers>,
}

impl Route {
    pub fn load(config: &Config, nodes: &Nodes, name: &str) -> Result<Self, ConfigError> {
        let path = config.tools_file(name);
        let text = read(&path, "Create it with `authrai gateway pin`")?;
        let protocol = Protocol::parse(config, name, &text).map_err(|error| match error {
            ToolsFileError::Malformed(error) => error,
            ToolsFileError::Entry { message, .. } => ConfigError::at(path.display(), message),
        })?;

        let endpoint = Endpoint::new(config, name)?;
        let upstream =
            Upstream::new(config, nodes, endpoint, protocol.scopes().into_values().collect());
        Ok(Self { upstream: Arc::new(upstream?), protocol, callers: Arc::default() })
    }

    pub async fn serve(
        &self,
        shared: &Arc<Shared>,
        sessions: &mcp::Sessions,
        request: Request,
    ) -> Result<Response, Rejection> {
        let upstream = &self.upstream;
        let path = request.uri().path().trim_end_matches('/');
        if matches!(self.protocol, Protocol::Mcp(_)) && path != upstream.path {
            let detail = format!("This MCP server's URL is {}.", upstream.url);
            return Err(Rejection::new(StatusCode::NOT_FOUND, "not_found", detail));
        }
        let credential = Credential::identify(upstream, &self.callers, request.headers()).await?;
        let response = self.admit(shared, sessions, &credential, request).await;
        // What the gateway says itself, such as the tool list, also needs a valid token.
        if !credential.is_checked() {
            credential.verify().await?;
        }
        response
    }

    async fn admit(
        &self,
        shared: &Arc<Shared>,
        sessions: &mcp::Sessions,
        credential: &Arc<Credential>,
        request: Request,
    ) -> Result<Response, Rejection> {
        let permit = shared.admit(credential)?;
        let exchange = Exchange::new(shared, credential, &permit);
        let response = match &self.protocol {
            Protocol::Mcp(server) => server.serve(exchange, sessions, request).await,
            Protocol::Http(api) => api.serve(exchange, request).await?,
        };
        // The body owns the permit, so that unread responses count too.
        let hold = move |error| {
            let _permit = &permit;
            error
        };
        Ok(response.map(|body| Body::new(body.map_err(hold))))
    }
}
