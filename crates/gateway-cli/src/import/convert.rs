//! Converts a host's server to an upstream, replacing its secrets with references.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use authrai_cli::invocation::quoted;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};
use url::Url;

use super::{
    host_file::Server,
    variables::{Expanded, Variables, parse_env_file},
};
use crate::{
    command_line::CommandLine,
    entry::{Entry, with_home},
    header_flags::RESERVED,
    secrets::{is_harmless, is_secret, is_secret_argument, is_secret_name, is_secret_url},
};

const URL_KEYS: [&str; 3] = ["url", "serverUrl", "httpUrl"];
const COMMAND_KEYS: [&str; 5] = ["command", "args", "cwd", "env", "envFile"];
/// Keys that only describe a server.
const DESCRIPTIVE_KEYS: [&str; 7] =
    ["type", "name", "description", "disabled", "enabled", "gallery", "version"];

/// Keys that hold a host's tool denylist.
const EXCLUDING_KEYS: [&str; 2] = ["disabledTools", "excludeTools"];
/// Keys that hold a host's tool allowlist.
const INCLUDING_KEYS: [&str; 2] = ["includeTools", "tools"];

/// Returns whether the host's `definition` of a server turns this tool off.
pub fn is_withheld(definition: &Value, tool: &str) -> bool {
    EXCLUDING_KEYS.iter().any(|key| lists(&definition[key], tool) == Some(true))
        || INCLUDING_KEYS.iter().any(|key| lists(&definition[key], tool) == Some(false))
}

fn lists(list: &Value, tool: &str) -> Option<bool> {
    Some(list.as_array()?.iter().any(|name| name == tool || name == "*"))
}

/// A host's server definition, converted to a gateway upstream.
pub struct Converted {
    pub entry: Entry,
    /// The command or URL, without its secrets.
    pub shown: String,
    /// The environment variables whose values are passed to the server.
    pub variables: BTreeSet<String>,
    /// The settings that the gateway has no equivalent for.
    pub ignored: Vec<String>,
}

/// Converts a server without running or writing anything. An error explains why the gateway cannot
/// use the server.
pub fn convert(
    server: &Server,
    config_file: &Path,
    environment: &BTreeMap<String, String>,
) -> Result<Converted, String> {
    let definition = &server.definition;
    let mut converter = Converter {
        definition,
        variables: Variables { server, environment, own: BTreeMap::new(), used: BTreeSet::new() },
        entry: Entry::new(&server.name, config_file),
        cwd: server.workspace.clone(),
        ignored: Vec::new(),
    };

    let mut supported = DESCRIPTIVE_KEYS.to_vec();
    let filters = EXCLUDING_KEYS.into_iter().chain(INCLUDING_KEYS);
    supported.extend(filters.filter(|key| definition[key].is_array()));

    let url = URL_KEYS.into_iter().find_map(|key| definition[key].as_str());
    let shown = match (url, definition["command"].as_str()) {
        (Some(url), None) => {
            supported.extend(URL_KEYS);
            supported.push("headers");
            converter.convert_url(url, pairs(definition, "headers")?)?
        }
        (None, Some(command)) => {
            supported.extend(COMMAND_KEYS);
            converter.convert_command(command)?
        }
        _ => return Err("it needs either a `command` or a `url`, as a string".to_owned()),
    };

    let Converter { entry, variables, mut ignored, .. } = converter;
    for (key, value) in definition.as_object().into_iter().flatten() {
        if !supported.contains(&key.as_str()) && ![json!([]), json!({})].contains(value) {
            ignored.push(key.clone());
        }
    }
    Ok(Converted { entry, shown, variables: variables.used, ignored })
}

struct Converter<'a> {
    definition: &'a Value,
    variables: Variables<'a>,
    entry: Entry,
    cwd: PathBuf,
    ignored: Vec<String>,
}

impl Converter<'_> {
    fn convert_command(&mut self, command: &str) -> Result<String, String> {
        let env = self.env()?;
        if let Some(cwd) = self.path("cwd")? {
            self.cwd = cwd;
        }

        let words = self.split_command(command)?;
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        let (["cmd" | "cmd.exe", "/c", program, args @ ..] | [program, args @ ..]) =
            words.as_slice()
        else {
            return Err("its `command` is empty".to_owned());
        };
        if let Some(args) = bridge_arguments(program, args) {
            self.variables.own = env;
            return self.convert_bridge(args);
        }

        let program = with_home(&self.variables.expand(program)?.text).display().to_string();
        if program.contains('=') {
            return Err("no shell runs its `command`. Move the variables to `env`".to_owned());
        }
        self.entry.set("command", program.as_str());
        let args = self.arguments(args)?;
        self.entry.set_path("cwd", &self.cwd);

        let mut shown = Vec::new();
        if let Some(cwd) = self.entry.get("cwd").and_then(Value::as_str) {
            shown.push(format!("cd {} &&", quoted(cwd)));
        }

        let mut settings = Map::new();
        for (name, value) in env {
            let setting = self.setting(&name, &value);
            shown.push(format!("{name}={}", setting.as_str().map_or("***".to_owned(), quoted)));
            settings.insert(name, setting);
        }
        self.entry.set("env", settings);

        shown.push(quoted(program));
        shown.extend(args);
        Ok(shown.join(" "))
    }

    /// Returns the program and its arguments. Cursor allows `command` to hold a whole command line,
    /// so it may need to be split.
    fn split_command(&mut self, command: &str) -> Result<Vec<String>, String> {
        let program = with_home(&self.variables.expand(command)?.text);
        let is_line = command.contains(' ') && !self.cwd.join(program).exists();
        let mut words = match shlex::split(command) {
            Some(words) if is_line => words,
            _ => vec![command.to_owned()],
        };

        let args: Option<Vec<_>> = match &self.definition["args"] {
            Value::Null => Some(Vec::new()),
            Value::Array(args) => args.iter().map(scalar).collect(),
            _ => None,
        };
        words.extend(args.ok_or("its `args` must be a list of strings")?);
        Ok(words)
    }

    /// Sets the entry's `args`, and returns the arguments for display, with secrets masked.
    fn arguments(&mut self, args: &[&str]) -> Result<Vec<String>, String> {
        let mut settings = Vec::new();
        let mut shown = Vec::new();
        let mut previous = "";
        for (index, &template) in args.iter().enumerate() {
            let arg = self.variables.expand(template)?;
            let is_marked = arg.is_secret && !arg.text.trim().is_empty();
            if is_marked || is_secret_argument(previous, &arg.text, &self.cwd) {
                settings.push(self.reference(&format!("arg-{index}"), &arg));
                shown.push("***".to_owned());
            } else {
                settings.push(json!(arg.text));
                shown.push(quoted(&arg.text));
            }
            previous = template;
        }

        self.entry.set("args", settings);
        Ok(shown)
    }

    fn env(&mut self) -> Result<BTreeMap<String, Expanded>, String> {
        let mut env = BTreeMap::new();
        if let Some(path) = self.path("envFile")? {
            let file = path.display();
            let text = std::fs::read_to_string(&path).map_err(|error| {
                format!("cannot read its envFile {file}: {error}. Check the path")
            })?;
            env = parse_env_file(&text)
                .map_err(|line| format!("{file}:{line} must be NAME=VALUE, on one line"))?;

            // Drop AuthRAI's variables, because a project's .env may contain the operator's own
            // key.
            let reserved = env.extract_if(.., |name, _| name.starts_with("AUTHRAI_"));
            self.ignored.extend(reserved.map(|(name, _)| name));
        }

        for (name, template) in pairs(self.definition, "env")? {
            env.insert(name, self.variables.expand(&template)?);
        }
        Ok(env)
    }

    fn path(&mut self, key: &str) -> Result<Option<PathBuf>, String> {
        let Some(template) = self.definition[key].as_str() else { return Ok(None) };
        let path = with_home(&self.variables.expand(template)?.text);
        Ok(Some(self.variables.server.workspace.join(path)))
    }

    /// Converts an `mcp-remote` command into a direct connection to the server behind it. Running
    /// `mcp-remote` itself would let every caller use the operator's own account.
    fn convert_bridge(&mut self, args: &[&str]) -> Result<String, String> {
        let mut url = None;
        let mut headers = Vec::new();
        let mut args = args.iter().copied();
        while let Some(arg) = args.next() {
            if arg == "--header" {
                let header = args.next().and_then(|header| header.split_once(':'));
                let (name, value) = header.ok_or("its --header must be 'Name: value'")?;
                headers.push((name.trim().to_owned(), value.trim().to_owned()));
            } else if arg.starts_with("--") {
                self.ignored.extend(arg.split('=').next().map(str::to_owned));
            } else if arg.contains("://") || arg.starts_with("${") {
                url = url.or(Some(arg));
            }
        }
        self.convert_url(url.ok_or("it gives mcp-remote no URL")?, headers)
    }

    fn convert_url(
        &mut self,
        template: &str,
        mut headers: Vec<(String, String)>,
    ) -> Result<String, String> {
        let expanded = self.variables.expand(template)?;
        let mut url = Url::parse(&expanded.text)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"))
            .ok_or(
                "its URL must begin with http:// or https://. Use its Streamable HTTP endpoint",
            )?;

        let has_user = url.authority().contains('@');
        if has_user {
            let pair = format!("{}:{}", url.username(), url.password().unwrap_or_default());
            let pair = percent_decode_str(&pair).decode_utf8_lossy();
            headers.push(("Authorization".to_owned(), format!("Basic {pair}")));
            // Neither can fail for an HTTP URL.
            let _ = url.set_username("");
            let _ = url.set_password(None);
        }

        let expanded = if has_user { Expanded::literal(url.as_str()) } else { expanded };
        let shown = if expanded.is_secret || is_secret_url(&url) {
            let reference = self.reference("url", &expanded);
            self.entry.set("url", reference);
            format!("{}/***", url.origin().ascii_serialization())
        } else {
            self.entry.set("url", expanded.text.as_str());
            expanded.text
        };

        self.headers(headers)?;
        Ok(shown)
    }

    fn headers(&mut self, mut headers: Vec<(String, String)>) -> Result<(), String> {
        headers.sort_by_key(|(name, _)| !name.eq_ignore_ascii_case("authorization"));

        let mut settings = Map::new();
        let mut has_key = false;
        for (name, template) in headers {
            let lowercase = name.to_ascii_lowercase();
            let value = self.variables.expand(&template)?;
            if lowercase == "accept" || RESERVED.contains(&lowercase.as_str()) {
                self.ignored.push(name);
            } else if !has_key && is_secret_name(&name) && is_secret(&name, &value.text, &self.cwd)
            {
                self.set_api_key(&name, &template, &value)?;
                has_key = true;
            } else {
                let setting = self.setting(&name, &value);
                settings.insert(name, setting);
            }
        }

        self.entry.set("headers", settings);
        Ok(())
    }

    /// Uses a header's value as the upstream's API key. A scheme such as `Bearer` is stored
    /// separately, so that the key is masked in results even where it appears without the scheme.
    fn set_api_key(
        &mut self,
        header: &str,
        template: &str,
        value: &Expanded,
    ) -> Result<(), String> {
        let (scheme, key) = match (split_scheme(template), split_scheme(&value.text)) {
            (Some((scheme, key)), _) => (scheme, self.variables.expand(key)?),
            (None, Some((scheme, key))) => (scheme, Expanded::literal(key)),
            (None, None) => ("", value.clone()),
        };

        let reference = self.reference(header, &key);
        for source in ["secret_env", "secret_file"] {
            self.entry.set(source, reference[source].clone());
        }

        let is_authorization = header.eq_ignore_ascii_case("authorization");
        let default_scheme = if is_authorization { "Bearer" } else { "" };
        self.entry.set("secret_header", (!is_authorization).then_some(header));
        self.entry.set("secret_scheme", (scheme != default_scheme).then_some(scheme));
        Ok(())
    }

    /// Returns the `gateway.yaml` setting for a variable or header: the value itself if it is
    /// clearly not a secret, and a reference to it otherwise.
    fn setting(&mut self, name: &str, value: &Expanded) -> Value {
        let effective_name = if value.is_secret { "secret" } else { name };
        if is_harmless(effective_name, &value.text, &self.cwd) {
            return json!(value.text);
        }
        self.reference(name, value)
    }

    fn reference(&mut self, label: &str, secret: &Expanded) -> Value {
        match &secret.variable {
            Some(variable) => json!({"secret_env": variable}),
            None => self.entry.store(label, &secret.text),
        }
    }
}

/// Returns the arguments of `mcp-remote`, if that is what the command runs.
fn bridge_arguments<'a>(program: &'a str, args: &'a [&'a str]) -> Option<&'a [&'a str]> {
    if Path::new(program).ends_with("mcp-remote") {
        return Some(args);
    }

    let package = CommandLine::new(program, args.to_vec()).package()?;
    let at = args.iter().position(|arg| arg.ends_with(package.name))?;
    (package.name.split('@').next() == Some("mcp-remote")).then_some(&args[at + 1..])
}

fn split_scheme(value: &str) -> Option<(&str, &str)> {
    let schemes = ["apikey", "api-key", "basic", "bearer", "bot", "key", "token"];
    value
        .split_once(' ')
        .filter(|(scheme, _)| schemes.contains(&scheme.to_ascii_lowercase().as_str()))
}

/// Returns the members of the object under `key`, except those that are null.
fn pairs(definition: &Value, key: &str) -> Result<Vec<(String, String)>, String> {
    let pairs = match &definition[key] {
        Value::Null => Some(Vec::new()),
        Value::Object(members) => members
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| Some((name.clone(), scalar(value)?)))
            .collect(),
        _ => None,
    };
    pairs.ok_or_else(|| format!("its `{key}` must be an object with string values"))
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}
