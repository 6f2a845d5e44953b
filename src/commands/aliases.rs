//! Hidden aliases for command and flag names that are familiar from other CLIs.
//!
//! An alias must never do more than its name implies. There is no `webhook pause`, because a
//! disabled webhook loses events, and no `person remove`, because it could be mistaken for
//! `offboard`.

use clap::{Arg, Command};

/// Each entry holds a list of names, and the aliases that each of those names gets.
type Table = &'static [(&'static [&'static str], &'static [&'static str])];

/// Noun aliases. There is no `tokens` alias, because `authrai tokens` would issue a token when the
/// user expects a list.
const NOUNS: Table = &[
    (&["agent"], &["agents"]),
    (&["approval"], &["approvals"]),
    (&["call"], &["calls", "activity"]),
    (&["completions"], &["completion"]),
    (&["context"], &["contexts"]),
    (&["domain"], &["domains"]),
    (&["grant"], &["grants"]),
    (&["issuer"], &["issuers"]),
    (&["key"], &["keys", "api-key", "api-keys"]),
    (&["org"], &["orgs", "organization", "organizations"]),
    (&["person"], &["people", "user", "users"]),
    (&["policy"], &["policies"]),
    (&["provider"], &["providers"]),
    (&["resource"], &["resources"]),
    (&["webhook"], &["webhooks"]),
];

/// Verb aliases. An entry without a noun applies to every noun.
const VERBS: Table = &[
    (&["list"], &["ls"]),
    (&["get"], &["show", "describe", "view"]),
    (&["show"], &["get", "describe", "view"]),
    (&["create"], &["add", "new"]),
    (&["add", "trust", "issue"], &["create", "new"]),
    (&["update"], &["edit", "set"]),
    (&["delete"], &["rm", "remove"]),
    (&["revoke"], &["rm", "remove", "delete"]),
    (&["erase"], &["delete"]),
    (&["deny"], &["reject"]),
    (&["pause"], &["disable", "suspend"]),
    (&["org suspend"], &["disable"]),
    (&["resume"], &["enable"]),
    (&["org suspend", "policy disable", "key disable", "issuer disable"], &["pause"]),
    (&["policy enable", "key enable", "issuer enable"], &["resume"]),
    (&["key delete"], &["revoke"]),
];

/// Flag aliases. An alias is skipped if the command already has a flag with that name.
const FLAGS: Table = &[
    (&["agent-id"], &["agent"]),
    (&["person-id"], &["person"]),
    (&["policy-id"], &["policy"]),
    (&["token-id"], &["token"]),
    (&["organization-id"], &["org", "organization"]),
    (&["environment"], &["env"]),
    (&["from"], &["since"]),
    (&["to"], &["until"]),
    (&["roles"], &["role"]),
    (&["scope"], &["scopes"]),
    (&["required-scope", "allowed-scope"], &["scope"]),
    (&["resource-id"], &["resource"]),
    (&["search"], &["q", "query"]),
    (&["add-scope"], &["add-scopes"]),
    (&["remove-scope"], &["remove-scopes"]),
];

/// Adds the aliases to every command and flag of `program`.
pub fn add_to(program: Command) -> Command {
    program.mut_subcommands(with_noun_aliases)
}

fn with_noun_aliases(group: Command) -> Command {
    let noun = group.get_name().to_owned();
    with_flag_aliases(group).aliases(find(NOUNS, &noun)).mut_subcommands(|command| {
        if command.has_subcommands() {
            return with_noun_aliases(command);
        }

        let verb = command.get_name();
        let aliases = [find(VERBS, verb), find(VERBS, &format!("{noun} {verb}"))].concat();
        with_flag_aliases(command).aliases(aliases)
    })
}

fn with_flag_aliases(command: Command) -> Command {
    let taken: Vec<_> =
        command.get_arguments().filter_map(Arg::get_long).map(String::from).collect();
    command.mut_args(|arg| {
        let aliases = find(FLAGS, arg.get_long().unwrap_or_default());
        arg.aliases(aliases.into_iter().filter(|alias| taken.iter().all(|flag| flag != alias)))
    })
}

fn find(table: Table, name: &str) -> Vec<&'static str> {
    table
        .iter()
        .filter(|(names, _)| names.contains(&name))
        .flat_map(|(_, aliases)| aliases.iter().copied())
        .collect()
}
