//! Pauses, resumes or revokes several agents with one confirmation.
//!
//! The API has no bulk endpoint, so each agent takes one request. The transport waits out a 429.

use std::{
    cell::Cell,
    collections::{BTreeMap, HashSet},
};

use authrai_sys::untrusted::shortened;
use clap::{Arg, ArgMatches, Command};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use super::arguments;
use crate::{
    Exit, Failure,
    confirm::Confirm,
    output::counted,
    progress,
    remote::{
        api::{
            client::Client,
            lookup,
            nouns::id_of,
            operations::{self, Operation},
            render::{self, Format, items, text},
        },
        show::{names, units},
    },
    styled::{self, Look},
};

/// The flags of `agent list` that select agents.
const FILTERS: [&str; 5] = ["owner", "metadata", "search", "name", "status"];
const CONCURRENT_REQUESTS: usize = 8;
/// How many agents a message lists.
const LISTED_MAX: usize = 10;
const NAME_MAX_CHARS: usize = 100;

/// What a command does to its agents. In the sentences, `{}` stands for "3 agents".
pub struct Action {
    effect: &'static str,
    done: &'static str,
    /// Filters skip agents that have this status, and revoked ones.
    skips: &'static str,
    is_reversible: bool,
}

impl Action {
    fn of(operation: &Operation) -> Option<Self> {
        let (effect, done, skips) = match (operation.noun, operation.verb) {
            ("agent", "pause") => ("pauses {}", "Paused {}.", "paused"),
            ("agent", "resume") => ("resumes {}", "Resumed {}.", "active"),
            ("agent", "revoke") => {
                ("revokes {} and their tokens", "Revoked {} and their tokens.", "revoked")
            }
            ("agent", "revoke-tokens") => {
                ("revokes the tokens of {}", "Revoked the tokens of {}.", "revoked")
            }
            _ => return None,
        };
        Some(Self { effect, done, skips, is_reversible: operation.preset.is_some() })
    }

    /// Returns the command's action, unless it names exactly one agent.
    pub fn requested(operation: &Operation, flags: &ArgMatches) -> Option<Self> {
        Self::of(operation).filter(|_| named(flags).len() != 1)
    }
}

/// Lets `command` take several agents or filters, if its operation has an [`Action`].
pub fn with_selection(command: Command, operation: &Operation) -> Command {
    if Action::of(operation).is_none() {
        return command;
    }
    let list = arguments::command(operations::with_id("listAgents"));
    let filters = list.get_arguments().filter(|it| FILTERS.contains(&it.get_id().as_str()));
    let filter = |arg: &Arg| {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let heading = "Filters, instead of naming the agents";
        arg.clone().help(help.replace("Only show", "Select")).help_heading(heading)
    };
    command.args(filters.map(filter)).mut_arg("id", |agents| {
        let agents = agents.help("One or more agents, by name or ID").num_args(1..);
        agents.required(false).required_unless_present_any(FILTERS).conflicts_with_all(FILTERS)
    })
}

/// Applies `action` to every selected agent, and reports those for which it failed.
///
/// # Errors
/// If the selection is invalid or not confirmed, in which case nothing changes, or a request fails.
pub async fn run(
    operation: &Operation,
    action: &Action,
    flags: &ArgMatches,
) -> Result<(), Failure> {
    let client = Client::new(flags, false)?;
    let mut agents = match named(flags).is_empty() {
        true => matching(&client, flags).await?,
        false => resolved(&client, flags).await?,
    };
    let matched = agents.len();
    agents.retain(|agent| agent["status"] != action.skips && agent["status"] != "revoked");
    if !agents.is_empty() {
        let effect = action.effect.replace("{}", &number_of(agents.len()));
        let caution = if action.is_reversible { "" } else { "\nThis cannot be undone." };
        Confirm::of(flags).warn(&format!("This {effect}:{}{caution}", listed(&agents)))?;
    }
    let results = send(&client, operation, &agents).await;
    let (mut changed, mut failed, mut exit) = (Vec::new(), Vec::new(), Exit::Negative);
    for (agent, result) in agents.iter().zip(results) {
        let mut row = json!({"id": agent["id"], "name": agent["name"]});
        match result {
            Ok(()) => changed.push(row),
            Err(failure) => {
                exit = if failure.exit == Exit::Negative { exit } else { failure.exit };
                row["error"] = failure.message.into();
                failed.push(row);
            }
        }
    }
    match Format::of(flags) {
        Format::Table if agents.is_empty() => {
            styled::show(&[nothing_to_do(action, matched).into()])
        }
        Format::Table if changed.is_empty() => Ok(()),
        Format::Table => {
            let done = action.done.replace("{}", &number_of(changed.len()));
            styled::show(&[Look::Good.of("✓") + " " + done])
        }
        format => {
            render::print_response(&json!({"data": changed, "failures": failed}), true, format)
        }
    }?;
    if failed.is_empty() { Ok(()) } else { Err(Failure::new(exit, report(&failed, agents.len()))) }
}

fn named(flags: &ArgMatches) -> Vec<&String> {
    flags.get_many::<String>("id").into_iter().flatten().collect()
}

/// Returns the named agents, each once.
async fn resolved(client: &Client, flags: &ArgMatches) -> Result<Vec<Value>, Failure> {
    let (mut ids, mut seen) = (Vec::new(), HashSet::new());
    for given in named(flags) {
        let id = lookup::id_of_agent(flags, given).await?;
        ids.extend(seen.insert(id.clone()).then_some(id));
    }
    let mut agents = Vec::new();
    for ids in ids.chunks(names::IDS_MAX) {
        let names = names::of(client, &json!(ids)).await;
        agents.extend(ids.iter().map(|id| json!({"id": id, "name": names.get(id)})));
    }
    Ok(agents)
}

/// Returns the agents that match the filters.
async fn matching(client: &Client, flags: &ArgMatches) -> Result<Vec<Value>, Failure> {
    let request = arguments::read(operations::with_id("listAgents"), flags).await?;
    // An unset shell variable must not select every agent.
    if request.query.is_empty() || request.query.iter().any(|(_, value)| value.trim().is_empty()) {
        let message = "a filter is empty. To select every active agent, pass --status active";
        return Err(Failure::new(Exit::Usage, message));
    }
    arguments::check_filters(&request)?;
    match items(&client.all(request).await?["data"]) {
        [] => Err(Failure::new(Exit::Negative, "no agents match. Try `authrai agent list`")),
        agents => Ok(agents.to_vec()),
    }
}

/// Sends one request per agent, and returns the results in order.
async fn send(
    client: &Client,
    operation: &Operation,
    agents: &[Value],
) -> Vec<Result<(), Failure>> {
    let (bar, is_down) = (&progress::of_items(agents.len()), &Cell::new(false));
    let requests = agents.iter().map(|agent| async move {
        // Otherwise, each remaining request would wait for its own timeout.
        if is_down.get() {
            let message = "Not attempted, because the node became unavailable.";
            return Err(Failure::new(Exit::Unavailable, message));
        }
        let result = client.send(&arguments::request_for(operation, id_of(agent))).await;
        if result.as_ref().is_err_and(|failure| failure.exit == Exit::Unavailable) {
            is_down.set(true);
        }
        bar.inc(1);
        result.map(drop)
    });
    let results = stream::iter(requests).buffered(CONCURRENT_REQUESTS).collect().await;
    bar.finish_and_clear();
    results
}

fn nothing_to_do(action: &Action, matched: usize) -> String {
    let status = match action.skips {
        "revoked" => "revoked".to_owned(),
        status => format!("{status} or revoked"),
    };
    format!("Nothing to do: every matching agent ({matched}) is already {status}.")
}

/// Lists the failed agents by cause.
fn report(failed: &[Value], total: usize) -> String {
    let mut causes: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for row in failed {
        causes.entry(row["error"].as_str().unwrap_or_default()).or_default().push(row.clone());
    }
    let cause = |(cause, agents): (&&str, &Vec<Value>)| format!("\n{cause}{}", listed(agents));
    format!(
        "the command failed for {} of {}.{}\nIt is safe to run it again. `-o json` lists every \
         failure.",
        units::number(failed.len() as u64),
        number_of(total),
        causes.iter().take(LISTED_MAX).map(cause).collect::<String>()
    )
}

/// Returns a line for each of the first agents.
fn listed(agents: &[Value]) -> String {
    let line = |agent: &Value| {
        let facts = ["id", "name", "owner"].iter().map(|it| &agent[it]).filter(|it| !it.is_null());
        let facts: Vec<_> = facts.map(|it| shortened(&text(it), NAME_MAX_CHARS)).collect();
        format!("\n  {}", facts.join("  "))
    };
    let more = match agents.len().saturating_sub(LISTED_MAX) {
        0 => String::new(),
        more => format!("\n  and {} more", units::number(more as u64)),
    };
    agents.iter().take(LISTED_MAX).map(line).collect::<String>() + &more
}

fn number_of(agents: usize) -> String {
    counted(units::number(agents as u64), "agent")
}
