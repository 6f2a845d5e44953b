//! `authrai gateway pin`: writes the MCP servers' changes to their tools files, and nowhere else.

use std::{fmt::Write, io::ErrorKind, path::Path};

use authrai_cli::{
    Exit, Failure,
    output::{self, counted, print},
    remote::configuration::Source,
};
use authrai_gateway::{
    config::{Config, ProtocolName},
    http::Operations,
    mcp::{Offer, Pins},
};
use clap::Args;
use serde_json::Value;
use similar::TextDiff;

use super::{
    caveats::Caveats,
    config_text::{ConfigFlag, FILE_MODE, apply_command, invalid},
    resource::Upstream,
    update::{ChangeKind, Update},
};

/// `authrai gateway pin`
#[derive(Debug, Args)]
pub struct Pin {
    /// The upstreams to pin [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Change nothing, and exit with 1 if an upstream differs from its file
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    file: ConfigFlag,
}

/// Runs `authrai gateway pin`. An upstream that fails does not stop the others.
pub async fn run(pin: &Pin) -> Result<(), Failure> {
    let config = Config::load(&pin.file.config).map_err(invalid)?;
    if let Some(unknown) = pin.names.iter().find(|name| !config.upstreams.contains_key(*name)) {
        let known: Vec<_> = config.upstreams.keys().map(String::as_str).collect();
        let file = config.path.display();
        let message = format!("{file} has no upstream {unknown}, only: {}", known.join(", "));
        return Err(Failure::new(Exit::Usage, message));
    }

    let mut exits = Vec::new();
    let mut messages = Vec::new();
    for (name, upstream) in &config.upstreams {
        if !pin.names.is_empty() && !pin.names.contains(name) {
            continue;
        }

        let pinned = match upstream.protocol {
            ProtocolName::Mcp => pin_server(&config, name, pin.check).await,
            ProtocolName::Http => pin_operations(&config, name, pin.check),
        };
        if !pin.check {
            Caveats { config: &config, name }.of_url();
        }
        if let Err(failure) = pinned {
            exits.push(failure.exit);
            messages.push(format!("{name}: {}", failure.message));
        }
    }

    match exits.into_iter().max_by_key(|exit| *exit as u8) {
        Some(exit) => Err(Failure::new(exit, messages.join("\n"))),
        None => Ok(()),
    }
}

/// Reads a file that may not exist yet.
pub fn read_if_present(path: &Path) -> Result<Option<String>, Failure> {
    match std::fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(output::unreadable(&path.display(), &error)),
    }
}

/// Returns the pins for what the MCP server `name` offers now, and its capabilities. Warns about
/// rejected tools.
pub async fn fetch(config: &Config, name: &str) -> Result<(Pins, Value), Failure> {
    let offer = Offer::fetch(config, name).await.map_err(invalid)?;
    let capabilities = offer.capabilities.clone();

    let (pins, warnings) = Pins::propose(name, offer);
    for warning in warnings {
        output::note(&format!("warning: {name}: {warning}"));
    }
    Ok((pins, capabilities))
}

async fn pin_server(config: &Config, name: &str, is_check: bool) -> Result<(), Failure> {
    let path = config.tools_file(name);
    let file = read_if_present(&path)?;
    let old = match &file {
        Some(text) => Pins::parse(text, &path).map_err(invalid)?,
        None => Pins::default(),
    };

    let (offered, capabilities) = fetch(config, name).await?;
    let update = Update::new(name, &old, offered);
    let outcome = match file.filter(|_| update.is_empty()) {
        // Some servers shuffle their output on each start, which must not fail a check.
        Some(text) if is_check || old.definitions == update.pins.definitions => {
            report_current(config, name, text)
        }
        Some(_) => pin_order(config, name, &update.pins),
        None => pin_changes(config, name, &old, &update, is_check),
    };

    let caveats = Caveats { config, name };
    caveats.of_tools(&old, &update.pins);
    if !is_check {
        caveats.of_features(&capabilities, &update.pins);
    }
    outcome
}

/// Writes pins that differ from their file only in order, or in how numbers are written.
fn pin_order(config: &Config, name: &str, pins: &Pins) -> Result<(), Failure> {
    let path = config.tools_file(name);
    let new = pins.to_yaml();
    Upstream::new(config, name, Source::new(path.clone(), new.clone()))?;

    output::replace(&path, FILE_MODE, new.as_bytes())?;
    print(&format!(
        "{name}: no tool has changed, but {} now follows the server's order and notation. Reload \
         the gateway with SIGHUP.\n",
        path.display()
    ))
}

/// Shows an update, and writes it unless `is_check`.
fn pin_changes(
    config: &Config,
    name: &str,
    old: &Pins,
    update: &Update,
    is_check: bool,
) -> Result<(), Failure> {
    let path = config.tools_file(name);
    let new = update.pins.to_yaml();
    Upstream::new(config, name, Source::new(path.clone(), new.clone()))?;

    let shown = path.display().to_string();
    let old = update.baseline(old).to_yaml();
    let diff = TextDiff::from_lines(&old, &new).unified_diff().header(&shown, name).to_string();
    print(&format!("{name}: {}.\n\n{diff}\n", update.summary()))?;
    if is_check {
        return Err(differs(name, &path));
    }

    output::replace(&path, FILE_MODE, new.as_bytes())?;
    print(&format!(
        "{}Review {shown}. Then run `{}`, and reload the gateway with SIGHUP.\n",
        describe(update, &shown),
        apply_command(config)
    ))
}

/// An HTTP API offers no list to compare with, so its file is only created or validated.
fn pin_operations(config: &Config, name: &str, is_check: bool) -> Result<(), Failure> {
    let path = config.tools_file(name);
    if let Some(text) = read_if_present(&path)? {
        return report_current(config, name, text);
    }
    if is_check {
        return Err(differs(name, &path));
    }

    output::replace(&path, FILE_MODE, Operations::example(name).as_bytes())?;
    let apply = apply_command(config);
    print(&format!("{name}: list its operations in {}, then run `{apply}`.\n", path.display()))
}

fn report_current(config: &Config, name: &str, text: String) -> Result<(), Failure> {
    let path = config.tools_file(name);
    let upstream = Upstream::new(config, name, Source::new(path.clone(), text))?;

    let callable = upstream.callable().count();
    let hidden = match upstream.tools.len() - callable {
        0 => String::new(),
        hidden => format!(" and {hidden} hidden"),
    };
    let tools = counted(callable, "tool");
    print(&format!("{name}: {} is up to date, with {tools}{hidden}.\n", path.display()))
}

fn differs(name: &str, path: &Path) -> Failure {
    let file = path.display();
    let message =
        format!("it differs from {file}. Run `authrai gateway pin {name}` to accept that");
    Failure::new(Exit::Negative, message)
}

/// Says what has happened to each tool, and how to unhide it.
fn describe(update: &Update, file: &str) -> String {
    let mut text = String::new();
    for change in &update.changes {
        let tool = &change.tool;
        let scope = &update.pins.tools[tool].scope;
        let unhide = format!(
            "To unhide it, check its scope ({scope}) and its rules, and remove `hidden: true` from \
             its line in {file}."
        );

        let _ = match &change.kind {
            ChangeKind::New => writeln!(text, "{tool} is hidden, because it is new. {unhide}"),
            ChangeKind::Unsafe(why) => writeln!(text, "{tool} is hidden, because {why}. {unhide}"),
            ChangeKind::Removed => writeln!(
                text,
                "{tool} is hidden, because the server no longer offers it. Delete its line in \
                 {file} once no rule names it."
            ),
            ChangeKind::Harmless => writeln!(text, "{tool} has changed, and keeps its settings."),
        };
    }
    text
}
