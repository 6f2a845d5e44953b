//! Chooses the thread for each evaluation, and its cost in the fair queue.
//!
//! The cost of token rules is known in advance, but the cost of call rules depends on the arguments
//! and spans five orders of magnitude. So a call is first attempted with a small step budget, and
//! retried with a larger one if the budget runs out. Each operation is charged before it runs, so
//! an attempt never exceeds its budget. The fair queue uses that budget as the attempt's cost.
//!
//! The first attempt runs inline, and the last in the long lane. Huge arguments therefore delay
//! neither the request threads nor the organization's ordinary calls. Each caller is also throttled
//! in proportion to the CPU time that its calls use, regardless of their size.

use std::sync::Arc;

use authrai_core::policy::PolicyResult;
use authrai_policy::{Explanation, PolicySet};
use authrai_scheduling::Lane;

use super::{CacheEntry, ExplanationResult, Policies, ResolvedRequest, cost_of, get_or_compile};
use crate::{actors::CommandError, limits};

/// The call rules' step budgets for the attempts that follow the inline one. The last has none.
const ATTEMPTS: [Option<u64>; 3] = [Some(20_000), Some(150_000), None];

impl Policies {
    /// Decides the request on this thread, if its policies are already compiled and cheap to run.
    pub(super) fn evaluate_inline(&self, resolved: &ResolvedRequest) -> Option<PolicyResult> {
        let stored = &resolved.view.state.policies;
        if !stored.list(&resolved.tenant).any(|policy| policy.is_active) {
            let decision = authrai_policy::default_decision(resolved.baseline.effect());
            return Some(PolicyResult::new(Vec::new(), decision));
        }

        let epoch = stored.epoch(resolved.tenant);
        let policies = self.published.load().get(&resolved.tenant)?.compiled_at(epoch)?;

        if policies.set.token_steps(&resolved.input()) >= limits::POLICY_STEPS_PER_COST_UNIT {
            return None;
        }

        let lists_rules = false;
        let explanation =
            attempt(&policies.set, resolved, lists_rules, limits::INLINE_CALL_STEPS_MAX)?;
        Some(explanation.result)
    }

    /// Evaluates the request on the CPU pool, and compiles the policies in `entry` if necessary.
    pub(super) async fn evaluate_queued(
        &self,
        entry: CacheEntry,
        resolved: ResolvedRequest,
        lists_rules: bool,
    ) -> ExplanationResult {
        let resolved = Arc::new(resolved);
        let has_call = resolved.request.to_ref().call().is_some();
        let turn = if has_call { Some(self.callers.turn(resolved.caller()).await) } else { None };

        for budget in ATTEMPTS {
            let lane = match budget {
                Some(steps) => {
                    let call_cost = if has_call { cost_of(steps) } else { 0 };
                    Lane::Short { cost: call_cost + fixed_cost(&entry, &resolved, lists_rules) }
                }
                None => Lane::Long,
            };
            let call_steps = budget.unwrap_or(u64::MAX);
            let org = resolved.tenant.org;

            let latest = Arc::clone(&entry.latest);
            let resolved = Arc::clone(&resolved);
            let turn = turn.clone();
            let job = self.scheduler.run(lane, org, move || {
                let policies = get_or_compile(&latest, &resolved.view, resolved.tenant);
                let evaluate = || attempt(&policies.set, &resolved, lists_rules, call_steps);
                match turn {
                    Some(turn) => turn.run(evaluate),
                    None => evaluate(),
                }
            });
            if let Some(explanation) = job.await? {
                return Ok(explanation);
            }
        }
        Err(CommandError::Failed("the last attempt to evaluate the policies gave up".into()))
    }
}

/// Returns the cost of everything but the call rules.
fn fixed_cost(entry: &CacheEntry, resolved: &ResolvedRequest, lists_rules: bool) -> u64 {
    let epoch = resolved.view.state.policies.epoch(resolved.tenant);
    let cost = match entry.compiled_at(epoch) {
        Some(policies) => cost_of(policies.set.token_steps(&resolved.input())),
        // Compiling costs as much as evaluating every rule.
        None => 2 * cost_of(entry.steps),
    };

    // Listing the matching rules evaluates them a second time.
    if lists_rules { 2 * cost } else { cost }
}

/// Evaluates `set`, or returns `None` if its call rules need more than `call_steps`.
pub(super) fn attempt(
    set: &PolicySet,
    resolved: &ResolvedRequest,
    lists_rules: bool,
    call_steps: u64,
) -> Option<Explanation> {
    let input = resolved.input();
    let default = resolved.baseline.effect();

    let mut explanation = if lists_rules {
        set.explain_within(&input, default, call_steps)?
    } else {
        let result = set.decide_within(&input, default, call_steps)?;
        Explanation { result, matched: Vec::new(), more: 0 }
    };
    resolved.baseline.enforce(&mut explanation.result);
    Some(explanation)
}
