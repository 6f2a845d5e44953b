//! What a reviewer needs to see of an approval: its arguments in the node's layout, why it is
//! needed, and its budgets.

use serde_json::Value;

use super::units;
use crate::{
    remote::api::render::items,
    styled::{Look, Text},
};

/// Maximum width of the column of paths. A longer path shifts only its own value.
const PATH_MAX_COLUMNS: usize = 24;
/// Starts a line of a long value, so that it cannot pass for another argument.
const BLOCK: &str = "  > ";
/// Starts the rest of a line that did not fit.
const CONTINUED: &str = "  + ";

/// Formats `arguments` in order, in at most `room` columns.
pub fn arguments(arguments: &[Value], room: usize) -> Vec<Text> {
    let widths = arguments.iter().map(|argument| path(argument).width());
    let widest = widths.filter(|width| *width <= PATH_MAX_COLUMNS).max().unwrap_or_default();

    let mut lines = Vec::new();
    for argument in arguments {
        let text = argument["text"].as_str().unwrap_or_default();
        let is_long = argument["long"] == true;

        let value = if is_long { Look::Faint.of(size(argument)) } else { Text::from(text) };
        let value = match argument["amount"].as_str() {
            Some(amount) => {
                Text::from(amount) + Look::Faint.of("  (") + value + Look::Faint.of(")")
            }
            None => value,
        };
        let remark = if argument["assumed"] == true { "  (assumed default)" } else { "" };
        let row = path(argument).padded(widest) + "  " + value + Look::Faint.of(remark);
        lines.extend(row.folded(CONTINUED, room));

        if is_long {
            for line in text.split('\n') {
                lines.extend((Look::Faint.of(BLOCK) + line).folded(CONTINUED, room));
            }
        }
    }
    lines
}

fn path(argument: &Value) -> Text {
    let look = if argument["note"] == true { Look::Faint } else { Look::Code };
    look.of(argument["path"].as_str().unwrap_or_default())
}

fn size(argument: &Value) -> String {
    let count = |field: &str, noun| {
        units::counted(units::number(argument[field].as_u64().unwrap_or_default()), noun)
    };
    if argument["lines"] == 1 {
        count("characters", "character")
    } else {
        format!("{}, {}", count("lines", "line"), count("characters", "character"))
    }
}

/// Says why a requirement applies, once per rule: `Refunds, rule 1, if cents is above 1.00 EUR`.
pub fn reasons(requirement: &Value) -> Vec<Text> {
    let mut reasons = Vec::new();
    for rule in items(&requirement["rules"]) {
        let policy = rule["policy_name"].as_str().unwrap_or("a deleted policy");
        let number = rule["rule"].as_u64().unwrap_or_default() + 1;

        let mut reason = Text::from(format!("{policy}, rule {number}"));
        if let Some(words) = rule["condition_words"].as_str() {
            reason = reason + ", if " + words;
        } else if let Some(condition) = rule["condition"].as_str() {
            reason = reason + ", if " + Look::Code.of(condition);
        }
        if let Some(message) = rule["message"].as_str() {
            reason = reason + ": " + message;
        }
        reasons.push(reason);
    }
    reasons
}

/// Formats one of an approval's budgets.
pub fn budget(budget: &Value) -> Text {
    let mut line = Text::from(budget["name"].as_str().unwrap_or("unnamed"));
    if budget["exceeded"] == true {
        line = line + " " + Look::Bad.of("(exceeded)");
    }
    line + ": " + budget["text"].as_str().unwrap_or_default()
}
