//! Applies two rate limits to an authenticated caller: its own, and one that it shares with its
//! group. The organization's plan sets both.
//!
//! A tenant has three groups: keys, people and agents. Each purpose has separate limits, so other
//! traffic cannot block a revocation.

use authrai_core::{
    agent::Agent,
    api_key::ApiKey,
    id::{OrgId, ProviderId, Tenant},
    operator_key::OperatorKey,
    person::Person,
};
use axum::http::Extensions;

use crate::{
    admission::{
        notes::Notes,
        purpose::Purpose,
        rate::{BucketKey, RateStatus, too_many_of},
    },
    app::App,
    limits,
    problem::{Code, Problem},
};

/// A caller with its own rate limit.
#[derive(Clone, Copy)]
pub enum RatedCaller<'a> {
    /// An organization's API key.
    ApiKey(&'a ApiKey),
    /// An operator key. It belongs to no plan, so its limit is fixed.
    Operator(&'a OperatorKey),
    /// A person using a permission in this tenant.
    Person(&'a Person, Tenant),
    /// A person making a request that needs no permission. Such requests have no group limit, so
    /// nobody can use it up to stop a colleague from consenting or signing out.
    SelfService(&'a Person),
    /// An OAuth client.
    Agent(&'a Agent),
    /// A tool caller with an access token. The ID is the person's, or the agent's if it acts alone.
    ToolCaller([u8; 16], Tenant),
    /// An organization's identity provider calling SCIM.
    Provider(ProviderId, OrgId),
}

impl RatedCaller<'_> {
    fn id(self) -> [u8; 16] {
        match self {
            Self::ApiKey(key) => key.id.0,
            Self::Operator(key) => key.id.0,
            Self::Person(person, _) | Self::SelfService(person) => person.id.0,
            Self::Agent(agent) => agent.id.0,
            Self::ToolCaller(id, _) => id,
            Self::Provider(id, _) => id.0,
        }
    }

    /// Returns the organization whose plan sets the limit.
    fn org(self) -> Option<OrgId> {
        match self {
            Self::ApiKey(key) => Some(key.tenant.org),
            Self::Operator(_) => None,
            Self::Person(person, _) | Self::SelfService(person) => Some(person.org),
            Self::Agent(agent) => Some(agent.tenant.org),
            Self::ToolCaller(_, tenant) => Some(tenant.org),
            Self::Provider(_, org) => Some(org),
        }
    }

    /// Returns the tenant and the name of the caller's group, if it has one.
    fn group(self) -> Option<(Tenant, &'static str)> {
        match self {
            Self::ApiKey(key) => Some((key.tenant, "keys")),
            Self::Person(_, tenant) => Some((tenant, "people")),
            Self::Agent(agent) => Some((agent.tenant, "agents")),
            Self::ToolCaller(_, tenant) => Some((tenant, "callers")),
            Self::Operator(_) | Self::SelfService(_) | Self::Provider(..) => None,
        }
    }

    /// Names the caller at the start of an error message.
    fn label(self) -> &'static str {
        match self {
            Self::ApiKey(_) | Self::Operator(_) => "This key",
            Self::Person(..) | Self::SelfService(_) => "A person",
            Self::Agent(_) => "This agent",
            Self::ToolCaller(..) => "One agent or person",
            Self::Provider(..) => "This identity provider",
        }
    }
}

/// Counts a request and records the tighter limit's status for the response headers. `is_permitted`
/// is false if the request will be rejected anyway.
///
/// # Errors
///
/// [`Code::RATE_LIMITED`].
pub fn count(
    app: &App,
    caller: RatedCaller<'_>,
    is_permitted: bool,
    extensions: &Extensions,
) -> Result<(), Problem> {
    let purpose = Purpose::of(extensions);
    let is_urgent = purpose == Purpose::Urgent;
    let mut per_second = match caller.org() {
        Some(org) => plan_rate(app, org),
        None => limits::OPERATOR_REQUESTS_PER_SECOND_MAX,
    };
    if is_urgent {
        per_second = per_second.max(limits::URGENT_PER_SECOND_MIN);
    }

    // A caller that is over its own limit does not count against its group's limit.
    let caller_key = BucketKey::Caller(purpose, caller.id());
    let mut status = app.key_rates.take(&caller_key, per_second).map_err(|status| {
        record_status(extensions, status);
        too_many_of(caller.label(), purpose, status)
    })?;

    if let Some((tenant, kind)) = caller.group() {
        let group_key = BucketKey::Group { purpose, tenant, kind, are_permitted: is_permitted };
        // For tool calls, the group's limit is a multiple of a single caller's, so that one caller
        // cannot exhaust it.
        let shares = if purpose == Purpose::Call { limits::CALLER_RATE_SHARES } else { 1 };
        match app.key_rates.take(&group_key, per_second.saturating_mul(shares)) {
            Ok(group_status) => status = status.tighter(group_status),
            Err(_) if is_urgent && app.key_rates.take_reserve(&caller_key) => {}
            Err(group_status) => {
                record_status(extensions, group_status);
                let label = format!("All {kind} in this organization and environment combined");
                return Err(too_many_of(&label, purpose, group_status));
            }
        }
    }

    record_status(extensions, status);
    Ok(())
}

fn record_status(extensions: &Extensions, status: RateStatus) {
    let _ = Notes::of(extensions).rate.set(status);
}

/// Counts an upcoming write by the person or grant `id`. `what` describes the write in the error
/// message, such as "sign-ins by one person".
///
/// # Errors
///
/// [`Code::RATE_LIMITED`].
pub fn count_write(app: &App, id: [u8; 16], what: &str) -> Result<(), Problem> {
    app.key_rates.take_write(id).map_err(|wait_s| {
        let limit = limits::OWN_WRITES_PER_MINUTE;
        let detail = format!(
            "Too many {what}: each node accepts {limit} per minute. No changes were made. Retry in \
             {wait_s} s."
        );
        Code::RATE_LIMITED.problem(detail).retry_after(wait_s)
    })
}

/// Returns the requests per second allowed by the plan of `org`.
fn plan_rate(app: &App, org: OrgId) -> u32 {
    let view = app.views.without_lease();
    let plan = view.state.plan_of(org);
    plan.map_or(authrai_core::limits::REQUESTS_PER_SECOND_MAX, |plan| {
        plan.limits.requests_per_second
    })
}
