//! Renders an API object field by field, most important first.

use authrai_sys::untrusted;
use serde_json::Value;

use super::{
    headline, review, sentence,
    value::{self, FREE_MEMBERS, Reader},
};
use crate::{
    remote::api::render::text,
    styled::{Look, Text, UNLIMITED},
    verbatim,
};

/// Fields shown first, in this order. The rest follow alphabetically, with timestamps last.
const FIRST: [&str; 34] = [
    "name",
    "id",
    "token_id",
    "kid",
    "status",
    "obstacle",
    "waiting_for",
    "cannot_approve",
    "summary",
    "arguments",
    "authorization_details",
    "requirements",
    "budgets",
    "tool_title",
    "failing_since",
    "last_error",
    "decision",
    "policy_id",
    "rule",
    "domain",
    "url",
    "identifier",
    "description",
    "email",
    "agent_id",
    "agent_name",
    "owner",
    "subject",
    "scope",
    "allowed_scope",
    "target_service",
    "plan",
    "roles",
    "rules",
];

/// Rarely set fields that are hidden when unset.
const RARE: [&str; 7] =
    ["adopted", "depth", "has_more", "is_host", "public_client", "stale", "suspended_by_scim"];

/// Pairs of fields in which the first usually duplicates the second.
const REPEATING: [[&str; 2]; 4] = [
    ["subject", "agent_id"],
    ["client_id", "agent_id"],
    ["assigned_roles", "roles"],
    ["updated_at", "created_at"],
];

/// Indentation of a value printed below its label.
const INDENT_COLUMNS: usize = 2;

/// Maximum label width. A longer label shifts only its own value.
const LABEL_MAX_COLUMNS: usize = 26;

/// Hoists the nested fields that readers look for: what an approval is for, and whether a webhook
/// is failing.
pub fn flattened(object: &Value) -> Value {
    let Some(mut fields) = object.as_object().cloned() else { return object.clone() };
    if let Some(Value::Object(request)) = fields.remove("request") {
        fields.extend(request);
        // `arguments` and `requirements` say these better.
        for field in [verbatim::DETAILS, "argument_count", "fits_batch", "policy_id", "rule"] {
            fields.remove(field);
        }
        if object["status"] != "pending" {
            fields.remove("cannot_approve");
        }
        let client = fields.remove("client").as_ref().and_then(client_name);
        fields.extend(client.map(|name| ("client_name".to_owned(), name.into())));
        if let Some(Value::Object(agent)) = fields.remove("agent") {
            for (field, inner) in [("agent_name", "name"), ("owner", "owner")] {
                fields.extend(agent.get(inner).map(|value| (field.to_owned(), value.clone())));
            }
        }
    }
    if object["status"] == "enabled" && !object["failing_since"].is_null() {
        fields.insert("status".into(), "failing".into());
    }
    for (flag, [yes, no]) in
        [("enabled", ["enabled", "disabled"]), ("is_active", ["active", "inactive"])]
    {
        if let Some(is_so) = fields.remove(flag) {
            fields.entry("status").or_insert_with(|| if is_so == true { yes } else { no }.into());
        }
    }
    // The first actor is the agent itself.
    let earlier = std::iter::successors(object["act"].get("act"), |act| act.get("act"));
    let earlier: Vec<Value> = earlier.map(|act| act["sub"].clone()).collect();
    fields.remove("act");
    fields.extend((!earlier.is_empty()).then(|| ("passed_on_by".to_owned(), earlier.into())));
    if let Some(keys) = object["jwks"]["keys"].as_array() {
        let ids = keys.iter().map(|key| key.get("kid").unwrap_or(&key["kty"]).clone());
        fields.insert("jwks".into(), ids.collect());
    }
    fields.into()
}

/// Names an approval's client. The warning comes first, so that truncation cannot hide it.
fn client_name(client: &Value) -> Option<String> {
    let name = client["name"].as_str()?;
    Some(match client["host"].as_str() {
        _ if client["verified"] != true => format!("unverified: {name}"),
        Some(host) => format!("{name} ({host})"),
        None => name.to_owned(),
    })
}

/// Returns a line per nonempty field, in at most `room` columns.
pub fn fields(object: &Value, reader: &Reader<'_>, room: usize) -> Vec<Text> {
    let mut fields: Vec<_> = object.as_object().into_iter().flatten().collect();
    fields.retain(|(field, value)| {
        !is_needless(field, object, reader) && !lines(field, value, reader, UNLIMITED).is_empty()
    });
    fields.sort_by_key(|(field, _)| {
        let place = FIRST.iter().position(|first| first == field);
        place.unwrap_or(FIRST.len() + usize::from(value::is_time(field)))
    });
    let widest = fields.iter().map(|(field, _)| label(field, object).width()).max();
    let widest = widest.unwrap_or_default().min(LABEL_MAX_COLUMNS);
    let shown = |(field, value): (&String, &Value)| {
        let lines = |indent: usize| lines(field, value, reader, room.saturating_sub(indent));
        let head = label(field, object).padded(widest) + "  ";
        // Never wrap a URL or key.
        let word = lines(0).iter().map(Text::widest_word).max().unwrap_or_default();
        if head.width().saturating_add(word) <= room && !is_group(field, value) {
            let lines = lines(head.width());
            return head.before(lines);
        }
        let below = Text::blank(INDENT_COLUMNS).before(lines(INDENT_COLUMNS));
        [label(field, object).wrapped(room), below].concat()
    };
    fields.into_iter().flat_map(shown).collect()
}

fn is_needless(field: &str, object: &Value, reader: &Reader<'_>) -> bool {
    let value = &object[field];
    let named = field.strip_suffix("_name").map(|it| [&object[it], &object[format!("{it}_id")]]);
    let mut ids = named.into_iter().flatten().filter_map(Value::as_str);
    (RARE.contains(&field) && (*value == false || *value == 0))
        || REPEATING.iter().any(|[one, other]| *one == field && object[other] == *value)
        || ids.any(|id| reader.names[id] == *value)
}

/// Returns whether a value contains nested API fields.
fn is_group(field: &str, value: &Value) -> bool {
    value.is_object() && !FREE_MEMBERS.contains(&field)
}

fn label(field: &str, object: &Value) -> Text {
    let words = match field {
        "token_id" if !object["id"].is_null() => "token".into(),
        "obstacle" => "warning".into(),
        // A person's subject is their account name.
        "subject" if object["agent_id"].is_null() => field.into(),
        _ => value::label(field),
    };
    let word = |(place, word): (usize, &str)| match word {
        "id" | "url" | "uri" | "ttl" | "scim" | "jwks" | "txt" | "api" | "jag" => {
            word.to_uppercase()
        }
        "uris" => "URIs".into(),
        _ if place > 0 => word.into(),
        _ => {
            word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect()
        }
    };
    Look::Faint.of(words.split(' ').enumerate().map(word).collect::<Vec<String>>().join(" "))
}

/// Returns a value's lines, or none if it is empty.
fn lines(field: &str, value: &Value, reader: &Reader<'_>, room: usize) -> Vec<Text> {
    let shown = match value {
        Value::Array(rules) if field == "rules" => {
            let numbered = |(index, one): (usize, _)| {
                sentence::rule(one, reader)
                    .behind(Look::Faint.of(format!("{}:", index + 1)) + " ", room)
            };
            return rules.iter().enumerate().flat_map(numbered).collect();
        }
        Value::Array(all) if field == "requirements" => {
            let mut lines = Vec::new();
            for one in all {
                lines.extend(requirement(one, reader).behind("- ".into(), room));
                for reason in review::reasons(one) {
                    lines.extend(reason.behind(Look::Faint.of("  why: "), room));
                }
            }
            return lines;
        }
        Value::Array(all) if field == "arguments" => return review::arguments(all, room),
        Value::Array(all) if field == "budgets" => {
            return all
                .iter()
                .flat_map(|one| review::budget(one).behind("- ".into(), room))
                .collect();
        }
        Value::String(sentence) if field == "obstacle" => Look::Waiting.of(sentence),
        Value::Array(_) if field == "summary" => headline::of(value),
        // Only JSON shows each argument's type, and where it ends.
        Value::Array(_) | Value::Object(_) if field == verbatim::DETAILS => {
            untrusted::line(&verbatim::for_reviewer(value)).into()
        }
        Value::Array(all) if field == "tools" && !all.is_empty() => {
            return all
                .iter()
                .flat_map(|one| tool(one, reader).behind("- ".into(), room))
                .collect();
        }
        Value::Array(all) if !FREE_MEMBERS.contains(&field) && all.iter().any(Value::is_object) => {
            let bullet = |one| item(one, reader).behind("- ".into(), room);
            return all.iter().flat_map(bullet).collect();
        }
        Value::Array(all) if field == "problems" => {
            return all
                .iter()
                .flat_map(|one| reader.value("", one).behind("- ".into(), room))
                .collect();
        }
        _ if is_group(field, value) => return fields(value, reader, room),
        // Here an empty list allows nothing, whereas a missing list allows everything.
        Value::Array(all) if all.is_empty() && ["allowed_scope", "tools"].contains(&field) => {
            "none".into()
        }
        _ => reader.detailed(field, value),
    };
    if shown.is_empty() { Vec::new() } else { shown.wrapped(room) }
}

/// Formats a resource's tool: `refund, scope refunds.create: Refund {cents} (audits cents)`.
fn tool(tool: &Value, reader: &Reader<'_>) -> Text {
    let part = |before: &str, field: &str, after: &str| match reader.value(field, &tool[field]) {
        text if text.is_empty() => text,
        text => Look::Faint.of(before) + text + Look::Faint.of(after),
    };
    let hidden = if tool["hidden"] == true { Look::Faint.of(" (hidden)") } else { Text::default() };
    let headline = if tool["summary"].is_null() { "title" } else { "summary" };
    part("", "name", "")
        + hidden
        + part(", scope ", "scope", "")
        + part(": ", headline, "")
        + part(" (audits ", "audit_arguments", ")")
}

/// Formats an approval's requirement: `2 reviewers in dba: 1 missing, given by Sam`.
fn requirement(requirement: &Value, reader: &Reader<'_>) -> Text {
    let progress = match requirement["missing"].as_u64() {
        Some(0) => Look::Good.of("met"),
        _ => Look::Waiting.of(format!("{} missing", text(&requirement["missing"]))),
    };

    let line = sentence::approvers(&requirement["approvers"], reader) + ": " + progress;
    let reviewers = reader.value("approved_by", &requirement["approved_by"]);
    if reviewers.is_empty() { line } else { line + ", given by " + reviewers }
}

/// Formats a list item on one line.
fn item(object: &Value, reader: &Reader<'_>) -> Text {
    let mut members: Vec<_> = object.as_object().into_iter().flatten().collect();
    members.sort_by_key(|(field, _)| *field != "name");
    let member = |(field, value): (&String, &Value)| {
        let text = reader.value(field, value);
        match field.as_str() {
            _ if text.is_empty() => None,
            "by" if object["name"].is_string() => None,
            "name" | "description" | "problem" | "remedy" | "cause" | "at" => Some(text),
            _ => Some(Look::Faint.of(value::label(field)) + " " + text),
        }
    };
    let separator = match object.get("problem").or(object.get("description")) {
        Some(_) if object["name"].is_null() => " ",
        Some(_) => ": ",
        None => ", ",
    };
    Text::join(members.into_iter().filter_map(member), separator)
}
