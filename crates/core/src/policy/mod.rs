//! Policies: rules that decide which token requests and calls are granted.
//!
//! The core never compiles conditions. A node evaluates the rules and passes the result to the
//! core: an ordered list of applicable throttles, followed by a decision. The core keeps exact
//! counts for the throttles and carries out the decision.
//!
//! Results refer to rules by position. This is safe because every policy change advances the
//! tenant's policy epoch, and the core only accepts results from the current epoch.

mod amount;
mod approval_rules;
mod changes;
mod charged;
mod commands;
mod evaluation;
mod evaluation_error;
mod events;
mod numbering;
mod records;
mod restarts;
mod rules;
mod schedule;
#[cfg(test)]
mod tests;
mod throttles;
mod windows;

pub use amount::Amount;
pub use approval_rules::ApprovalRules;
pub use changes::{ApplyPolicies, PolicyChange, PolicyCommand};
pub use charged::BudgetCharge;
pub use commands::{CreatePolicy, DeletePolicy, UpdatePolicy};
pub use evaluation::{Charge, Evaluation, PolicyDecision, PolicyResult};
pub use evaluation_error::{EvaluationError, EvaluationErrorKind};
pub use events::{PolicyEvent, rule_data};
pub use numbering::{path_in_words, rule_number};
pub use records::{Policies, Policy};
pub(crate) use restarts::after_resource_update as restart_budgets;
pub use rules::{
    Allow, Approvers, CheckedRules, Effect, Per, RequireApproval, Reviewers, Rule, RuleRef, Rules,
    Throttle, charged_argument,
};
pub(crate) use schedule::zone_slack;
pub use schedule::{Calendar, Period, Periods, Schedule};
pub(crate) use throttles::{ThrottleCheck, check as check_throttles};
pub use windows::{Counted, ThrottleKey, Window};
