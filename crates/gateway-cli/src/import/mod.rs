//! `authrai gateway import`: adds every server in an MCP host's file.

mod convert;
mod env_file;
mod harmless;
mod host;
mod host_file;
mod review;
#[cfg(test)]
mod tests;
mod variables;

use std::{collections::BTreeMap, fmt::Write, num::NonZeroU32, path::PathBuf};

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    invocation::quoted,
    output::{counted, print},
    remote::configuration::read_source,
};
use authrai_gateway::{command_line::CommandLine, config::Config};
use authrai_text::untrusted;
use clap::{ArgMatches, Args};
use futures_util::{StreamExt, stream};
use serde_json::json;

use self::{
    convert::{Context, Converted, convert, is_withheld},
    host::Host,
    host_file::Server,
    review::Reader,
};
use super::{
    accounts::requires_sign_in,
    caveats::Caveats,
    config_text::{Written, apply_command},
    entry::Entry,
    listing::{CONCURRENCY, Listing, until_interrupted},
    next_steps,
    sandbox::{SandboxFlags, Trial, reject_exposure},
    secrets::SecretFlags,
    setup::{Setup, SetupFlags},
};

/// `authrai gateway import`
#[derive(Debug, Args)]
pub struct Import {
    /// The server list of Claude Desktop, Claude Code, Cursor, Gemini CLI or VS Code
    #[arg(value_name = "FILE")]
    host_file: PathBuf,
    /// Expand variables as this host does [default: the host that uses the file's path]
    #[arg(long, value_name = "HOST")]
    from: Option<Host>,
    /// Run the file's commands and contact its hosts without asking; required outside a terminal
    #[arg(long, short)]
    yes: bool,
    /// How long each command has to respond when it starts [default: 120]
    #[arg(long, value_name = "SECONDS")]
    start_seconds: Option<NonZeroU32>,
    #[command(flatten)]
    secrets: SecretFlags,
    #[command(flatten)]
    sandbox: SandboxFlags,
    #[command(flatten)]
    setup: SetupFlags,
}

/// A server that is ready to be added.
struct Candidate<'a> {
    server: &'a Server,
    converted: Converted,
}

struct Importer<'a> {
    flags: &'a Import,
    setup: &'a Setup<'a>,
    /// The upstreams from before this run.
    written: Written,
    /// The servers to add, grouped by package. Those in a group start one at a time, because
    /// concurrent downloads of the same package can corrupt npm's cache.
    candidates: BTreeMap<String, Vec<Candidate<'a>>>,
    /// The servers that are in `gateway.yaml`, from this run or an earlier one.
    imported: Vec<&'a Server>,
    failures: Vec<String>,
}

/// Runs `authrai gateway import`. A server that fails does not stop the others.
pub async fn run(import: &Import, flags: &ArgMatches) -> Result<(), Failure> {
    let file = read_source(import.host_file.clone())?;
    let servers = host_file::parse(&file.text, &file.path, import.from)?;
    let setup = Setup::connect(&import.setup, flags).await?;
    let config = setup.config()?;
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let context = Context {
        config_file: &config.path,
        environment,
        secrets: &import.secrets,
        reader: Reader::new(import.yes),
    };

    let mut importer = Importer {
        flags: import,
        setup: &setup,
        written: Written::read(&config)?,
        candidates: BTreeMap::new(),
        imported: Vec::new(),
        failures: Vec::new(),
    };
    for server in &servers {
        if let Err(failure) = importer.consider(server, &config, &context) {
            importer.fail(server, &failure);
        }
    }

    import.secrets.check_matched()?;

    // Prompt before installing the signal handlers, so that Ctrl-C works at the prompt.
    importer.confirm()?;
    until_interrupted(Box::pin(importer.import(&config))).await?;
    importer.conclude()
}

impl<'a> Importer<'a> {
    /// Decides what to do with a server, without running or writing anything.
    fn consider(
        &mut self,
        server: &'a Server,
        config: &Config,
        context: &Context<'_>,
    ) -> Result<(), Failure> {
        let name = &server.name;
        let file = config.path.display();
        let url = server.definition["url"].as_str().unwrap_or_default();
        if server.is_disabled {
            return skip(server, "it is disabled");
        }
        if url.starts_with(&format!("{}/", config.public_url)) {
            return skip(server, "it already points at this gateway");
        }

        let converted = convert(server, context);
        if config.upstreams.contains_key(name) {
            let mut why = format!("{file} already has {name}");
            if let Ok(converted) = converted {
                match self.written.different_key(&converted.entry) {
                    Some(key) => {
                        why += &format!(
                            ", whose `{key}` differs. If this is another server, rename it"
                        );
                    }
                    None => {
                        converted.entry.check_secrets()?;
                        self.imported.push(server);
                    }
                }
            }
            return skip(server, &why);
        }

        let mut converted =
            converted.map_err(|why| Failure::new(Exit::Data, untrusted::line(&why)))?;
        if converted.entry.get("command").is_some() {
            converted.entry.set("start_seconds", self.flags.start_seconds.map(u32::from));
        }
        let preview = self.setup.preview(&converted.entry)?;
        Caveats { config: &preview, name }.of_command();
        if preview.upstreams[name].command.is_some() {
            converted.shown.extend(self.flags.sandbox.complete(&mut converted.entry, &preview));
        }

        let package =
            CommandLine::of(&preview.upstreams[name]).and_then(|command| command.package());
        let group = package.map_or(name.as_str(), |package| package.name).to_owned();
        self.candidates.entry(group).or_default().push(Candidate { server, converted });
        Ok(())
    }

    /// Shows the servers, and asks before any is run or contacted.
    fn confirm(&self) -> Result<(), Failure> {
        if self.candidates.is_empty() {
            return Ok(());
        }

        let mut text = "The gateway will start or contact these servers:\n\n".to_owned();
        for Candidate { server, converted } in self.candidates.values().flatten() {
            let _ = writeln!(text, "  {} {}", server.name, converted.shown.join("\n    "));
        }

        if text.contains("***") {
            text += "\n*** hides a value, which could be a program or a host. Unless you wrote the \
                     file, read it first.";
        }
        text += "\nVariables, headers and secrets stay out of git, as do the URLs that use them.\nSo \
                 does every argument but flags, packages and existing paths.\n\
                 What is secret is a guess. Correct it with --secret NAME or \
                 --not-secret NAME (arg-0 is the first argument).\n";

        if self.flags.yes {
            return print(&format!("{text}\n"));
        }
        Confirm { yes: false }.warn(&text)
    }

    async fn import(&mut self, before: &Config) -> Result<(), Failure> {
        let setup = self.setup;
        for server in self.imported.clone() {
            let is_closed = before.upstreams[&server.name].allowed_people.is_none();
            if is_closed
                && self.flags.setup.allowed_people().is_some()
                && let Err(failure) = admit_people(setup, &server.name).await
            {
                self.fail(server, &failure);
            }
        }

        let groups = std::mem::take(&mut self.candidates).into_values();
        let mut outcomes =
            stream::iter(groups).map(|group| add_all(setup, group)).buffer_unordered(CONCURRENCY);
        while let Some(group) = outcomes.next().await {
            for (server, outcome) in group {
                match outcome {
                    Ok(()) => self.imported.push(server),
                    Err(failure) => self.fail(server, &failure),
                }
            }
        }
        Ok(())
    }

    fn fail(&mut self, server: &Server, failure: &Failure) {
        self.failures.push(format!("{}: {}", untrusted::word(&server.label), failure.message));
    }

    fn conclude(&mut self) -> Result<(), Failure> {
        let config = self.setup.config()?;
        self.imported.retain(|server| config.upstreams.contains_key(&server.name));
        if !self.imported.is_empty() {
            self.print_next_steps(&config)?;
        }
        if self.failures.is_empty() {
            return Ok(());
        }

        self.failures.sort();
        let message = format!(
            "could not import {}. Make any change, including to a key, in {}, and run the command again.\n\n{}",
            counted(self.failures.len(), "server"),
            self.flags.host_file.display(),
            self.failures.join("\n")
        );
        Err(Failure::new(Exit::Negative, message))
    }

    fn print_next_steps(&self, config: &Config) -> Result<(), Failure> {
        let mut host = json!({});
        for server in &self.imported {
            let url = config.resource_url(&server.name);
            let list = server.place.iter().fold(&mut host, |parent, member| &mut parent[member]);
            // Claude Desktop's file accepts commands but not URLs, so it needs a bridge.
            list[&server.label] = if server.host == Some(Host::ClaudeDesktop) {
                json!({"command": "npx", "args": ["-y", "mcp-remote", url]})
            } else {
                json!({"type": "http", "url": url})
            };
        }

        print(&format!(
            "\nScopes follow each server's own read-only hints, so review the *.tools.yaml files. \
             After an edit,\nrun `{}`, and send the gateway SIGHUP.\nCheck the \
             URLs in gateway.yaml for secrets before you commit it.\n{}Then replace these entries \
             in {}, which was not changed:\n\n{host:#}\n",
            apply_command(config),
            next_steps::start(config),
            self.flags.host_file.display(),
        ))?;

        print(next_steps::ROOTS)?;
        let mut names = self.imported.iter().map(|server| server.name.as_str());
        print(&next_steps::people(config, names.clone()))?;
        if names.any(|name| config.upstreams[name].allowed_people.is_none()) {
            print("Or run this import again with --allow-everyone or --allow-group GROUP.\n")?;
        }
        Ok(())
    }
}

async fn add_all<'a>(
    setup: &Setup<'_>,
    group: Vec<Candidate<'a>>,
) -> Vec<(&'a Server, Result<(), Failure>)> {
    let mut outcomes = Vec::new();
    for Candidate { server, converted } in group {
        outcomes.push((server, Box::pin(add(setup, server, converted.entry)).await));
    }
    outcomes
}

async fn add(setup: &Setup<'_>, server: &Server, entry: Entry) -> Result<(), Failure> {
    let name = server.name.as_str();
    let config = setup.preview(&entry)?;
    let writes = entry.write_secrets()?;
    reject_exposure(&config, name)?;
    let trial = Trial::begin(&config, name)?;

    let listing = Listing::fetch(&config, name, None).await;
    if listing.is_err() && requires_sign_in(&config, name).await {
        let url = quoted(config.upstreams[name].plain_url().unwrap_or("URL"));
        let message = format!(
            "each person must sign in to it, and personal accounts cannot share a gateway with \
             commands. Add it to a second gateway, and run that as another user: `authrai gateway \
             add {name} {url} --allow-everyone --config personal/gateway.yaml`"
        );
        return Err(Failure::new(Exit::Config, message));
    }

    let mut listing = listing?;
    for (tool, settings) in &mut listing.pins.tools {
        settings.hidden |= is_withheld(&server.definition, tool);
    }

    let tools = listing.into_tools_file(&config, name)?;
    let config = Box::pin(setup.register(entry, Some(tools), writes)).await?;
    trial.keep(&config, name)?;
    let tools = next_steps::tools(&config, name)?;
    let audit = next_steps::audit(&config, name)?;
    print(&format!("Added {name} to {}, with {tools}{audit}\n", config.path.display()))
}

/// Sets `allowed_people` on an upstream that an earlier import added without it.
async fn admit_people(setup: &Setup<'_>, name: &str) -> Result<(), Failure> {
    Box::pin(setup.extend(name, None)).await?;
    print(&format!("People can now connect to {name}.\n"))
}

fn skip(server: &Server, why: &str) -> Result<(), Failure> {
    print(&format!("Skipped {}: {why}.\n", untrusted::word(&server.label)))
}
