//! `authrai export`: writes the environment's configuration as YAML.

use std::path::PathBuf;

use clap::{ArgMatches, Command, value_parser};
use serde_json::json;

use crate::{
    Failure, flag,
    output::{self, print, unwritable},
    remote::api::{client::Client, flags::with_connection, render::yaml, request::Request},
};

/// The sections, in the order in which they are written.
const SECTIONS: [&str; 6] =
    ["settings", "agents", "resources", "policies", "webhooks", "trusted_issuers"];

/// `authrai export`
pub fn command() -> Command {
    let only = flag::with_value("only", "SECTIONS", "Export only these, separated by commas");
    let out = flag::with_value(
        "out",
        "FOLDER",
        "Write one file per section there, replacing those files",
    );

    with_connection(
        Command::new("export")
            .about("Print the current configuration as YAML, without secrets")
            .arg(only.value_delimiter(',').value_parser(SECTIONS))
            .arg(out.value_parser(value_parser!(PathBuf))),
    )
}

/// Runs `authrai export`.
///
/// # Errors
/// If the key cannot read a section, or a file cannot be written.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let mut request = Request::get("/v1/configuration");
    if let Some(only) = flags.get_many::<String>("only") {
        let only: Vec<_> = only.map(String::as_str).collect();
        request = request.or_query("only", &only.join(","));
    }
    let configuration = Client::new(flags, false)?.send(&request).await?;

    let mut sections = Vec::new();
    for section in SECTIONS {
        let value = &configuration[section];
        if !value.is_null() {
            sections.push((section, yaml(&json!({section: value}))?));
        }
    }

    let Some(folder) = flags.get_one::<PathBuf>("out") else {
        let texts: Vec<_> = sections.into_iter().map(|(_, text)| text).collect();
        return print(&texts.join("\n"));
    };

    std::fs::create_dir_all(folder).map_err(|error| unwritable(folder, &error))?;
    for (section, text) in sections {
        let path = folder.join(format!("{section}.yaml"));
        output::replace(&path, 0o644, text.as_bytes())?;
        output::note(&format!("Wrote {}", path.display()));
    }
    Ok(())
}
