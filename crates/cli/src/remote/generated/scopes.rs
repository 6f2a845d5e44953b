//! `--add-scope` and `--remove-scope`, which edit the list that an update otherwise replaces.
//!
//! An agent without an `allowed_scope` has no limit, so these flags never create or remove the list.

use authrai_sys::{spelling::nearest, untrusted::word};
use authrai_token::scope::{self, covers};
use clap::{Arg, ArgAction, ArgMatches};
use serde_json::{Value, json};

use super::values;
use crate::{
    Exit, Failure, flag, invocation,
    remote::api::{
        client::Client,
        operations::Operation,
        render::{items, text},
        request::Request,
    },
};

const ADD: &str = "add-scope";
const REMOVE: &str = "remove-scope";

/// Returns the field that holds the operation's scopes.
fn field(operation: &Operation) -> Option<&'static str> {
    match (operation.noun, operation.verb) {
        ("agent", "update") => Some("allowed_scope"),
        ("resource", "update") => Some("scopes"),
        _ => None,
    }
}

/// Returns the flags, if the operation has them.
pub fn flags(operation: &Operation) -> Vec<Arg> {
    let Some(whole) = field(operation).map(|it| it.replace('_', "-")) else { return Vec::new() };
    let arg = |(name, verb): (&'static str, &str)| {
        let help = format!("{verb} these scopes and keep the rest, unlike --{whole}");
        let arg = flag::with_value(name, "LIST", "").help(help).action(ArgAction::Append);
        arg.conflicts_with(whole.clone()).conflicts_with("file")
    };
    [(ADD, "Add"), (REMOVE, "Remove")].map(arg).into()
}

/// Returns whether the flags name a scope to add or remove.
pub fn are_edited(flags: &ArgMatches) -> bool {
    [ADD, REMOVE].iter().any(|flag| !values::scopes_of(flags, flag).is_empty())
}

/// Reads the object's scopes, and puts the edited list into the `update`.
///
/// # Errors
/// If the object cannot be read, or the edit would not have the effect that it suggests.
pub async fn edit(
    client: &Client,
    operation: &Operation,
    flags: &ArgMatches,
    update: &mut Request,
) -> Result<(), Failure> {
    let Some(field) = field(operation).filter(|_| are_edited(flags)) else { return Ok(()) };
    let object = client.send(&Request::get(&update.path)).await?;
    let [added, removed] = [ADD, REMOVE].map(|flag| values::scopes_of(flags, flag));
    let list = edited(&object, field, &added, &removed)
        .map_err(|why| Failure::new(Exit::Negative, format!("no changes were made: {why}")))?;
    update.body.get_or_insert_default()[field] = list.into();
    Ok(())
}

fn edited(
    object: &Value,
    field: &str,
    added: &[String],
    removed: &[String],
) -> Result<Vec<Value>, String> {
    let (name, id, is_agent) = (text(&object["name"]), text(&object["id"]), field != "scopes");
    if object[field].is_null() {
        let scopes = if added.is_empty() { "SCOPES".into() } else { added.join(",") };
        return Err(format!(
            "{name} has no allowed_scope, so only policies limit its scopes. To limit it to a \
             list, run `authrai agent update {id} --allowed-scope {}`",
            word(&invocation::quoted(scopes))
        ));
    }
    let before = items(&object[field]);
    let mut list = before.to_vec();
    for new in added {
        if !list.iter().any(|it| name_of(it) == new) {
            list.push(if is_agent { json!(new) } else { json!({"name": new}) });
        }
    }
    list.retain(|it| !removed.iter().any(|old| name_of(it) == old));
    for old in removed {
        let shown = scope::shown(old);
        if let Some(wider) = list.iter().map(name_of).find(|it| covers(it, old)) {
            return Err(format!(
                "{name} would still have {shown} through '{wider}'. Remove that too, and add the \
                 scopes that it should keep"
            ));
        }
        if !before.iter().any(|it| name_of(it) == old) {
            let names: Vec<_> = before.iter().map(name_of).collect();
            let hint = nearest(old, names.iter().copied())
                .map_or_else(|| format!("It has {}", names.join(", ")), did_you_mean);
            return Err(format!("{name} does not have the scope {shown}. {hint}"));
        }
    }
    match list[..] {
        [] if is_agent => Err(format!(
            "{name} needs at least one allowed scope, because an agent without a list has no \
             limit. To stop it, run `authrai agent pause {id}`"
        )),
        [] => Err(format!("{name} needs at least one scope")),
        _ => Ok(list),
    }
}

fn did_you_mean(scope: &str) -> String {
    format!("Did you mean '{scope}'?")
}

/// An agent's scopes are strings, and a resource's are objects.
fn name_of(scope: &Value) -> &str {
    scope.as_str().or(scope["name"].as_str()).unwrap_or_default()
}
