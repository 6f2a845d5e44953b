//! An organization's usage and limits, and its plan if the cluster has plans.

use serde_json::Value;

use super::{
    table::{Column, Fit, table},
    units::minute,
    value::Reader,
};
use crate::{
    remote::api::render::text,
    styled::{Look, Text, footnote},
};

/// Each quota's label, `usage` field and `limits` field.
const QUOTAS: [[&str; 3]; 6] = [
    ["agents", "agents", "agents"],
    ["tokens this month", "tokens_this_month", "tokens_per_month"],
    ["webhooks", "webhooks", "webhooks"],
    ["events today", "event_bytes_today", "event_bytes_per_day"],
    ["state", "state_bytes", "state_bytes"],
    ["requests per second", "", "requests_per_second"],
];

/// Renders an organization's billing in at most `room` columns.
pub fn lines(billing: &Value, room: usize) -> Vec<Text> {
    let mut lines = Vec::new();
    if billing["has_plans"] == true {
        let plan = Look::Strong.of(text(&billing["plan"]));
        let price = text(&billing["price"]);
        lines = (Text::from("The plan is ") + plan + format!(" ({price}).")).wrapped(room);
        lines.push(Text::default());
    }

    let reader = Reader::new(&Value::Null);
    let used = QUOTAS.map(|[_, field, _]| reader.value(field, &billing["usage"][field]));
    let limits = QUOTAS.map(|[.., field]| limit(field, billing, &reader));
    let columns = vec![
        Column::new("quota", Fit::Cut, QUOTAS.map(|[words, ..]| words.into())),
        Column::new("used", Fit::Number, used),
        Column::new("limit", Fit::Number, limits),
    ];
    lines.extend(table(columns, room));
    let end = minute(billing["period"]["ends_at"].as_str().unwrap_or_default());
    lines.extend(footnote(&format!("The month ends at {end}."), room));
    lines
}

/// Formats one of a plan's `limits`.
pub fn limit(field: &str, plan: &Value, reader: &Reader<'_>) -> Text {
    match &plan["limits"][field] {
        Value::Null => Look::Faint.of("unlimited"),
        limit => reader.value(field, limit),
    }
}
