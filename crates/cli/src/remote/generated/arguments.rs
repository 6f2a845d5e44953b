//! Generates a command's flags from an OpenAPI operation, and parses them into a request.

use clap::{Arg, ArgAction, ArgMatches, Command};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::{
    approvals, help, ids, scopes,
    targets::{self, Unknown},
    values::Kind,
};
use crate::{
    Exit, Failure,
    confirm::Confirm,
    flag, pasted,
    remote::api::{
        document::{resolved, route},
        flags::{file_flag, read_document, with_flags},
        lookup::{self, Match},
        nouns,
        operations::{Operation, Preset},
        rejection::Terms,
        render::items,
        request::Request,
    },
};

/// A request input: a parameter or a body field.
struct Input<'a> {
    name: &'a str,
    help: &'a str,
    kind: Kind,
    is_required: bool,
    is_positional: bool,
}

/// Flags that every command has.
const RESERVED: [&str; 6] = ["url", "context", "ca-file", "output", "quiet", "file"];

/// The flag that names a resource, and the one that accepts any target string.
pub(super) const RESOURCE: &str = "resource";
const TARGET_SERVICE: &str = "target-service";

impl Input<'_> {
    /// Returns the flag name, which is also the clap argument ID.
    fn flag(&self) -> String {
        if matches!(self.kind, Kind::Resource) {
            return RESOURCE.into();
        }

        // `--q` would be too close to `-q`.
        let name = if self.name == "q" { "search".into() } else { self.name.replace('_', "-") };
        if RESERVED.contains(&name.as_str()) { format!("new-{name}") } else { name }
    }

    /// Returns the flag's second name, if it has one.
    fn alias(&self) -> Option<&'static str> {
        match self.name {
            "agent_id" => Some("agent"),
            "person_id" => Some("person"),
            "policy_id" => Some("policy"),
            "from" => Some("since"),
            _ => None,
        }
    }

    /// Returns the input's name as shown in help: `--owner` or `NAME`.
    fn label(&self) -> String {
        match (self.is_positional, &self.kind) {
            (false, _) => format!("--{}", self.flag()),
            (true, Kind::Id(_)) => self.kind.value_name(),
            (true, _) if self.name == "q" => "TEXT".into(),
            (true, _) => self.name.to_uppercase(),
        }
    }

    /// Returns whether this input is an approval ID. The user may name the agent instead.
    fn is_approval(&self) -> bool {
        self.is_positional && matches!(&self.kind, Kind::Id(nouns) if nouns[0].prefix == "apr")
    }

    fn arg(&self, operation: &Described<'_>) -> Arg {
        let mut help = operation.help(self.help);
        if matches!(self.kind, Kind::Seconds) {
            help = help::with_unit(&help);
        }
        let mut help = help.trim_end_matches('.').to_owned();
        if self.is_approval() {
            help += " [or an agent that has one pending request]";
        } else if let Some(hint) = self.kind.help() {
            help += &format!(" [{hint}]");
        }

        let arg = Arg::new(self.flag()).help(help);
        let arg = if self.is_positional {
            arg.value_name(self.label())
        } else {
            arg.long(self.flag()).visible_aliases(self.alias()).value_name(self.kind.value_name())
        };

        match &self.kind {
            Kind::Flag => arg
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true")
                .value_parser(["true", "false"]),
            Kind::List(_) | Kind::Scopes | Kind::Patterns | Kind::Pairs | Kind::Objects { .. } => {
                arg.action(ArgAction::Append)
            }
            Kind::Word(words) => arg.value_parser(words.clone()).ignore_case(true),
            Kind::Id(nouns) => arg.add(ids::candidates(nouns[0])),
            Kind::Number if self.name == "limit" => arg.short('L'),
            _ => arg,
        }
    }

    /// Returns [`TARGET_SERVICE`], if this input is a resource.
    fn twin(&self) -> Option<Arg> {
        if !matches!(self.kind, Kind::Resource) {
            return None;
        }

        let help = "Like --resource, but also takes a name that is not registered";
        Some(flag::with_value(TARGET_SERVICE, "TEXT", help).conflicts_with(RESOURCE))
    }

    /// Returns the flag's value, with names resolved to IDs or URLs.
    async fn value(&self, flags: &ArgMatches, how: Match) -> Result<Option<Value>, Failure> {
        if matches!(self.kind, Kind::Resource) {
            return target(flags).await;
        }

        // The flag may be undefined, because a bulk command has only some of the list command's
        // flags.
        let Ok(Some(texts)) = flags.try_get_many::<String>(&self.flag()) else { return Ok(None) };
        let value = self.kind.read(&self.label(), &texts.collect::<Vec<_>>())?;
        Ok(Some(match (&self.kind, value.as_str()) {
            (_, Some(given)) if self.is_approval() && approvals::is_agent(given) => {
                approvals::of_agent(flags, given, how).await?.into()
            }
            (Kind::Id(nouns), Some(given)) => lookup::id(flags, nouns, given, how).await?.into(),
            _ => value,
        }))
    }
}

/// Returns the value of [`RESOURCE`] or [`TARGET_SERVICE`], with a name resolved to its URL.
async fn target(flags: &ArgMatches) -> Result<Option<Value>, Failure> {
    for (flag, unknown) in [(RESOURCE, Unknown::Reject), (TARGET_SERVICE, Unknown::Warn)] {
        if let Ok(Some(given)) = flags.try_get_one::<String>(flag) {
            return Ok(Some(targets::resolve(flags, given, unknown).await?.into()));
        }
    }
    Ok(None)
}

/// Returns the operation's parameters in one `location`: `path` or `query`.
fn parameters<'a>(command: &Operation, operation: &'a Value, location: &str) -> Vec<Input<'a>> {
    items(&operation["parameters"])
        .iter()
        .filter(|parameter| parameter["in"] == location)
        .map(|parameter| {
            let name = parameter["name"].as_str().unwrap_or_default();
            Input {
                name,
                help: parameter["description"].as_str().unwrap_or_default(),
                kind: match Kind::of(name, &parameter["schema"]) {
                    // The node resolves a filter's resource itself.
                    Kind::Resource => Kind::Text,
                    kind => kind,
                },
                is_required: parameter["required"] == true,
                is_positional: location == "path" || command.positional == Some(name),
            }
        })
        .collect()
}

/// Returns the body fields that get a flag.
fn body_fields<'a>(command: &Operation, operation: &'a Value) -> Vec<Input<'a>> {
    if command.preset.is_some() {
        return Vec::new();
    }

    let body = resolved(&operation["requestBody"]["content"]["application/json"]["schema"]);
    let variants = match body["oneOf"].as_array() {
        Some(variants) => variants.iter().map(resolved).collect(),
        None => vec![body],
    };

    let mut inputs = Vec::new();
    let properties = variants.iter().filter_map(|variant| variant["properties"].as_object());
    for (name, schema) in properties.flatten() {
        // These fields get no flag. `confirm` is set by the prompt or `--yes`, and proposed policy
        // `changes` are tested with `authrai plan`.
        if name == "confirm" || name == "changes" {
            continue;
        }

        let help = schema["description"].as_str().or(schema["oneOf"][0]["description"].as_str());
        let is_required =
            variants.iter().all(|variant| items(&variant["required"]).contains(&json!(name)));
        inputs.push(Input {
            name,
            help: help.unwrap_or_default(),
            kind: Kind::of(name, schema),
            is_required,
            is_positional: command.positional == Some(name),
        });
    }
    inputs
}

/// An operation with its inputs.
struct Described<'a> {
    method: &'a str,
    path: &'a str,
    operation: &'a Value,
    in_path: Vec<Input<'a>>,
    in_query: Vec<Input<'a>>,
    in_body: Vec<Input<'a>>,
    preset: Option<&'a Preset>,
}

impl<'a> Described<'a> {
    /// Looks up a command's operation.
    fn find(command: &'a Operation) -> Self {
        let (method, path, operation) = route(command.id).expect("a documented operation");
        Self {
            method,
            path,
            operation,
            in_path: parameters(command, operation, "path"),
            in_query: parameters(command, operation, "query"),
            in_body: body_fields(command, operation),
            preset: command.preset.as_ref(),
        }
    }

    /// Returns the query parameters and body fields.
    fn inputs(&self) -> impl Iterator<Item = &Input<'a>> {
        self.in_query.iter().chain(&self.in_body)
    }

    /// Returns whether the operation accepts this security scheme.
    fn accepts(&self, scheme: &str) -> bool {
        items(&self.operation["security"]).iter().any(|option| !option[scheme].is_null())
    }

    /// Converts an API description into help text, replacing fields with flags.
    fn help(&self, description: &str) -> String {
        help::of(description, &|field| {
            self.inputs().find(|input| input.name == field).map(Input::label)
        })
    }

    /// Builds the request body, if the operation has one.
    async fn body(&self, flags: &ArgMatches, how: Match) -> Result<Option<Value>, Failure> {
        if self.in_body.is_empty() {
            return Ok(self.preset.map(Preset::json));
        }

        let document = match flags.get_one::<String>("file") {
            Some(file) => read_document(file)?,
            None => json!({}),
        };
        let Value::Object(mut fields) = document else {
            let message = "the file must contain one object with the request's fields, which \
                `--help` lists as flags. To read a single field from a file, pass @FILE to its \
                flag, such as --rules";
            return Err(Failure::new(Exit::Data, message));
        };

        for input in &self.in_body {
            if let Some(value) = input.value(flags, how).await? {
                fields.insert(input.name.to_owned(), value);
            }
        }
        Ok(Some(fields.into()))
    }

    async fn query(
        &self,
        flags: &ArgMatches,
        how: Match,
    ) -> Result<Vec<(String, String)>, Failure> {
        let mut query = Vec::new();
        for input in &self.in_query {
            let name = input.name;
            match input.value(flags, how).await? {
                Some(Value::Object(pairs)) => {
                    for (key, value) in &pairs {
                        query.push((format!("{name}.{key}"), format_for_url(value)));
                    }
                }
                Some(Value::Array(items)) => {
                    query.extend(items.iter().map(|item| (name.to_owned(), format_for_url(item))));
                }
                Some(value) => query.push((name.to_owned(), format_for_url(&value))),
                None => {}
            }
        }
        Ok(query)
    }

    /// Rejects an empty update. Also rejects a webhook URL mistakenly passed as `--url`, which
    /// would send the API key to the webhook receiver.
    fn check(&self, flags: &ArgMatches) -> Result<(), Failure> {
        let url = flags.get_one::<String>("url").map(|url| pasted::node_urls(url));
        let has_path = url.is_some_and(|url| !url.contains(',') && url.matches('/').count() > 2);
        let is_typed = flags.value_source("url") == Some(clap::parser::ValueSource::CommandLine);
        if has_path
            && is_typed
            && let Some(field) = self.in_body.iter().find(|input| input.name == "url")
            && !flags.contains_id("new-url")
        {
            let message = format!(
                "--url is the AuthRAI node's URL; use {} for the webhook's URL. If your node's \
                 URL has a path, set AUTHRAI_URL",
                field.label()
            );
            return Err(Failure::new(Exit::Usage, message));
        }

        let is_empty_update = self.method == "patch"
            && self.preset.is_none()
            && !flags.contains_id("file")
            && !scopes::are_edited(flags)
            && !self.in_body.iter().any(|input| flags.contains_id(&input.flag()));
        if is_empty_update {
            let labels: Vec<_> = self.in_body.iter().map(Input::label).collect();
            let message = format!("nothing to change. Pass at least one of: {}", labels.join(", "));
            return Err(Failure::new(Exit::Usage, message));
        }
        Ok(())
    }
}

/// Returns the command for an operation.
pub fn command(operation: &Operation) -> Command {
    let described = Described::find(operation);

    let summary = described.operation["summary"].as_str().unwrap_or_default();
    let description = described.operation["description"].as_str().unwrap_or_default();
    let mut command = match described.preset {
        Some(preset) => Command::new(operation.verb).about(preset.about),
        None => Command::new(operation.verb)
            .about(described.help(summary))
            .long_about(described.help(description)),
    };

    for input in described.in_path.iter().chain(&described.in_query) {
        command = command.arg(input.arg(&described).required(input.is_required));
    }
    for input in &described.in_body {
        let arg = input.arg(&described);
        command = command.arg(match (operation.id, input.name) {
            // A call can take its scope from the resource's tool.
            ("simulatePolicies", "scope") => arg.required_unless_present_any(["file", "call"]),
            (_, "target_service") if input.is_required => {
                arg.required_unless_present_any(["file", TARGET_SERVICE])
            }
            _ if input.is_required => arg.required_unless_present("file"),
            _ => arg,
        });
    }

    command = command.args(described.inputs().filter_map(Input::twin));
    command = command.args(scopes::flags(operation));
    if operation.has_pages() {
        command = command.arg(flag::switch("all", "Show all pages"));
    }
    if !described.in_body.is_empty() {
        command = command.arg(file_flag(
            "Read the request body from a JSON or YAML file (- for standard input); flags \
             override its fields",
        ));
    }

    // Every write command accepts `--yes`, so scripts need not know which commands prompt.
    with_flags(if described.method == "get" { command } else { Confirm::add_to(command) })
}

/// Builds the request from the command's flags, resolving names to IDs through the node.
///
/// # Errors
/// If a value is malformed, a name is unknown or ambiguous, or the file cannot be read.
pub async fn read(operation: &Operation, flags: &ArgMatches) -> Result<Request, Failure> {
    let described = Described::find(operation);
    described.check(flags)?;

    let how = if described.method == "get" { Match::AnyCase } else { Match::Exact };
    let body = described.body(flags, how).await?;
    let query = described.query(flags, how).await?;

    let mut path = described.path.to_owned();
    for input in &described.in_path {
        let value = input.value(flags, how).await?.unwrap_or_default();
        let segment = utf8_percent_encode(&format_for_url(&value), NON_ALPHANUMERIC).to_string();
        path = path.replace(&format!("{{{}}}", input.name), &segment);
    }

    let names_organization = query.iter().any(|(name, _)| name == "organization_id");
    let by_operator =
        described.accepts("operator_key") && (names_organization || !described.accepts("api_key"));
    Ok(Request {
        method: described.method.to_uppercase().parse().unwrap_or_default(),
        path,
        query,
        body,
        by_operator,
    })
}

/// Builds the request of a command whose only input is the `id` of its object.
pub fn request_for(operation: &Operation, id: &str) -> Request {
    let (method, path, _) = route(operation.id).expect("a documented operation");
    let path = path.replace("{id}", &utf8_percent_encode(id, NON_ALPHANUMERIC).to_string());
    let request = Request::new(method.to_uppercase().parse().unwrap_or_default(), &path);
    Request { body: operation.preset.as_ref().map(Preset::json), ..request }
}

/// Keeps secrets out of the request's URL, which proxies log.
///
/// # Errors
/// If a filter is a token or key.
pub fn check_filters(request: &Request) -> Result<(), Failure> {
    if !request.query.iter().any(|(_, value)| pasted::is_secret(value)) {
        return Ok(());
    }

    let message = "filters do not accept tokens or keys. Use `authrai search` to find the object \
        that a secret belongs to";
    Err(Failure::new(Exit::Usage, message))
}

/// Formats a value for use in a URL.
fn format_for_url(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns the names that error messages use for the parts of `request`. A field is named by its
/// flag, unless its value came from a file.
pub fn terms(operation: &Operation, flags: &ArgMatches, request: &Request) -> Terms {
    let described = Described::find(operation);
    let has_file = !described.in_body.is_empty() && flags.contains_id("file");
    let labels = described
        .inputs()
        .filter(|input| !has_file || flags.contains_id(&input.flag()))
        .map(|input| (input.name.to_owned(), input.label()))
        .collect();

    let agent_in_body = request
        .body
        .as_ref()
        .and_then(|body| body["agent_id"].as_str())
        .filter(|id| nouns::prefix_of(id) == Some("agent"));
    Terms {
        flags: labels,
        has_file,
        agent_id: request.id_in_path("agent").or(agent_in_body.map(str::to_owned)),
        webhook_id: request.id_in_path("wh"),
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::remote::api::operations;

    const AGENT: &str = "agent_01j1qz4zk8e6m2v7x9c3b5n0ah";
    const TOKEN: &str = "tok_01j1qz4zk8e6m2v7x9c3b5n0ah";

    fn request(noun: &str, verb: &str, words: &[&str]) -> Request {
        let operation = operations::all().find(|it| (it.noun, it.verb) == (noun, verb)).unwrap();
        let words = [&[verb], words].concat();
        let flags = command(operation).try_get_matches_from(words).unwrap();
        read(operation, &flags).now_or_never().expect("an id needs no request").unwrap()
    }

    #[test]
    fn every_command_has_its_operation() {
        for operation in operations::all() {
            assert!(route(operation.id).is_some(), "{}", operation.id);
            command(operation).debug_assert();
        }
    }

    #[test]
    fn every_shortcut_sends_the_same_request_as_its_update() {
        for Operation { noun, verb, preset, .. } in operations::all() {
            let Some(preset) = preset else { continue };
            let body: serde_json::Map<String, Value> = serde_json::from_str(preset.body).unwrap();
            let (field, value) = body.iter().next().unwrap();
            let flag = format!("--{}={}", field.replace('_', "-"), format_for_url(value));
            let list = format!("{noun} list");
            let prefix =
                nouns::ALL.iter().find(|kind| kind.command.ends_with(&list)).unwrap().prefix;
            let id = AGENT.replace("agent", prefix);
            let (short, long) =
                (request(noun, verb, &[&id]), request(noun, "update", &[&id, &flag]));
            assert_eq!((short.method, short.path, short.body), (long.method, long.path, long.body));
        }
    }

    #[test]
    fn flags_become_typed_fields() {
        let made = request(
            "agent",
            "create",
            &[
                "crawler",
                "--owner",
                "search",
                "--metadata",
                "team=a,region=eu",
                "--require-signature",
            ],
        );
        let body = json!({
            "name": "crawler", "owner": "search", "metadata": {"team": "a", "region": "eu"},
            "require_signature": true,
        });
        assert_eq!((made.path.as_str(), made.body), ("/v1/agents", Some(body)));
        let made = request(
            "token",
            "issue",
            &[AGENT, "--scope", "a.b, c d", "--scope", "e", "--ttl", "1h"],
        );
        let body = json!({"agent_id": AGENT, "scope": ["a.b", "c", "d", "e"], "ttl": 3600});
        assert_eq!(made.body, Some(body));
        let made = request("agent", "list", &["--metadata", "team=a", "--limit", "5"]);
        let query = [("limit", "5"), ("metadata.team", "a")].map(|(a, b)| (a.into(), b.into()));
        assert_eq!(made.query, query);
        for (words, body) in [
            (&["Bearer rai_live_x"][..], json!({"token": "rai_live_x"})),
            (&["--token-id", TOKEN], json!({"token_id": TOKEN})),
        ] {
            assert_eq!(request("token", "revoke", words).body, Some(body));
        }
        let rules = r#"[{"effect":"deny"}]"#;
        let made = request("policy", "create", &["p", "--rules", rules]);
        assert_eq!(made.body, Some(json!({"name": "p", "rules": [{"effect": "deny"}]})));
        assert!(request("org", "delete", &["org_system"]).by_operator);
    }
}
