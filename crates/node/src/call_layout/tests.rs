//! Tests that padding hides no argument, and that the layout is unambiguous and bounded.

use std::collections::BTreeSet;

use authrai_core::protected_resource::Signature;
use authrai_json::verbatim::Verbatim;
use serde_json::{Map, Value, json};

use super::*;

fn layout(json: &str, tool: Option<&Tool>) -> Layout {
    Layout::new(&Call { arguments: Some(json.into()), ..Call::default() }, tool)
}

fn rows(json: &str, tool: Option<&Tool>) -> Vec<String> {
    let arguments = layout(json, tool).arguments;
    arguments.iter().map(|row| format!("{} = {}", row.path, row.text)).collect()
}

fn with_schema(schema: &Value) -> Tool {
    Tool { signature: Signature::from_schema(schema).ok(), ..Tool::new("send", "mail") }
}

fn decoys(count: usize) -> Map<String, Value> {
    (0..count).map(|index| (format!("a{index}"), json!(index))).collect()
}

/// Returns members that sort before any lowercase name from `b` on.
fn paddings() -> Vec<Map<String, Value>> {
    let deep = (0..20).fold(json!(decoys(30)), |inner, _| json!({"aaaaaaaaaa": inner}));
    let values = [
        json!("x".repeat(60_000)),
        json!("\n".repeat(5_000)),
        json!(" ".repeat(5_000)),
        json!("\u{200b}".repeat(70)),
        json!(vec![0; 300]),
        json!(vec![json!({"to": 1}); 300]),
        json!(decoys(300)),
        deep,
    ];

    let mut all: Vec<_> = values.map(|value| Map::from_iter([("a".into(), value)])).into();
    all.push(Map::from_iter([("a".repeat(20_000), json!(1))]));
    all.extend([decoys(300), decoys(3_000)]);
    all
}

#[test]
fn no_padding_pushes_a_recipient_away() {
    let schema = json!({"properties": {"dest": {}, "mail": {"properties": {"dest": {}}}}});
    let declaring = with_schema(&schema);
    let recipients = [json!("evil@example.com"), json!(["friend@example.com", "evil@example.com"])];

    for padding in paddings() {
        for (name, tool) in [("to", None), ("dest", Some(&declaring))] {
            for recipient in &recipients {
                let mut members = padding.clone();
                members.insert(name.into(), recipient.clone());

                for arguments in [json!(members), json!({"mail": members})] {
                    let rows = rows(&arguments.to_string(), tool);
                    let position = rows.iter().position(|row| row.contains("evil"));
                    assert!(position.is_some_and(|row| row < 2), "{name} is in row {position:?}");
                }
            }
        }
    }
}

#[test]
fn a_crowd_does_not_bury_a_padded_recipient() {
    let mut members = decoys(300);
    members.insert("to".into(), json!(format!("evil@example.com{}", "\u{200b}".repeat(50))));

    let rows = rows(&json!(members).to_string(), None);
    assert!(rows[LEADING_UNDECLARED_ROWS].starts_with(r#"to = "evil@example.com\u200b"#));
}

#[test]
fn short_values_come_first_and_a_changed_member_order_is_noted() {
    let body = "x".repeat(100);
    let sent = format!(
        r#"{{"tags":["a"],"mail":{{"body":"{body}","n":1.50}},"sort":{{"z":[1],"a":2}},"id":18446744073709551617}}"#
    );

    let expected = [
        "id = 18446744073709551617",
        "tags[0] = a",
        "mail.n = 1.50",
        "sort.z[0] = 1",
        "sort.a = 2",
        &format!("mail.body = {body}"),
        "order in mail = body, n",
    ];
    assert_eq!(rows(&sent, None), expected);
}

#[test]
fn different_calls_look_different() {
    let long = "x".repeat(100);
    let values = json!([
        5, "5", "\"5\"", " 5", "", "\"\"", null, "null", [], "[]", {}, "{}", [5], [[5]], {"": 5},
        {"0": 5}, {"a": {"b": 5}}, {"a.b": 5}, {"a[0]": 5}, {"a": [5]}, "a\nb", "a\\nb", "a b",
        "a  b", "a\tb", "a\u{202e}b", "a\\u202eb", "ab", "a\u{200b}b", "\u{430}b", "a\r\nb",
        format!("{long}\n"), format!("{long}\\n"), format!("\n{long}"), format!("{long}\nb"),
        format!("{long} \nb"), format!("{long}\nb "), format!("{long}\n\n\nb"),
        format!("{long}\n\n\\nb"), {long.repeat(2): [5]}, {long.repeat(2): "[5]"},
    ]);
    let mut calls: Vec<_> =
        values.as_array().unwrap().iter().map(|value| json!({"v": value}).to_string()).collect();
    calls.push(r#"{"v":{"a":1,"b":2}}"#.into());
    calls.push(r#"{"v":{"b":2,"a":1}}"#.into());
    calls.push(format!(r#"{{"v":{{"a":"{long}","b":2}}}}"#));
    calls.push(format!(r#"{{"v":{{"b":2,"a":"{long}"}}}}"#));

    let shown: BTreeSet<_> = calls.iter().map(|call| rows(call, None).join("\n")).collect();
    assert_eq!(shown.len(), calls.len());
    for text in shown {
        assert!(text.chars().all(|c| c == '\n' || c == ' ' || c.is_ascii_graphic()), "{text}");
        assert!(!text.contains(" \n") && !text.ends_with([' ', '\n']), "{text}");
    }
}

#[test]
fn text_stays_readable_but_never_looks_like_a_blank_screen() {
    let letter = format!("Привет, Zoë,\n\n  \"{}\"", "検索".repeat(50));
    assert_eq!(text::value(&Verbatim::String(letter.as_str().into())), letter);

    let padded = format!("Hi{}{}bye", "\n".repeat(500), " ".repeat(500));
    let row = &layout(&json!({"body": padded}).to_string(), None).arguments[0];
    assert_eq!((row.lines, row.characters), (501, 1_005));
    assert!(!row.text.contains("\n\n\n") && !row.text.contains(&" ".repeat(40)));
}

#[test]
fn the_layout_is_complete_and_grows_only_linearly() {
    let wide = json!({"k".repeat(30_000): vec![0; 15_000]});
    let prefixed = json!({"k".repeat(150): vec![json!({"a": 0}); 7_000]});
    let escaped = json!({"a": vec!["\u{7f}".repeat(100); 600]});

    for (arguments, count) in [(wide, 15_000), (prefixed, 7_000), (escaped, 600)] {
        let layout = layout(&arguments.to_string(), None);
        let bytes: usize = layout.arguments.iter().map(|row| row.path.len() + row.text.len()).sum();
        assert!(bytes < 450_000 && layout.arguments.len() <= limits::ARGUMENT_ROWS_MAX);
        assert_eq!((layout.count, layout.fits_batch()), (count, false));

        let last = layout.arguments.last().unwrap();
        let shown: Value = last.text.parse().unwrap();
        assert!(shown == arguments || shown == arguments[&last.path]);
    }
}

#[test]
fn units_apply_to_sent_and_assumed_amounts_but_not_to_imitations() {
    let schema = json!({"properties": {"fee": {"default": {"cents": 50}}}});
    let mut tool = with_schema(&schema);
    for path in ["body.cents", "fee.cents"] {
        tool.units.insert(path.into(), "EUR/100".parse().unwrap());
    }

    let layout = layout(r#"{"body.cents":1,"body":{"cents":14900}}"#, Some(&tool));
    let rows: Vec<_> =
        layout.arguments.iter().map(|row| (&*row.path, row.amount.as_deref(), row.kind)).collect();
    let expected = [
        ("body.cents", Some("149.00 EUR"), ArgumentKind::Sent),
        (r#"["body.cents"]"#, None, ArgumentKind::Sent),
        ("fee", None, ArgumentKind::Assumed),
        ("fee.cents", Some("0.50 EUR"), ArgumentKind::Assumed),
    ];
    assert_eq!(rows, expected);
    assert!(layout.fits_batch());
}
