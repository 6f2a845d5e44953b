//! Formats an approval for its reviewer: the call's arguments, the rules that require approval, and
//! the affected budgets.

use super::units;
use crate::{
    model::{ApprovalBudget, ApprovalRequirement, Argument},
    styled::{Look, Text},
};

/// Maximum width of the path column. A longer path overflows it without affecting other rows.
const PATH_MAX_COLUMNS: usize = 24;
/// Prefixes each line of a long value, so that it cannot be mistaken for another argument.
const BLOCK: &str = "  > ";
/// Prefixes the continuation of a wrapped line.
const CONTINUED: &str = "  + ";

/// Formats `arguments` in order, in at most `room` columns.
pub fn arguments(arguments: &[Argument], room: usize) -> Vec<Text> {
    let widths = arguments.iter().map(|argument| path(argument).width());
    let widest = widths.filter(|width| *width <= PATH_MAX_COLUMNS).max().unwrap_or_default();

    let mut lines = Vec::new();
    for argument in arguments {
        let value =
            if argument.long { Look::Faint.of(size(argument)) } else { Text::from(&argument.text) };
        let value = match &argument.amount {
            Some(amount) => {
                Text::from(amount) + Look::Faint.of("  (") + value + Look::Faint.of(")")
            }
            None => value,
        };
        let remark = if argument.assumed { "  (assumed default)" } else { "" };
        let row = path(argument).padded(widest) + "  " + value + Look::Faint.of(remark);
        lines.extend(row.folded(CONTINUED, room));

        if argument.long {
            for line in argument.text.split('\n') {
                lines.extend((Look::Faint.of(BLOCK) + line).folded(CONTINUED, room));
            }
        }
    }
    lines
}

fn path(argument: &Argument) -> Text {
    let look = if argument.note { Look::Faint } else { Look::Code };
    look.of(&argument.path)
}

fn size(argument: &Argument) -> String {
    let characters = units::counted(units::number(argument.characters), "character");
    match argument.lines {
        1 => characters,
        lines => format!("{} lines, {characters}", units::number(lines)),
    }
}

/// Says why a requirement applies, once per rule: `Refunds, rule 1, if cents is above 1.00 EUR`.
pub fn reasons(requirement: &ApprovalRequirement) -> Vec<Text> {
    let mut reasons = Vec::new();
    for rule in &requirement.rules {
        let policy = rule.policy_name.as_deref().unwrap_or("a deleted policy");
        let number = rule.rule + 1;

        let mut reason = Text::from(format!("{policy}, rule {number}"));
        if let Some(words) = &rule.condition_words {
            reason = reason + ", if " + words;
        } else if let Some(condition) = &rule.condition {
            reason = reason + ", if " + Look::Code.of(condition);
        }
        if let Some(message) = &rule.message {
            reason = reason + ": " + message;
        }
        reasons.push(reason);
    }
    reasons
}

/// Formats one of an approval's budgets.
pub fn budget(budget: &ApprovalBudget) -> Text {
    let mut line = Text::from(budget.name.as_deref().unwrap_or("unnamed"));
    if budget.exceeded {
        line = line + " " + Look::Bad.of("(exceeded)");
    }
    line + ": " + &budget.text
}
