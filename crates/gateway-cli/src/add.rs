//! `authrai gateway add`: takes an upstream's URL or command, and gives it a protected URL on the
//! gateway.

use std::{
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use authrai_cli::{
    Exit, Failure,
    output::{self, print},
};
use authrai_gateway::{
    MASKED_MIN_BYTES,
    config::{Config, ProtocolName, check_name},
    git, probe,
};
use clap::{ArgMatches, Args};
use secrecy::ExposeSecret;
use serde_json::{Map, Value, json};

use super::{
    accounts::{self, OAuthFlags, Operator},
    caveats::Caveats,
    config_text::{Written, apply_command, invalid},
    draft::{Draft, Writes, read_if_present},
    entry::{Entry, absolute},
    git::{GitFlags, instructions},
    header_flags::HeaderFlags,
    listing::Listing,
    next_steps,
    openapi::OpenApiFlags,
    sandbox::{SandboxFlags, Trial, anchor_argument, anchor_variable, reject_exposure},
    secrets::{self, SecretFlags},
    setup::{Setup, SetupFlags},
};

/// The arguments that apply only to an upstream with a URL, not to one that is started by a
/// command.
const URL_ONLY: [&str; 10] = [
    "upstream_url",
    "http",
    "git",
    "secret_file",
    "secret_header",
    "secret_scheme",
    "header",
    "upstream_ca_file",
    "personal_keys",
    "callback_port",
];

/// `authrai gateway add`
#[derive(Debug, Args)]
pub struct Add {
    /// A short name, which becomes part of the upstream's URL and scopes
    name: String,
    /// The MCP server's endpoint, or the base URL of the HTTP API or forge
    #[arg(value_name = "URL")]
    upstream_url: Option<String>,
    /// Instead of a URL, the command that starts a stdio MCP server
    #[arg(last = true, value_name = "COMMAND", conflicts_with_all = URL_ONLY)]
    command_line: Vec<String>,
    /// Set a variable that is not secret, and so is committed and not masked; can be repeated
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "upstream_url")]
    env: Vec<String>,
    /// The command's working directory [default: a new temporary one for each process]
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "upstream_url")]
    cwd: Option<PathBuf>,
    /// How long the command has to respond when it starts [default: 120]
    #[arg(long, value_name = "SECONDS", conflicts_with = "upstream_url")]
    start_seconds: Option<NonZeroU32>,
    #[command(flatten)]
    sandbox: SandboxFlags,
    /// The upstream is an HTTP API, whose operations you list in NAME.tools.yaml
    #[arg(long)]
    http: bool,
    #[command(flatten)]
    git: GitFlags,
    /// The environment variable with the upstream's API key. A command gets it under that name, and
    /// can have several
    #[arg(long, value_name = "VARIABLE", conflicts_with = "secret_file")]
    secret_env: Vec<String>,
    /// The file with the upstream's API key
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// The header that carries the key [default: Authorization]
    #[arg(long, value_name = "HEADER")]
    secret_header: Option<String>,
    /// The word before the key [default: Bearer in Authorization, or Basic with --git]
    #[arg(long, value_name = "WORD")]
    secret_scheme: Option<String>,
    #[command(flatten)]
    headers: HeaderFlags,
    #[command(flatten)]
    secrets: SecretFlags,
    /// Also trust the certificates in this PEM file for the upstream
    #[arg(long, value_name = "FILE")]
    upstream_ca_file: Option<PathBuf>,
    #[command(flatten)]
    setup: SetupFlags,
    /// Have each person enter their own API key (preview). Yours, from --secret-env, only lists the
    /// tools
    #[arg(long)]
    personal_keys: bool,
    #[command(flatten)]
    oauth: OAuthFlags,
    /// The port of your own sign-in's redirect URI, http://127.0.0.1:PORT/callback [default: any]
    #[arg(long, value_name = "PORT")]
    callback_port: Option<u16>,
    #[command(flatten)]
    openapi: OpenApiFlags,
}

/// Runs `authrai gateway add`. A failure leaves the files as they were, so the command can be
/// rerun.
pub async fn run(add: &Add, flags: &ArgMatches) -> Result<(), Failure> {
    let name = add.name.as_str();
    check_name(name).map_err(|error| usage(&error.0))?;
    if let Some(operations) = add.openapi.list()? {
        return print(&operations);
    }

    let entry = add.entry()?;
    add.secrets.check_matched()?;
    let setup = Setup::connect(&add.setup, flags).await?;
    let before = setup.config()?;
    let file = before.path.display();

    let (config, outcome) = if add.is_extension(&before, &entry)? {
        let config = Box::pin(setup.extend(name, Some(add.operations(&before)?))).await?;
        (config, format!("Updated {name} in {file}"))
    } else if add.only_admits_people(&before, &entry)? {
        let config = Box::pin(setup.extend(name, None)).await?;
        (config, format!("Updated {name} in {file}"))
    } else {
        (Box::pin(add.create(&setup, entry)).await?, format!("Added {name} to {file}"))
    };

    print(&format!("{outcome}, with {}", next_steps::tools(&config, name)?))?;
    if config.upstreams[name].protocol == ProtocolName::Git {
        print(&next_steps::start(&config))?;
        return print(&instructions(&config, name));
    }
    if config.upstreams[name].accounts.is_some() && !before.upstreams.contains_key(name) {
        Box::pin(accounts::finish(&setup, &config, name)).await?;
    }
    print(&next_steps::audit(&config, name)?)?;
    print(&next_steps::review(&config, name)?)?;
    print(&next_steps::start(&config))?;
    print(&next_steps::connect(&config, name))?;
    print(&next_steps::people(&config, [name]))
}

impl Add {
    fn is_http(&self) -> bool {
        self.http || self.openapi.is_given()
    }

    fn has_secret(&self) -> bool {
        !self.secret_env.is_empty() || self.secret_file.is_some()
    }

    /// Builds the upstream's `gateway.yaml` entry, with the settings needed to connect to it.
    fn entry(&self) -> Result<Entry, Failure> {
        match (&self.upstream_url, self.command_line.as_slice()) {
            (Some(url), _) => self.url_entry(url),
            (None, [program, args @ ..]) => self.command_entry(program, args),
            (None, []) => Err(usage("give the upstream's URL, or its command after `--`")),
        }
    }

    fn url_entry(&self, url: &str) -> Result<Entry, Failure> {
        if self.sandbox.is_given() {
            return Err(usage("the sandbox and home flags need a command instead of a URL"));
        }
        if self.secret_env.len() > 1 {
            return Err(usage(
                "a URL takes one --secret-env. List further secrets under the upstream's `headers` \
                 in gateway.yaml, as `Name: {secret_env: VARIABLE}`",
            ));
        }
        if self.oauth.is_given() && (self.has_secret() || self.personal_keys) {
            return Err(usage(
                "people either sign in with OAuth or use a key. Omit the OAuth flags, or \
                 --secret-env, --secret-file and --personal-keys",
            ));
        }
        if self.git.is_given() && (self.oauth.is_given() || self.personal_keys) {
            return Err(usage(
                "--git has no personal accounts. Give it one key, with --secret-env",
            ));
        }

        let mut entry = Entry::new(&self.name, self.setup.path());
        entry.set("url", url);
        entry.set("protocol", self.is_http().then_some("http"));
        self.git.add_to(&mut entry)?;
        if !self.personal_keys {
            entry.set("secret_env", self.secret_env.first().cloned());
            if let Some(file) = &self.secret_file {
                entry.set_path("secret_file", file);
            }
        }

        entry.set("secret_header", self.secret_header.clone());
        entry.set("secret_scheme", self.secret_scheme.clone());
        if let Some(file) = &self.upstream_ca_file {
            entry.set_path("ca_file", file);
        }

        let mut headers = Map::new();
        for (name, value) in self.headers.parse(self.secret_header.as_deref())? {
            let setting =
                self.setting(&mut entry, &name, &value, secrets::is_secret(&name, &value));
            headers.insert(name, setting);
        }
        entry.set("headers", headers);
        Ok(entry)
    }

    fn command_entry(&self, program: &str, args: &[String]) -> Result<Entry, Failure> {
        if self.openapi.is_given() || self.oauth.is_given() {
            return Err(usage("the OpenAPI and OAuth flags need a URL instead of a command"));
        }

        let cwd = self.cwd.as_deref().unwrap_or(Path::new("."));
        if program.contains([' ', '=']) && !cwd.join(program).exists() {
            return Err(usage(
                "no shell runs the command. Pass the program and its arguments as separate words, \
                 and its variables with --env or --secret-env",
            ));
        }

        let mut entry = Entry::new(&self.name, self.setup.path());
        let mut settings = Vec::new();
        let typed: Vec<_> = args.iter().map(String::as_str).collect();
        let anchored: Vec<_> =
            (0..typed.len()).map(|index| anchor_argument(program, &typed, index, cwd)).collect();
        let args: Vec<_> =
            anchored.iter().zip(&typed).map(|(path, arg)| path.as_deref().unwrap_or(arg)).collect();
        for (index, arg) in args.iter().enumerate() {
            let is_proposed = secrets::is_secret_argument(program, &args, index);
            settings.push(self.setting(&mut entry, &format!("arg-{index}"), arg, is_proposed));
        }

        let is_path = program.contains('/');
        let program = if is_path { absolute(&cwd.join(program)) } else { program.into() };
        entry.set("command", program.display().to_string());
        entry.set("args", settings);
        entry.set("start_seconds", self.start_seconds.map(u32::from));
        if let Some(cwd) = &self.cwd {
            entry.set_path("cwd", cwd);
        }
        entry.set("env", self.variables(cwd)?);
        Ok(entry)
    }

    /// Returns the setting for an argument or header: a reference to a file if it is a secret.
    fn setting(&self, entry: &mut Entry, label: &str, value: &str, is_proposed: bool) -> Value {
        if !self.secrets.declared(&self.name, label).unwrap_or(is_proposed) {
            return json!(value);
        }

        output::note(&format!(
            "note: {label} is treated as a secret, so it goes in {}, and is {}. If it is not one, \
             use `--not-secret {label}`, or write it in gateway.yaml",
            entry.secret_path(label),
            secrets::masking(value)
        ));
        entry.store(label, value)
    }

    /// Builds the command's `env` setting. Errors never include a value, since it may be a secret.
    fn variables(&self, cwd: &Path) -> Result<Map<String, Value>, Failure> {
        let mut env = Map::new();
        for variable in &self.secret_env {
            if accounts::secret_in("--secret-env", variable)?.expose_secret().len()
                < MASKED_MIN_BYTES
            {
                output::note(&format!("warning: {variable} is too short to be masked in results"));
            }
            env.insert(variable.clone(), json!({"secret_env": variable}));
        }

        for assignment in &self.env {
            let (name, value) = assignment
                .split_once('=')
                .filter(|(name, _)| !name.is_empty())
                .ok_or_else(|| usage("--env must be NAME=VALUE"))?;
            if secrets::is_secret(name, value) {
                output::note(&format!(
                    "note: --env {name} goes in gateway.yaml, and is not masked. If it is a \
                     secret, use `--secret-env {name}`"
                ));
            }
            let value = anchor_variable(value, cwd).unwrap_or(value.to_owned());
            if env.insert(name.to_owned(), json!(value)).is_some() {
                return Err(usage(&format!("--env {name} is already set by another flag")));
            }
        }
        Ok(env)
    }

    /// Returns whether the command only adds `allowed_people` to an existing upstream.
    fn only_admits_people(&self, config: &Config, entry: &Entry) -> Result<bool, Failure> {
        let Some(old) = config.upstreams.get(&self.name) else { return Ok(false) };
        let lacks_accounts =
            old.accounts.is_none() && (self.personal_keys || self.oauth.is_given());
        if old.allowed_people.is_some() || self.setup.allowed_people().is_none() || lacks_accounts {
            return Ok(false);
        }

        entry.check_secrets()?;
        Ok(Written::read(config)?.different_key(entry).is_none())
    }

    /// Returns whether the command adds operations to an existing upstream.
    fn is_extension(&self, config: &Config, entry: &Entry) -> Result<bool, Failure> {
        let Some(old) = config.upstreams.get(&self.name) else { return Ok(false) };
        if !self.openapi.is_given()
            || old.protocol != ProtocolName::Http
            || old.plain_url() != self.upstream_url.as_deref()
        {
            return Ok(false);
        }

        entry.check_secrets()?;
        let wants_accounts = self.personal_keys || self.oauth.is_given();
        let key = match Written::read(config)?.different_key(entry) {
            Some(key) => key,
            None if wants_accounts && old.accounts.is_none() => "accounts",
            None => return Ok(true),
        };

        Err(usage(&format!(
            "{} already has the upstream {}, and its `{key}` differs. Omit that flag, or edit the \
             file and run `{}`",
            config.path.display(),
            self.name,
            apply_command(config)
        )))
    }

    async fn create(&self, setup: &Setup<'_>, mut entry: Entry) -> Result<Config, Failure> {
        let name = self.name.as_str();
        let mut config = setup.preview(&entry)?;
        let mut writes = entry.write_secrets()?;
        if self.upstream_url.is_none() {
            let shown = self.sandbox.complete(&mut entry, &config);
            output::note(&format!("{name}\n  {}", shown.join("\n  ")));
            config = setup.preview(&entry)?;
            reject_exposure(&config, name)?;
            Box::pin(setup.rehearse(&entry)).await?;
            Caveats { config: &config, name }.of_command();
        }

        let trial = Trial::begin(&config, name)?;
        let tools = match Box::pin(self.contact(&config)).await? {
            Contact::Tools(tools) => Some(tools),
            Contact::Forge => None,
            Contact::Accounts(accounts) => {
                Some(Box::pin(self.with_accounts(setup, &mut entry, accounts, &mut writes)).await?)
            }
        };

        Caveats { config: &config, name }.of_url();
        let config = Box::pin(setup.register(entry, tools, writes)).await?;
        trial.keep(&config, name)?;
        Ok(config)
    }

    async fn contact(&self, config: &Config) -> Result<Contact, Failure> {
        let name = &self.name;
        if self.git.is_given() {
            return git::probe(config, name).await.map(|()| Contact::Forge).map_err(invalid);
        }
        if self.personal_keys {
            return Ok(Contact::Accounts(json!({"type": "api_key"})));
        }
        if self.oauth.is_given() {
            return self.oauth.require(config, name).await.map(Contact::Accounts);
        }

        if self.is_http() {
            let operations = self.operations(config)?;
            if let Some(warning) = probe(config, name).await.map_err(invalid)? {
                if let Some(accounts) = self.oauth.detect(config, name).await? {
                    return Ok(Contact::Accounts(accounts));
                }
                output::note(&format!("warning: {warning}"));
            }
            return Ok(Contact::Tools(operations));
        }

        match Listing::fetch(config, name, None).await {
            Ok(listing) => listing.into_tools_file(config, name).map(Contact::Tools),
            Err(failure) => {
                self.oauth.detect(config, name).await?.map(Contact::Accounts).ok_or(failure)
            }
        }
    }

    /// Adds personal accounts to `entry`, and lists the tools using the operator's account.
    async fn with_accounts(
        &self,
        setup: &Setup<'_>,
        entry: &mut Entry,
        accounts: Value,
        writes: &mut Writes,
    ) -> Result<Draft, Failure> {
        let name = &self.name;
        let secret_file = entry.secret_path("gateway-secret");
        entry.set("gateway_secret_file", secret_file.as_str());
        entry.set("accounts", accounts);

        let config = setup.preview(entry)?;
        Box::pin(setup.rehearse(entry)).await?;
        writes.hide_from_git(&config.folder().join(secret_file))?;
        if self.is_http() {
            probe(&config, name).await.map_err(invalid)?;
            return self.operations(&config);
        }

        let operator = Operator {
            secret_env: self.secret_env.first().map(String::as_str),
            secret_file: self.secret_file.as_deref(),
            callback_port: self.callback_port,
        };
        let token = operator.token(&config, name).await?;
        Listing::fetch(&config, name, token).await?.into_tools_file(&config, name)
    }

    /// Returns an HTTP API's tools file.
    fn operations(&self, config: &Config) -> Result<Draft, Failure> {
        let path = config.tools_file(&self.name);
        let old = read_if_present(&path)?;

        let upstream = &config.upstreams[&self.name];
        let new = self.openapi.tools_file(&self.name, upstream, old.as_deref())?;
        Ok(Draft::new(path, old, new))
    }
}

/// The result of the first contact with an upstream.
enum Contact {
    Tools(Draft),
    /// The upstream is a forge, which has no tools file.
    Forge,
    /// The upstream needs personal accounts. Holds the value for its `accounts` setting.
    Accounts(Value),
}

fn usage(message: &str) -> Failure {
    Failure::new(Exit::Usage, message)
}
