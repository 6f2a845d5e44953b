//! Policies decide whether a token request is granted or a call is admitted.
//!
//! [`check()`] validates a policy when it is written, and every node compiles the policies into a
//! [`PolicySet`]. A decision is a pure function of the set and a [`PolicyInput`].

mod agents;
mod approval;
mod budgets;
pub mod calendar;
mod calls;
mod check;
mod checker;
mod condition;
mod defaults;
mod denials;
mod evaluate;
#[cfg(test)]
mod fixtures;
mod forecast;
mod input;
mod likeness;
mod matching;
mod rule;
mod selector_cost;
mod target_pattern;
pub mod time_zones;

pub use agents::rules_for;
pub use budgets::{BudgetMatcher, Calls};
pub use check::{RuleDraft, RuleError, ValidationCost, check};
pub use checker::{
    Checker, Duty, Finding, Known, Level, Subject, check_change, check_policies, describe_coverage,
};
pub use condition::{Condition, ConditionError, Failure, Session, Stage, on_parser_stack};
pub use defaults::{Baseline, RequestSource};
pub use evaluate::{CompiledPolicy, Explanation, Matched, PolicySet, default_decision};
pub use forecast::ApprovalForecast;
pub use input::{CallInput, PolicyInput, RequestOrigin};
pub use likeness::check_name;
