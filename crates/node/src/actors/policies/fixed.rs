//! Evaluates requests on the calling thread, against policies that are compiled once.

use std::sync::Arc;

use authrai_core::{
    Millis, State,
    id::Tenant,
    policy::{Evaluation, EvaluationError},
    token::{Parties, Request},
    verify::View,
};
use authrai_policy::Explanation;

use super::{CompiledPolicies, ResolvedRequest};
use crate::actors::CommandError;

/// A tenant's compiled policies. Clones share them.
#[derive(Debug, Clone)]
pub(in crate::actors) struct FixedPolicies(Arc<CompiledPolicies>);

/// The result of [`FixedPolicies::evaluate`].
pub(in crate::actors) struct FixedEvaluation {
    pub(in crate::actors) evaluation: Evaluation,
    pub(in crate::actors) parties: Parties,
    pub(in crate::actors) explanation: Explanation,
    pub(in crate::actors) failed_allow: Option<EvaluationError>,
}

impl FixedPolicies {
    pub(in crate::actors) fn compile(state: &State, tenant: Tenant) -> Self {
        let epoch = state.policies.epoch(tenant);
        Self(Arc::new(CompiledPolicies::new(epoch, state.policies.list(&tenant), None)))
    }

    /// Evaluates `request` as a node would at time `at`. The policies in `view` must be the ones
    /// that were compiled.
    pub(in crate::actors) fn evaluate(
        &self,
        view: View,
        request: Request,
        at: Millis,
    ) -> Result<FixedEvaluation, CommandError> {
        let parties = request.to_ref().parties(&view.state).map_err(CommandError::Rejected)?;
        let mut resolved =
            ResolvedRequest::new(Arc::new(view), request, parties).check_target_length()?;
        resolved.at = Some(at);

        let explanation = resolved.explain(&self.0.set);
        let evaluation = resolved.evaluation(explanation.result.clone(), at);
        let failed_allow = self.0.set.failed_allow(&resolved.input());
        Ok(FixedEvaluation { evaluation, parties: resolved.parties, explanation, failed_allow })
    }
}
