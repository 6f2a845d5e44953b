//! Describes an audit event for people in a chat.

use authrai_audit::sentence;
use authrai_core::{
    State,
    approval::{Approval, ApprovalStatus},
    catalog::event_type,
    limits::DESCRIPTION_MAX_CHARS,
    rfc3339,
    token::ANY_TARGET,
    webhook::{APPROVAL_REQUESTED, APPROVAL_REVIEWED, Webhook},
};
use authrai_json::verbatim::Verbatim;
use authrai_text::{
    units::{counted, minute},
    untrusted::{line, quoted, shortened, word},
};
use serde_json::{Map, Value};

use crate::{
    call_summary::{SummaryPart, SummaryPartKind, summary},
    limits::{CALL_SUMMARY_VALUE_MAX_CHARS, CHAT_ARGUMENTS_MAX},
    objects::{Object, Reader},
};

/// One event in a message. Its text and details may contain input from agents, so only the link is
/// trusted.
#[derive(Debug, Clone, Default)]
pub struct Entry {
    /// The event's name.
    pub(super) event: String,
    pub(super) text: String,
    /// Further lines, most important first.
    pub(super) details: Vec<String>,
    pub(super) link: Option<Link>,
}

#[derive(Debug, Clone)]
pub(super) struct Link {
    pub(super) label: &'static str,
    pub(super) url: String,
}

impl Entry {
    /// Returns the entry for a test message.
    pub fn test() -> Self {
        Self {
            text: "This is a test message from AuthRAI. The webhook works.".into(),
            ..Self::default()
        }
    }

    /// Describes the audit event with this JSON `text`, using the names in `state`.
    pub fn of_event(state: &State, webhook: &Webhook, text: &str) -> Self {
        let mut event: Value = serde_json::from_str(text).unwrap_or_default();
        let name = event["event"].as_str().unwrap_or_default().to_owned();
        let id = event["data"]["approval_id"].as_str().and_then(|id| id.parse().ok());
        let approval = id.and_then(|id| state.approvals.find(webhook.tenant, id));
        let waiting = if name == APPROVAL_REQUESTED { approval } else { None };

        // Keep the arguments out of the sentence if the webhook excludes them, or if they are
        // listed in the details, as they are for a pending approval.
        if let Some(data) = event["data"].as_object_mut()
            && (!webhook.include_arguments || waiting.is_some())
        {
            data.remove("arguments");
        }

        let mut names = Map::new();
        collect_names(state, &Reader::administrator(webhook.tenant, None), &event, &mut names);
        let template =
            event_type(&name).map_or("{actor} caused {event}", |kind| kind.sentence.text);

        let is_open = waiting.is_some() || name == APPROVAL_REVIEWED;
        let label = if is_open { "Review the request" } else { "See the request" };
        Self {
            text: sentence::fill(template, &event, &names.into()).to_string(),
            details: waiting.map_or_default(|approval| {
                describe_approval(state, approval, &event, webhook.include_arguments)
            }),
            link: approval.map(|approval| Link { label, url: approval.url.clone() }),
            event: name,
        }
    }
}

/// Adds the name of each object that `value` refers to. People are never named by email address.
fn collect_names(state: &State, reader: &Reader, value: &Value, names: &mut Map<String, Value>) {
    match value {
        Value::String(key) => {
            if let Some(name) = reader.find(state, key).and_then(Object::name) {
                names.insert(key.clone(), name.into());
            }
        }
        Value::Array(items) => {
            for item in items {
                collect_names(state, reader, item, names);
            }
        }
        Value::Object(fields) => {
            for field in fields.values() {
                collect_names(state, reader, field, names);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn describe_approval(
    state: &State,
    approval: &Approval,
    event: &Value,
    include_arguments: bool,
) -> Vec<String> {
    let mut facts =
        vec![format!("Expires {}", minute(&rfc3339::seconds(approval.expires_at / 1000)))];
    if state.approval_status(approval, state.clock) == ApprovalStatus::Stale {
        facts.push("No longer valid".to_owned());
    }
    // Flag an unregistered target, because the agent could make it look like a registered
    // resource's name.
    if approval.target_service.as_str() != ANY_TARGET && approval.resource.is_none() {
        facts.push("Not a registered resource".to_owned());
    }
    if let Some(agent) = state.agents.get(&approval.agent) {
        facts.push(format!("Agent {}, owned by {}", agent.id, word(&agent.owner)));
    }

    let mut lines = vec![facts.join(" · ")];
    if let Some(missing) = event["data"]["waiting_for"].as_str() {
        lines.push(format!("Needs {}", shortened(&line(missing), DESCRIPTION_MAX_CHARS)));
    }
    if include_arguments && let Some(parts) = summary(state, approval) {
        lines.push(format_headline(parts));
    }
    if let Some(intent) = &approval.intent {
        lines.push(format!("The agent says: {}", quoted(intent)));
    }
    if include_arguments
        && let Some(call) = &approval.call
        && let Some(json) = &call.arguments
    {
        lines.extend(format_arguments(json));
    }
    lines
}

/// Joins a call's headline, marking the values that the agent chose.
fn format_headline(parts: Vec<SummaryPart>) -> String {
    parts
        .into_iter()
        .map(|SummaryPart { kind, text }| match kind {
            SummaryPartKind::Value => format!("“{}”", text.replace(['“', '”'], "\"")),
            SummaryPartKind::Omitted => String::new(),
            SummaryPartKind::Text
            | SummaryPartKind::Tool
            | SummaryPartKind::Missing
            | SummaryPartKind::Resource => text,
        })
        .collect()
}

/// Returns a line per top-level argument, with the value as JSON.
fn format_arguments(json: &str) -> Vec<String> {
    let arguments = Verbatim::parse(json).unwrap_or(Verbatim::Null);
    let members = arguments.members();

    let mut lines = Vec::new();
    for (name, value) in members.iter().take(CHAT_ARGUMENTS_MAX) {
        let name = shortened(name, CALL_SUMMARY_VALUE_MAX_CHARS);
        let value = shortened(&value.to_string(), CALL_SUMMARY_VALUE_MAX_CHARS);
        lines.push(format!("• {}: {}", word(&name), line(&value)));
    }

    let more = members.len().saturating_sub(CHAT_ARGUMENTS_MAX);
    if more > 0 {
        lines.push(format!("And {}", counted(more, "more argument")));
    }
    lines
}
