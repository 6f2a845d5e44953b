//! Serves an MCP upstream: what each method needs before it is forwarded.

use std::collections::BTreeMap;

use authrai_client::{Call, HeldCall};
use axum::{
    extract::Request,
    http::{HeaderMap, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde_json::{Value, json};

use super::{
    channel::Channel,
    handshake::{Handshake, pick},
    headers::{self, Param, VERSION},
    message::{Feature, Incoming, Kind, MODERN, Message, id_of, method_not_found},
    pins::Pins,
    results::{self, Envelope, RESUME},
    resume,
    session::Sessions,
    tool::Tool,
};
use crate::{
    config::check_scope,
    declared::{ToolSettings, ToolsFileError},
    exchange::Exchange,
    rejection::{Rejection, json_response, quote},
    schema,
    upstream::may_request,
};

/// An MCP server's pinned tools and open features.
pub struct Server {
    tools: BTreeMap<String, Tool>,
    /// The scopes of resources and prompts, unless they are closed.
    resources: Option<String>,
    prompts: Option<String>,
    handshake: Handshake,
}

impl Server {
    pub(crate) fn new(pins: &Pins) -> Result<Self, ToolsFileError> {
        let mut tools = BTreeMap::new();
        for definition in &pins.definitions {
            let name = definition["name"].as_str().unwrap_or_default();
            let Some(settings) = pins.tools.get(name).filter(|tool| !tool.hidden) else { continue };

            let tool = Tool::new(definition, &settings.scope).map_err(|why| {
                let message = format!("tool {name}: {why}");
                ToolsFileError::Entry { path: format!("tools.{name}"), message }
            })?;
            tools.insert(name.to_owned(), tool);
        }

        let resources = open_scope(Feature::Resources, pins.resources.as_ref())?;
        let prompts = open_scope(Feature::Prompts, pins.prompts.as_ref())?;
        let mut capabilities = vec!["logging"];
        capabilities.extend(resources.iter().flat_map(|_| ["resources", "completions"]));
        capabilities.extend(prompts.iter().flat_map(|_| ["prompts", "completions"]));
        let handshake = Handshake { instructions: pins.instructions.clone(), capabilities };
        Ok(Self { tools, resources, prompts, handshake })
    }

    pub(crate) fn scopes(&self) -> BTreeMap<String, String> {
        let features = [Feature::Resources, Feature::Prompts].into_iter();
        let features = features.filter_map(|it| Some((it.tool(), self.scope_of(it)?)));
        let tools = self.tools.values().map(|it| (it.name.as_str(), it.scope.as_str()));
        tools.chain(features).map(|(tool, scope)| (tool.to_owned(), scope.to_owned())).collect()
    }

    fn scope_of(&self, feature: Feature) -> Option<&str> {
        match feature {
            Feature::Resources => self.resources.as_deref(),
            Feature::Prompts => self.prompts.as_deref(),
        }
    }

    pub(crate) async fn serve(
        &self,
        exchange: Exchange,
        sessions: &Sessions,
        request: Request,
    ) -> Response {
        let is_modern = request.headers().get(VERSION).is_some_and(|it| it == MODERN);
        let mut envelope = Envelope { is_modern, ..Envelope::default() };
        let response = self.receive(exchange, sessions, request, &mut envelope).await;
        response.unwrap_or_else(|rejection| envelope.reject(rejection))
    }

    /// Handles a request, and fills in `envelope` as it is parsed.
    async fn receive(
        &self,
        exchange: Exchange,
        sessions: &Sessions,
        request: Request,
        envelope: &mut Envelope,
    ) -> Result<Response, Rejection> {
        let (parts, body) = request.into_parts();
        let mut channel = Channel::new(exchange, sessions, &parts.headers)?;
        match parts.method {
            Method::POST => {}
            // Without a session, the stream could carry other callers' messages.
            Method::GET if channel.has_session() => return channel.listen(None).await,
            Method::DELETE if channel.has_session() => {
                return channel.notify(Method::DELETE, None).await;
            }
            _ => {
                let detail = "Send MCP messages with POST. GET and DELETE need a session.";
                let rejection =
                    Rejection::new(StatusCode::METHOD_NOT_ALLOWED, "bad_request", detail);
                return Err(rejection.with_header(header::ALLOW, "POST"));
            }
        }
        let body = channel.exchange.read_json(&parts.headers, body).await?.unwrap_or_default();
        envelope.id = id_of(&body);
        match Incoming::parse(body)? {
            Incoming::Message(message) => {
                envelope.is_tool_call = message.kind == Kind::CallTool;
                self.handle(channel, &parts.headers, message, envelope).await
            }
            Incoming::Response(response) if channel.has_session() => {
                channel.notify(Method::POST, Some(response.to_string())).await
            }
            Incoming::Response(_) | Incoming::Ignored => Ok(StatusCode::ACCEPTED.into_response()),
        }
    }

    async fn handle(
        &self,
        mut channel: Channel,
        incoming: &HeaderMap,
        mut message: Message,
        envelope: &Envelope,
    ) -> Result<Response, Rejection> {
        headers::check(incoming, &message, self.params_of(&message))?;
        let (has_session, exchange) = (channel.has_session(), &mut channel.exchange);
        match message.kind {
            Kind::Notification if !has_session => {
                return Ok(StatusCode::ACCEPTED.into_response());
            }
            Kind::Handshake | Kind::Plain | Kind::Notification => {}
            Kind::Listen => self.limit_subscriptions(exchange, &mut message),
            Kind::ListTools => return Ok(self.list_tools(exchange, envelope)),
            Kind::CallTool => self.admit_call(exchange, &mut message).await?,
            Kind::Browse(feature) => {
                let scope = self.open(feature, &message)?;
                // No approval is asked for, so a scope that needs one does not count.
                if !exchange.caller.has_scope(scope) {
                    return Err(exchange
                        .upstream
                        .insufficient_scope(&exchange.caller, Some(scope)));
                }
            }
            Kind::Read(feature) => self.admit_read(exchange, feature, &mut message).await?,
        }
        channel.headers.extend(headers::mirror(&message, self.params_of(&message)));
        match message.kind {
            Kind::Handshake => channel.handshake(message, &self.handshake).await,
            Kind::Notification => channel.notify(Method::POST, Some(message.to_json())).await,
            Kind::Listen => channel.listen(Some(message)).await,
            Kind::Plain | Kind::ListTools | Kind::CallTool | Kind::Browse(_) | Kind::Read(_) => {
                channel.request(message, envelope).await
            }
        }
    }

    fn params_of(&self, message: &Message) -> &[Param] {
        let name = message.params["name"].as_str().filter(|_| message.kind == Kind::CallTool);
        name.and_then(|name| self.tools.get(name)).map_or(&[], |tool| &tool.params)
    }

    fn list_tools(&self, exchange: &Exchange, envelope: &Envelope) -> Response {
        let usable = self.tools.values().filter(|it| may_request(&exchange.caller, &it.scope));
        let own = resume::definition().to_string();
        let tools = Vec::from_iter(usable.map(|it| it.definition.as_str()).chain([own.as_str()]));
        let members = format!(r#""tools":[{}],"cacheScope":"private","ttlMs":0"#, tools.join(","));
        json_response(StatusCode::OK, envelope.result(&members))
    }

    /// Validates and decides a tool call. A resumed call takes the place of `authrai_resume` in the
    /// message, and is then treated like any other.
    async fn admit_call(
        &self,
        exchange: &mut Exchange,
        message: &mut Message,
    ) -> Result<(), Rejection> {
        let params = &mut message.params;
        let mut resumed = None;
        if params["name"] == RESUME {
            let id = approval_id(&params["arguments"])?;
            let HeldCall { tool, arguments, call_id, .. } =
                resume::approved_call(exchange, &id).await?;
            (params["name"], params["arguments"]) = (tool.into(), arguments);
            exchange.is_long = true;
            resumed = Some((id, call_id));
        }
        let name = params["name"].as_str().unwrap_or_default();
        let tool = self.tools.get(name).ok_or_else(|| {
            let detail = format!("Unknown tool {}. Only listed tools can be called.", quote(name));
            Rejection::new(StatusCode::OK, "unknown_tool", detail)
        })?;
        exchange.require(&tool.scope)?;
        let arguments = &mut params["arguments"];
        if arguments.is_null() {
            *arguments = json!({});
        }
        schema::normalize(arguments)?;
        exchange.validate(|| tool.schema.check("arguments", arguments)).await?;
        let mut call = Call::new(&tool.name, arguments);
        if let Some((approval_id, call_id)) = &resumed {
            call = call_id.as_ref().map_or(call, |id| call.call_id(id)).approval_id(approval_id);
        }
        results::admit(exchange.decide(&tool.name, &tool.scope, call).await?, true)
    }

    /// Decides `resources/read` or `prompts/get` as a call whose arguments are the parameters.
    async fn admit_read(
        &self,
        exchange: &Exchange,
        feature: Feature,
        message: &mut Message,
    ) -> Result<(), Rejection> {
        let scope = self.open(feature, message)?;
        exchange.require(scope)?;
        if let Some(arguments) = message.params.get_mut("arguments") {
            schema::normalize(arguments)?;
        }
        let arguments = pick(&message.params, &["uri", "name", "arguments"]);
        let call = Call::new(feature.tool(), &arguments);
        results::admit(exchange.decide(feature.tool(), scope, call).await?, false)
    }

    /// Returns a feature's scope, unless it is closed.
    fn open(&self, feature: Feature, message: &Message) -> Result<&str, Rejection> {
        let why = "the upstream's tools file gives it no scope";
        self.scope_of(feature).ok_or_else(|| method_not_found(message.method, why))
    }

    fn limit_subscriptions(&self, exchange: &Exchange, message: &mut Message) {
        let can_use =
            |feature| self.scope_of(feature).is_some_and(|it| exchange.caller.has_scope(it));
        // Tool changes are never relayed, but servers end a subscription to nothing at once.
        let mut names = vec!["toolsListChanged"];
        if can_use(Feature::Resources) {
            names.extend(["resourcesListChanged", "resourceSubscriptions"]);
        }
        names.extend(can_use(Feature::Prompts).then_some("promptsListChanged"));
        message.params["notifications"] = pick(&message.params["notifications"], &names);
    }
}

/// Returns the scope that opens a feature, unless it is closed or hidden.
fn open_scope(
    feature: Feature,
    settings: Option<&ToolSettings>,
) -> Result<Option<String>, ToolsFileError> {
    let Some(settings) = settings.filter(|settings| !settings.hidden) else { return Ok(None) };

    let key = feature.key();
    check_scope(&settings.scope).map_err(|why| ToolsFileError::Entry {
        path: key.to_owned(),
        message: format!("{key}: {why}"),
    })?;
    Ok(Some(settings.scope.clone()))
}

fn approval_id(arguments: &Value) -> Result<String, Rejection> {
    let is_alone = arguments.as_object().is_some_and(|it| it.len() == 1);
    let id = arguments["approval_id"].as_str().filter(|_| is_alone).map(str::to_owned);
    id.ok_or_else(|| Rejection::invalid_arguments("The only argument is approval_id, a string."))
}
