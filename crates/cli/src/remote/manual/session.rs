//! `authrai whoami` and `cluster version`: which node the CLI talks to, and as whom.

use std::time::Duration;

use authrai_text::untrusted::word;
use clap::{ArgMatches, Command};
use serde_json::json;

use crate::{
    Failure,
    model::{self, Environment, Identity, IdentityKind},
    output::print,
    remote::api::{
        access::Access,
        client::Client,
        flags::with_flags,
        render::{self, Format, joined, or_dash, text},
        request::Request,
    },
    styled::{self, Look, Text},
};

/// How long `version` waits for a node before printing only the CLI's version.
const VERSION_WAIT: Duration = Duration::from_secs(5);

/// `authrai whoami`
pub fn whoami_command() -> Command {
    with_flags(Command::new("whoami").about("Show the current node, organization and key"))
}

/// Runs `authrai whoami`.
///
/// # Errors
/// If there is no key, or it is not valid.
pub async fn whoami(flags: &ArgMatches) -> Result<(), Failure> {
    let client =
        Client::new(flags, false).or_else(|failure| Client::new(flags, true).or(Err(failure)))?;
    let session = client.send(&Request::get("/v1/session")).await?;
    if Format::of(flags) != Format::Table {
        let is_list = false;
        return render::print_response(&session, is_list, Format::of(flags));
    }

    let identity: Identity = model::parse(&session)?;
    let key = format!(
        "{} ({}), from {}",
        word(&identity.name),
        or_dash(identity.key_id.as_deref()),
        client.source().unwrap_or_default()
    );
    let mut rows = vec![("Node", client.url.clone()), ("Key", key)];
    if let Some(expires_at) = &identity.expires_at {
        rows.push(("Expires", word(expires_at)));
    }
    if let Some(issuer) = &identity.issuer {
        rows.push(("Issuer", word(issuer)));
    }
    if !identity.permissions.is_empty() {
        rows.push(("Permissions", joined(&identity.permissions, ", ")));
    }

    let room = styled::columns();
    let mut lines = Text::from(format!("Logged in as {}.", whose(&identity))).wrapped(room);
    lines.push(Text::default());
    for (label, value) in rows {
        lines.extend(Text::from(value).behind(Look::Faint.of(format!("{label:<13}")), room));
    }
    styled::show(&lines)
}

/// Describes who a key acts for, worded to follow "Logged in as".
pub fn whose(identity: &Identity) -> String {
    if identity.kind == IdentityKind::OperatorKey {
        return "an operator".into();
    }

    let organization = or_dash(identity.organization_name.as_deref());
    let environment = or_dash(identity.environment.as_ref().map(Environment::as_str));
    format!("{organization} ({environment})")
}

/// `authrai cluster version`
pub fn version_command() -> Command {
    with_flags(Command::new("version").about("Show the CLI and node versions"))
}

/// Runs `authrai cluster version`, which succeeds even without a node.
///
/// # Errors
/// If a URL or context is invalid.
pub async fn version(flags: &ArgMatches) -> Result<(), Failure> {
    let cli = env!("CARGO_PKG_VERSION");
    let client = Client::anonymous(Access::of(flags, false)?)?;
    let response = tokio::time::timeout(VERSION_WAIT, version_of(&client)).await;
    let node = response.ok().and_then(Result::ok);

    let url = &client.url;
    match (Format::of(flags), node) {
        (Format::Table, Some(node)) => print(&format!("authrai {cli}\nnode    {node} at {url}\n")),
        (Format::Table, None) => print(&format!("authrai {cli}\nNo response from {url}.\n")),
        (Format::Quiet, _) => print(&format!("{cli}\n")),
        (format, node) => {
            let versions = json!({"client": cli, "node": node, "url": url});
            let is_list = false;
            render::print_response(&versions, is_list, format)
        }
    }
}

/// Returns the node's version.
///
/// # Errors
/// If no node responds.
pub async fn version_of(client: &Client) -> Result<String, Failure> {
    let document = client.send(&Request::get("/openapi.json")).await?;
    Ok(text(&document["info"]["version"]))
}
