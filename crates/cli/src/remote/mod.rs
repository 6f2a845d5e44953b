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
        .subcommand(session::version_command())
        .subcommand(contexts::context_command())
        .subcommand(doctor::command())
        .subcommand(configuration::plan_command())
        .subcommand(configuration::apply_command())
        .subcommand(configuration::export_command())
        .subcommand(configuration::schema_command());

    let single = operations::all()
        .filter(|operation| only.is_none_or(|noun| operation.noun == noun))
        .map(|operation| (operation.noun, call::command(operation)));
    let combined = COMBINED.iter().map(|(noun, command)| (*noun, flags::with_flags(command())));
    for (noun, command) in single.chain(combined) {
        program = match program.find_subcommand(noun) {
            None if command.get_name().is_empty() => program.subcommand(command.name(noun)),
            Some(_) => program.mut_subcommand(noun, |group| group.subcommand(command)),
            None => program.subcommand(group(noun).subcommand(command)),
        };
    }
    program
}

fn group(noun: &'static str) -> Command {
    let about = operations::ABOUT.iter().find(|(name, _)| *name == noun).map(|(_, about)| *about);
    Command::new(noun)
        .about(about.unwrap_or_default())
        .subcommand_required(true)
        .arg_required_else_help(true)
}

/// Returns the future that runs the command, if it belongs to this module.
pub fn work(matches: &ArgMatches) -> Option<LocalBoxFuture<'_, Result<(), Failure>>> {
    let (noun, inner) = matches.subcommand()?;
    match noun {
        "login" => return Some(login::run(inner).boxed_local()),
        "logout" => return Some(async { login::logout(inner) }.boxed_local()),
        "whoami" => return Some(session::whoami(inner).boxed_local()),
        "version" => return Some(session::version(inner).boxed_local()),
        "context" => return Some(async { contexts::choose(inner) }.boxed_local()),
        "doctor" => return Some(doctor::run(inner).boxed_local()),
        "export" => return Some(configuration::export(inner).boxed_local()),
        _ => {}
    }

    let (verb, flags) = inner.subcommand().unwrap_or(("", inner));
    let generated =
        operations::all().find(|operation| operation.noun == noun && operation.verb == verb);
    if let Some(operation) = generated {
        return Some(call::run(operation, flags).boxed_local());
    }

    Some(match (noun, verb) {
        ("approval", "watch") => watch::run(flags).boxed_local(),
        ("token", "tree") => tree::run(flags).boxed_local(),
        ("audit", "tail") => follow::tail(flags).boxed_local(),
        ("webhook", "listen") => follow::listen(flags).boxed_local(),
        _ => return None,
    })
}
