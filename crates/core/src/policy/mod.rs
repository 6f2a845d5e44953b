//! Policies: rules that decide which token requests and calls are granted.
//!
//! A node evaluates the rules outside the core, which never compiles conditions. The core receives
//! the result: an ordered list of applicable throttles, followed by a decision. It counts the
//! throttles exactly and carries out the decision. Results refer to rules by position. Every policy
//! change advances the tenant's policy epoch and the core only accepts results from the current
//! one, so a position always identifies the same rule.

mod approval_rules;
mod changes;
mod charged;
mod commands;
mod evaluation;
mod evaluation_error;
mod events;
mod numbering;
mod records;
mod rules;
mod schedule;
#[cfg(test)]
mod tests;
mod throttles;
mod windows;

pub use approval_rules::ApprovalRules;
pub use changes::{ApplyPolicies, PolicyChange, PolicyCommand};
pub use charged::BudgetCharge;
pub use commands::{CreatePolicy, DeletePolicy, UpdatePolicy};
pub use evaluation::{Charge, Evaluation, PolicyDecision, PolicyResult};
pub use evaluation_error::{EvaluationError, EvaluationErrorKind};
pub use events::{PolicyEvent, rule_data};
pub use numbering::{path_in_words, rule_number};
pub use records::{Policies, Policy};
pub use rules::{
    Allow, Approvers, CheckedRules, Effect, Per, RequireApproval, Reviewers, Rule, RuleRef, Rules,
    Throttle,
};
pub use schedule::{Calendar, Period, Periods, Schedule};
pub(crate) use throttles::{ThrottleCheck, check as check_throttles};
pub use windows::{Counted, ThrottleKey, Window};
