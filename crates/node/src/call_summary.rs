//! Builds the headline of a call that needs approval, for the approval page, the API and chats.
//!
//! The resource's owner writes the template, and the agent chooses the values. They are returned as
//! separate parts, so that a value cannot be mistaken for template text.

use authrai_core::{
    State,
    approval::Approval,
    call::Call,
    protected_resource::{PATH_SEPARATOR, ProtectedResource, TemplatePart, Tool, argument_at},
};
use authrai_json::verbatim::Verbatim;
use authrai_text::untrusted::{escaped, line, quoted};
use authrai_token::target::normalized;

use crate::{
    call_details::{Defaults, parse_arguments, string_argument},
    call_layout::{Flattened, Leaf, display_order},
    limits::{CALL_SUMMARY_ARGUMENTS_MAX, CALL_SUMMARY_VALUE_MAX_CHARS},
};

/// The role of a headline part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SummaryPartKind {
    /// From the tool's declaration, or from AuthRAI.
    Text,
    Tool,
    /// Chosen by the agent.
    Value,
    /// A placeholder for an omitted argument, with its default if it has one.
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
    let call = approval.call.as_deref()?;
    let resource = approval.resource_in(state);
    let tool = resource.and_then(|resource| resource.tool(&call.tool));

    let (mut parts, ending) = describe_action(call, tool);
    parts.extend(describe_resource(resource, &approval.target_service));
    parts.extend(ending);
    Some(parts)
}

/// Fills in the tool's template, or else names the tool and lists its first arguments. Returns the
/// parts before the resource, and those after it.
fn describe_action(call: &Call, tool: Option<&Tool>) -> (Vec<SummaryPart>, Vec<SummaryPart>) {
    let arguments = parse_arguments(call);
    let Some((tool, template)) = tool.and_then(|tool| Some((tool, tool.summary_parts()?))) else {
        let name = match tool.and_then(|tool| tool.title.as_deref()) {
            Some(title) => SummaryPartKind::Text.with(line(title)),
            None => SummaryPartKind::Tool.with(&call.tool),
        };
        return (vec![name], list_arguments(&arguments, tool));
    };

    let defaults = Defaults::new(tool, call);
    let mut parts = Vec::new();
    let mut shown = Vec::new();
    for part in template {
        parts.push(match part {
            TemplatePart::Text(text) => SummaryPartKind::Text.with(line(text)),
            TemplatePart::Argument(path) => match argument_at(&arguments, path) {
                Some(sent) => {
                    shown.push(path);
                    SummaryPartKind::Value.with(format_argument(tool, path, sent))
                }
                None => describe_missing(tool, path, &defaults),
            },
        });
    }

    let omitted = describe_omitted(count_others(&arguments, &shown), shown.len());
    (parts, omitted.into_iter().collect())
}

/// Lists the first short arguments in the order in which reviewers see them, and counts the rest.
fn list_arguments(arguments: &Verbatim<'_>, tool: Option<&Tool>) -> Vec<SummaryPart> {
    let leaves = Flattened::new(arguments, tool).leaves;
    let shown: Vec<_> = display_order(&leaves)
        .into_iter()
        .map(|index| &leaves[index])
        .filter(|leaf| !leaf.argument.is_long())
        .take(CALL_SUMMARY_ARGUMENTS_MAX)
        .collect();

    let mut parts = Vec::new();
    for Leaf { argument, is_declared, .. } in &shown {
        let name = if *is_declared { SummaryPartKind::Text } else { SummaryPartKind::Value };
        // Quote a phrase, so that it cannot pass for further arguments or for our own words.
        let is_phrase = argument.text.contains([' ', ',']) && !argument.text.starts_with('"');
        let value = match &argument.amount {
            Some(amount) => amount.clone(),
            None if is_phrase => quoted(&argument.text),
            None => argument.text.clone(),
        };

        parts.extend([
            SummaryPartKind::Text.with(if parts.is_empty() { ": " } else { ", " }),
            name.with(&argument.path),
            SummaryPartKind::Text.with(" "),
            SummaryPartKind::Value.with(value),
        ]);
    }
    parts.extend(describe_omitted(leaves.len() - shown.len(), shown.len()));
    parts
}

fn describe_omitted(count: usize, shown: usize) -> Option<SummaryPart> {
    let more = if shown == 0 { "" } else { " more" };
    let plural = if count == 1 { "" } else { "s" };
    (count > 0)
        .then(|| SummaryPartKind::Omitted.with(format!(", with {count}{more} argument{plural}")))
}

/// Formats an argument with its unit, if it has one.
fn format_argument(tool: &Tool, path: &str, argument: &Verbatim<'_>) -> String {
    match (tool.units.get(path), argument) {
        (Some(unit), Verbatim::Number(amount)) => truncate(&line(&unit.format(amount))),
        (Some(_), _) => format!("{} (not a number)", format_value(argument)),
        (None, _) => format_value(argument),
    }
}

fn describe_missing(tool: &Tool, path: &str, defaults: &Defaults<'_>) -> SummaryPart {
    SummaryPartKind::Missing.with(match defaults.at(path) {
        Some(default) => format!("({}, assumed)", format_argument(tool, path, default)),
        None => format!("(no {})", line(path)),
    })
}

/// Counts the members of `object` whose paths are not in `shown`. If a nested object is partly
/// shown, each of its remaining members is counted.
fn count_others(object: &Verbatim<'_>, shown: &[&str]) -> usize {
    let mut count = 0;
    for (name, member) in object.members() {
        let name: &str = name;
        if !name.contains(PATH_SEPARATOR) && shown.contains(&name) {
            continue;
        }

        let inner: Vec<_> = shown
            .iter()
            .filter_map(|path| path.split_once(PATH_SEPARATOR))
            .filter(|(first, _)| *first == name)
            .map(|(_, rest)| rest)
            .collect();
        count += if inner.is_empty() { 1 } else { count_others(member, &inner) };
    }
    count
}

/// Names the resource. An unregistered target is labeled as such, because the agent chooses the
/// target and could make it look like a registered resource's name.
fn describe_resource(resource: Option<&ProtectedResource>, target: &str) -> [SummaryPart; 2] {
    match resource {
        Some(resource) => [
            SummaryPartKind::Text.with(" at "),
            SummaryPartKind::Resource.with(line(&resource.name)),
        ],
        None => [
            SummaryPartKind::Text.with(" at the unregistered resource "),
            SummaryPartKind::Value.with(truncate(&address(target))),
        ],
    }
}

/// Formats a target so that neither URL userinfo nor a homoglyph can disguise it.
pub fn address(target: &str) -> String {
    escaped(&normalized(target), |c| !c.is_ascii())
}

fn format_value(argument: &Verbatim<'_>) -> String {
    if let Verbatim::String(text) = argument {
        return truncate(&string_argument(&take_prefix(text)));
    }

    let json = argument.to_string();
    if matches!(argument, Verbatim::Number(_)) && json.len() > CALL_SUMMARY_VALUE_MAX_CHARS {
        // Truncating could hide the exponent, so that 1.000…e9 would look like 1.
        return format!("a number of {} characters", json.len());
    }
    truncate(&line(&take_prefix(&json)))
}

/// Truncates `text` early, to avoid the cost of escaping characters that would be cut anyway.
fn take_prefix(text: &str) -> String {
    text.chars().take(CALL_SUMMARY_VALUE_MAX_CHARS + 1).collect()
}

fn truncate(text: &str) -> String {
    match text.char_indices().nth(CALL_SUMMARY_VALUE_MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::protected_resource::Signature;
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
        let summary = template.map(String::from);
        headline_of(&Tool { summary, ..Tool::new("refund", "pay") }, arguments)
    }

    fn headline_of(tool: &Tool, arguments: &Value) -> String {
        let arguments = Some(arguments.to_string().into());
        let call = Call { tool: tool.name.clone(), arguments, ..Call::default() };
        let (parts, ending) = describe_action(&call, Some(tool));
        joined(parts.into_iter().chain(ending))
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
            (None, json!({"a": 1, "b": 2}), "refund: [a] [1], [b] [2]"),
            (None, json!({}), "refund"),
        ] {
            assert_eq!(headline(template, &arguments), expected);
        }
    }

    #[test]
    fn a_nested_amount_is_shown_with_its_unit_or_its_assumed_default() {
        let schema = json!({"properties": {"body": {"properties": {"cents": {"default": 500}}}}});
        let tool = Tool {
            signature: Signature::from_schema(&schema).ok(),
            units: [("body.cents".into(), "EUR/100".parse().unwrap())].into(),
            summary: Some("{body.cents}".into()),
            ..Tool::new("refund", "pay")
        };
        for (arguments, expected) in [
            (json!({"body": {"cents": 14_900}}), "[149.00 EUR]"),
            (json!({"body": {"cents": 5, "to": "x"}}), "[0.05 EUR], with 1 more argument"),
            (json!({"body": {"cents": 5}, "body.cents": 1}), "[0.05 EUR], with 1 more argument"),
            (json!({"body": {"cents": "5"}}), r#"["5" (not a number)]"#),
            (json!({"body": {}}), "(5.00 EUR, assumed), with 1 argument"),
            (json!({"body.cents": 1}), "(no body.cents), with 1 argument"),
        ] {
            assert_eq!(headline_of(&tool, &arguments), expected);
        }
    }

    #[test]
    fn a_title_replaces_the_name_of_a_tool_without_a_summary() {
        let tool = Tool { title: Some("Refund an order".into()), ..Tool::new("refund", "pay") };
        assert_eq!(headline_of(&tool, &json!({"a": 1})), "Refund an order: [a] [1]");
    }

    #[test]
    fn a_tool_without_a_summary_shows_its_first_short_arguments_as_the_agents_words() {
        let schema = json!({"properties": {"content": {}, "path": {}}});
        let signature = Signature::from_schema(&schema).ok();
        let tool = Tool { signature, ..Tool::new("write", "files") };
        let long = "x".repeat(81);
        for (arguments, expected) in [
            (json!({"content": "Hi", "path": "a.md"}), ": path [a.md], content [Hi]"),
            (json!({"content": long, "path": "a.md"}), ": path [a.md], with 1 more argument"),
            (json!({"content": long}), ", with 1 argument"),
            (json!({"path": "a, content b"}), r#": path ["a, content b"]"#),
            (json!({"path": "a\n\u{202e}"}), r#": path ["a\n\u202e"]"#),
            (json!({"path": {"approved": true}}), ": [path.approved] [true]"),
            (
                json!({"a": 1, "b": 2, "c": 3, "path": "z"}),
                ": path [z], [a] [1], [b] [2], with 1 more argument",
            ),
        ] {
            assert_eq!(headline_of(&tool, &arguments), format!("write{expected}"));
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
            assert_eq!(joined(describe_resource(None, target)), expected);
        }
    }

    #[test]
    fn a_number_is_neither_rounded_nor_cut_before_its_exponent() {
        let shown = |json: &str| format_value(&Verbatim::parse(json).unwrap());

        assert_eq!(shown("18446744073709551617"), "18446744073709551617");
        assert_eq!(shown(&format!("1.{}e9", "0".repeat(70))), "a number of 74 characters");
    }
}
