//! Renders a call's arguments for a reviewer.
//!
//! The agent controls every name and value. They are shown in full, after and apart from the facts
//! that the node vouches for, and different arguments never look the same.

use authrai_core::call::Call;
use authrai_node::call_summary::string_argument;
use authrai_sys::untrusted::{is_hidden, line};
use maud::{Markup, html};
use serde_json::{Map, Value};

use crate::limits::{ARGUMENT_INDENTS_MAX, ARGUMENT_LINE_MAX_CHARS};

/// Members whose markup differs by less than this stay in alphabetical order.
const SIMILAR_BYTES: usize = 512;

/// Renders the card that lists all arguments. A call without arguments has none.
pub fn card(call: &Call) -> Markup {
    let all: Map<String, Value> =
        call.arguments.as_deref().and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default();
    html! {
        @if !all.is_empty() {
            section.card.quote.arguments {
                h2 { "All arguments" span.muted { ", as the agent wrote them" } }
                (members(&all, 0))
            }
        }
    }
}

/// Values nested more than [`ARGUMENT_INDENTS_MAX`] deep are shown as JSON, to fit on a phone.
pub fn value(json: &Value, depth: usize) -> Markup {
    let can_indent = depth < ARGUMENT_INDENTS_MAX;
    match json {
        Value::Object(all) if can_indent && !all.is_empty() => members(all, depth + 1),
        Value::Array(items) if can_indent && !items.is_empty() => {
            html! { ol { @for item in items { li { (value(item, depth + 1)) } } } }
        }
        Value::String(text) if is_long(text) => block(text),
        Value::String(text) => inline(&string_argument(text)),
        other => inline(&line(&other.to_string())),
    }
}

/// Renders long text and large members last, so that an email's body cannot bury its recipient.
fn members(all: &Map<String, Value>, depth: usize) -> Markup {
    let row = |(name, member): (&String, &Value)| {
        let row = html! { dt { (inline(&string_argument(name))) } dd { (value(member, depth)) } };
        ((row.0.len() / SIMILAR_BYTES, member.as_str().is_some_and(is_long)), row)
    };
    let mut rows: Vec<_> = all.iter().map(row).collect();
    rows.sort_by_key(|(rank, _)| *rank);
    html! { dl.facts { @for (_, row) in rows { (row) } } }
}

fn is_long(text: &str) -> bool {
    text.contains('\n') || text.chars().nth(ARGUMENT_LINE_MAX_CHARS).is_some()
}

/// Renders text with its line breaks and tabs. The caption reveals padding, and the marks tell an
/// escape from the same characters typed out.
fn block(text: &str) -> Markup {
    let is_escaped = |c: char| !matches!(c, '\n' | '\t') && is_hidden(c);
    let content = html! {
        @for run in text.split_inclusive(is_escaped) {
            @let visible = run.trim_end_matches(is_escaped);
            (visible)
            @if visible.len() < run.len() { mark { (line(&run[visible.len()..])) } }
        }
    };
    let (lines, chars) = (text.split('\n').count(), text.chars().count());
    html! {
        span.muted.small { @if lines > 1 { (lines) " lines, " } (chars) " characters" }
        pre { (isolated(text, &content)) }
    }
}

/// Renders a string that has no hidden characters.
pub fn inline(shown: &str) -> Markup {
    isolated(shown, &html! { (shown) })
}

/// Wraps `content`, which shows `text`. A single right-to-left letter would reorder adjacent
/// numbers and words, so text that has any is displayed in logical order.
fn isolated(text: &str, content: &Markup) -> Markup {
    html! {
        @if text.contains(|c: char| c.is_numeric() || c.is_ascii_alphabetic()) {
            bdo.untrusted dir="ltr" { (content) }
        } @else {
            bdi.untrusted { (content) }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;

    fn shown(json: &Value) -> String {
        value(json, 0).into_string()
    }

    #[test]
    fn different_values_look_different() {
        let values = json!([
            5, "5", "\"5\"", " 5", "", "\"\"", null, "null", [], "[]", {}, "{}", [5], [[5]], {"": 5}, {"a": {"b": 5}},
            {"a.b": 5}, "a\nb", "a\\nb", "a b", "a  b", "a\u{202e}b", "a\\u202eb", "ab", "a\u{200b}b",
            "\n\u{202e}", "\n\\u202e", "a\r\nb", [[[[[5]]]]], [[[["[5]"]]]], [[[[["\u{202e}"]]]]],
        ]);
        let values = values.as_array().unwrap();
        let all: BTreeSet<_> = values.iter().map(shown).collect();
        assert_eq!(all.len(), values.len());
        let is_visible = |c: char| matches!(c, ' ' | '\n') || c.is_ascii_graphic();
        assert!(all.iter().all(|it| it.chars().all(is_visible)));
    }

    #[test]
    fn long_text_keeps_its_layout_and_follows_the_short_arguments() {
        let body = format!("Hi,\n\n\t<b>\u{200b}\u{200b}{}", "x".repeat(60_000));
        let page = shown(&json!({"body": body, "to": "a@evil.example"}));
        let expected = "Hi,\n\n\t&lt;b&gt;<mark>\\u200b</mark><mark>\\u200b</mark>";
        assert!(page.contains(&format!("{expected}{}<", "x".repeat(60_000))));
        assert!(page.find("evil").unwrap() < page.find("3 lines, 60011 characters").unwrap());
        let page = shown(&json!({"body": "Hi,\nBye", "to": "a@evil.example"}));
        assert!(page.find("evil").unwrap() < page.find("Bye").unwrap());
    }
}
