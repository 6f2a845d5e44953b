//! `authrai gateway add`: from an upstream's URL to a protected one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    path::{Path, PathBuf},
    rc::Rc,
};

use authrai_cli::{
    Exit, Failure, invocation,
    output::{self, counted, print},
    remote::{
        Access, Client, Request,
        configuration::{Files, Plan, Source, findings},
        items, text,
    },
};
use authrai_gateway::{
    config::{Config, check_name},
    http::Operations,
    mcp::{Pins, flow_list, scalar},
    probe,
};
use authrai_token::target;
use clap::{ArgMatches, Args};
use serde_json::Value;
use url::Url;

use super::{
    caveats::Caveats,
    config_text::{self, ConfigFlag, apply_command, invalid},
    draft::{self, Draft},
    header_flags::HeaderFlags,
    pin::{self, read_if_present},
    resource::{self, Upstream},
    update::Update,
};

/// How many tools to name per scope.
const TOOLS_SHOWN: usize = 5;

/// `authrai gateway add`
#[derive(Debug, Args)]
pub struct Add {
    /// A short name, which becomes part of the upstream's URL and scopes
    name: String,
    /// The MCP server's endpoint, or the HTTP API's base URL
    #[arg(value_name = "URL")]
    upstream_url: String,
    /// The upstream is an HTTP API, whose operations you list in NAME.tools.yaml
    #[arg(long)]
    http: bool,
    /// The environment variable with the upstream's API key
    #[arg(long, value_name = "VARIABLE", conflicts_with = "secret_file")]
    secret_env: Option<String>,
    /// The file with the upstream's API key
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// The header that carries the key [default: Authorization]
    #[arg(long, value_name = "HEADER")]
    secret_header: Option<String>,
    /// The word before the key [default: Bearer in Authorization, otherwise none]
    #[arg(long, value_name = "WORD")]
    secret_scheme: Option<String>,
    #[command(flatten)]
    headers: HeaderFlags,
    /// Also trust the certificates in this PEM file for the upstream
    #[arg(long, value_name = "FILE")]
    upstream_ca_file: Option<PathBuf>,
    /// Let members of this group connect; can be repeated [default: nobody can]
    #[arg(long, value_name = "GROUP", conflicts_with = "allow_everyone")]
    allow_group: Vec<String>,
    /// Let every person in the organization connect
    #[arg(long)]
    allow_everyone: bool,
    /// Where callers reach the gateway, for a new file [default: http://127.0.0.1:8090]
    #[arg(long, value_name = "URL")]
    public_url: Option<Url>,
    #[command(flatten)]
    file: ConfigFlag,
}

/// Runs `authrai gateway add`. A failure leaves the files as they were, so it can be repeated.
pub async fn run(add: &Add, flags: &ArgMatches) -> Result<(), Failure> {
    let name = &add.name;
    let path = &add.file.config;
    check_name(name).map_err(|error| Failure::new(Exit::Usage, error.0))?;

    let access = Access::of(flags, false)?;
    let client = Client::new(flags, false)?;
    let session = client.send(&Request::get("/v1/session")).await?;
    let existing = read_if_present(path)?;
    let base = match &existing {
        Some(text) => text.clone(),
        None => config_text::new_file(add.public_url.as_ref(), &access, &session),
    };
    add.check_file(&base, &session)?;

    // The upstream's `default_scope` depends on its tools, which need the rest of its keys.
    let config = Config::parse(&add.edit(&base, &[])?, path).map_err(invalid)?;
    let tools_file = add.tools_file(&config).await?;
    let tools_source = Source::new(tools_file.path.clone(), tools_file.new.clone());
    let default_scope = add.default_scope(&Upstream::new(&config, name, tools_source)?);
    let new = add.edit(&base, &default_scope)?;
    let config = Config::parse(&new, path).map_err(invalid)?;

    let tools_source = Source::new(tools_file.path.clone(), tools_file.new.clone());
    let upstream = Upstream::new(&config, name, tools_source)?;
    let mut files = Files::default();
    upstream.add_to(&mut files, &Rc::new(Source::new(path.clone(), new.clone())))?;

    reject_existing(&client, &config, name).await?;
    let drafts = [tools_file, Draft { path: path.clone(), old: existing, new }];
    let plan = write_and_apply(&client, &config, name, &files, &drafts).await?;

    print(&add.review(&config, &upstream))?;
    findings::show(&files, plan.warnings())?;
    print(&add.next_steps(&config))
}

/// Fails if a resource has the upstream's name or URL. Adopting it would move or overwrite it.
async fn reject_existing(client: &Client, config: &Config, name: &str) -> Result<(), Failure> {
    let url = config.resource_url(name);
    let resources = client.all(Request::get("/v1/resources")).await?;
    let taken = items(&resources["data"]).iter().find(|resource| {
        resource["name"].as_str().is_some_and(|own| own.to_lowercase() == name)
            || resource["identifier"].as_str().is_some_and(|own| target::is_same(own, &url))
    });
    let Some(taken) = taken else { return Ok(()) };

    let message = format!(
        "the resource {} already exists, at {}, and `gateway add` never takes one over. Choose \
         another name for the upstream, or delete that resource first. Nothing was changed",
        text(&taken["name"]),
        text(&taken["identifier"]),
    );
    Err(Failure::new(Exit::Config, message))
}

/// Writes the files and creates their one resource. Returns the plan that was applied.
async fn write_and_apply(
    client: &Client,
    config: &Config,
    name: &str,
    files: &Files,
    drafts: &[Draft],
) -> Result<Plan, Failure> {
    let mut plan = Plan::fetch(client, files, false, Vec::new()).await?;
    if !items(&plan.response["conflicts"]).is_empty() {
        // A resource with this name was deleted, and the command asks for it again.
        plan = Plan::fetch(client, files, false, vec![name.to_owned()]).await?;
    }

    if !matches!(plan.changes(), [only] if only["action"] == "create") {
        let message = "someone else has just registered this resource. Nothing was changed";
        return Err(Failure::new(Exit::TryAgain, message));
    }
    plan.check_permissions()?;

    draft::write_all(drafts)?;
    match plan.apply(client, files).await {
        Ok(_) => Ok(plan),
        // The resource may exist now, and would then have no definition without the files.
        Err(failure) if failure.exit == Exit::Unavailable => {
            let message = format!(
                "{}\nThe files are complete, but the resource may not be registered. To finish, \
                 run `{}`",
                failure.message,
                apply_command(config)
            );
            Err(Failure::new(failure.exit, message))
        }
        Err(failure) => {
            draft::restore_all(drafts);
            Err(failure)
        }
    }
}

impl Add {
    /// Checks that the configuration file with this text can take the upstream.
    fn check_file(&self, text: &str, session: &Value) -> Result<(), Failure> {
        let name = &self.name;
        let config = Config::parse(text, &self.file.config).map_err(invalid)?;
        resource::check_tenant(&config, session)?;

        if config.upstreams.contains_key(name) {
            let apply = apply_command(&config);
            let why = format!("already has the upstream {name}. Edit it there, and run `{apply}`");
            return Err(self.unsuitable(&why));
        }

        let origin = self.public_url.as_ref().map(|url| url.origin().ascii_serialization());
        if origin.is_some_and(|origin| origin != config.public_url) {
            let why =
                format!("already has the public URL {}. Omit --public-url", config.public_url);
            return Err(self.unsuitable(&why));
        }
        Ok(())
    }

    fn unsuitable(&self, why: &str) -> Failure {
        Failure::new(Exit::Usage, format!("{} {why}", self.file.config.display()))
    }

    /// Returns the configuration file's text with this upstream.
    fn edit(&self, text: &str, default_scope: &[String]) -> Result<String, Failure> {
        let mut keys = self.connection_keys();
        let headers = self.headers.parse(self.secret_header.as_deref())?;
        if !headers.is_empty() {
            let members: Vec<_> = headers
                .iter()
                .map(|(name, value)| format!("{}: {}", scalar(name), scalar(value)))
                .collect();
            keys.push(("headers", format!("{{{}}}", members.join(", "))));
        }

        if self.allow_everyone {
            keys.push(("allowed_people", "everyone".to_owned()));
        } else if !self.allow_group.is_empty() {
            keys.push(("allowed_people", format!("{{groups: {}}}", flow_list(&self.allow_group))));
        }
        if !default_scope.is_empty() {
            keys.push(("default_scope", flow_list(default_scope)));
        }

        config_text::with_upstream(text, &self.name, &keys).ok_or_else(|| {
            self.unsuitable("needs a line with only `upstreams:`, followed by indented entries")
        })
    }

    /// Returns the keys that say how to reach the upstream, with their values as YAML.
    fn connection_keys(&self) -> Vec<(&'static str, String)> {
        let keys = [
            ("url", Some(self.upstream_url.clone())),
            ("protocol", self.http.then(|| "http".to_owned())),
            ("secret_env", self.secret_env.clone()),
            ("secret_file", self.secret_file.as_deref().map(|path| self.path_in_file(path))),
            ("secret_header", self.secret_header.clone()),
            ("secret_scheme", self.secret_scheme.clone()),
            ("ca_file", self.upstream_ca_file.as_deref().map(|path| self.path_in_file(path))),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((key, scalar(&value?)))).collect()
    }

    /// Paths in the file start at its directory.
    fn path_in_file(&self, path: &Path) -> String {
        let is_here = output::folder_of(&self.file.config) == Path::new(".");
        let absolute = std::path::absolute(path).ok().filter(|_| !is_here);
        absolute.as_deref().unwrap_or(path).display().to_string()
    }

    /// Contacts the upstream, and returns its tools file. An existing one is updated as by `pin`.
    async fn tools_file(&self, config: &Config) -> Result<Draft, Failure> {
        let name = &self.name;
        let path = config.tools_file(name);
        let old = read_if_present(&path)?;

        let new = if self.http {
            if let Some(warning) = probe(config, name).await.map_err(invalid)? {
                output::note(&format!("warning: {warning}"));
            }
            old.clone().unwrap_or_else(|| Operations::example(name))
        } else {
            self.pinned_tools(config, old.as_deref()).await?
        };

        Caveats { config, name }.of_url();
        Ok(Draft { path, old, new })
    }

    /// Returns the text of an MCP server's tools file, given that of an `existing` one.
    async fn pinned_tools(
        &self,
        config: &Config,
        existing: Option<&str>,
    ) -> Result<String, Failure> {
        let name = &self.name;
        let old = match existing {
            Some(text) => Pins::parse(text, &config.tools_file(name)).map_err(invalid)?,
            None => Pins::default(),
        };

        let (offered, capabilities) = pin::fetch(config, name).await?;
        let (text, pins) = match existing {
            Some(text) => {
                let update = Update::new(name, &old, offered);
                let is_current = update.is_empty() && old.definitions == update.pins.definitions;
                let text = if is_current { text.to_owned() } else { update.pins.to_yaml() };
                (text, update.pins)
            }
            None => (offered.to_yaml(), offered),
        };

        let caveats = Caveats { config, name };
        caveats.of_tools(&old, &pins);
        caveats.of_features(&capabilities, &pins);
        Ok(text)
    }

    /// Some MCP hosts request no scope. Their users still see each one when they consent.
    fn default_scope(&self, upstream: &Upstream<'_>) -> Vec<String> {
        if self.http {
            return Vec::new();
        }

        let scopes: BTreeSet<_> = upstream.callable().map(|tool| &tool.settings.scope).collect();
        // An existing tools file may have stricter scopes, which nobody should get by default.
        let proposed = ["read", "write"].map(|access| format!("{}.{access}", self.name));
        proposed.into_iter().filter(|scope| scopes.contains(scope)).collect()
    }

    /// Summarizes the tools by scope, and asks for their review.
    fn review(&self, config: &Config, upstream: &Upstream<'_>) -> String {
        let mut groups = BTreeMap::<&str, Vec<&str>>::new();
        for tool in &upstream.tools {
            let group =
                if tool.settings.hidden { "(hidden)" } else { tool.settings.scope.as_str() };
            groups.entry(group).or_default().push(&tool.name);
        }

        let width = groups.keys().map(|group| group.len()).max().unwrap_or_default();
        let mut rows = String::new();
        for (group, tools) in groups {
            let (shown, rest) = tools.split_at(tools.len().min(TOOLS_SHOWN));
            let more =
                if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
            let _ = writeln!(rows, "  {group:width$}  {}{more}", shown.join(", "));
        }

        let count = upstream.tools.len();
        let file = config.tools_file(&self.name).display().to_string();
        let request = if !self.http {
            format!(
                "These scopes follow the server's own read-only hints, so review them and the \
                 descriptions\nin {file}. To change a scope or hide a tool, edit it"
            )
        } else if count == 0 {
            format!("List its operations in {file}")
        } else {
            format!("To change its operations, edit {file}")
        };
        format!(
            "Added {} to {}, with {}.\n{rows}\n{request}, then run `{}`.\n",
            self.name,
            config.path.display(),
            counted(count, if self.http { "operation" } else { "tool" }),
            apply_command(config),
        )
    }

    fn next_steps(&self, config: &Config) -> String {
        let name = &self.name;
        let url = config.resource_url(name);
        let program = invocation::program();
        let file = Some(&config.path).filter(|it| *it != Path::new("gateway.yaml"));
        let file =
            file.map(|it| format!(" --config {}", invocation::quoted(it))).unwrap_or_default();
        let start = format!(
            "\nStart the gateway, or send a running one SIGHUP:\n\n  {program} gateway run{file}\n\n"
        );
        if self.http {
            return format!(
                "{start}Then use this base URL in any client, with an AuthRAI token for it as the \
                 API key:\n\n  {url}\n"
            );
        }
        let closed = format!(
            "\nOnly agents can get tokens for it so far. To let people connect their hosts, add\n\
             `allowed_people: everyone` to {name} in {}, and run `{}`.\n",
            config.path.display(),
            apply_command(config),
        );
        format!(
            "{start}Then add {url} to an MCP host:\n\n  \
             claude mcp add --transport http {name} {url} && claude mcp login {name}\n  \
             codex mcp add {name} --url {url}\n  \
             gemini mcp add --scope user --transport http {name} {url}\n  \
             {{\"mcpServers\": {{\"{name}\": {{\"url\": \"{url}\"}}}}}}\n{}",
            if config.upstreams[name].allowed_people.is_none() { closed.as_str() } else { "" }
        )
    }
}
