//! DTOs for what a policy's throttles have spent.

use std::collections::BTreeMap;

use authrai_core::{
    Millis, State,
    policy::{Counted, Policy, RuleRef, ThrottleUsage},
    protected_resource::Unit,
};
use authrai_http::objects::{Reader, names::Names};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{limits::USAGE_COUNTERS_MAX, schema, time};

/// What one agent, person, owner or organization has spent of a throttle's limit.
#[derive(Debug, Serialize, ToSchema)]
pub struct Counter {
    /// The zero-based index of the throttle in the policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// The throttle's name, or null.
    #[schema(required)]
    pub name: Option<String>,
    /// Who shares this counter. With `per: person`, a caller without a person counts as an `agent`.
    pub per: schema::Per,
    /// The agent's ID, the person's ID or the owner, or null for the whole organization.
    #[schema(required)]
    pub holder: Option<String>,
    /// The total cost of the calls, or the number of tokens, in this window.
    pub spent: u64,
    /// The throttle's limit.
    pub limit: u64,
    /// The unit of `spent` and `limit`, such as `EUR/100`. Null unless the cost is a plain argument
    /// with the same unit in the rule's tools.
    #[schema(required, examples("EUR/100"))]
    pub unit: Option<String>,
    /// When the window ends and `spent` returns to 0.
    pub resets_at: schema::Timestamp,
}

/// The counters of a policy's throttles. A counter exists from its first charge until it resets.
#[derive(Debug, Serialize, ToSchema)]
pub struct PolicyUsage {
    /// The counters, those closest to their limit first.
    pub data: Vec<Counter>,
    /// Display names of the agents and people in the counters.
    pub names: Names,
    /// The number of counters. `data` has at most 1,000.
    pub total: u64,
}

impl PolicyUsage {
    /// Returns the counters of `policy` at `at`.
    pub fn new(state: &State, reader: &Reader, policy: &Policy, at: Millis) -> Self {
        let mut all: Vec<_> =
            state.throttle_usage(policy, at, authrai_policy::calendar::periods_at).collect();
        let per_million = |it: &ThrottleUsage<'_>| {
            u128::from(it.window.count) * 1_000_000 / u128::from(it.throttle.limit.max(1))
        };
        all.sort_by_cached_key(|it| std::cmp::Reverse(per_million(it)));

        let mut units = BTreeMap::new();
        let mut data = Vec::new();
        for usage in all.iter().take(USAGE_COUNTERS_MAX) {
            let rule = RuleRef { policy: policy.id, rule: usage.rule };
            let unit = units.entry(usage.rule).or_insert_with(|| state.budget_unit(rule));
            data.push(Counter::new(usage, *unit));
        }
        Self { names: Names::of(state, reader, &data), data, total: all.len() as u64 }
    }
}

impl Counter {
    fn new(usage: &ThrottleUsage<'_>, unit: Option<&Unit>) -> Self {
        let (per, holder) = match usage.counted {
            Counted::Agent(id) => ("agent", Some(id.to_string())),
            Counted::Person(id) => ("person", Some(id.to_string())),
            Counted::Owner(owner) => ("owner", Some(owner.clone())),
            Counted::Organization(()) => ("organization", None),
        };
        Self {
            rule: usage.rule,
            name: usage.throttle.name.clone(),
            per: schema::Per(per),
            holder,
            spent: usage.window.count,
            limit: usage.throttle.limit,
            unit: unit.map(Unit::to_string),
            resets_at: time(usage.window.ends_at.next_multiple_of(1000)),
        }
    }
}
