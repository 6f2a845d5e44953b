//! Policies: rules that decide which token requests are granted.
//!
//! A node evaluates the rules outside the core, which never compiles a condition. The core receives
//! the result: the throttles that apply to the request, in order, and the decision behind them. It
//! counts the throttles exactly and carries out the decision. The result names rules by their
//! place. Each change of a tenant's policies advances their epoch, and the core accepts only a
//! result of the current epoch, so a place always means the same rule. This module must not know
//! patterns or conditions.

mod changes;
mod commands;
mod evaluation;
mod events;
mod records;
mod rules;
#[cfg(test)]
mod tests;
mod throttles;
mod windows;

pub use changes::{ApplyPolicies, ChangeOfPolicy, PolicyChange};
pub use commands::{CreatePolicy, DeletePolicy, UpdatePolicy};
pub use evaluation::{Evaluation, PolicyDecision, PolicyResult};
pub use events::PolicyEvent;
pub use records::{Policies, Policy};
pub use rules::{
    Allow, Approvers, CheckedRules, Effect, Per, RequireApproval, Reviewers, Rule, RuleRef, Rules,
    Throttle,
};
pub(crate) use throttles::{ThrottleCheck, check as check_throttles};
pub use windows::{Counted, ThrottleKey, Window};
