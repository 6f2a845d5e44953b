//! Counts the request of an authenticated caller: towards its own rate limit, and towards that of its
//! group. The plan sets both.
//!
//! The keys of a tenant are one group, and its agents are another. Each purpose has rates of its own, so
//! that other requests cannot prevent a revocation. This module must not know how the caller has
//! proved its identity.

use authrai_core::{agent::Agent, api_key::ApiKey, id::OrgId, operator_key::OperatorKey};
use axum::http::Extensions;

use super::{
    purpose::Purpose,
    rate::{RateKey, too_many_of},
};
use crate::{
    api::{app::App, extract::notes::Notes, problem::Problem},
    limits,
};

/// A caller that has a rate limit of its own.
#[derive(Clone, Copy)]
pub enum Rated<'a> {
    /// A key of an organisation.
    ApiKey(&'a ApiKey),
    /// A key of an operator, who has no plan.
    Operator(&'a OperatorKey),
    /// An OAuth client.
    Agent(&'a Agent),
}

/// Counts the request with these extensions, and notes the status of the tighter limit for the headers
/// of the answer. `is_permitted` is false if the request will be refused anyway.
///
/// # Errors
///
/// [`crate::api::problem::Code::RATE_LIMITED`].
pub fn count(
    app: &App,
    caller: Rated<'_>,
    is_permitted: bool,
    extensions: &Extensions,
) -> Result<(), Problem> {
    let purpose = Purpose::of(extensions);
    let (id, tenant, are_agents) = match caller {
        Rated::ApiKey(key) => (key.id.0, Some(key.tenant), false),
        Rated::Operator(key) => (key.id.0, None, false),
        Rated::Agent(agent) => (agent.id.0, Some(agent.tenant), true),
    };
    let (mut callers, of_group) = match are_agents {
        true => ("This agent", "All agents of this organisation together, in this environment,"),
        false => ("This key", "All keys of this organisation together, in this environment,"),
    };
    let is_urgent = purpose == Purpose::Urgent;
    let of_plan =
        tenant.map_or(limits::OPERATOR_REQUESTS_PER_SECOND_MAX, |it| of_plan(app, it.org));
    let per_second =
        if is_urgent { of_plan.max(limits::admission::URGENT_PER_SECOND_MIN) } else { of_plan };
    let own = RateKey::Caller(purpose, id);
    let mut taken = app.key_rates.take(&own, per_second);
    // A caller over its limit takes nothing from the others in its group.
    if let (Ok(status), Some(tenant)) = (taken, tenant) {
        callers = of_group;
        let group = RateKey::Group { purpose, tenant, are_agents, are_permitted: is_permitted };
        taken = match app.key_rates.take(&group, per_second) {
            Err(_) if is_urgent && app.key_rates.take_reserve(&own) => Ok(status),
            of_all => of_all.map(|of_all| status.tighter(of_all)),
        };
    }
    let (Ok(status) | Err(status)) = taken;
    let _ = Notes::of(extensions).rate.set(status);
    taken.map(drop).map_err(|status| too_many_of(callers, purpose, status))
}

/// Returns the requests a second that the plan of `org` allows.
fn of_plan(app: &App, org: OrgId) -> u32 {
    let view = app.views.without_lease();
    let plan = view.state.plan_of(org);
    plan.map_or(authrai_core::limits::REQUESTS_PER_SECOND_MAX, |plan| {
        plan.limits.requests_per_second
    })
}
