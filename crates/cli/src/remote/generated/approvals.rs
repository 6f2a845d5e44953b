//! Lets a reviewer refer to a pending request by its agent.

use clap::ArgMatches;
use serde_json::json;

use crate::{
    Exit, Failure,
    confirm::Confirm,
    output,
    remote::{
        api::{
            client::Client,
            lookup::{self, Match},
            nouns::{self, id_of},
            operations,
            render::{items, text},
            request::Request,
        },
        manual::watch,
        show::list,
    },
    styled,
};

/// How many of an agent's requests an error lists.
const CANDIDATES_MAX: &str = "10";

/// Returns whether `given` stands for an agent, rather than for an approval's whole or partial ID.
pub fn is_agent(given: &str) -> bool {
    !given.trim().to_ascii_lowercase().starts_with("apr_")
}

/// Returns the ID of the agent's only pending request.
///
/// # Errors
/// If the agent is unknown or ambiguous, or has no or several pending requests.
pub async fn of_agent(flags: &ArgMatches, given: &str, how: Match) -> Result<String, Failure> {
    let agent = lookup::id(flags, nouns::with_prefix("agent").as_slice(), given, how).await?;
    let request = Request::get("/v1/approvals").or_query("agent_id", &agent);
    let request = request.or_query("status", "pending").or_query("limit", CANDIDATES_MAX);
    let page = Client::new(flags, false)?.send(&request).await?;
    let all = format!("`authrai approval list --agent-id {agent}`");
    match items(&page["data"]) {
        [only] if page["has_more"] != true => Ok(id_of(only).to_owned()),
        [] => {
            let message = format!("this agent has no pending request. {all} shows earlier ones");
            Err(Failure::new(Exit::Negative, message))
        }
        several => {
            let (list, rows) = (operations::with_id("listApprovals"), json!({"data": several}));
            let table = list::page(list, &request, &rows, styled::columns());
            let table = table.iter().map(|line| format!("\n{}", line.to_string().trim_end()));
            let more = (page["has_more"] == true).then(|| format!("\n{all} shows the rest."));
            let message = format!(
                "this agent has several pending requests. Use the ID of one:{}{}",
                table.collect::<String>(),
                more.unwrap_or_default()
            );
            Err(Failure::new(Exit::Usage, message))
        }
    }
}

/// Shows the request that `approve` would approve and asks for confirmation, if the reviewer named
/// only its agent. The agent may have replaced the request that the reviewer saw earlier.
///
/// # Errors
/// If the request cannot be read, or as [`Confirm::warn`].
pub async fn review(client: &Client, approve: &Request, flags: &ArgMatches) -> Result<(), Failure> {
    if !flags.get_one::<String>("id").is_some_and(|given| is_agent(given)) {
        return Ok(());
    }
    let approval = client.send(&Request::get(approve.path.trim_end_matches("/approve"))).await?;
    let (facts, confirm) = (watch::facts(&approval), Confirm::of(flags));
    if confirm.yes {
        output::note(facts.trim_end());
    }
    confirm.warn(&format!("{facts}This approves the request {}.", text(&approval["id"])))
}
