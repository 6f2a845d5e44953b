//! Output of `authrai budget list`: what has been spent of each budget.

use authrai_core::protected_resource::Unit;
use authrai_sys::untrusted::word;
use serde::Deserialize;
use serde_json::Value;

use super::{
    table::{Column, Fit, table},
    units::{duration, number},
    value::Reader,
};
use crate::{
    remote::api::request::Request,
    styled::{Look, Text, footnote},
};

/// A budget is highlighted once this share of it is spent.
const NEARLY_SPENT_PERCENT: u128 = 80;

/// The response of `GET /v1/budgets`.
#[derive(Deserialize)]
pub struct BudgetList {
    data: Vec<Budget>,
    names: Value,
    total: u64,
}

#[derive(Deserialize)]
struct Budget {
    policy_id: String,
    rule: u16,
    name: Option<String>,
    per: String,
    holder: Option<String>,
    spent: u64,
    limit: u64,
    unit: Option<String>,
    resets_at: Option<String>,
    window_seconds: Option<u64>,
    period: Option<String>,
    time_zone: Option<String>,
    tools: Vec<String>,
}

/// Renders the response to `request` in at most `room` columns.
pub fn lines(request: &Request, list: &BudgetList, room: usize) -> Vec<Text> {
    if list.data.is_empty() {
        let is_filtered = request.query.iter().any(|(name, _)| name != "limit");
        let message = if is_filtered {
            "No budgets match."
        } else {
            "There are no budgets. To add one, give a policy a rule with the effect throttle."
        };
        return Text::from(message).wrapped(room);
    }

    let reader = Reader::new(&list.names);
    let budgets = list.data.iter();
    let columns = vec![
        Column::new("budget", Fit::Cut, budgets.clone().map(|budget| budget.title(&reader))),
        Column::new("for", Fit::Cut, budgets.clone().map(|budget| budget.holder(&reader))),
        Column::new("spent", Fit::Number, budgets.clone().map(Budget::spent)),
        Column::new("limit", Fit::Number, budgets.clone().map(Budget::limit)),
        Column::new("left", Fit::Number, budgets.clone().map(Budget::left)),
        Column::new("resets", Fit::Whole, budgets.clone().map(|budget| budget.resets(&reader))),
        Column::new("window", Fit::Cut, budgets.clone().map(Budget::window)).optional(),
        Column::new("covers", Fit::Cut, budgets.clone().map(Budget::covers)).optional(),
        Column::new("policy", Fit::Cut, budgets.map(|budget| budget.policy(&reader))).optional(),
    ];

    let mut lines = table(columns, room);
    let shown = list.data.len() as u64;
    if list.total > shown {
        let more = format!(
            "Showing the {} of {} closest to their limit. For others, add a filter or raise --limit",
            number(shown),
            number(list.total)
        );
        lines.extend(footnote(&more, room));
    }
    lines
}

impl Budget {
    fn title(&self, reader: &Reader<'_>) -> Text {
        match &self.name {
            Some(name) => Look::Strong.of(word(name)),
            None => Text::from(format!("rule {} of ", self.rule + 1)) + self.policy(reader),
        }
    }

    fn policy(&self, reader: &Reader<'_>) -> Text {
        reader.text("policy_id", &self.policy_id)
    }

    fn holder(&self, reader: &Reader<'_>) -> Text {
        match (self.per.as_str(), &self.holder) {
            ("organization", _) => "everyone".into(),
            (per, None) => format!("each {per}").into(),
            ("owner", Some(owner)) => format!("agents of {}", word(owner)).into(),
            (_, Some(id)) => reader.text("holder", id),
        }
    }

    fn spent(&self) -> Text {
        self.amount(self.spent).into()
    }

    fn limit(&self) -> Text {
        self.amount(self.limit).into()
    }

    fn left(&self) -> Text {
        let look = if self.spent >= self.limit {
            Look::Bad
        } else if u128::from(self.spent) * 100 >= u128::from(self.limit) * NEARLY_SPENT_PERCENT {
            Look::Waiting
        } else {
            Look::Plain
        };
        look.of(self.amount(self.limit.saturating_sub(self.spent)))
    }

    fn resets(&self, reader: &Reader<'_>) -> Text {
        self.resets_at.as_ref().map(|at| reader.text("resets_at", at)).unwrap_or_default()
    }

    fn window(&self) -> Text {
        match (&self.period, &self.time_zone) {
            (Some(period), Some(zone)) => format!("each {period} ({zone})").into(),
            _ => self.window_seconds.map(duration).unwrap_or_default().into(),
        }
    }

    fn covers(&self) -> Text {
        match self.tools.as_slice() {
            [] => "token requests".into(),
            [only] if only == "*" => "all tools".into(),
            tools => Text::join(tools.iter().map(|tool| Look::Code.of(word(tool))), ", "),
        }
    }

    /// Formats an amount in the budget's unit, if it has one.
    fn amount(&self, amount: u64) -> String {
        match self.unit.as_ref().and_then(|unit| unit.parse::<Unit>().ok()) {
            Some(unit) => unit.format(&amount.to_string()),
            None => number(amount),
        }
    }
}
