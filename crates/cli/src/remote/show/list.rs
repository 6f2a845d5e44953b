//! Renders a page as a table. Adds a hint if the page is empty or if more rows follow.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::{
    events, headline, object, plans, sentence,
    table::{Column, Fit, table},
    units,
    value::{self, Reader},
};
use crate::{
    Failure,
    remote::api::{
        operations::Operation,
        render::{items, text},
        request::Request,
    },
    styled::{Look, Text, footnote},
};

/// Marks the start of an operation's optional columns.
const OPTIONAL: &str = "|";
/// List parameters that are not filters.
const PAGING: [&str; 2] = ["limit", "order"];

/// Renders the page returned for `request` in at most `room` columns.
///
/// # Errors
/// If an audit event is malformed.
pub fn page(
    operation: &Operation,
    request: &Request,
    page: &Value,
    room: usize,
) -> Result<Vec<Text>, Failure> {
    let mut lines = if items(&page["data"]).is_empty() {
        explain_empty_page(operation, request, page, room)
    } else {
        table(columns_of(operation, page)?, room)
    };

    if let Some(more) = next_page_hint(page) {
        lines.extend(footnote(&more, room));
    }
    Ok(lines)
}

/// Returns the columns for a page's rows.
pub(super) fn columns_of(operation: &Operation, page: &Value) -> Result<Vec<Column>, Failure> {
    let rows = items(&page["data"]);
    let reader = Reader::new(&page["names"]);
    match operation.id {
        "listAuditLog" => events::columns(rows, &reader),
        _ => Ok(columns(operation.columns, rows, &reader)),
    }
}

pub const TRUNCATED: &str =
    "There may be more matches. Use a longer query, --kind, or a higher --limit";

/// Returns a hint on how to get the next page, if there is one.
fn next_page_hint(page: &Value) -> Option<String> {
    if page["truncated"] == true {
        return Some(TRUNCATED.into());
    }

    let next = page.get("next_starting_after").filter(|next| !next.is_null()).map(text)?;
    let shown = items(&page["data"]).len();
    let total = match page["total"].as_u64() {
        Some(total) => format!(" of {}", units::number(total)),
        None => String::new(),
    };
    Some(format!("Showing {shown}{total}. For more, add --all or --starting-after={next}"))
}

fn columns(fields: &[&str], rows: &[Value], reader: &Reader<'_>) -> Vec<Column> {
    let mut rows: Vec<Value> = rows.iter().map(object::flattened).collect();
    for row in &mut rows {
        // Omit the subject if the agent acts for itself.
        if row["subject"] == row["agent_id"]
            && let Some(subject) = row.get_mut("subject")
        {
            *subject = Value::Null;
        }
    }

    let required = fields.iter().position(|field| *field == OPTIONAL).unwrap_or(fields.len());
    // The ID column may be dropped only if every row has a unique name.
    let names: HashSet<_> = rows.iter().map(|row| row[fields[0]].as_str()).collect();
    let needs_id = names.len() < rows.len() || names.contains(&None);

    let mut columns = Vec::new();
    for (index, field) in fields.iter().enumerate().filter(|(_, field)| **field != OPTIONAL) {
        let mut cells: Vec<_> = rows.iter().map(|row| cell(field, row, reader)).collect();
        if *field == "agent_id" {
            add_ids_to_namesakes(&mut cells, &rows);
        }

        let column = Column::new(&heading(field), fit(field, &rows), cells);
        let is_optional = index > required && !(needs_id && value::is_own_id(field));
        columns.push(if is_optional { column.optional() } else { column });
    }
    columns
}

/// Appends the agent's ID to a name if several agents on the page have that name.
fn add_ids_to_namesakes(names: &mut [Text], rows: &[Value]) {
    let mut agents: HashMap<String, HashSet<&Value>> = HashMap::new();
    for (name, row) in names.iter().zip(rows) {
        agents.entry(name.to_string()).or_default().insert(&row["agent_id"]);
    }

    for (name, row) in names.iter_mut().zip(rows) {
        if agents[&name.to_string()].len() > 1 {
            *name = name.clone() + " " + Look::Faint.of(format!("({})", text(&row["agent_id"])));
        }
    }
}

fn heading(field: &str) -> String {
    value::label(field.strip_suffix("_name").unwrap_or(field))
}

fn fit(field: &str, rows: &[Value]) -> Fit {
    let is_numeric =
        rows.iter().any(|row| row[field].is_number() || row["limits"].get(field).is_some());
    match field {
        "rule" | "rules" | "request" => Fit::Wrap,
        _ if is_numeric => Fit::Number,
        _ if value::is_own_id(field) || value::is_time(field) || field == "status" => Fit::Whole,
        _ => Fit::Cut,
    }
}

fn cell(field: &str, row: &Value, reader: &Reader<'_>) -> Text {
    match (field, items(&row[field])) {
        ("agent_id", _) if row["client_name"].is_string() => text(&row["client_name"]).into(),
        ("agent_id", _) if row["agent_name"].is_string() => text(&row["agent_name"]).into(),
        ("request", _) if row["summary"].is_array() => headline::of_json(&row["summary"]),
        ("request", _) => reader.value("scope", &row["scope"]),
        ("rule", _) => sentence::rule(&row[field], reader),
        ("rules", [only]) => sentence::rule(only, reader),
        ("rules", [first, rest @ ..]) => {
            sentence::rule(first, reader) + Look::Faint.of(format!(" (+{} more)", rest.len()))
        }
        ("scopes" | "tools", entries) => {
            Text::join(entries.iter().map(|entry| reader.value(field, &entry["name"])), ", ")
        }
        _ if row["limits"].get(field).is_some() => {
            plans::limit(field, row["limits"][field].as_u64())
        }
        _ => reader.value(field, &row[field]),
    }
}

/// Explains why a page is empty. If the whole list is empty, suggests how to get started.
fn explain_empty_page(
    operation: &Operation,
    request: &Request,
    page: &Value,
    room: usize,
) -> Vec<Text> {
    let (things, step, command) = first_step(operation.id);
    let is_filtered = request.query.iter().any(|(name, _)| !PAGING.contains(&name.as_str()));
    if operation.noun == "search" {
        let message = "No matches among the objects this key can read. For events, expired tokens \
                       and deleted objects, use `authrai audit list` with --request-id, \
                       --token-id or --about.";
        return Text::from(message).wrapped(room);
    }
    if is_filtered || page["has_more"] == true {
        return Text::from(format!("No {things} match.")).wrapped(room);
    }

    let mut lines = Text::from(format!("There are no {things}. {step}")).wrapped(room);
    if !command.is_empty() {
        lines.extend([
            Text::default(),
            Text::blank(2) + Look::Code.of(format!("authrai {command}")),
        ]);
    }
    lines
}

/// Returns a list's noun, a hint on creating the first item, and the command for that, if any.
fn first_step(list: &str) -> (&'static str, &'static str, &'static str) {
    match list {
        "listAgents" => ("agents", "Register one:", "agent create NAME --owner TEAM"),
        "listAgentIdentities" => (
            "identities for this agent",
            "Let a workload act as the agent:",
            "agent add-identity AGENT --trusted-issuer-id ISSUER --claims KEY=VALUE",
        ),
        "listAgentRules" => (
            "rules that can apply to this agent",
            "Its allowed scopes and the default effect apply:",
            "org settings show",
        ),
        "listAgentAuthFailures" => ("failed authentications in the last 24 hours", "", ""),
        "listTokens" => ("active tokens", "Issue one:", "token issue AGENT --scope SCOPE"),
        "listPolicies" => (
            "policies",
            "Write one:",
            r#"policy create NAME --rules '[{"effect":"deny","scopes":["*.delete"]}]'"#,
        ),
        "listApprovals" => (
            "approvals",
            "A token request or call waits here if a require_approval rule matches it.",
            "",
        ),
        "listAuditLog" => {
            ("events", "Every change, token request and call is recorded as one.", "")
        }
        "listApiKeys" => ("API keys", "Create one:", "key create NAME --environment live"),
        "listWebhooks" => {
            ("webhooks", "Send events to an endpoint:", "webhook create URL --events '*'")
        }
        "listDeliveries" => ("deliveries", "Try the endpoint:", "webhook test WEBHOOK"),
        "listResources" => (
            "resources",
            "Register a resource that accepts tokens:",
            "resource create URL --name NAME",
        ),
        "listTrustedIssuers" => (
            "trusted issuers",
            "Trust the platform your agents run on:",
            "org issuer trust URL --name NAME --kind workload",
        ),
        "listIdentityProviders" => (
            "identity providers",
            "Let people sign in:",
            "org provider add URL --name NAME --client-id ID",
        ),
        "listPeople" => ("people", "Invite someone:", "person create NAME --roles approver"),
        "listGrants" => ("grants", "One appears when a person connects an MCP host.", ""),
        "listDomains" => ("domains", "Verify one that you own:", "org domain add example.com"),
        "listOrganizations" => ("organizations", "Create one:", "org create NAME"),
        _ => ("results", "", ""),
    }
}
