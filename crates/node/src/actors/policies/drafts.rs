//! Validates new rules and dry-runs policy changes on a private copy of this node's state. Nothing
//! is proposed.

use std::sync::Arc;

use authrai_core::{
    id::{OrgId, Tenant},
    limits,
    policy::ApplyPolicies,
    verify::View,
};
use authrai_policy::{PolicySet, RuleError, ValidationCost, on_parser_stack};
use authrai_scheduling::Lane;
use authrai_sys::clock;

use super::{CheckError, CompiledPolicies, Explained, Policies, ResolvedRequest, cost_of};
use crate::actors::CommandError;

/// How many policy changes count as one cost unit in the short lane.
const CHANGES_PER_COST_UNIT: u64 = 4;

fn cost_of_deciding(changes: &ApplyPolicies) -> u64 {
    1 + changes.0.len() as u64 / CHANGES_PER_COST_UNIT
}

impl Policies {
    /// Runs `work`, which validates new rules. `effort` is its estimated cost.
    ///
    /// Cheap checks run inline. If an agent floods the short lane, a simple rule that blocks
    /// the agent can therefore still be added without delay.
    ///
    /// # Errors
    ///
    /// [`CheckError::FieldErrors`] with the validation errors from `work`, or
    /// [`CheckError::Command`] if too many requests are queued.
    pub async fn check<T: Send + 'static>(
        &self,
        org: OrgId,
        effort: ValidationCost,
        work: impl FnOnce() -> Result<T, Vec<RuleError>> + Send + 'static,
    ) -> Result<T, CheckError> {
        if effort.is_small() {
            // Yield, because a single request may run hundreds of these checks.
            tokio::task::yield_now().await;
            return work().map_err(CheckError::FieldErrors);
        }

        let _permit = self.limiter.enter(org).map_err(CommandError::from)?;
        let cost = 1 + effort.conditions as u64 * cost_of(limits::CONDITION_STEPS_MAX);
        let Some(result) = self.run(org, cost, move || on_parser_stack(work)).await? else {
            return Err(CommandError::Failed("the rule validation thread failed".into()).into());
        };
        result.map_err(CheckError::FieldErrors)
    }

    /// Evaluates the policies as if `changes` were applied.
    pub(super) async fn explain_draft(
        &self,
        resolved: ResolvedRequest,
        changes: ApplyPolicies,
    ) -> Result<Explained, CommandError> {
        let tenant = resolved.tenant;
        let _permit = self.limiter.enter(tenant.org)?;
        let view = self.preview(Arc::clone(&resolved.view), tenant, changes).await?;
        let draft = Arc::clone(&view);

        let call = resolved.request.to_ref().call();
        let lane = if call.is_some_and(|call| call.bytes > limits::NOMINAL_ARGUMENTS_BYTES) {
            Lane::Long
        } else {
            // The cost covers one compilation and two evaluations.
            Lane::Short { cost: 3 * cost_of_rules(&draft, tenant) }
        };

        let compile = self.compiler(draft, tenant);
        let job = self.scheduler.run(lane, tenant.org, move || {
            let explanation = resolved.explain(&compile());
            Explained { explanation, view, agent: resolved.parties.agent }
        });
        Ok(job.await?)
    }

    /// Returns `current` with `tenant`'s `changes` applied, or the reason they would be rejected.
    pub(super) async fn preview(
        &self,
        current: Arc<View>,
        tenant: Tenant,
        changes: ApplyPolicies,
    ) -> Result<Arc<View>, CommandError> {
        let cost = cost_of_deciding(&changes);
        self.run(tenant.org, cost, move || {
            let at = clock::now_ms().max(current.state.clock);
            let (state, _) = changes.preview(&current.state, at, tenant)?;
            Ok(Arc::new(View { index: current.index, state }))
        })
        .await?
        .map_err(CommandError::Rejected)
    }

    /// Returns a function that compiles `tenant`'s policies in `view` without storing the result in
    /// the cache. The function must run on the CPU pool.
    pub(super) fn compiler(
        &self,
        view: Arc<View>,
        tenant: Tenant,
    ) -> impl FnOnce() -> PolicySet + Send + use<> {
        let entry = self.published.load().get(&tenant).cloned();
        move || {
            let older = entry.and_then(|entry| entry.latest.lock().clone());
            let policies = &view.state.policies;
            CompiledPolicies::new(policies.epoch(tenant), policies.list(&tenant), older.as_deref())
                .set
        }
    }
}

/// Returns the cost of compiling `tenant`'s policies in `view`, or of evaluating all their rules.
pub(super) fn cost_of_rules(view: &View, tenant: Tenant) -> u64 {
    let active = view.state.policies.list(&tenant).filter(|policy| policy.is_active);
    cost_of(active.map(|policy| policy.steps).sum())
}
