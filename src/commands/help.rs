//! Extends `--help`: groups the top-level commands and adds examples to every command.
//!
//! Each line of `examples.txt` appears in the help of the command that it runs.

use clap::Command;

const EXAMPLES: &str = include_str!("examples.txt");

/// How many examples a command group takes from its subcommands if it has none of its own.
const BORROWED_EXAMPLES: usize = 3;

/// The headings of `authrai --help`, and their commands.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Getting started", &["dev", "login", "logout", "whoami", "context"]),
    ("Agents and tokens", &["agent", "token", "policy", "approval", "resource", "gateway"]),
    ("Organization", &["org", "person", "key"]),
    ("Activity", &["call", "audit", "search", "webhook"]),
    ("Configuration as code", &["check", "plan", "apply", "export"]),
    ("Operations", &["serve", "cluster", "backup", "config", "health"]),
    ("Additional commands", &["explain", "completions", "docs"]),
];

/// Adds the groups and examples to `program`.
pub fn add_to(program: Command) -> Command {
    let template = template(&program);
    program.help_template(template).mut_subcommands(|command| with_examples(command, "authrai"))
}

/// clap lists all subcommands under one heading, so the template spells out the groups.
fn template(program: &Command) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();

    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (heading, names) in GROUPS {
        template += &format!("\n{header}{heading}:{header:#}\n");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            template += &format!("  {literal}{name:<12}{literal:#} {about}\n");
        }
    }

    template + &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

fn with_examples(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let mut lines: Vec<_> = examples(&command, &path).collect();
    if lines.is_empty() {
        lines = command
            .get_subcommands()
            .filter_map(|inner| examples(inner, &format!("{path} {}", inner.get_name())).next())
            .take(BORROWED_EXAMPLES)
            .collect();
    }

    let notes = command.get_after_help().map_or_default(|notes| format!("{notes}\n\n"));
    command
        .after_help(format!("{notes}Examples:\n  {}", lines.join("\n  ")))
        .mut_subcommands(|inner| with_examples(inner, &path))
}

/// Returns the examples that run `command` itself, not one of its subcommands.
fn examples(command: &Command, path: &str) -> impl Iterator<Item = &'static str> {
    EXAMPLES.lines().filter(move |line| {
        let Some(rest) = line.strip_prefix(path) else { return false };
        let mut words = rest.split(' ');
        words.next() == Some("")
            && words.next().is_none_or(|next| command.find_subcommand(next).is_none())
    })
}
