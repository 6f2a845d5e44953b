//! Evaluates the policies separately for each requested scope.
//!
//! Evaluations run sequentially, and each is charged to the organization like a token request. So a
//! request with many scopes occupies no more threads than a request with one.

use std::{collections::BTreeSet, slice, sync::Arc};

use authrai_core::{
    policy::PolicyResult,
    token::{Parties, TokenRequest},
};
use authrai_policy::{ApprovalForecast, PolicyInput};
use authrai_token::scope::covers;

use super::{Policies, ResolvedRequest, cost_of};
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
        let view = self.views.load_full();
        let tenant = parties.agent.tenant;
        let policies = &view.state.policies;
        let has_policies = policies.list(&tenant).any(|policy| policy.is_active);
        let without_scope = TokenRequest { scope: Vec::new(), ..request.clone() };
        let resolve = |request: TokenRequest| {
            ResolvedRequest::new(Arc::clone(&view), request.into(), parties.clone())
                .check_target_length()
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
            let resolved =
                resolve(TokenRequest { scope: vec![scope.clone()], ..without_scope.clone() })?;
            let result = self.decide(&resolved).await?;
            decisions.push((scope.clone(), result));
            tokio::task::yield_now().await;
        }
        Ok(decisions)
    }

    /// Returns the tools that may require approval when these parties call them, even though the
    /// tool's scope is allowed. Only considers tools that `request`'s scopes cover.
    ///
    /// # Errors
    ///
    /// Fails if too many evaluations are queued.
    pub async fn tools_that_may_need_approval(
        &self,
        request: &TokenRequest,
        parties: &Parties,
    ) -> Result<BTreeSet<String>, CommandError> {
        let view = self.views.load_full();
        let resolved = ResolvedRequest::new(view, request.clone().into(), parties.clone())
            .check_target_length()?;
        let tenant = resolved.tenant;

        let tools = resolved.resource.as_ref().and_then(|resource| resource.tools.as_ref());
        let tool_count = tools.map_or(0, Vec::len) as u64;
        if tool_count == 0 {
            return Ok(BTreeSet::new());
        }

        let policies = resolved.view.state.policies.list(&tenant);
        let steps: u64 = policies.map(|policy| policy.steps).sum();
        let cost = cost_of(steps.saturating_mul(tool_count).min(ApprovalForecast::STEPS_MAX));

        let _permit = self.limiter.enter(tenant.org)?;
        self.run(tenant.org, cost, move || gated_tools(&resolved)).await
    }
}

fn gated_tools(resolved: &ResolvedRequest) -> BTreeSet<String> {
    let input = resolved.input();
    let policies = resolved.view.state.policies.list(&resolved.tenant);
    let mut forecast = ApprovalForecast::new(policies.map(AsRef::as_ref));

    let mut names = BTreeSet::new();
    let Some(resource) = input.resource else { return names };
    for scope in input.scope {
        let token = PolicyInput { scope: slice::from_ref(scope), ..input };
        for tool in resource.tools.iter().flatten().filter(|tool| covers(scope, &tool.scope)) {
            if forecast.may_need_approval(&token, tool) {
                names.insert(tool.name.clone());
            }
        }
    }
    names
}
