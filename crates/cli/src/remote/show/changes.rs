//! The changes in a configuration plan, as a diff.

use serde_json::Value;

use super::{flow::value, sentence, tool_changes, units::number, value::Reader};
use crate::{
    output::counted,
    remote::api::render::{count, items, text},
    styled::{Look, Text},
};

/// Each action, its sign, and its color.
const ACTIONS: [(&str, &str, Look); 3] =
    [("create", "+ ", Look::Good), ("update", "~ ", Look::Waiting), ("delete", "- ", Look::Bad)];

/// Returns each change with its fields, and the totals.
pub fn lines(changes: &[Value], room: usize) -> Vec<Text> {
    if changes.is_empty() {
        return Text::from("No changes. The environment matches the files.").wrapped(room);
    }
    let mut lines = Vec::new();
    for change in changes {
        let (_, sign, look) =
            ACTIONS.into_iter().find(|it| change["action"] == it.0).unwrap_or(ACTIONS[1]);
        let is_revoked = change["action"] == "delete" && change["kind"] == "agent";
        let effect = if is_revoked { " (revoked, with its tokens)" } else { "" };
        lines.extend((subject(change) + effect).behind(look.of(sign), room));
        let is_new = change["action"] == "create";
        let fields = items(&change["fields"]).iter().filter(|it| !is_new || it["field"] != "name");
        lines.extend(fields.flat_map(|it| field(it, is_new, room)));
        lines.extend(revocations(change, room));
    }
    let totals = ACTIONS.map(|(action, ..)| {
        format!(
            "{} to {action}",
            number(changes.iter().filter(|it| it["action"] == action).count() as u64)
        )
    });
    lines.push(Text::default());
    lines.extend(Look::Strong.of(format!("Plan: {}.", totals.join(", "))).wrapped(room));
    lines
}

/// Says what a change to a resource revokes. For a new resource, that is usually nothing.
fn revocations(change: &Value, room: usize) -> Vec<Text> {
    let Some(revokes) = change.get("revokes") else { return Vec::new() };
    let counts = [("tokens", "token"), ("grants", "grant"), ("approvals", "approval")];
    let is_complete = revokes["is_complete"] != false;
    let is_nothing = is_complete && counts.iter().all(|(field, _)| count(&revokes[field]) == 0);
    if is_nothing && change["action"] == "create" {
        return Vec::new();
    }

    let [tokens, grants, approvals] =
        counts.map(|(field, noun)| counted(number(count(&revokes[field])), noun));
    let bound = if is_complete { "" } else { "at least " };
    let sentence = format!("This revokes {bound}{tokens}, {grants} and {approvals}.");
    Look::Waiting.of(sentence).behind(Text::blank(4), room)
}

/// Names the object of a change: `trusted issuer GitHub`.
pub fn subject(change: &Value) -> Text {
    Text::from(text(&change["kind"]).replace('_', " "))
        + " "
        + Look::Strong.of(text(&change["name"]))
}

/// Confirms an apply, and says how to get the secrets that it discarded.
pub fn applied(changes: &[Value], room: usize) -> Vec<Text> {
    let done = Text::from(format!("Applied {}.", counted(number(changes.len() as u64), "change")));
    let mut lines = done.behind(Look::Good.of("✓") + " ", room);
    for (kind, unless, hint) in [
        ("agent", "public_key", "To get a new agent's secret key: authrai agent rotate-key AGENT"),
        (
            "webhook",
            "format",
            "To get a new webhook's signing secret: authrai webhook rotate-secret WEBHOOK",
        ),
    ] {
        let mut created =
            changes.iter().filter(|it| it["action"] == "create" && it["kind"] == kind);
        if created.any(|it| items(&it["fields"]).iter().all(|it| it["field"] != unless)) {
            lines.extend(Look::Faint.of(hint).wrapped(room));
        }
    }
    lines
}

fn field(change: &Value, is_new: bool, room: usize) -> Vec<Text> {
    let (name, old, new) = (text(&change["field"]), &change["old"], &change["new"]);
    let head = Text::from(format!("    {name}: "));
    let has_objects = [old, new].iter().any(|it| items(it).iter().any(Value::is_object));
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
        // Null is not an empty list: it often allows everything.
        _ if new.is_array() && (old.is_array() || is_new) && !is_reordered(old, new) => {
            let removed = items(old)
                .iter()
                .filter(|it| !items(new).contains(it))
                .map(|it| (it, "- ", Look::Bad));
            let added = items(new)
                .iter()
                .filter(|it| !items(old).contains(it))
                .map(|it| (it, "+ ", Look::Good));
            let lines = removed
                .chain(added)
                .map(|(it, sign, look)| value(it).behind(head.clone() + look.of(sign), room));
            lines.flatten().collect()
        }
        _ => (value(old) + " → " + value(new)).behind(head, room),
    }
}

/// Names a resource's tools. Without a list, it admits any.
fn tool_list(tools: &Value) -> Text {
    let Some(tools) = tools.as_array() else { return Look::Faint.of("(any tool)") };
    value(&tools.iter().map(|tool| tool["name"].clone()).collect())
}

fn is_reordered(old: &Value, new: &Value) -> bool {
    items(old).len() == items(new).len() && items(old).iter().all(|it| items(new).contains(it))
}

/// Returns the old and new rule at each position where they differ.
fn changed_rules(old: &[Value], new: &[Value], room: usize) -> Vec<Text> {
    let (mut lines, reader) = (Vec::new(), Reader::new(&Value::Null));
    for place in (0..old.len().max(new.len())).filter(|place| old.get(*place) != new.get(*place)) {
        for (rules, look, sign) in [(old, Look::Bad, '-'), (new, Look::Good, '+')] {
            let Some(one) = rules.get(place) else { continue };
            let head = look.of(format!("    {sign} rule {}: ", place + 1));
            lines.extend(sentence::rule(one, &reader).behind(head, room));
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
            let lines = field(&json!({"field": "f", "old": old, "new": new}), false, 80);
            assert_eq!(Text::join(lines, "|").to_string(), shown);
        }
    }
}
