//! `gateway.yaml`. It belongs in git, so it refers to secrets by variable or file.
//!
//! docs/gateway.md documents each key. Relative paths start at the file's directory.

use std::{
    collections::BTreeMap,
    fmt::Display,
    net::{Ipv4Addr, SocketAddr},
    num::{NonZeroU32, NonZeroUsize},
    path::{Path, PathBuf},
    time::Duration,
};

use authrai_client::Environment;
pub use authrai_client::is_loopback;
use authrai_secrets::KeyKind;
use authrai_token::scope;
use secrecy::SecretString;
use serde::{Deserialize, Deserializer, de::DeserializeOwned};
use serde_json::{Map, Value};
use url::Url;

pub use crate::setting::Setting;
use crate::{grants::Sandbox, limits, paths::with_home};

/// The default listen address.
pub const LISTEN: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 8090);

/// Why a file, a secret or an upstream cannot be used, and the fix. Never contains a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(pub String);

impl ConfigError {
    /// Builds an error prefixed with `place`: a file, key or upstream.
    pub(crate) fn at(place: impl Display, why: impl Display) -> Self {
        Self(format!("{place}: {why}"))
    }
}

/// A gateway's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The origin at which callers reach the gateway, such as `https://tools.example.com`.
    pub public_url: String,
    /// The address that serves callers. Defaults to [`LISTEN`].
    pub listen: Option<SocketAddr>,
    /// The address that serves Prometheus metrics. By default, none.
    pub metrics_listen: Option<SocketAddr>,
    /// The listener's certificate. Without one, it serves plain HTTP.
    pub tls: Option<Tls>,
    /// The cluster that authorizes requests.
    pub authrai: Cluster,
    /// Allows plain HTTP to other machines in `public_url` and `authrai.urls`.
    #[serde(default)]
    pub allow_http: bool,
    /// The origins of web pages that may call the gateway.
    #[serde(default)]
    pub allowed_origins: Vec<String>,
    /// The variable with the key that binds MCP sessions to their callers.
    pub session_key_env: Option<String>,
    /// The file with that key. Without either, each process generates its own.
    pub session_key_file: Option<PathBuf>,
    /// Maximum requests in flight per caller, including open streams.
    pub requests_per_caller: Option<NonZeroUsize>,
    /// Maximum open MCP sessions per caller and upstream.
    pub sessions_per_caller: Option<NonZeroUsize>,
    /// Maximum requests per caller and second that are forwarded without a decision.
    pub undecided_per_second: Option<NonZeroU32>,
    /// The upstreams by name, which is also the first segment of their path.
    #[serde(default, deserialize_with = "or_empty")]
    pub upstreams: BTreeMap<String, UpstreamConfig>,
    /// The file that this was read from.
    #[serde(skip)]
    pub path: PathBuf,
}

/// PEM files, which are reloaded when they change.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    /// The certificate chain.
    pub certificate_file: PathBuf,
    /// The certificate's private key.
    pub key_file: PathBuf,
}

/// An AuthRAI cluster, and the tenant whose tokens are accepted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// The nodes' URLs.
    pub urls: Vec<String>,
    /// The organization's ID.
    pub organization: String,
    /// `live` or `test`.
    pub environment: Environment,
    /// A PEM file with CAs to trust for the nodes, in addition to the system's.
    pub ca_file: Option<PathBuf>,
}

/// A server behind the gateway, and its resource. Only the node validates the resource's fields,
/// when `authrai apply` sends them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpstreamConfig {
    /// An MCP server's endpoint, or the base URL of an HTTP API or a forge. It can be a secret, if it
    /// contains a key.
    pub url: Option<Setting>,
    /// Instead of `url`, the program of an MCP server that speaks on standard input and output.
    pub command: Option<String>,
    /// The command's arguments. No shell interprets them.
    #[serde(default, deserialize_with = "or_empty")]
    pub args: Vec<Setting>,
    /// The command's working directory. Defaults to a new temporary one for each process.
    pub cwd: Option<PathBuf>,
    /// The command's variables, in addition to a minimal environment.
    #[serde(default, deserialize_with = "or_empty")]
    pub env: BTreeMap<String, Setting>,
    /// What the command can reach. Without it, the command does not start.
    pub sandbox: Option<Sandbox>,
    /// Whether the command's callers share a `HOME`.
    pub home: Option<Home>,
    /// Maximum processes of the command.
    pub max_processes: Option<NonZeroUsize>,
    /// Maximum processes per agent and person. If unset, a new session replaces unused ones.
    pub processes_per_caller: Option<NonZeroUsize>,
    /// Whether a host that can confirm must use `initialize` if the command supports it. Defaults
    /// to true.
    pub prefer_initialize: Option<bool>,
    /// How long an unused process keeps running.
    pub idle_seconds: Option<NonZeroU32>,
    /// How long a new process has to respond.
    pub start_seconds: Option<NonZeroU32>,
    /// How people connect their own accounts: the resource's `upstream`, without its `url`.
    pub accounts: Option<Map<String, Value>>,
    /// The variable with the resource's gateway secret, which is required to fetch account tokens.
    pub gateway_secret_env: Option<String>,
    /// The file with that secret.
    pub gateway_secret_file: Option<PathBuf>,
    /// The server's protocol.
    #[serde(default)]
    pub protocol: ProtocolName,
    /// The paths of the only repositories that callers can reach at a forge, such as `acme/web`.
    #[serde(default)]
    pub repositories: Vec<String>,
    /// The variable with the server's API key.
    pub secret_env: Option<String>,
    /// The file with that key.
    pub secret_file: Option<PathBuf>,
    /// The header that carries the key. Defaults to `Authorization`.
    pub secret_header: Option<String>,
    /// The authentication scheme. Defaults to `Bearer` for `Authorization`, or `Basic` at a forge,
    /// and to none otherwise.
    pub secret_scheme: Option<String>,
    /// Fixed headers for every request, such as an API version.
    #[serde(default)]
    pub headers: BTreeMap<String, Setting>,
    /// Further request headers that every operation of an HTTP API forwards, and that rules see.
    #[serde(default)]
    pub forward_headers: Vec<String>,
    /// Further request headers that are irrelevant to an HTTP API. `*` matches any text.
    #[serde(default)]
    pub ignore_headers: Vec<String>,
    /// Tells the server who is calling, in forward auth's `X-AuthRAI-*` headers.
    #[serde(default)]
    pub forward_identity: bool,
    /// A PEM file with CAs to trust for this server, in addition to the system's.
    pub ca_file: Option<PathBuf>,
    /// How long a server with a `url` may stay silent before or during a response.
    pub timeout_seconds: Option<NonZeroU32>,
    /// How long a call may take, including its response.
    pub max_call_seconds: Option<NonZeroU32>,
    /// Maximum size of a request body.
    #[serde(default)]
    pub max_body_bytes: BodyLimit,
    /// The arguments that the audit log records for every tool that declares them.
    #[serde(default, deserialize_with = "or_empty")]
    pub audit_arguments: Vec<String>,
    /// The resource's name. Defaults to the upstream's.
    pub resource_name: Option<String>,
    /// The resource's ID. It identifies the resource when its name and URL change together.
    pub id: Option<String>,
    /// The people on whose behalf agents can get its tokens.
    pub allowed_people: Option<Value>,
    /// The default scopes for token requests.
    pub default_scope: Option<Vec<String>>,
    /// What the consent page says about each scope.
    #[serde(default, deserialize_with = "or_empty")]
    pub scope_descriptions: BTreeMap<String, String>,
    /// The lifetime of tokens issued with a person's consent, in seconds.
    pub token_ttl: Option<Value>,
    /// The format of its tokens.
    pub token_format: Option<Value>,
    /// The claims about a person that its tokens reveal.
    pub person_claims: Option<Value>,
    /// The URL of its developer documentation.
    pub documentation: Option<Value>,
}

impl UpstreamConfig {
    /// Returns `url`, unless it is secret.
    pub fn plain_url(&self) -> Option<&str> {
        self.url.as_ref()?.as_plain()
    }

    /// Returns the files that the settings refer to, as they are written.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.value_files().chain(self.ca_file.as_deref())
    }

    /// Like [`UpstreamConfig::files`], without the CAs, which are public.
    pub(crate) fn value_files(&self) -> impl Iterator<Item = &Path> {
        let named = self.env.values().chain(self.headers.values());
        let settings = self.url.iter().chain(&self.args).chain(named);

        [&self.secret_file, &self.gateway_secret_file]
            .into_iter()
            .filter_map(Option::as_deref)
            .chain(settings.filter_map(Setting::file))
    }

    pub(crate) fn max_call(&self) -> Duration {
        let default = match self.protocol {
            ProtocolName::Mcp | ProtocolName::Http => limits::CALL_MAX_S,
            ProtocolName::Git => limits::GIT_CALL_MAX_S,
        };
        Duration::from_secs(self.max_call_seconds.map_or(default, u32::from).into())
    }
}

/// The value of an upstream's `home`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Home {
    /// One per person, or per agent if it acts for no person.
    #[default]
    Private,
    /// One for all callers.
    Shared,
}

/// The value of `max_body_bytes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "usize")]
pub struct BodyLimit {
    pub(crate) bytes: usize,
}

impl Default for BodyLimit {
    fn default() -> Self {
        Self { bytes: limits::BODY_DEFAULT_BYTES }
    }
}

impl TryFrom<usize> for BodyLimit {
    type Error = String;

    fn try_from(bytes: usize) -> Result<Self, String> {
        if !(1..=limits::BODY_MAX_BYTES).contains(&bytes) {
            return Err(format!("max_body_bytes must be 1 to {} (8 MiB)", limits::BODY_MAX_BYTES));
        }
        Ok(Self { bytes })
    }
}

/// The value of an upstream's `protocol`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProtocolName {
    /// MCP, over Streamable HTTP or stdio.
    #[default]
    Mcp,
    /// An HTTP API.
    Http,
    /// Git's smart HTTP protocol.
    Git,
}

impl ProtocolName {
    /// Returns whether an upstream's tools are in a file. Git's are fixed.
    pub fn has_tools_file(self) -> bool {
        self != Self::Git
    }
}

impl Config {
    pub(crate) fn normalize(&mut self) -> Result<(), ConfigError> {
        let public = parse_origin("public_url", &self.public_url)?;
        if public.scheme() == "http" && !is_loopback(&public) && !self.allow_http {
            let why = "tokens would cross the network in plain text. Use https, or set \
                       `allow_http: true`";
            return Err(ConfigError::at("public_url", why));
        }

        self.public_url = public.origin().ascii_serialization();
        for origin in &mut self.allowed_origins {
            *origin = parse_origin("allowed_origins", origin)?.origin().ascii_serialization();
        }

        let id = self.authrai.organization.strip_prefix("org_");
        if !id.is_some_and(|id| id.len() == 26 && id.bytes().all(|c| c.is_ascii_alphanumeric())) {
            let why = "it must be org_ and 26 characters, as `authrai whoami` shows it";
            return Err(ConfigError::at("authrai.organization", why));
        }

        for name in self.upstreams.keys() {
            check_name(name)?;
        }
        self.check_isolation()
    }

    /// Returns the name of an upstream that is a command, if any.
    pub(crate) fn any_command(&self) -> Option<&String> {
        self.upstreams
            .iter()
            .find_map(|(name, upstream)| upstream.command.is_some().then_some(name))
    }

    /// Returns the name of an upstream with personal accounts, if any.
    pub(crate) fn any_accounts(&self) -> Option<&String> {
        self.upstreams
            .iter()
            .find_map(|(name, upstream)| upstream.accounts.is_some().then_some(name))
    }

    fn check_isolation(&self) -> Result<(), ConfigError> {
        let Some(command) = self.any_command() else { return Ok(()) };
        let Some(accounts) = self.any_accounts() else { return Ok(()) };

        Err(ConfigError(format!(
            "one gateway cannot have both a command ({command}) and personal accounts \
             ({accounts}), because the command could read the gateway secret. Put one of them in \
             a second gateway, as with `--config personal/gateway.yaml`, and run that as another \
             user"
        )))
    }

    /// Reads the gateway secret that unlocks the personal accounts of the upstream `name`.
    ///
    /// # Errors
    /// If the configuration names no gateway secret, or the secret cannot be read.
    pub fn gateway_secret(&self, name: &str) -> Result<SecretString, ConfigError> {
        let upstream = &self.upstreams[name];
        let variable = upstream.gateway_secret_env.as_deref();
        let file = upstream.gateway_secret_file.as_deref();

        read_secret(self.folder(), "gateway_secret", variable, file)?.ok_or_else(|| {
            ConfigError(format!(
                "`accounts` needs gateway_secret_file or gateway_secret_env. Get the secret from \
                 `authrai resource create-gateway-secret {}`",
                upstream.resource_name.as_deref().unwrap_or(name)
            ))
        })
    }

    /// Returns the URL that callers use for an upstream, which identifies its resource.
    pub fn resource_url(&self, name: &str) -> String {
        match self.upstreams.get(name).map(|upstream| upstream.protocol) {
            Some(ProtocolName::Mcp) => format!("{}/{name}/mcp", self.public_url),
            Some(ProtocolName::Http | ProtocolName::Git) | None => {
                format!("{}/{name}", self.public_url)
            }
        }
    }

    /// Returns the file with an upstream's tools or operations.
    pub fn tools_file(&self, name: &str) -> PathBuf {
        self.path.with_file_name(format!("{name}.tools.yaml"))
    }

    pub(crate) fn sessions_per_caller(&self) -> usize {
        self.sessions_per_caller.map_or(limits::SESSIONS_PER_CALLER, usize::from)
    }

    /// Returns the base directory for relative paths.
    pub fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    /// Locates a path from a `sandbox`, in which `~` is the gateway's home.
    pub(crate) fn granted(&self, path: &Path) -> PathBuf {
        self.resolve(&with_home(path))
    }

    pub(crate) fn resolve(&self, path: &Path) -> PathBuf {
        self.folder().join(path)
    }
}

/// Reads the secret configured by `{key}_env` or `{key}_file`, if either is set.
pub(crate) fn read_secret(
    folder: &Path,
    key: &str,
    variable: Option<&str>,
    file: Option<&Path>,
) -> Result<Option<SecretString>, ConfigError> {
    let (place, secret) = match (variable, file) {
        (None, None) => return Ok(None),
        (Some(name), None) => (format!("{key}_env"), SecretSource::Variable(name).read()),
        (None, Some(file)) => {
            (format!("{key}_file"), SecretSource::File(&folder.join(file)).read())
        }
        (Some(_), Some(_)) => {
            return Err(ConfigError(format!("set {key}_env or {key}_file, not both")));
        }
    };

    secret.map(Some).map_err(|why| ConfigError::at(place, why))
}

/// Where a secret is kept.
#[derive(Clone, Copy)]
pub enum SecretSource<'a> {
    /// The environment variable with this name.
    Variable(&'a str),
    /// The file at this path.
    File(&'a Path),
}

impl SecretSource<'_> {
    /// Reads the secret, without surrounding whitespace. Every secret is read here.
    ///
    /// # Errors
    /// If it is missing or empty, or holds an AuthRAI API key or operator key under any name.
    pub fn read(self) -> Result<SecretString, ConfigError> {
        let text = match self {
            Self::Variable("AUTHRAI_KEY" | "AUTHRAI_OPERATOR_KEY") => return Err(banned_key()),
            Self::Variable(name) => read_variable(name)?,
            Self::File(path) => read_secret_file(path)?,
        };

        reject_our_keys(&text)?;
        match text.trim() {
            "" => Err(ConfigError("the secret is empty".into())),
            secret => Ok(secret.into()),
        }
    }
}

/// Checks a value that an upstream would receive.
///
/// # Errors
/// If it holds an AuthRAI API key or operator key.
pub fn reject_our_keys(text: &str) -> Result<(), ConfigError> {
    let kinds = [KeyKind::ApiLive, KeyKind::ApiTest, KeyKind::Operator];
    if kinds.iter().any(|kind| text.contains(kind.prefix())) { Err(banned_key()) } else { Ok(()) }
}

fn banned_key() -> ConfigError {
    let why = "no upstream may have AUTHRAI_KEY, or any other AuthRAI API or operator key, because \
               it could then change its own rules. Give it a key of its own";
    ConfigError(why.into())
}

fn read_secret_file(path: &Path) -> Result<String, ConfigError> {
    // Keep the path out of the error, in case the operator pasted the secret in its place.
    let fix = "Give the path of a file that contains the secret";
    authrai_text::read_file(path)
        .map_err(|error| ConfigError(format!("cannot read the file: {error}. {fix}")))
}

fn read_variable(name: &str) -> Result<String, ConfigError> {
    let is_name = name.bytes().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b'_')
        && (name.contains('_') || !name.contains(|c: char| c.is_ascii_digit()));
    let why = match std::env::var(name) {
        // `KEY=$(cat FILE)` keeps the file's byte order mark.
        Ok(value) => match authrai_text::decode(value.as_bytes()) {
            Ok(text) => return Ok(text.into_owned()),
            Err(error) => error.to_string(),
        },
        Err(_) if is_name => format!("the variable {name} is not set. Export it first"),
        // Keep the name out of the error, since it may be a secret that was pasted by mistake.
        Err(_) => "no such variable is set. Give its name, such as API_KEY, not its value".into(),
    };
    Err(ConfigError(why))
}

/// Checks that an upstream's name can be a path segment, a file name and part of a scope.
///
/// # Errors
/// If the name is malformed, too long or reserved.
pub fn check_name(name: &str) -> Result<(), ConfigError> {
    let is_valid = name.len() <= limits::NAME_MAX_BYTES
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.bytes().all(|c| matches!(c, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'))
        && !["healthz", "readyz"].contains(&name);
    if is_valid {
        return Ok(());
    }

    Err(ConfigError(format!(
        "an upstream's name must start with a lowercase letter, have at most {} lowercase \
         letters, digits, - or _, and not be healthz or readyz",
        limits::NAME_MAX_BYTES
    )))
}

/// Checks that a tool's scope is one that a resource can define.
pub(crate) fn check_scope(text: &str) -> Result<(), String> {
    if !scope::is_valid(text) || text.contains('*') {
        return Err(format!("the scope {text:?} must be a name such as files.read, without *"));
    }
    Ok(())
}

/// Reads a text file. On failure, the advice in `fix` is appended to the error message.
pub(crate) fn read(path: &Path, fix: &str) -> Result<String, ConfigError> {
    authrai_text::read_file(path)
        .map_err(|error| ConfigError(format!("cannot read {}: {error}. {fix}", path.display())))
}

/// The top-level keys of gateway and tools files that are written before their first entry. Without
/// entries, they serve nothing.
pub const MAY_BE_EMPTY: [&str; 4] = ["upstreams", "tools", "definitions", "operations"];

pub(crate) fn parse_yaml<T: DeserializeOwned>(text: &str, path: &Path) -> Result<T, ConfigError> {
    authrai_yaml::parse(text, &MAY_BE_EMPTY).map_err(|error| {
        ConfigError::at(format!("{}:{}", path.display(), error.line), error.message)
    })
}

/// Deserializes null as an empty collection.
pub(crate) fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Deserializes either a list or a single item.
pub(crate) fn one_or_many<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    let list = match Value::deserialize(deserializer)? {
        list @ Value::Array(_) => list,
        item => Value::Array(vec![item]),
    };
    serde_json::from_value(list).map_err(serde::de::Error::custom)
}

/// Parses the URL under `key`. Errors do not quote it, since it may contain a password.
pub(crate) fn parse_url(key: &str, text: &str) -> Result<Url, ConfigError> {
    if !text.starts_with("http://") && !text.starts_with("https://") {
        return Err(ConfigError(format!("{key} must begin with http:// or https://")));
    }

    let url = Url::parse(text)
        .map_err(|error| ConfigError(format!("{key} is not a valid URL: {error}")))?;
    if url.authority().contains('@') || url.fragment().is_some() {
        return Err(ConfigError(format!(
            "{key} must have no user, password or fragment. Pass a key with secret_env"
        )));
    }
    Ok(url)
}

fn parse_origin(key: &str, text: &str) -> Result<Url, ConfigError> {
    let url = parse_url(key, text)?;
    if url.path() != "/" || url.query().is_some() {
        return Err(ConfigError(format!("{key} must have no path or query")));
    }
    Ok(url)
}
