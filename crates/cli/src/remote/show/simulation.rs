//! Renders the result of a policy simulation.

use authrai_core::policy::rule_number;
use serde_json::Value;

use super::{
    table::{Column, Fit, table},
    value::Reader,
};
use crate::{
    output::counted,
    remote::api::{
        render::{items, text},
        request::Request,
    },
    styled::{Look, Text, footnote},
};

/// Renders the decision on `request` and the matching rules in at most `room` columns.
pub fn lines(request: &Request, response: &Value, room: usize) -> Vec<Text> {
    let is_call = request.body.as_ref().is_some_and(|body| body["call"].is_object());
    let mut lines = decision(response, is_call).wrapped(room);
    if let Some(message) = response["message"].as_str().filter(|_| is_call) {
        lines.extend((Look::Faint.of("The caller would see: ") + message).wrapped(room));
    }
    if let Some(cause) = response["message"].as_str().filter(|_| !is_call && has_no_rule(response))
    {
        lines.extend(Text::from(cause).wrapped(room));
    }
    let matched = items(&response["matched"]);
    if !matched.is_empty() {
        lines.push(Text::default());
        lines.extend(table(columns(matched, is_call), room));
    }
    if let Some(more) = response["more_matched"].as_u64() {
        lines.extend(footnote(&format!("Not shown: {}.", counted(more, "more rule")), room));
    }
    lines
}

/// Returns whether only the response's message explains the denial.
fn has_no_rule(response: &Value) -> bool {
    response["decision"] == "deny" && response["rule"].is_null()
}

fn decision(response: &Value, is_call: bool) -> Text {
    let outcome = match response["decision"].as_str().unwrap_or_default() {
        "allow" => Look::Good.of("be allowed"),
        "require_approval" => Look::Waiting.of("need approval"),
        "throttle" => Look::Waiting.of("be throttled"),
        _ => Look::Bad.of("be denied"),
    };
    let policy = &response["policy_id"];
    let found = items(&response["matched"]).iter().find(|it| it["policy_id"] == *policy);
    let name = text(found.map_or(policy, |it| &it["policy_name"]));
    let cause = match response["rule"].as_u64() {
        Some(rule) => {
            Text::from(format!(", by rule {} of ", rule_number(rule))) + Look::Strong.of(name)
        }
        // Calls have no default effect.
        None if is_call || has_no_rule(response) => Text::default(),
        None => ", by default".into(),
    };
    Text::from(if is_call { "The call would " } else { "The request would " })
        + outcome
        + cause
        + "."
}

fn columns(matched: &[Value], is_call: bool) -> Vec<Column> {
    let reader = Reader::new(&Value::Null);
    let column = |heading, fit, field: &str| {
        Column::new(heading, fit, matched.iter().map(|it| reader.value(field, &it[field])))
    };
    let mut columns = vec![
        column("matching policy", Fit::Cut, "policy_name"),
        column("rule", Fit::Number, "rule"),
        column("effect", Fit::Whole, "effect"),
        // Call rules ignore priority.
        match is_call {
            true => column("cost", Fit::Number, "cost").optional(),
            false => column("priority", Fit::Number, "priority"),
        },
        column("delegator", Fit::Whole, "delegator_id").optional(),
    ];
    let has_error = matched.iter().any(|it| it["error"].is_string());
    columns.extend(has_error.then(|| column("error", Fit::Wrap, "error")));
    columns
}
