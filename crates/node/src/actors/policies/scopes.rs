//! Evaluates the policies separately for each requested scope.
//!
//! Evaluations run sequentially, and each is charged to the organization like a token request. So a
//! request with many scopes occupies no more policy threads than a request with one.

use std::sync::Arc;

use authrai_core::{
    policy::PolicyResult,
    token::{Parties, TokenRequest},
};

use super::{Policies, ResolvedRequest};
use crate::actors::CommandError;

impl Policies {
    /// Returns, for each scope, the result these parties would get for a token with only that
    /// scope. The agent need not exist yet.
    ///
    /// # Errors
    ///
    /// Fails if too many evaluations are queued.
    pub async fn decide_each_scope(
        &self,
        request: &TokenRequest,
        parties: &Parties,
    ) -> Result<Vec<(String, PolicyResult)>, CommandError> {
        let (view, tenant) = (self.views.load_full(), parties.agent.tenant);
        let policies = &view.state.policies;
        let has_policies = policies.list(&tenant).any(|policy| policy.is_active);
        let without_scope = TokenRequest { scope: Vec::new(), ..request.clone() };
        let resolve = |request: TokenRequest| {
            ResolvedRequest::new(Arc::clone(&view), request.into(), parties.clone()).checked()
        };
        if !has_policies {
            let decision =
                authrai_policy::default_decision(resolve(without_scope)?.baseline.effect());
            return Ok(request
                .scope
                .iter()
                .map(|scope| (scope.clone(), PolicyResult::new(Vec::new(), decision)))
                .collect());
        }
        let mut decisions = Vec::with_capacity(request.scope.len());
        for scope in &request.scope {
            let one =
                resolve(TokenRequest { scope: vec![scope.clone()], ..without_scope.clone() })?;
            let result = match self.evaluate_inline(&one) {
                Some(result) => result,
                None => self.request_evaluation(one, false).await?.result,
            };
            decisions.push((scope.clone(), result));
            tokio::task::yield_now().await;
        }
        Ok(decisions)
    }
}
