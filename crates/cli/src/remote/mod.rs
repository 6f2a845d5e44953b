//! Commands that call a running node's API, such as `authrai agent list` and `authrai token issue`.
//!
//! Most are `generated` from the OpenAPI document, so the CLI and the API always agree. The rest
//! are `manual`. Both call the node through `api`, and print for humans through `show`.

mod api;
mod generated;
mod manual;
mod show;

use clap::{ArgMatches, Command};
use futures_util::{FutureExt, future::LocalBoxFuture};

pub use self::api::{
    access::{Access, Key},
    client::Client,
    contexts::Contexts,
    flags::{with_connection, with_output},
    lookup::{among, chain_query, id_of_agent},
    nouns::prefix_of,
    rejection::translated,
    render::{Format, items, or_dash, print_response, text},
    request::Request,
};
pub use self::{api::tenant, generated::targets, manual::configuration};

use self::{
    api::{contexts, flags, operations},
    generated::call,
    manual::{doctor, follow, login, session, tree, watch},
};
use crate::Failure;

/// A noun and a function that builds one of its commands.
type Combined = (&'static str, fn() -> Command);

/// Commands that do not map to a single API operation.
const COMBINED: [Combined; 4] = [
    ("token", tree::command),
    ("approval", watch::command),
    ("audit", follow::tail_command),
    ("webhook", follow::listen_command),
];

/// Adds this module's commands to `program`. If `only` names a noun, commands are generated for
/// that noun alone, because generating all of them takes most of the CLI's startup time.
pub fn extend(program: Command, only: Option<&str>) -> Command {
    let mut program = program
        .subcommand(login::command())
        .subcommand(login::logout_command())
        .subcommand(session::whoami_command())
        .subcommand(contexts::context_command())
        .subcommand(configuration::plan_command())
        .subcommand(configuration::apply_command())
        .subcommand(configuration::export_command())
        .mut_subcommand("cluster", |group| {
            group.subcommand(doctor::command()).subcommand(session::version_command())
        });

    for operation in operations::all() {
        let words = operation.words();
        if let Some((name, groups)) = words.split_last()
            && only.is_none_or(|noun| words[0] == noun)
        {
            program = insert(program, groups, call::command(operation).name(*name));
        }
    }
    for (noun, command) in COMBINED {
        program = insert(program, &[noun], flags::with_flags(command()));
    }
    program
}

/// Adds `command` below the nested `groups` of `parent`, and creates those that are missing.
fn insert(parent: Command, groups: &[&'static str], command: Command) -> Command {
    let Some((&noun, rest)) = groups.split_first() else { return parent.subcommand(command) };

    if parent.find_subcommand(noun).is_some() {
        parent.mut_subcommand(noun, |group| insert(group, rest, command))
    } else {
        parent.subcommand(insert(group(noun), rest, command))
    }
}

fn group(noun: &'static str) -> Command {
    let about = operations::ABOUT.iter().find(|(name, _)| *name == noun).map(|(_, about)| *about);
    Command::new(noun)
        .about(about.unwrap_or_default())
        .subcommand_required(true)
        .arg_required_else_help(true)
}

/// Returns the future that runs the command `words`, if it belongs to this module.
pub fn work<'a>(
    words: &[&str],
    flags: &'a ArgMatches,
) -> Option<LocalBoxFuture<'a, Result<(), Failure>>> {
    Some(match words[..] {
        ["login"] => login::run(flags).boxed_local(),
        ["logout"] => async move { login::logout(flags) }.boxed_local(),
        ["whoami"] => session::whoami(flags).boxed_local(),
        ["context"] => async move { contexts::choose(flags) }.boxed_local(),
        ["export"] => configuration::export(flags).boxed_local(),
        ["cluster", "version"] => session::version(flags).boxed_local(),
        ["cluster", "doctor"] => doctor::run(flags).boxed_local(),
        ["approval", "watch"] => watch::run(flags).boxed_local(),
        ["token", "tree"] => tree::run(flags).boxed_local(),
        ["audit", "tail"] => follow::tail(flags).boxed_local(),
        ["webhook", "listen"] => follow::listen(flags).boxed_local(),
        _ => {
            let operation = operations::all().find(|operation| operation.words() == words)?;
            call::run(operation, flags).boxed_local()
        }
    })
}
