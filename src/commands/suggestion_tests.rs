//! Checks that every `authrai …` command in a message parses, in the CLI and in the server.

use std::{fs, path::Path};

use clap::{Arg, Command, error::ErrorKind};
use regex::Regex;

/// Strings that only look like commands: cryptographic labels, and words chosen at run time.
const EXEMPT: [&str; 8] = [
    "dashboard session",
    "idempotent replay",
    "key file 1",
    "signing key v1",
    "webhook secret v1",
    "cluster update-settings {flag} VALUE",
    "gateway {words}",
    "gateway {words} --config {}",
];

/// Returns the production code below `path`, without comments and with continued strings joined.
fn code(path: &Path) -> String {
    if path.file_name().unwrap().to_string_lossy().contains("tests") {
        return String::new();
    }
    if let Ok(entries) = fs::read_dir(path) {
        return entries.map(|entry| code(&entry.unwrap().path())).collect();
    }
    if path.extension().is_none_or(|it| it != "rs") {
        return String::new();
    }
    let text = fs::read_to_string(path).unwrap();
    let lines = text.lines().take_while(|line| *line != "mod tests {").map(str::trim);
    let joined =
        |line: &str| line.strip_suffix('\\').map_or_else(|| format!("{line}\n"), Into::into);
    lines.filter(|line| !line.starts_with("//")).map(joined).collect()
}

/// Lets every value be a placeholder, such as `AGENT` or `{id}`.
fn with_any_values(command: Command) -> Command {
    let any = |arg: Arg| match arg.get_action().takes_values() && arg.get_value_names().is_some() {
        true => arg.value_parser(clap::value_parser!(String)),
        false => arg,
    };
    command.mut_args(any).mut_subcommands(with_any_values)
}

/// Returns whether `words` only name a command, as in "see `authrai token issue`".
fn is_bare(program: &Command, words: &[&str]) -> bool {
    words.iter().try_fold(program, |command, word| command.find_subcommand(word)).is_some()
}

#[test]
fn every_suggested_command_parses() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let code = code(&root.join("src")) + &code(&root.join("crates"));
    let pattern = Regex::new(r#"[`"( \n]authrai ([a-z].*?)(?:[`")\n#<>|\\]|\. )"#).unwrap();
    let found = pattern.captures_iter(&code).map(|it| it.get(1).unwrap().as_str());
    let found: Vec<_> = found.map(|it| it.trim_end_matches(['.', ' '])).collect();
    assert!(found.len() > 100 && EXEMPT.iter().all(|it| found.contains(it)), "{found:#?}");
    let mut program = with_any_values(super::command()).no_binary_name(true);
    let mut faults = Vec::new();
    for line in found.into_iter().filter(|it| !EXEMPT.contains(it)) {
        let words: Vec<_> = line.split_whitespace().collect();
        if !is_bare(&program, &words)
            && let Err(error) = program.try_get_matches_from_mut(&words)
            && error.kind() != ErrorKind::DisplayHelp
        {
            faults.push(format!("authrai {line}\n{error}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
