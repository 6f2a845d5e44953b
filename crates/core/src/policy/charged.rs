//! Previews what a request would charge to each budget.

use std::collections::BTreeMap;

use super::{
    Amount, Charge, Counted, RuleRef,
    throttles::{display_bounds, key},
};
use crate::{
    Millis, State,
    id::{PersonId, Tenant},
};

/// A request's projected charge to one budget counter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BudgetCharge {
    pub rule: RuleRef,
    /// The budget's name.
    pub name: Option<String>,
    pub counted: Counted,
    pub cost: Amount,
    pub spent: Amount,
    pub limit: Amount,
    /// When the window ends, if one is open.
    pub resets_at: Option<Millis>,
}

impl BudgetCharge {
    /// Whether the budget would throttle the request.
    pub fn is_exceeded(&self) -> bool {
        self.spent + self.cost > self.limit
    }
}

impl State {
    /// Looks up the budget counters that `charges` would be added to. The charges must have been
    /// evaluated against this state, and their calendar periods must be filled in.
    ///
    /// If several agents in a delegation chain share a counter, it is listed once, with the highest
    /// of their costs.
    pub fn budget_charges(
        &self,
        at: Millis,
        tenant: Tenant,
        person: Option<PersonId>,
        charges: &[Charge],
    ) -> Vec<BudgetCharge> {
        let mut counters = BTreeMap::new();
        for charge in charges {
            let Some((rule, digest)) = self.policies.rule(tenant, charge.rule) else { continue };
            let Some(throttle) = rule.throttle() else { continue };
            let Some(agent) = self.agents.get(&charge.agent) else { continue };

            let key = key(charge.rule, digest, throttle.per, agent, person);
            let bounds = display_bounds(&throttle.schedule, self.version, at, charge.periods);
            let stored = self.policies.windows.open.get(&key);
            let window = stored.and_then(|window| window.if_open_at(bounds, at));

            let entry =
                counters.entry((charge.rule, key.counted.clone())).or_insert(BudgetCharge {
                    rule: charge.rule,
                    name: throttle.name.clone(),
                    counted: key.counted.clone(),
                    cost: Amount::default(),
                    spent: window.map_or_default(|window| window.count),
                    limit: Amount::whole(throttle.limit),
                    resets_at: window.map(|window| window.ends_at),
                });
            entry.cost = entry.cost.max(charge.cost);
        }
        counters.into_values().collect()
    }
}
