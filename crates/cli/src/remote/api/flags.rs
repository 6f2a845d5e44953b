//! Flags shared by several commands.

use clap::{Arg, Command};
use serde_json::Value;

use super::{access, source::read_source};
use crate::{Exit, Failure, flag, trust::Trust};

/// Adds the connection flags.
pub fn with_connection(command: Command) -> Command {
    let url = "Comma-separated node URLs [default: from the context]";
    let context = "Context from `authrai login` [default: the current one]";
    command
        .next_help_heading("Connection and output")
        .arg(flag::with_value("url", "URL", url).env(access::URL))
        .arg(flag::with_value("context", "NAME", context))
        .args(Trust::flags())
}

/// Adds the connection and output flags.
pub fn with_flags(command: Command) -> Command {
    with_output(with_connection(command))
}

/// Adds the output flags.
pub fn with_output(command: Command) -> Command {
    command
        .arg(
            Arg::new("output")
                .short('o')
                .long("output")
                .value_parser(["table", "json", "yaml"])
                .default_value("table")
                .default_value_if("json", "true", "json")
                .help("Output format"),
        )
        .arg(flag::switch("json", "Same as --output json").conflicts_with("output"))
        .arg(flag::switch("quiet", "Print only IDs, or the new secret or token").short('q'))
}

/// The flag that reads a JSON or YAML document from a file.
pub fn file_flag(help: &'static str) -> Arg {
    flag::with_value("file", "FILE", help).short('f')
}

/// Reads a JSON or YAML document from a file, or from standard input for `-`.
///
/// # Errors
/// If the file cannot be read or parsed.
pub fn read_document(path: &str) -> Result<Value, Failure> {
    let source = read_source(path.into())?;
    let mut documents = source.documents(&[])?;
    if documents.len() > 1 {
        let message = format!("{} must have one document, but --- starts a second", source.name());
        return Err(Failure::new(Exit::Data, message));
    }
    Ok(documents.pop().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unquoted_negation_in_a_document_is_rejected_instead_of_dropped() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "rules:\n- condition: ! call.arguments.path.isUnder('/a')\n")
            .unwrap();

        let failure = read_document(file.path().to_str().unwrap()).unwrap_err();
        assert!(failure.message.contains(":2: YAML reads a leading !"), "{}", failure.message);
    }
}
