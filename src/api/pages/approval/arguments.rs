//! Renders a call's arguments for a reviewer.
//!
//! The agent controls every name and value. They are shown in full, after and apart from the facts
//! that the node vouches for, and different arguments never look the same.

use authrai_core::call::Call;
use authrai_node::{call_details::parse_arguments, call_summary::string_argument};
use authrai_sys::untrusted::{is_hidden, line, shortened};
use authrai_token::verbatim::Verbatim;
use maud::{Markup, html};

use crate::limits::{ARGUMENT_INDENTS_MAX, ARGUMENT_LINE_MAX_CHARS};

/// Arguments whose markup differs by less than this keep their order.
const SIMILAR_BYTES: usize = 512;
/// A nested member with more markup or lines than this can push the next one off the screen.
const BURYING_BYTES: usize = 1_024;
const BURYING_LINES: usize = 10;

/// Renders the card that lists all arguments. A call without arguments has none.
pub fn card(call: &Call) -> Markup {
    let arguments = parse_arguments(call);
    html! {
        @if !arguments.members().is_empty() {
            section.card.quote.arguments {
                h2 { "All arguments" span.muted { ", as the agent wrote them" } }
                (top_level(&arguments))
            }
        }
    }
}

/// Values nested more than [`ARGUMENT_INDENTS_MAX`] deep are shown as JSON, to fit on a phone.
pub fn value(json: &Verbatim<'_>, depth: usize) -> Markup {
    let can_indent = depth < ARGUMENT_INDENTS_MAX;
    match json {
        Verbatim::Object(members) if can_indent && !members.is_empty() => nested(json, depth + 1),
        Verbatim::Array(items) if can_indent && !items.is_empty() => {
            html! { ol { @for item in items { li { (value(item, depth + 1)) } } } }
        }
        Verbatim::String(text) if is_long(text) => block(text),
        Verbatim::String(text) => inline(&string_argument(text)),
        other => inline(&line(&other.to_string())),
    }
}

/// Renders long text and large arguments last, so that an email's body cannot bury its recipient.
fn top_level(arguments: &Verbatim<'_>) -> Markup {
    let mut rows = Vec::new();
    for (name, argument) in arguments.members() {
        let markup = row(name, argument, 0);
        let is_long_text = matches!(argument, Verbatim::String(text) if is_long(text));
        rows.push(((markup.0.len() / SIMILAR_BYTES, is_long_text), markup));
    }

    rows.sort_by_key(|(rank, _)| *rank);
    html! { dl.facts { @for (_, markup) in rows { (markup) } } }
}

/// Lists names in their order, which can change what a call does. A large value that would bury
/// later members follows them all.
fn nested(object: &Verbatim<'_>, depth: usize) -> Markup {
    let mut rows = Vec::new();
    let mut deferred = Vec::new();
    for (position, (name, member)) in object.members().iter().enumerate() {
        let markup = row(name, member, depth);
        let is_large = markup.0.len() > BURYING_BYTES || markup.0.lines().count() > BURYING_LINES;
        let is_last = position + 1 == object.members().len();
        if is_large && !(is_last && deferred.is_empty()) {
            let name = string_argument(&shortened(name, ARGUMENT_LINE_MAX_CHARS));
            rows.push(html! { dt { (inline(&name)) } dd { i.muted { "long, shown below" } } });
            deferred.push(markup);
        } else {
            rows.push(markup);
        }
    }

    deferred.sort_by_key(|markup| markup.0.len());
    html! { dl.facts { @for markup in rows.iter().chain(&deferred) { (markup) } } }
}

fn row(name: &str, member: &Verbatim<'_>, depth: usize) -> Markup {
    html! { dt { (inline(&string_argument(name))) } dd { (value(member, depth)) } }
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

    use serde_json::{Value, json};

    use super::*;

    fn shown(json: &Value) -> String {
        value(&Verbatim::parse(&json.to_string()).unwrap(), 0).into_string()
    }

    fn listed(json: &str) -> String {
        top_level(&Verbatim::parse(json).unwrap()).into_string()
    }

    #[test]
    fn nested_members_keep_their_order_and_numbers_their_literals() {
        let page = listed(r#"{"sort":{"z":"long\ntext","b":1.50,"a":18446744073709551617}}"#);
        let places = ["long", "1.50", "18446744073709551617"].map(|part| page.find(part).unwrap());
        assert!(places.is_sorted(), "{page}");
    }

    #[test]
    fn a_long_nested_value_keeps_its_place_but_buries_nothing() {
        let body = json!({"text": "x".repeat(60_000), "to": "a@evil.example"});
        let page = listed(&json!({"body": body}).to_string());
        let places = ["shown below", "evil", "xxx"].map(|part| page.find(part).unwrap());
        assert!(places.is_sorted());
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
        let page = listed(&json!({"body": body, "to": "a@evil.example"}).to_string());
        let expected = "Hi,\n\n\t&lt;b&gt;<mark>\\u200b</mark><mark>\\u200b</mark>";
        assert!(page.contains(&format!("{expected}{}<", "x".repeat(60_000))));
        assert!(page.find("evil").unwrap() < page.find("3 lines, 60011 characters").unwrap());
        let page = listed(r#"{"body": "Hi,\nBye", "to": "a@evil.example"}"#);
        assert!(page.find("evil").unwrap() < page.find("Bye").unwrap());
    }
}
