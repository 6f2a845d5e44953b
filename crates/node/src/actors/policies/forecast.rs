//! Predicts the outcome of retrying a request that is held for approval.
//!
//! An approval does not store how much its request would charge to budgets, and policies can change
//! while the approval is pending. So the request is rebuilt and evaluated again. Nothing is decided
//! here: the core checks everything when the approval is used.

use std::sync::Arc;

use authrai_call::visible::Visible;
use authrai_core::{
    Millis, State,
    approval::{Approval, ApprovalStatus},
    call::{Call, CallRequest},
    id::Tenant,
    policy::{BudgetCharge, PolicyDecision, PolicyResult},
    token::{
        Basis, ClientAuth, GrantType, Parties, Request, SignedRequest, TokenRequest, TokenSource,
    },
    verify::View,
};
use authrai_policy::calendar;

use super::{LatestPolicies, Policies, ResolvedRequest, scheduling::attempt};
use crate::limits::{INLINE_CALL_STEPS_MAX, LISTED_FORECAST_STEPS_MAX};

/// The result of evaluating an open approval's request under the current policies.
#[derive(Debug, Clone)]
pub enum Forecast {
    /// The same rules still require the approval, and the request would cause these charges.
    Unchanged(Vec<BudgetCharge>),
    /// The request now needs approval under different rules, or no longer needs approval.
    RulesChanged,
    Denied,
    /// The request was not evaluated, or could not be rebuilt exactly.
    Unknown,
}

impl Forecast {
    /// Returns the status to show for the approval: the core's, or stale if the policies have
    /// changed so that other rules now decide the request.
    pub fn status(&self, state: &State, approval: &Approval, at: Millis) -> ApprovalStatus {
        let status = state.approval_status(approval, at);
        let is_overruled =
            matches!(self, Self::RulesChanged | Self::Denied) && predates_policies(state, approval);
        if status.is_open() && is_overruled { ApprovalStatus::Stale } else { status }
    }
}

fn predates_policies(state: &State, approval: &Approval) -> bool {
    approval.policy_epoch < state.policies.epoch(approval.tenant)
}

/// Forecasts a page of approvals, with a small step budget for each.
pub struct Forecaster {
    view: Arc<View>,
    latest: Option<LatestPolicies>,
}

impl Policies {
    /// Forecasts one approval, with no step budget. Closed approvals are not evaluated.
    pub async fn forecast(&self, approval: &Approval, at: Millis) -> Forecast {
        let Some(resolved) = resolve(self.views.load_full(), approval, at) else {
            return Forecast::Unknown;
        };
        match self.decide(&resolved).await {
            Ok(result) => to_forecast(&resolved, approval, &result, at),
            Err(_) => Forecast::Unknown,
        }
    }

    /// Prepares to forecast a page of the tenant's approvals.
    pub async fn forecaster(&self, tenant: Tenant, at: Millis) -> Forecaster {
        let view = self.views.load_full();
        let epoch = view.state.policies.epoch(tenant);
        let cached = self.published.load().get(&tenant).and_then(|entry| entry.compiled_at(epoch));

        if cached.is_none() {
            // Evaluate any open approval, which compiles the tenant's policies as a side effect.
            let lists =
                [ApprovalStatus::Pending, ApprovalStatus::Approved].map(|status| (tenant, status));
            let open_approval = lists
                .iter()
                .flat_map(|list| view.state.approvals.list(list).rev())
                .find(|approval| resolve(Arc::clone(&view), approval, at).is_some())
                .cloned();
            if let Some(approval) = open_approval {
                self.forecast(&approval, at).await;
            }
        }

        let latest = self.published.load().get(&tenant).map(|entry| Arc::clone(&entry.latest));
        Forecaster { view, latest }
    }
}

impl Forecaster {
    /// Forecasts an approval, unless that takes too many steps. Blocks while policies are compiled.
    pub fn forecast(&self, approval: &Approval, at: Millis) -> Forecast {
        self.evaluate(approval, at, LISTED_FORECAST_STEPS_MAX).unwrap_or(Forecast::Unknown)
    }

    /// Returns [`Forecast::status`], within a budget that suits a scan of all open approvals.
    pub fn status(&self, state: &State, approval: &Approval, at: Millis) -> ApprovalStatus {
        let is_older = predates_policies(&self.view.state, approval);
        let forecast = is_older.then(|| self.evaluate(approval, at, INLINE_CALL_STEPS_MAX));
        forecast.flatten().unwrap_or(Forecast::Unknown).status(state, approval, at)
    }

    fn evaluate(&self, approval: &Approval, at: Millis, steps: u64) -> Option<Forecast> {
        let resolved = resolve(Arc::clone(&self.view), approval, at)?;
        let policies = self.latest.as_ref()?.lock().clone()?;
        let is_current = policies.epoch == self.view.state.policies.epoch(resolved.tenant);
        if !is_current || policies.set.token_steps(&resolved.input()) > steps {
            return None;
        }

        let lists_rules = false;
        let explanation = attempt(&policies.set, &resolved, lists_rules, steps)?;
        Some(to_forecast(&resolved, approval, &explanation.result, at))
    }
}

fn to_forecast(
    resolved: &ResolvedRequest,
    approval: &Approval,
    result: &PolicyResult,
    at: Millis,
) -> Forecast {
    let state = &resolved.view.state;
    if let PolicyDecision::RequireApproval(rules) = &result.decision
        && state.are_rules_of(approval, rules)
    {
        let mut result = result.clone();
        calendar::add_periods(state, &mut result, at);

        let person = resolved.parties.person.as_ref().map(|person| person.id);
        let charges = state.budget_charges(at, approval.tenant, person, &result.throttles);
        return Forecast::Unchanged(charges);
    }

    match result.decision {
        // A wrong guess about a token request could also have selected another default.
        PolicyDecision::Allow(_) | PolicyDecision::Deny(None) if approval.is_for_token() => {
            Forecast::Unknown
        }
        _ if approval.is_for_token() && reads_guesses(state, approval.tenant) => Forecast::Unknown,
        PolicyDecision::Deny(_) => Forecast::Denied,
        PolicyDecision::Allow(_) | PolicyDecision::RequireApproval(_) => Forecast::RulesChanged,
    }
}

/// Whether a token rule depends on a part of the request that [`rebuild_request`] only guesses.
fn reads_guesses(state: &State, tenant: Tenant) -> bool {
    const GUESSED: [&str; 5] =
        ["client_auth", "delegation", "grant_type", "signed", "trusted_issuer"];

    let active = state.policies.list(&tenant).filter(|policy| policy.is_active);
    active.flat_map(|policy| policy.rules.iter()).filter(|rule| rule.tools.is_none()).any(|rule| {
        let condition = rule.condition.as_deref().unwrap_or_default();
        rule.signed.is_some() || GUESSED.iter().any(|name| condition.contains(name))
    })
}

/// Rebuilds the request of an open approval.
fn resolve(view: Arc<View>, approval: &Approval, at: Millis) -> Option<ResolvedRequest> {
    if !approval.status_at(at).is_open() {
        return None;
    }

    let request = rebuild_request(&view.state, approval)?;
    let parties = parties_of(&view.state, approval, &request)?;
    let resolved = ResolvedRequest::new(view, request, parties).check_target_length().ok()?;
    Some(ResolvedRequest { at: Some(at), ..resolved })
}

fn rebuild_request(state: &State, approval: &Approval) -> Option<Request> {
    let parent = approval.source.as_ref().and_then(|source| source.parent);

    let Some(ttl_s) = approval.ttl_s else {
        let request = CallRequest {
            // The approval stores the bearer token's id only if the token was delegated. Otherwise
            // a placeholder will do, because the token adds nothing that rules can read.
            bearer: parent.unwrap_or_default(),
            agent: approval.agent,
            target_service: approval.target_service.clone(),
            scope: approval.scope.clone(),
            call: with_visible_arguments(approval.call.as_deref()?)?,
            approval: None,
            attempt: Default::default(),
            rejected: Default::default(),
        };
        return Some(request.into());
    };

    let must_sign = state.agents.get(&approval.agent)?.require_signature;
    let request = TokenRequest {
        agent: approval.agent,
        scope: approval.scope.clone(),
        ttl_s,
        target_service: approval.target_service.clone(),
        intent: approval.intent.clone(),
        approval: None,
        signed: must_sign.then_some(SignedRequest::ANY),
        has_prefix: false,
        source: TokenSource {
            basis: parent.map_or(Basis::Own, Basis::Exchange),
            ..TokenSource::new(likely_grant(approval), ClientAuth::Secret, String::new())
        },
    };
    Some(request.into())
}

fn with_visible_arguments(call: &Call) -> Option<Arc<Call>> {
    let arguments = serde_json::from_str(call.arguments.as_deref()?).ok()?;
    Some(Arc::new(Call { visible: Some(Arc::new(Visible::Whole(arguments))), ..call.clone() }))
}

fn likely_grant(approval: &Approval) -> GrantType {
    let Some(source) = &approval.source else { return GrantType::ClientCredentials };

    match source.on_behalf_of {
        _ if source.parent.is_some() => GrantType::TokenExchange,
        Some(authority) if authority.grant.is_some() => GrantType::TokenExchange,
        Some(_) => GrantType::JwtBearer,
        None => GrantType::ClientCredentials,
    }
}

/// Looks up the parties. For an undelegated token, takes the person and grant from the approval.
fn parties_of(state: &State, approval: &Approval, request: &Request) -> Option<Parties> {
    let mut parties = request.to_ref().parties(state).ok()?;
    let undelegated = approval.source.as_ref().filter(|source| source.parent.is_none());
    let Some(authority) = undelegated.and_then(|source| source.on_behalf_of) else {
        return Some(parties);
    };

    parties.delegation_chain.on_behalf_of = Some(authority);
    parties.person = Some(Box::new(state.facts_under(&authority)?));
    if let Some(grant) = authority.grant.and_then(|id| state.grants.get(&id)) {
        let withheld = approval.scope.iter().filter(|scope| grant.on_approval.contains(scope));
        parties.on_approval = withheld.cloned().collect();
    }
    Some(parties)
}
