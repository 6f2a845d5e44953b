//! Counts the request of an authenticated caller: towards its own rate limit, and towards that of its
//! organisation. The plan sets both. Must not know how the caller has proved its identity.

use super::{app::App, notes::Notes, problem::Problem, rate::too_many_of};
use crate::{
    domain::{Agent, ApiKey, OperatorKey, OrgId},
    limits,
};

/// The first part of a [`super::rate::RateKey`], which keeps the rates of the four kinds apart.
const API_KEY: u8 = 1;
const OPERATOR_KEY: u8 = 2;
const ORGANIZATION: u8 = 3;
const AGENT: u8 = 4;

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

/// Counts a request, and notes the status of the tighter limit for the headers of the answer.
///
/// # Errors
///
/// [`super::problem::Code::RATE_LIMITED`].
pub fn count(app: &App, caller: Rated<'_>, notes: &Notes) -> Result<(), Problem> {
    let (mut whose, own, org) = match caller {
        Rated::ApiKey(key) => ("This key", (API_KEY, key.id.0), Some(key.tenant.org)),
        Rated::Operator(key) => ("This key", (OPERATOR_KEY, key.id.0), None),
        Rated::Agent(agent) => ("This agent", (AGENT, agent.id.0), Some(agent.tenant.org)),
    };
    let per_second = org.map_or(limits::OPERATOR_REQUESTS_PER_SECOND_MAX, |org| of_plan(app, org));
    let mut taken = app.key_rates.take(&own, per_second);
    // A caller over its limit takes nothing from the others in its organisation.
    if let (Ok(status), Some(org)) = (taken, org) {
        whose = "All keys of this organisation together";
        let of_all = app.key_rates.take(&(ORGANIZATION, org.0), per_second);
        taken = of_all.map(|of_all| status.tighter(of_all));
    }
    let (Ok(status) | Err(status)) = taken;
    let _ = notes.rate.set(status);
    taken.map(drop).map_err(|status| too_many_of(whose, status))
}

/// Returns the requests a second that the plan of `org` allows.
fn of_plan(app: &App, org: OrgId) -> u32 {
    let view = app.views.without_lease();
    let plan = view.state.plan_of(org);
    plan.map_or(limits::REQUESTS_PER_SECOND_MAX, |plan| plan.limits.requests_per_second)
}
