//! Output of `authrai policy usage`: what has been spent of each throttle's limit.

use authrai_core::protected_resource::Unit;
use authrai_sys::untrusted;
use serde_json::Value;

use super::{
    table::{Column, Fit, table},
    units::number,
    value::Reader,
};
use crate::{
    remote::api::render::{count, items},
    styled::{Look, Text, footnote},
};

/// Renders a policy's counters in at most `room` columns.
pub fn lines(usage: &Value, room: usize) -> Vec<Text> {
    let (counters, reader) = (items(&usage["data"]), Reader::new(&usage["names"]));
    if counters.is_empty() {
        return Text::from("Nothing is charged to this policy's throttles now.").wrapped(room);
    }
    let throttle = |counter: &Value| match &counter["name"] {
        Value::Null => format!("rule {}", counter["rule"]).into(),
        name => reader.value("name", name),
    };
    let holder = |counter: &Value| match counter["per"].as_str() {
        Some("organization") => "everyone".into(),
        Some("owner") => Text::from("agents of ") + reader.value("owner", &counter["holder"]),
        _ => reader.value("holder", &counter["holder"]),
    };
    let left = |counter: &Value| {
        let left = count(&counter["limit"]).saturating_sub(count(&counter["spent"]));
        if left == 0 { Look::Bad.of("0") } else { amount(counter, left) }
    };
    let column = |heading, fit, field: &str| {
        Column::new(heading, fit, counters.iter().map(|it| reader.value(field, &it[field])))
    };
    let columns = vec![
        Column::new("throttle", Fit::Cut, counters.iter().map(throttle)),
        Column::new("for", Fit::Cut, counters.iter().map(holder)),
        amounts(counters, "spent"),
        amounts(counters, "limit"),
        Column::new("left", Fit::Number, counters.iter().map(left)),
        column("resets", Fit::Whole, "resets_at"),
    ];
    let (mut lines, total) = (table(columns, room), count(&usage["total"]));
    if total > counters.len() as u64 {
        let shown = number(counters.len() as u64);
        let more = format!("Showing the {shown} of {} closest to their limit", number(total));
        lines.extend(footnote(&more, room));
    }
    lines
}

fn amounts(counters: &[Value], field: &'static str) -> Column {
    let cells = counters.iter().map(|counter| amount(counter, count(&counter[field])));
    Column::new(field, Fit::Number, cells)
}

/// Formats an amount in the counter's unit, if it has one.
fn amount(counter: &Value, amount: u64) -> Text {
    match counter["unit"].as_str().and_then(|unit| unit.parse::<Unit>().ok()) {
        Some(unit) => untrusted::line(&unit.format(&amount.to_string())).into(),
        None => number(amount).into(),
    }
}
