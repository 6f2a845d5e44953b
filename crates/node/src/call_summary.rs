//! Builds the headline of a call that needs approval, for the approval page, the API and chats.
//!
//! The resource's owner writes the template, and the agent chooses the values. Parts keep the two
//! apart, so that a value cannot pass for the template's text.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::{
    State,
    approval::Approval,
    call::Call,
    protected_resource::{ProtectedResource, TemplatePart, Tool},
};
use authrai_sys::untrusted::{escaped, line, quoted, word};
use authrai_token::target::normalized;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use crate::limits::CALL_SUMMARY_VALUE_MAX_CHARS;

/// What a part of a headline is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SummaryPartKind {
    /// From the tool's `summary` or from AuthRAI.
    Text,
    Tool,
    /// Chosen by the agent.
    Value,
    /// Stands for an argument that the call lacks.
    Missing,
    Resource,
    /// Counts the arguments that the headline does not show.
    Omitted,
}

/// A part of a call's headline.
#[derive(Debug)]
pub struct SummaryPart {
    pub kind: SummaryPartKind,
    /// One line, with invisible characters escaped.
    pub text: String,
}

impl SummaryPartKind {
    /// All kinds.
    pub const ALL: [Self; 6] =
        [Self::Text, Self::Tool, Self::Value, Self::Missing, Self::Resource, Self::Omitted];

    /// Returns the kind's name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Tool => "tool",
            Self::Value => "value",
            Self::Missing => "missing",
            Self::Resource => "resource",
            Self::Omitted => "omitted",
        }
    }

    fn with(self, text: impl Into<String>) -> SummaryPart {
        SummaryPart { kind: self, text: text.into() }
    }
}

/// Returns the headline of the approval's call, if it has one.
pub fn summary(state: &State, approval: &Approval) -> Option<Vec<SummaryPart>> {
    let (call, target) = (approval.call.as_deref()?, &approval.target_service);
    let resource = state.resources.at(approval.tenant, target).map(AsRef::as_ref);
    let (mut parts, omitted) = action(call, resource.and_then(|it| it.tool(&call.tool)));
    parts.extend(place(resource, target));
    parts.extend(omitted);
    Some(parts)
}

/// Fills in the tool's template. Also returns the part that counts the other arguments.
fn action(call: &Call, tool: Option<&Tool>) -> (Vec<SummaryPart>, Option<SummaryPart>) {
    let arguments: BTreeMap<String, &RawValue> =
        call.arguments.as_deref().and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default();
    let mut shown = BTreeSet::new();
    let fill = |part| match part {
        TemplatePart::Text(text) => SummaryPartKind::Text.with(line(text)),
        TemplatePart::Argument(placeholder) => match argument(placeholder, &arguments) {
            Ok((name, text)) => {
                shown.insert(name);
                SummaryPartKind::Value.with(text)
            }
            Err(why) => SummaryPartKind::Missing.with(format!("({})", line(&why))),
        },
    };
    let parts = match tool.and_then(Tool::summary_parts) {
        Some(template) => template.map(fill).collect(),
        None => vec![SummaryPartKind::Tool.with(&call.tool)],
    };
    let count = arguments.len() - shown.len();
    let (more, s) =
        (if shown.is_empty() { "" } else { " more" }, if count == 1 { "" } else { "s" });
    let omitted = SummaryPartKind::Omitted.with(format!(", with {count}{more} argument{s}"));
    (parts, (count > 0).then_some(omitted))
}

/// Returns the name and text of a placeholder's argument, or why it cannot be shown. `{cents/100}`
/// shows 14900 as 149.00.
fn argument<'a>(
    placeholder: &'a str,
    arguments: &BTreeMap<String, &RawValue>,
) -> Result<(&'a str, String), String> {
    let name = placeholder.strip_suffix("/100").unwrap_or(placeholder);
    let json = arguments.get(name).ok_or_else(|| format!("no {name}"))?.get();
    if name == placeholder {
        return Ok((name, value(json)));
    }
    let cents = json.parse().map_err(|_| format!("{name} is not a whole number"))?;
    Ok((name, amount(cents)))
}

/// Formats cents as an amount, such as `-1,234.50`.
fn amount(cents: i64) -> String {
    let (units, rest) = (cents.unsigned_abs() / 100, cents.unsigned_abs() % 100);
    let mut units = units.to_string();
    for place in (0..units.len()).rev().skip(2).step_by(3).filter(|place| *place > 0) {
        units.insert(place, ',');
    }
    format!("{}{units}.{rest:02}", if cents < 0 { "-" } else { "" })
}

/// Names the resource. The agent chooses the target, so it may imitate a resource's name.
fn place(resource: Option<&ProtectedResource>, target: &str) -> [SummaryPart; 2] {
    match resource {
        Some(it) => {
            [SummaryPartKind::Text.with(" at "), SummaryPartKind::Resource.with(line(&it.name))]
        }
        None => [
            SummaryPartKind::Text.with(" at the unregistered resource "),
            SummaryPartKind::Value.with(truncated(&address(target))),
        ],
    }
}

/// Formats a target so that neither URL userinfo nor a homoglyph can disguise it.
pub fn address(target: &str) -> String {
    escaped(&normalized(target), |c| !c.is_ascii())
}

/// Formats a string argument on one line, in quotes if it could be mistaken for another value.
pub fn string_argument(text: &str) -> String {
    let is_ambiguous = text.is_empty() || serde_json::from_str::<IgnoredAny>(text).is_ok();
    if is_ambiguous { quoted(text) } else { word(text) }
}

fn value(json: &str) -> String {
    // Escaping is slow and never shortens a string, so skip what would be cut anyway.
    let start = |text: &str| String::from_iter(text.chars().take(CALL_SUMMARY_VALUE_MAX_CHARS + 1));
    truncated(&match serde_json::from_str::<String>(json) {
        Ok(text) => string_argument(&start(&text)),
        Err(_) => line(&start(json)),
    })
}

fn truncated(text: &str) -> String {
    match text.char_indices().nth(CALL_SUMMARY_VALUE_MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Joins parts, with values in brackets.
    fn joined(parts: impl IntoIterator<Item = SummaryPart>) -> String {
        let marked = |SummaryPart { kind, text }| match kind {
            SummaryPartKind::Value => format!("[{text}]"),
            _ => text,
        };
        parts.into_iter().map(marked).collect()
    }

    fn headline(template: Option<&str>, arguments: &Value) -> String {
        let (name, arguments) = ("refund".to_owned(), Some(arguments.to_string().into()));
        let call = Call { tool: name.clone(), arguments, ..Call::default() };
        let summary = template.map(String::from);
        let tool = Tool { summary, ..Tool::new(name, "pay") };
        let (parts, omitted) = action(&call, Some(&tool));
        joined(parts.into_iter().chain(omitted))
    }

    #[test]
    fn a_headline_accounts_for_every_argument() {
        let template = Some("Refund {cents} of {order}");
        for (template, arguments, expected) in [
            (template, json!({"cents": 5, "order": "A"}), "Refund [5] of [A]"),
            (template, json!({"cents": 5}), "Refund [5] of (no order)"),
            (
                template,
                json!({"cents": 5, "Order": 1}),
                "Refund [5] of (no order), with 1 more argument",
            ),
            (Some("{a}{a}"), json!({"a": 1, "b": 2, "c": 3}), "[1][1], with 2 more arguments"),
            (None, json!({"a": 1, "b": 2}), "refund, with 2 arguments"),
            (None, json!({}), "refund"),
        ] {
            assert_eq!(headline(template, &arguments), expected);
        }
    }

    #[test]
    fn only_whole_cents_are_shown_as_an_amount() {
        let other = "(cents is not a whole number), with 1 argument";
        for (cents, expected) in [
            (json!(14_900), "[149.00]"),
            (json!(-5), "[-0.05]"),
            (json!(123_456_789), "[1,234,567.89]"),
            (json!(10_000_000), "[100,000.00]"),
            (json!("14900"), other),
            (json!(1.5), other),
        ] {
            assert_eq!(headline(Some("{cents/100}"), &json!({"cents": cents})), expected);
        }
    }

    #[test]
    fn values_are_escaped_and_visibly_truncated() {
        let most = "é".repeat(CALL_SUMMARY_VALUE_MAX_CHARS);
        for (value, expected) in [
            (json!("5"), r#""5""#.to_owned()),
            (json!(""), r#""""#.to_owned()),
            (json!("{a}\n\u{202e}"), r#""{a}\n\u202e""#.to_owned()),
            (json!(["\u{200b}", 1.5]), r#"["\u200b",1.5]"#.to_owned()),
            (json!(most), most.clone()),
            (json!(format!("{most}x")), format!("{most}…")),
            (json!("\0".repeat(20)), format!("\"{}\\u000…", r"\u0000".repeat(9))),
        ] {
            assert_eq!(headline(Some("{a}"), &json!({"a": value})), format!("[{expected}]"));
        }
    }

    #[test]
    fn an_unregistered_target_cannot_pass_for_a_resource() {
        for (target, shown) in [
            ("Payments", "Payments"),
            ("P\u{430}y", r"P\u0430y"),
            ("https://pay.example@evil.example", "https://evil.example"),
        ] {
            let expected = format!(" at the unregistered resource [{shown}]");
            assert_eq!(joined(place(None, target)), expected);
        }
    }
}
