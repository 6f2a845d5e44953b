//! Makes the flags of a command from an operation of the OpenAPI document, and reads them into a
//! request.

use std::sync::LazyLock;

use clap::{Arg, ArgAction, ArgMatches, Command};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

use super::{
    flags::{file_flag, read_document, with_flags},
    ids,
    operations::Operation,
    request::Request,
};
use crate::cli::{Exit, Failure, flag};

/// The OpenAPI document. A test compares the file with the document of the server.
static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../dashboard/openapi.json")).expect("the file is JSON")
});

/// The kind of a value, and so the form of its flag.
enum Kind {
    Text,
    /// One of these words.
    Word(Vec<String>),
    Number,
    Flag,
    /// Texts, separated by commas.
    List,
    /// Texts by name, as `KEY=VALUE`; numbers and booleans as `KEY:=VALUE`.
    Pairs,
    /// Any other value, as JSON.
    Json,
}

impl Kind {
    fn of(schema: &Value) -> Self {
        let schema = resolved(schema);
        let kinds = schema["type"].as_array();
        let kind = kinds.and_then(|kinds| kinds.iter().find(|kind| **kind != "null"));
        let words = schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let words: Vec<String> = words.map(str::to_owned).collect();
        match kind.unwrap_or(&schema["type"]).as_str() {
            Some("string") if words.is_empty() => Self::Text,
            Some("string") => Self::Word(words),
            Some("integer") => Self::Number,
            Some("boolean") => Self::Flag,
            Some("object") if schema["properties"].is_null() => Self::Pairs,
            Some("array") => match Self::of(&schema["items"]) {
                Self::Text | Self::Word(_) => Self::List,
                _ => Self::Json,
            },
            _ => Self::Json,
        }
    }

    fn value_name(&self) -> &'static str {
        match self {
            Self::Text | Self::Word(_) => "TEXT",
            Self::Number => "NUMBER",
            Self::Flag => "true|false",
            Self::List => "LIST",
            Self::Pairs => "KEY=VALUE",
            Self::Json => "JSON",
        }
    }
}

/// A value of a request: a parameter, or a field of the body.
struct Input<'a> {
    name: &'a str,
    help: &'a str,
    kind: Kind,
    is_required: bool,
}

/// The beginnings of tokens and secret keys.
const SECRET_PREFIXES: [&str; 3] = ["rai_", "sk_", "whsec_"];

/// Flags that every command has.
const RESERVED: [&str; 6] = ["url", "context", "ca-file", "output", "quiet", "file"];

impl Input<'_> {
    /// Returns the name of the flag, and of the argument in clap.
    fn flag(&self) -> String {
        let name = self.name.replace('_', "-");
        if RESERVED.contains(&name.as_str()) { format!("new-{name}") } else { name }
    }

    fn arg(&self, path: &str, is_positional: bool) -> Arg {
        let help = self.help.split("\n\n").next().unwrap_or_default().replace('\n', " ");
        let help = help.trim_end_matches('.').to_owned();
        let arg = Arg::new(self.flag()).help(help);
        let arg = match is_positional {
            true => arg.value_name(self.name.to_uppercase()),
            false => arg.long(self.flag()).value_name(self.kind.value_name()),
        };
        let arg = match ids::candidates(path, self.name) {
            Some(candidates) => arg.add(candidates),
            None => arg,
        };
        match &self.kind {
            Kind::Flag => arg
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true")
                .value_parser(["true", "false"]),
            Kind::List | Kind::Pairs => arg.action(ArgAction::Append).value_delimiter(','),
            Kind::Word(words) => arg.value_parser(words.clone()),
            Kind::Text | Kind::Number | Kind::Json => arg,
        }
    }

    /// Returns the JSON value of the given texts.
    fn value(&self, texts: &[&String]) -> Result<Value, Failure> {
        let invalid = |expected: &str| {
            let message = format!("--{} must be {expected}", self.flag());
            Failure::new(Exit::Usage, message)
        };
        let first = texts.first().map_or("", |text| text.as_str());
        Ok(match self.kind {
            Kind::Text | Kind::Word(_) => json!(first),
            Kind::Number => json!(first.parse::<u64>().map_err(|_| invalid("a whole number"))?),
            Kind::Flag => json!(first == "true"),
            Kind::List => json!(texts),
            Kind::Pairs => {
                let pairs = texts.iter().map(|text| text.split_once('='));
                let pairs: Option<Map<_, _>> =
                    pairs.map(|pair| pair.map(|(key, value)| entry(key, value))).collect();
                pairs.ok_or_else(|| invalid("KEY=VALUE"))?.into()
            }
            Kind::Json => serde_json::from_str(first).map_err(|_| invalid("JSON"))?,
        })
    }
}

/// Returns the entry for `KEY=TEXT`, or for `KEY:=VALUE` with a number or a boolean.
fn entry(key: &str, value: &str) -> (String, Value) {
    match (key.strip_suffix(':'), value.parse()) {
        (Some(key), Ok(typed @ (Value::Number(_) | Value::Bool(_)))) => (key.into(), typed),
        _ => (key.into(), value.into()),
    }
}

/// Follows references, and returns the schema of a value that is not null.
fn resolved(schema: &Value) -> &Value {
    if let Some(reference) = schema["$ref"].as_str() {
        let found = DOCUMENT.pointer(reference.trim_start_matches('#'));
        return found.map_or(schema, resolved);
    }
    let choices = schema["oneOf"].as_array().into_iter().flatten();
    let choices: Vec<_> = choices.filter(|choice| choice["type"] != "null").collect();
    match choices[..] {
        [choice] => resolved(choice),
        _ => schema,
    }
}

/// An operation with its inputs.
struct Described<'a> {
    method: &'a str,
    path: &'a str,
    operation: &'a Value,
    in_path: Vec<Input<'a>>,
    in_query: Vec<Input<'a>>,
    in_body: Vec<Input<'a>>,
}

impl<'a> Described<'a> {
    /// Finds an operation by its id.
    fn find(id: &str) -> Option<Self> {
        let paths = DOCUMENT["paths"].as_object()?.iter();
        let mut all = paths.flat_map(|(path, item)| {
            let methods = item.as_object().into_iter().flatten();
            methods.map(move |(method, operation)| (path, method, operation))
        });
        let (path, method, operation) = all.find(|(_, _, it)| it["operationId"] == id)?;
        let parameters = |place: &str| {
            let all = operation["parameters"].as_array().into_iter().flatten();
            let all = all.filter(|it| it["in"] == place);
            let input = |it: &'a Value| Input {
                name: it["name"].as_str().unwrap_or_default(),
                help: it["description"].as_str().unwrap_or_default(),
                kind: Kind::of(&it["schema"]),
                is_required: it["required"] == true,
            };
            all.map(input).collect()
        };
        let body = &operation["requestBody"]["content"]["application/json"]["schema"];
        let body = resolved(body);
        // A field that only some forms of the body need is not required.
        let forms = body["oneOf"].as_array().map_or_else(|| vec![body], |all| all.iter().collect());
        let forms: Vec<_> = forms.into_iter().map(resolved).collect();
        let needs = |form: &Value, name: &str| {
            form["required"].as_array().is_some_and(|required| required.contains(&json!(name)))
        };
        let fields =
            forms.iter().flat_map(|form| form["properties"].as_object().into_iter().flatten());
        let in_body = fields.map(|(name, schema)| Input {
            name,
            help: schema["description"]
                .as_str()
                .or_else(|| schema["oneOf"][0]["description"].as_str())
                .unwrap_or_default(),
            kind: Kind::of(schema),
            is_required: forms.iter().all(|form| needs(form, name)),
        });
        let (in_path, in_query) = (parameters("path"), parameters("query"));
        Some(Self { method, path, operation, in_path, in_query, in_body: in_body.collect() })
    }
}

/// Returns the command for an operation.
pub fn command(operation: &Operation) -> Command {
    let Some(described) = Described::find(operation.id) else {
        return Command::new(operation.verb).hide(true);
    };
    let text = |name: &str| described.operation[name].as_str().unwrap_or_default().to_owned();
    let mut command =
        Command::new(operation.verb).about(text("summary")).long_about(text("description"));
    for input in &described.in_path {
        command = command.arg(input.arg(described.path, true).required(true));
    }
    for input in &described.in_query {
        command = command.arg(input.arg(described.path, false));
    }
    for input in &described.in_body {
        let is_positional = operation.positional == Some(input.name);
        let arg = input.arg(described.path, is_positional);
        let arg = if input.is_required { arg.required_unless_present("file") } else { arg };
        command = command.arg(arg);
    }
    if !operation.columns.is_empty() {
        command = command.arg(flag::switch("all", "Show all pages"));
    }
    if !described.in_body.is_empty() {
        command = command.arg(file_flag(
            "Read the body from a JSON or YAML file, or from standard input for -; flags replace \
             its fields",
        ));
    }
    with_flags(command)
}

/// Reads the request from the flags of its command.
///
/// # Errors
/// If a value has the wrong form, or the file cannot be read.
pub fn read(operation: &Operation, flags: &ArgMatches) -> Result<Request, Failure> {
    let described = Described::find(operation.id).ok_or_else(|| {
        Failure::new(Exit::Internal, format!("the API has no operation {}", operation.id))
    })?;
    let given = |input: &Input<'_>| -> Option<Vec<&String>> {
        Some(flags.get_many::<String>(&input.flag())?.collect())
    };
    let mut path = described.path.to_owned();
    for input in &described.in_path {
        let text = given(input).map_or("", |texts| texts[0]);
        // Proxies write paths into their logs.
        if SECRET_PREFIXES.iter().any(|prefix| text.starts_with(prefix)) {
            let message = format!(
                "{} must be an id, and not a token or a secret key. The command that lists them shows the ids, \
                 and `authrai token verify` that of a token",
                input.name.to_uppercase()
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let text = utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        path = path.replace(&format!("{{{}}}", input.name), &text);
    }
    let mut query = Vec::new();
    for input in &described.in_query {
        for text in given(input).into_iter().flatten() {
            query.push(match (&input.kind, text.split_once('=')) {
                (Kind::Pairs, Some((key, value))) => {
                    (format!("{}.{key}", input.name), value.to_owned())
                }
                _ => (input.name.to_owned(), text.clone()),
            });
        }
    }
    let mut body = None;
    if !described.in_body.is_empty() {
        let file = flags.get_one::<String>("file");
        let mut fields = file.map_or(Ok(json!({})), |file| read_document(file))?;
        for input in &described.in_body {
            if let Some(texts) = given(input) {
                fields[input.name] = input.value(&texts)?;
            }
        }
        body = Some(fields);
    }
    let security = &described.operation["security"];
    let takes =
        |kind: &str| security.as_array().into_iter().flatten().any(|it| !it[kind].is_null());
    Ok(Request {
        method: described.method.to_uppercase().parse().unwrap_or_default(),
        path,
        query,
        body,
        by_operator: takes("operator_key") && !takes("api_key"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::remote::operations::OPERATIONS;

    fn request(noun: &str, verb: &str, words: &[&str]) -> Request {
        let operation = OPERATIONS.iter().find(|it| (it.noun, it.verb) == (noun, verb)).unwrap();
        let words = [&[verb], words].concat();
        let flags = command(operation).try_get_matches_from(words).unwrap();
        read(operation, &flags).unwrap()
    }

    #[test]
    fn every_command_has_its_operation() {
        for operation in OPERATIONS {
            assert!(Described::find(operation.id).is_some(), "{}", operation.id);
            command(operation).debug_assert();
        }
    }

    #[test]
    fn flags_become_fields_of_their_types() {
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
        let made = request("token", "issue", &["agent_1", "--scope", "a.b,c", "--ttl", "60"]);
        let body = json!({"agent_id": "agent_1", "scope": ["a.b", "c"], "ttl": 60});
        assert_eq!(made.body, Some(body));
        let made = request("agent", "list", &["--metadata", "team=a", "--limit", "5"]);
        let query = [("limit", "5"), ("metadata.team", "a")].map(|(a, b)| (a.into(), b.into()));
        assert_eq!(made.query, query);
        for (words, body) in [
            (&["rai_live_x"][..], json!({"token": "rai_live_x"})),
            (&["--token-id", "tok_1"], json!({"token_id": "tok_1"})),
        ] {
            assert_eq!(request("token", "revoke", words).body, Some(body));
        }
        let rules = r#"[{"effect":"deny"}]"#;
        let made = request("policy", "create", &["p", "--rules", rules]);
        assert_eq!(made.body, Some(json!({"name": "p", "rules": [{"effect": "deny"}]})));
        let made = request("org", "delete", &["org/../1"]);
        assert_eq!(made.path, "/v1/organizations/org%2F%2E%2E%2F1");
        assert!(made.by_operator);
    }
}
