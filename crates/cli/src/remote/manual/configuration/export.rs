//! `authrai export`: writes the environment's configuration as YAML.

use std::path::PathBuf;

use clap::{ArgMatches, Command, value_parser};
use serde_json::{Value, json};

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
        request = request.or_query("only", &Vec::from_iter(only.map(String::as_str)).join(","));
    }
    let configuration = Client::new(flags, false)?.send(&request).await?;
    let present = SECTIONS.into_iter().filter(|it| configuration[it] != Value::Null);
    let sections = present.map(|it| Ok((it, yaml(&json!({it: configuration[it]}))?)));
    let sections = sections.collect::<Result<Vec<_>, Failure>>()?;
    let Some(folder) = flags.get_one::<PathBuf>("out") else {
        return print(&Vec::from_iter(sections.into_iter().map(|(_, text)| text)).join("\n"));
    };
    std::fs::create_dir_all(folder).map_err(|error| unwritable(folder, &error))?;
    for (section, text) in sections {
        let path = folder.join(format!("{section}.yaml"));
        output::replace(&path, 0o644, text.as_bytes())?;
        output::note(&format!("Wrote {}", path.display()));
    }
    Ok(())
}
