//! The configured plans: a TOML array of tables, smallest plan first.

use std::fmt;

use authrai_core::{
    billing::{Plan, PlanLimits, Plans},
    limits,
};
use serde::{Deserialize, Serialize};
use toml::{de::ValueDeserializer, ser::ValueSerializer};

use super::setting::Setting;

/// The plans of `authrai dev --plan` and the demo, as listed in docs/plans.md.
pub const SAMPLE_PLANS: &str = "[\
    { name = 'free', price = 'Free', self_service = true, agents = 25, tokens_per_month = 10000, webhooks = 2, requests_per_second = 20 }, \
    { name = 'team', price = '49 USD a month', self_service = true, agents = 500, tokens_per_month = 1000000, webhooks = 20, requests_per_second = 200 }, \
    { name = 'enterprise', price = 'On request', agents = 100000, tokens_per_month = 100000000, webhooks = 100, requests_per_second = 2000 }, \
    { name = 'unlimited', price = 'Self-hosted', requests_per_second = 1000000 }]";

/// The available plans, each ranked above the previous one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OfferedPlans(pub Vec<Plan>);

impl From<&Plans> for OfferedPlans {
    fn from(plans: &Plans) -> Self {
        Self(plans.all_offered().into_iter().map(|plan| Plan::clone(plan)).collect())
    }
}

/// Writes an inline TOML array.
impl fmt::Display for OfferedPlans {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables: Vec<_> = self.0.iter().cloned().map(PlanTable::from).collect();
        let mut text = String::new();
        tables.serialize(ValueSerializer::new(&mut text)).map_err(|_| fmt::Error)?;
        f.write_str(&text)
    }
}

impl Setting for OfferedPlans {
    const EXPECTED: &'static str = "a TOML array of 1 to 100 tables, each with a unique `name`, a \
        `price`, `requests_per_second`, and optionally `self_service`, `agents`, \
        `tokens_per_month` and `webhooks`, such as \
        `[{ name = 'free', price = 'Free', agents = 25, requests_per_second = 20 }]`";
    const QUOTED: bool = false;

    fn parse(text: &str) -> Option<Self> {
        let tables =
            ValueDeserializer::parse(text.trim()).and_then(Vec::<PlanTable>::deserialize).ok()?;
        if !(1..=limits::PLANS_MAX).contains(&tables.len()) {
            return None;
        }

        let mut plans: Vec<Plan> = Vec::new();
        for (table, rank) in tables.into_iter().zip(0..) {
            if plans.iter().any(|plan| plan.name == table.name) {
                return None;
            }
            plans.push(table.into_plan(rank)?);
        }
        Some(Self(plans))
    }
}

/// One `[[plans.offered]]` table.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PlanTable {
    name: String,
    price: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    self_service: bool,
    agents: Option<u64>,
    tokens_per_month: Option<u64>,
    webhooks: Option<u64>,
    requests_per_second: u32,
}

impl From<Plan> for PlanTable {
    fn from(Plan { name, price, self_service, limits, .. }: Plan) -> Self {
        let PlanLimits { agents, tokens_per_month, webhooks, requests_per_second } = limits;
        Self { name, price, self_service, agents, tokens_per_month, webhooks, requests_per_second }
    }
}

impl PlanTable {
    /// Returns `None` if a field is out of bounds.
    fn into_plan(self, rank: u16) -> Option<Plan> {
        let Self {
            name,
            price,
            self_service,
            agents,
            tokens_per_month,
            webhooks,
            requests_per_second,
        } = self;

        let is_valid = PlanName::parse(&name).is_some()
            && (1..=limits::NAME_MAX_CHARS).contains(&price.chars().count())
            && price.trim() == price
            && !price.chars().any(char::is_control)
            && agents.max(tokens_per_month).max(webhooks) <= Some(limits::PLAN_LIMIT_MAX)
            && (1..=limits::REQUESTS_PER_SECOND_MAX).contains(&requests_per_second);

        let limits = PlanLimits { agents, tokens_per_month, webhooks, requests_per_second };
        is_valid.then_some(Plan {
            name,
            price,
            rank,
            limits,
            is_offered: true,
            is_default: false,
            self_service,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanName(pub String);

impl Setting for PlanName {
    const EXPECTED: &'static str = "the name of a plan in `plans.offered`";

    fn parse(text: &str) -> Option<Self> {
        let is_valid = (1..=limits::PLAN_NAME_MAX_BYTES).contains(&text.len())
            && text.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '_'));
        is_valid.then(|| Self(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_has_a_name_limits_and_a_price() {
        let text = "[
            { name = 'free', price = 'Free of charge', self_service = true, agents = 25, requests_per_second = 5 },
            { name = 'big', price = '29 USD a month', tokens_per_month = 9, webhooks = 0, requests_per_second = 1_000_000 },
        ]";
        let plans = OfferedPlans::parse(text).expect("two plans");
        let free = Plan {
            name: "free".into(),
            price: "Free of charge".into(),
            rank: 0,
            limits: PlanLimits {
                agents: Some(25),
                tokens_per_month: None,
                webhooks: None,
                requests_per_second: 5,
            },
            is_offered: true,
            is_default: false,
            self_service: true,
        };
        let big = Plan {
            name: "big".into(),
            price: "29 USD a month".into(),
            rank: 1,
            limits: PlanLimits {
                agents: None,
                tokens_per_month: Some(9),
                webhooks: Some(0),
                requests_per_second: 1_000_000,
            },
            is_offered: true,
            is_default: false,
            self_service: false,
        };
        assert_eq!(plans, OfferedPlans(vec![free, big]));
        assert_eq!(OfferedPlans::parse(&plans.to_string()), Some(plans));
    }

    #[test]
    fn invalid_plan_is_rejected() {
        let plan = "{ name = 'free', price = 'x', agents = 2, requests_per_second = 1 }";
        let valid = format!("[{plan}]");
        assert!(OfferedPlans::parse(&valid).is_some());
        for (from, to) in [
            (valid.as_str(), ""),
            (valid.as_str(), plan),
            (plan, ""),
            (plan, format!("{plan}, {plan}").as_str()),
            ("name = 'free',", ""),
            ("'free'", "'Free'"),
            ("'x'", "''"),
            ("'x'", "' '"),
            ("= 1", "= 0"),
            ("= 1", "= 1000001"),
            ("= 2", "= 'many'"),
            ("= 2", "= -1"),
            ("= 2", "= 1000000000000001"),
            ("agents", "seats"),
            ("agents", "self_service"),
        ] {
            let text = valid.replace(from, to);
            assert_eq!(OfferedPlans::parse(&text), None, "{text}");
        }
    }
}
