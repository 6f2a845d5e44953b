//! Adds a suggestion to the error for an unknown command that exists in a group, such as `init`
//! instead of `cluster init`. clap suggests only commands of the same level.

use clap::{
    Command, Error,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::config::spelling::nearest;

/// Returns `error` with a suggestion from the groups of `program`, if one fits better than clap's.
pub fn completed(mut error: Error, program: &Command) -> Error {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let in_groups = || {
        program.get_subcommands().flat_map(|group| {
            group.get_subcommands().map(|command| (group.get_name(), command.get_name()))
        })
    };
    let nearest = nearest(unknown, in_groups().map(|(_, command)| command));
    let has_own = error.get(ContextKind::SuggestedSubcommand).is_some();
    let found = in_groups().find(|(_, command)| {
        nearest == Some(*command) && (*command == unknown.as_str() || !has_own)
    });
    if let (Some((group, command)), ErrorKind::InvalidSubcommand) = (found, error.kind()) {
        let suggestion = format!("{} {group} {command}", program.get_name());
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(vec![suggestion]));
    }
    error
}
