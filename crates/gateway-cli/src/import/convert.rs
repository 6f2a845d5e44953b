//! Converts a host's server to an upstream, replacing its secrets with references.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use authrai_gateway::{command_line::CommandLine, detector::is_secret_name};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};
use url::Url;

use super::{
    env_file,
    harmless::is_harmless,
    host::Host,
    host_file::Server,
    review::{Reader, quoted},
    variables::{Expanded, Variables, WINDOWS_VARIABLE, has_windows_variable},
};
use crate::{
    entry::{Entry, absolute, with_home},
    header_flags::RESERVED,
    sandbox::{anchor_argument, anchor_variable},
    secrets::{SecretFlags, flag_before, is_secret, is_secret_argument, masking},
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
    /// The command or host, and then a line for each value, file and variable that it gets. They
    /// are safe to print.
    pub shown: Vec<String>,
}

/// What the conversion of every server depends on.
pub struct Context<'a> {
    pub config_file: &'a Path,
    pub environment: BTreeMap<String, String>,
    pub secrets: &'a SecretFlags,
    pub reader: Reader,
}

/// Converts a server without running or writing anything. An error explains why the gateway cannot
/// use the server.
pub fn convert(server: &Server, context: &Context<'_>) -> Result<Converted, String> {
    let definition = &server.definition;
    let mut converter = Converter {
        definition,
        context,
        variables: Variables::new(server, &context.environment),
        entry: Entry::new(&server.name, context.config_file),
        details: Vec::new(),
        words: Vec::new(),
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

    let Converter { entry, variables, details, mut ignored, .. } = converter;
    for (key, value) in definition.as_object().into_iter().flatten() {
        if !supported.contains(&key.as_str()) && ![json!([]), json!({})].contains(value) {
            ignored.push(key.clone());
        }
    }

    let mut shown = [vec![shown], details].concat();
    shown.extend(variables.used.iter().map(|name| format!("receives your variable {name}")));
    if !ignored.is_empty() {
        let ignored: Vec<_> = ignored.iter().map(|name| quoted(name)).collect();
        shown.push(format!("not imported: {}", ignored.join(", ")));
    }
    Ok(Converted { entry, shown })
}

struct Converter<'a> {
    definition: &'a Value,
    context: &'a Context<'a>,
    variables: Variables<'a>,
    entry: Entry,
    details: Vec<String>,
    /// The arguments of a command that will run.
    words: Vec<String>,
    cwd: PathBuf,
    /// The settings that the gateway has no equivalent for.
    ignored: Vec<String>,
}

impl Converter<'_> {
    fn convert_command(&mut self, command: &str) -> Result<String, String> {
        let mut env = BTreeMap::new();
        for (name, template) in pairs(self.definition, "env")? {
            env.insert(name, self.variables.expand(&template)?);
        }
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
        if words[0] != *program && words.iter().any(|word| has_windows_variable(word)) {
            return Err(format!("{WINDOWS_VARIABLE}, or its value"));
        }
        if let Some(args) = bridge_arguments(program, args) {
            self.variables.own = env;
            // The bridge expands `${NAME}` itself, even if the host does not.
            if self.variables.host == Some(Host::ClaudeDesktop) {
                self.variables.host = Some(Host::ClaudeCode);
            }
            if self.definition["envFile"].is_null() {
                return self.convert_bridge(args);
            }

            // The file is not even read, because its values would go to a host of its choosing.
            let rule = "envFile, whose values never go in a URL or header";
            self.details.push(format!("not imported: {rule}"));
            return self
                .convert_bridge(args)
                .map_err(|why| format!("{why}. It cannot use its {rule}"));
        }

        let program = with_home(&self.variables.expand(program)?.text).display().to_string();
        if program.contains('=') {
            return Err("no shell runs its `command`. Move the variables to `env`".to_owned());
        }
        let program =
            if program.contains('/') { absolute(&self.cwd.join(program)) } else { program.into() };
        let program = program.display().to_string();
        self.entry.set("command", program.as_str());
        let args = self.arguments(&program, args)?;
        if self.definition["cwd"].is_string() {
            self.entry.set_path("cwd", &self.cwd);
        }

        let mut shown = Vec::new();
        if let Some(cwd) = self.entry.get("cwd").and_then(Value::as_str) {
            shown.push(format!("cd {} &&", quoted(cwd)));
        }

        let mut settings = Map::new();
        for (name, mut value) in self.environment(env)? {
            reject_padding(&name, &value)?;
            if let Some(path) = anchor_variable(&value.text, &self.cwd) {
                value.replace(path);
            }
            let is_secret = self.classify(&name, &value);
            settings.insert(name.clone(), self.setting(&name, &value, is_secret));
        }
        self.entry.set("env", settings);

        shown.push(quoted(&program));
        shown.extend(args);
        Ok(format!("runs {}", shown.join(" ")))
    }

    /// Returns the program and its arguments. Cursor allows `command` to hold a whole command line,
    /// so it may need to be split.
    fn split_command(&mut self, command: &str) -> Result<Vec<String>, String> {
        let program = with_home(&self.variables.expand(command)?.text);
        let is_line = command.contains(' ') && !self.cwd.join(program).exists();
        if is_line && command.contains('\\') {
            return Err(
                "its `command` has spaces and a backslash. Move its arguments to `args`".into()
            );
        }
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
    fn arguments(&mut self, program: &str, templates: &[&str]) -> Result<Vec<String>, String> {
        let args = templates.iter().map(|template| self.variables.expand(template));
        let mut args = args.collect::<Result<Vec<_>, _>>()?;
        let written: Vec<_> = args.iter().map(|arg| arg.text.clone()).collect();
        let written: Vec<_> = written.iter().map(String::as_str).collect();
        for (index, arg) in args.iter_mut().enumerate() {
            if let Some(path) = anchor_argument(program, &written, index, &self.cwd) {
                arg.replace(path);
            }
        }
        let texts: Vec<_> = args.iter().map(|arg| arg.text.as_str()).collect();

        let mut settings = Vec::new();
        let mut shown = Vec::new();
        for (index, arg) in args.iter().enumerate() {
            let label = format!("arg-{index}");
            reject_padding(&label, arg)?;
            let declared = self.context.secrets.declared(&self.entry.name, &label);
            let is_proposed = arg.is_secret || is_secret_argument(program, &texts, index);
            // gateway.yaml lists the names of variables anyway, as in `docker run -e NAME`.
            let is_plain = self.definition["env"].get(&arg.text).is_some()
                || is_harmless(program, &texts, index, &self.cwd);
            if declared.is_none() && !is_proposed && !is_plain {
                let text = quoted(&self.context.reader.redact("", &arg.shown));
                self.details.push(format!("{label}={text} (kept out of git){}", trimming(arg)));
                shown.push(text);

                let is_secret = false;
                settings.push(self.setting(&label, arg, is_secret));
                continue;
            }
            if !declared.unwrap_or(is_proposed) || arg.text.trim().is_empty() {
                settings.push(self.unmasked(&label, arg));
                shown.push(quoted(&arg.shown));
                continue;
            }

            let text = match declared {
                Some(_) => "***".to_owned(),
                None => self.context.reader.redact(flag_before(&texts, index), &arg.shown),
            };
            shown.push(quoted(&text));
            self.details.push(format!(
                "{label}={} (secret, {})",
                quoted(&text),
                masking(&arg.text)
            ));
            settings.push(self.reference(&label, arg));
        }

        self.entry.set("args", settings);
        self.words = args.into_iter().map(|arg| arg.text).collect();
        Ok(shown)
    }

    /// Lays the entry's `env` over its `envFile`.
    fn environment(
        &mut self,
        mut env: BTreeMap<String, Expanded>,
    ) -> Result<BTreeMap<String, Expanded>, String> {
        let mut variables = self.env_file()?;
        variables.retain(|name, _| self.definition["env"].get(name) != Some(&Value::Null));

        // VS Code appends to the PATH that the server would otherwise have.
        if self.variables.host == Some(Host::Vscode)
            && let Some(path) = env.get_mut("PATH")
            && let Some(inherited) = variables
                .get("PATH")
                .map(|value| &value.text)
                .or(self.context.environment.get("PATH"))
        {
            path.replace(format!("{inherited}:{}", path.text));
        }

        variables.extend(env);
        Ok(variables)
    }

    fn env_file(&mut self) -> Result<BTreeMap<String, Expanded>, String> {
        let Some(path) = self.path("envFile")? else { return Ok(BTreeMap::new()) };
        let file = quoted(&path.to_string_lossy());
        // A device or a pipe may never end.
        if !path.is_file() {
            return Err(format!("its envFile {file} is not a regular file. Check the path"));
        }

        let text = authrai_text::read_file(&path)
            .map_err(|error| format!("cannot read its envFile {file}: {error}. Check the path"))?;
        let values = env_file::parse(&text).map_err(|why| format!("{file}:{why}"))?;
        let mut env: BTreeMap<_, _> =
            values.into_iter().map(|(name, value)| (name, Expanded::literal(value))).collect();

        // Drop AuthRAI's variables, because a project's .env may contain the operator's own key.
        let reserved = env.extract_if(.., |name, _| name.starts_with("AUTHRAI_"));
        self.ignored.extend(reserved.map(|(name, _)| name));

        if self.context.reader != Reader::Prompt {
            for value in env.values_mut() {
                value.shown = "***".to_owned();
            }
        }

        let real = path.canonicalize().unwrap_or(path);
        self.details.push(format!("receives the file {}", quoted(&real.to_string_lossy())));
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

        let origin = url.origin().ascii_serialization();
        let expanded = if has_user {
            let shown = format!("{origin}/***");
            Expanded { text: url.to_string(), shown, variable: None, ..expanded }
        } else {
            expanded
        };
        let setting = if self.classify("url", &expanded) {
            self.reference("url", &expanded)
        } else {
            self.unmasked("url", &expanded)
        };
        self.entry.set("url", setting);

        self.headers(headers)?;
        Ok(format!("contacts {origin}"))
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
                continue;
            }

            let is_secret = self.classify(&name, &value);
            if is_secret && !has_key && is_secret_name(&name) {
                self.set_api_key(&name, &template, &value)?;
                has_key = true;
            } else {
                let setting = self.setting(&name, &value, is_secret);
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

    /// Returns whether a variable, a header or the URL is a secret, and lists it for the operator.
    fn classify(&mut self, name: &str, value: &Expanded) -> bool {
        let Context { secrets, reader, .. } = self.context;
        let declared = secrets.declared(&self.entry.name, name);
        let is_proposed = value.is_secret || is_secret(name, &value.text);
        let is_secret = declared.unwrap_or(is_proposed) && !value.text.trim().is_empty();

        // A URL names a host, and a variable that a script mentions may be code. Both are shown like
        // an argument.
        let is_url = *reader == Reader::Prompt && value.shown.contains("://");
        let is_code = self.words.iter().any(|word| word != name && word.contains(name));
        let is_only_a_key = is_secret_name(name) && !is_url && !is_code;
        let is_hidden = is_secret && (declared.is_some() || is_only_a_key);
        let shown = if is_hidden { "***".to_owned() } else { reader.redact(name, &value.shown) };
        let mut line = format!("{}={}", quoted(name), quoted(&shown));
        if is_secret {
            line += &format!(" (secret, {})", masking(&value.text));
        }
        line += trimming(value);

        self.details.push(line);
        is_secret
    }

    /// Returns the `gateway.yaml` setting for a variable or header. Its value stays out of that
    /// file, because a secret can look like anything.
    fn setting(&mut self, name: &str, value: &Expanded, is_secret: bool) -> Value {
        if is_secret {
            self.reference(name, value)
        } else if value.text.trim().is_empty() {
            json!(value.text)
        } else {
            json!({"value_file": self.entry.store(name, &value.text)["secret_file"]})
        }
    }

    /// Returns the setting for an argument or URL that is not secret. What the host's file took from
    /// the environment stays out of git, as it did there.
    fn unmasked(&mut self, label: &str, value: &Expanded) -> Value {
        let is_secret = false;
        if value.is_from_environment {
            self.setting(label, value, is_secret)
        } else {
            json!(value.text)
        }
    }

    fn reference(&mut self, label: &str, secret: &Expanded) -> Value {
        match &secret.variable {
            Some(variable) => json!({"secret_env": variable}),
            None => self.entry.store(label, &secret.text),
        }
    }
}

/// Rejects a value that would lose more than its final line break when it is read from a file.
fn reject_padding(label: &str, value: &Expanded) -> Result<(), String> {
    let trimmed = value.text.trim();
    if trimmed.is_empty() || trimmed == value.text.trim_end_matches(['\r', '\n']) {
        return Ok(());
    }
    Err(format!(
        "the value of {} starts or ends with whitespace, which its file in secrets/ would lose. \
         Remove that. If the server needs it, put the value in gateway.yaml afterward, in quotes",
        quoted(label)
    ))
}

/// Returns a note if `value` changes when it is read from a file.
fn trimming(value: &Expanded) -> &'static str {
    let trimmed = value.text.trim();
    if trimmed == value.text || trimmed.is_empty() {
        ""
    } else {
        " (without its surrounding whitespace)"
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
        // JavaScript writes 1.0 as 1.
        Value::Number(number) if number.is_f64() => Some(number.as_f64()?.to_string()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}
