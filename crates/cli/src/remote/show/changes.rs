//! The changes in a configuration plan, as a diff.

use authrai_text::untrusted::word;
use serde_json::Value;

use super::{flow::value, sentence, tool_changes, units::number, value::Reader};
use crate::{
    model::{ConfiguredKind, FieldChange, PlannedAction, PlannedChange},
    output::counted,
    remote::api::render::items,
    styled::{Look, Text},
};

/// Returns each change with its fields, and the totals.
pub fn lines(changes: &[PlannedChange], room: usize) -> Vec<Text> {
    if changes.is_empty() {
        return Text::from("No changes. The environment matches the files.").wrapped(room);
    }

    let mut lines: Vec<_> = changes.iter().flat_map(|change| diff(change, room)).collect();
    let totals =
        [PlannedAction::Create, PlannedAction::Update, PlannedAction::Delete].map(|action| {
            let count = changes.iter().filter(|change| change.action == action).count();
            format!("{} to {}", number(count as u64), action.as_str())
        });

    lines.push(Text::default());
    lines.extend(Look::Strong.of(format!("Plan: {}.", totals.join(", "))).wrapped(room));
    lines
}

fn diff(change: &PlannedChange, room: usize) -> Vec<Text> {
    let sign = match change.action {
        PlannedAction::Create => Look::Good.of("+ "),
        PlannedAction::Delete => Look::Bad.of("- "),
        PlannedAction::Update | PlannedAction::Unrecognized(_) => Look::Waiting.of("~ "),
    };
    let is_revoked = change.action == PlannedAction::Delete && change.kind == ConfiguredKind::Agent;
    let effect = if is_revoked { " (revoked, with its tokens)" } else { "" };
    let mut lines = (subject(change) + effect).behind(sign, room);

    let is_new = change.action == PlannedAction::Create;
    for changed in change.fields.iter().filter(|changed| !is_new || changed.field != "name") {
        lines.extend(field(changed, is_new, room));
    }

    lines.extend(revocations(change, room));
    lines
}

/// Says what a change to a resource revokes. For a new resource, that is usually nothing.
fn revocations(change: &PlannedChange, room: usize) -> Vec<Text> {
    let Some(revokes) = &change.revokes else { return Vec::new() };
    let is_nothing =
        revokes.is_complete && revokes.tokens == 0 && revokes.grants == 0 && revokes.approvals == 0;
    if is_nothing && change.action == PlannedAction::Create {
        return Vec::new();
    }

    let tokens = counted(number(revokes.tokens), "token");
    let grants = counted(number(revokes.grants), "grant");
    let approvals = counted(number(revokes.approvals), "approval");
    let bound = if revokes.is_complete { "" } else { "at least " };
    let sentence = format!("This revokes {bound}{tokens}, {grants} and {approvals}.");
    Look::Waiting.of(sentence).behind(Text::blank(4), room)
}

/// Names the object of a change: `trusted issuer GitHub`.
pub fn subject(change: &PlannedChange) -> Text {
    let kind = word(change.kind.as_str()).replace('_', " ");
    Text::from(kind) + " " + Look::Strong.of(word(&change.name))
}

/// Reports that the changes were applied. `apply` does not show the secrets of new agents and
/// webhooks, so this also explains how to get them.
pub fn applied(changes: &[PlannedChange], room: usize) -> Vec<Text> {
    let done = Text::from(format!("Applied {}.", counted(number(changes.len() as u64), "change")));
    let mut lines = done.behind(Look::Good.of("✓") + " ", room);

    if creates_without(changes, &ConfiguredKind::Agent, "public_key") {
        let hint = "To get a new agent's secret key: authrai agent rotate-key AGENT";
        lines.extend(Look::Faint.of(hint).wrapped(room));
    }
    if creates_without(changes, &ConfiguredKind::Webhook, "format") {
        let hint = "To get a new webhook's signing secret: authrai webhook rotate-secret WEBHOOK";
        lines.extend(Look::Faint.of(hint).wrapped(room));
    }
    lines
}

/// Returns whether a change creates an object of this `kind` that does not set `field`.
fn creates_without(changes: &[PlannedChange], kind: &ConfiguredKind, field: &str) -> bool {
    changes
        .iter()
        .filter(|change| change.action == PlannedAction::Create && change.kind == *kind)
        .any(|change| change.fields.iter().all(|changed| changed.field != field))
}

fn field(FieldChange { field, old, new }: &FieldChange, is_new: bool, room: usize) -> Vec<Text> {
    let name = word(field);
    let head = Text::from(format!("    {name}: "));
    let has_objects = items(old).iter().chain(items(new)).any(Value::is_object);

    match name.as_str() {
        "rules" => changed_rules(items(old), items(new), room),
        "tools" if !items(new).is_empty() && (is_new || old.is_array()) => {
            tool_changes::lines(items(old), items(new), room)
        }
        "tools" if old.is_array() != new.is_array() && !is_new => {
            (tool_list(old) + " → " + tool_list(new)).behind(head, room)
        }
        "tools" if !items(old).is_empty() => tool_changes::lines(items(old), &[], room),
        _ if is_new && !has_objects => value(new).behind(head, room),
        // Compare item by item only between lists. Null cannot be treated as an empty list, because
        // it often means that everything is allowed.
        _ if new.is_array() && (old.is_array() || is_new) && !is_reordered(old, new) => {
            changed_items(&head, items(old), items(new), room)
        }
        _ => (value(old) + " → " + value(new)).behind(head, room),
    }
}

/// Returns a line for each removed item, and then for each added one.
fn changed_items(head: &Text, old: &[Value], new: &[Value], room: usize) -> Vec<Text> {
    let mut lines = Vec::new();
    for removed in old.iter().filter(|item| !new.contains(item)) {
        lines.extend(value(removed).behind(head.clone() + Look::Bad.of("- "), room));
    }
    for added in new.iter().filter(|item| !old.contains(item)) {
        lines.extend(value(added).behind(head.clone() + Look::Good.of("+ "), room));
    }
    lines
}

/// Formats the names of a resource's tools. A resource without a tool list accepts any tool.
fn tool_list(tools: &Value) -> Text {
    let Some(tools) = tools.as_array() else { return Look::Faint.of("(any tool)") };
    value(&tools.iter().map(|tool| tool["name"].clone()).collect())
}

fn is_reordered(old: &Value, new: &Value) -> bool {
    items(old).len() == items(new).len() && items(old).iter().all(|item| items(new).contains(item))
}

/// Returns the old and new rule at each position where they differ.
fn changed_rules(old: &[Value], new: &[Value], room: usize) -> Vec<Text> {
    let reader = Reader::new(&Value::Null);
    let mut lines = Vec::new();
    for index in (0..old.len().max(new.len())).filter(|index| old.get(*index) != new.get(*index)) {
        for (rules, look, sign) in [(old, Look::Bad, '-'), (new, Look::Good, '+')] {
            let Some(rule) = rules.get(index) else { continue };
            let head = look.of(format!("    {sign} rule {}: ", index + 1));
            lines.extend(sentence::rule(rule, &reader).behind(head, room));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_shows_its_changed_items_unless_it_becomes_null() {
        for (old, new, shown) in [
            (json!(["a", "b"]), json!(["b", "c"]), "    f: - a|    f: + c"),
            (json!(["a"]), Value::Null, "    f: [a] → (not set)"),
            (Value::Null, json!([]), "    f: (not set) → []"),
            (json!(["a", "b"]), json!(["b", "a"]), "    f: [a, b] → [b, a]"),
            (json!("x → y"), json!({"k": 1}), "    f: \"x → y\" → {k: 1}"),
        ] {
            let lines = field(&FieldChange { field: "f".into(), old, new }, false, 80);
            assert_eq!(Text::join(lines, "|").to_string(), shown);
        }
    }
}
