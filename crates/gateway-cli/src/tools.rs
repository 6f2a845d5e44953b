//! `authrai resource tools`: prints an MCP server's tools as a resource declares them.

use std::{collections::BTreeSet, fmt::Write, path::PathBuf};

use authrai_call::check_tool_name;
use authrai_cli::{
    Exit, Failure,
    output::{self, print},
};
use authrai_gateway::{
    config::{Setting, UpstreamConfig},
    mcp::{Definition, Offer, escape_invisible, proposed_scope, scalar, title_of},
};
use authrai_text::untrusted;
use authrai_token::scope;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use serde_json::Value;

use super::{
    config_text::invalid,
    header_flags::HeaderFlags,
    resource::{reduced_schema, storable_title},
};

/// How much of an invalid name a warning shows.
const NAME_SHOWN_CHARS: usize = 100;

const NOTES: &str = "\
Paste the list into a resource in your configuration files. Tools that the server marks read-only \
get the scope PREFIX.read, and the rest PREFIX.write, so review them. Needs no AuthRAI key.";

#[derive(Debug, Args)]
struct Tools {
    /// The MCP server's endpoint
    #[arg(value_name = "URL")]
    server_url: String,
    /// What the proposed scopes start with
    #[arg(long, value_name = "PREFIX", default_value = "tools")]
    scope_prefix: String,
    /// The environment variable with the server's API key or access token
    #[arg(long, value_name = "VARIABLE", conflicts_with = "secret_file")]
    secret_env: Option<String>,
    /// The file with that secret
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// The header that carries the secret [default: Authorization]
    #[arg(long, value_name = "HEADER")]
    secret_header: Option<String>,
    /// The word before the secret [default: Bearer in Authorization, otherwise none]
    #[arg(long, value_name = "WORD")]
    secret_scheme: Option<String>,
    #[command(flatten)]
    headers: HeaderFlags,
    /// Also trust the certificates in this PEM file for the server
    #[arg(long, value_name = "FILE")]
    upstream_ca_file: Option<PathBuf>,
}

/// `authrai resource tools`
pub fn command() -> Command {
    Tools::augment_args(Command::new("tools"))
        .about("Print an MCP server's tools as YAML, with their schemas and proposed scopes")
        .after_help(NOTES)
}

/// Runs `authrai resource tools`.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let tools = Tools::from_arg_matches(flags)
        .map_err(|error| Failure::new(Exit::Usage, error.to_string()))?;
    let prefix = &tools.scope_prefix;
    if !scope::is_valid(&format!("{prefix}.write")) || prefix.contains('*') {
        let message = "--scope-prefix must be the start of a scope, such as files";
        return Err(Failure::new(Exit::Usage, message));
    }

    let headers = tools.headers.parse(tools.secret_header.as_deref())?;
    let server = UpstreamConfig {
        url: Some(Setting::Plain(tools.server_url)),
        headers: headers.into_iter().map(|(name, value)| (name, Setting::Plain(value))).collect(),
        secret_env: tools.secret_env,
        secret_file: tools.secret_file,
        secret_header: tools.secret_header,
        secret_scheme: tools.secret_scheme,
        ca_file: tools.upstream_ca_file,
        ..UpstreamConfig::default()
    };
    let offer = Offer::fetch_unlisted("server", &server).await.map_err(invalid)?;
    print(&to_yaml(prefix, &offer.tools))
}

fn to_yaml(prefix: &str, definitions: &[Definition]) -> String {
    let mut names = BTreeSet::new();
    let mut entries = String::new();
    for definition in definitions {
        let name = definition.name();
        if let Err(rule) = check_tool_name(name) {
            warn_skipped(name, &format!("its name {rule}"));
        } else if !names.insert(name) {
            warn_skipped(name, "another tool has the same name");
        } else {
            entries += &entry(prefix, name, definition.value());
        }
    }

    if entries.is_empty() {
        return "tools: []\n".to_owned();
    }
    escape_invisible(&format!("tools:\n{entries}"))
}

fn entry(prefix: &str, name: &str, definition: &Value) -> String {
    let scope = proposed_scope(prefix, definition);
    let mut text = format!("  - name: {}\n    scope: {}\n", scalar(name), scalar(&scope));

    if let Some(title) = title_of(definition).and_then(storable_title) {
        let _ = writeln!(text, "    title: {}", scalar(&title));
    }
    if let Some(schema) = reduced_schema(&definition["inputSchema"]) {
        let _ = writeln!(text, "    input_schema: {schema}");
    }
    text
}

fn warn_skipped(name: &str, why: &str) {
    let name = untrusted::quoted(&untrusted::shortened(name, NAME_SHOWN_CHARS));
    output::note(&format!("warning: skipped the tool {name}: {why}"));
}
