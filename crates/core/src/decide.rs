//! Decides a command: checks the caller, credential and idempotency record, runs the command, and
//! enforces limits on the result.

use super::{
    Action, Command, Decided, Event, EventsSpent, Millis, Rejection, State, Visible, approval,
    authority::caller,
    billing::{self, Allowance, Quota},
    capacity::{
        admission::{self, Write},
        charges, sizes,
    },
    commands::Limited,
    id::{Environment, Tenant},
    idempotency,
    reply::Outcome,
    text,
};
use crate::{Fact, limits, protected_resource::ProtectedResourceEvent};

impl State {
    /// Computes the effect of `command` at `at` without changing the state. `at` must not be
    /// earlier than [`State::clock`].
    ///
    /// Nodes also use this as a dry run: a sign-in that would be rejected never reaches the log,
    /// and a page shows a button only to someone who may press it.
    ///
    /// # Errors
    ///
    /// A [`Rejection`] if the command is rejected with no effect.
    pub fn decide(&self, at: Millis, command: &Command) -> Decided<Outcome> {
        text::request_id(&command.request_id)?;
        let callers = command.action.rules().callers;
        let (credential, action) = (command.credential.as_ref(), &command.action);
        let mut caller = caller::admit(self, at, command.actor, credential, callers)?;
        caller.check_quarantine(self, at)?;
        if command.idempotency.is_some() {
            caller.allow_replay();
        }

        let rotation = if let Action::RotateApiKey(it) = action { Some(it) } else { None };
        let gets_secret = rotation.is_some() || action.creates_lasting_credential();
        credential.map_or(Ok(()), |it| it.check(self, at, caller, rotation))?;
        let decide = || {
            // Idempotent replays skip this check, because they only return the original response.
            if let Some(credential) = credential.filter(|_| gets_secret) {
                credential.check_can_get_secret(caller, rotation)?;
            }
            let mut decision = action.decide(self, at, caller)?;
            if let Some(credential) = credential
                && decision.events.iter().any(sets_upstream)
            {
                credential.check_can_get_secret(caller, rotation)?;
            }
            if let Some(epoch) = command.checked_in
                && !decision.events.is_empty()
                && epoch != self.policies.epoch(caller.tenant()?)
            {
                return Err(Rejection::Stale(()));
            }
            // Every command that revokes access is `Visible::Everywhere`.
            if action.visible() == Visible::Everywhere {
                let canceled =
                    approval::canceled_by(self, at, action.revoked_agent(), &decision.events);
                decision.events.extend(canceled);
            }
            Ok(decision)
        };
        let decision = match &command.idempotency {
            Some(claim) => idempotency::decide_once(self, at, caller, claim, decide),
            None => decide(),
        }?;
        let checked = sizes::check(self, &decision.events).and_then(|grows| {
            charges::check(self, at, &decision.events)?;
            let is_audited = decision.events.iter().any(|event| event.fact.name().is_some());
            // For a sign-in or a gateway, take the organization from the events.
            let acts_for_tenant = caller.signing_in().is_ok() || action.is_for_gateway();
            let first = decision.events.first().filter(|_| acts_for_tenant);
            let tenant = caller.tenant().ok().or(first.map(|event| event.chain));
            let Some(tenant) = tenant else { return Ok(()) };

            check_quotas(self, at, tenant, action, grows, is_audited)?;
            check_capacity(self, at, tenant, command, &decision.events, grows)
        });
        match checked {
            Ok(()) => Ok(decision),
            Err(rejection) => decision.reject(rejection),
        }
    }
}

/// Whether the event chooses where people's credentials are sent, which is as good as a lasting secret.
/// A command does not show this: an apply repeats unchanged settings.
fn sets_upstream(event: &Event) -> bool {
    let Fact::Resource(event) = &event.fact else { return false };
    if let ProtectedResourceEvent::Updated(new, old, _) = event {
        return new.upstream.is_some() && new.upstream != old.upstream;
    }
    matches!(event, ProtectedResourceEvent::Created(new) if new.upstream.is_some())
}

/// Checks the storage and daily audit event quotas. A retried command changes nothing, so a full
/// quota does not block it.
///
/// # Errors
///
/// [`Rejection::PlanLimitReached`] for records, [`Rejection::EventsSpent`] for events.
fn check_quotas(
    state: &State,
    at: Millis,
    tenant: Tenant,
    action: &Action,
    grows: bool,
    is_audited: bool,
) -> Result<(), Rejection> {
    let Some(allowance) = allowance(tenant.environment, action) else { return Ok(()) };
    let org = tenant.org;
    if grows {
        billing::check(state, at, org, Quota::StateBytes, allowance)?;
    }
    let Some(plan) = state.plan_of(org).filter(|_| is_audited) else { return Ok(()) };
    let of_plan = plan.limits.event_bytes_per_day();
    let usage = state.usage.events_of_org(org, at).bytes;
    if usage < allowance.max(of_plan) {
        return Ok(());
    }
    Err(Rejection::EventsSpent(EventsSpent {
        limit: allowance.limit(of_plan),
        usage,
        plan: plan.name.clone(),
        retry_after_s: billing::rest_of_day_s(at),
    }))
}

/// Checks the cluster's capacity, and the shares of the organization and the writer.
fn check_capacity(
    state: &State,
    at: Millis,
    tenant: Tenant,
    command: &Command,
    events: &[Event],
    grows: bool,
) -> Result<(), Rejection> {
    let Some(allowance) = allowance(tenant.environment, &command.action) else { return Ok(()) };
    match command.action.rules().limited {
        Limited::AtDouble if grows => admission::check_urgent(state, tenant.org),
        Limited::Never | Limited::AtReserve | Limited::AtDouble => Ok(()),
        Limited::AtQuota => {
            let requester = events.iter().find_map(|event| event.fact.requester());
            let write = Write {
                org: tenant.org,
                writer: requester.or(command.actor.writer()),
                allowance,
                is_request: requester.is_some(),
                grows,
                is_audited: events.iter().any(|event| event.fact.name().is_some()),
            };
            write.check(state, at)
        }
    }
}

/// Returns the fraction of a quota that an API key in `environment` may use for this command, or
/// `None` if it is unlimited. Test keys leave headroom for live keys.
fn allowance(environment: Environment, action: &Action) -> Option<Allowance> {
    let factor = match action.rules().limited {
        Limited::Never => return None,
        Limited::AtReserve => 4,
        Limited::AtDouble => 2,
        Limited::AtQuota => 1,
    };
    Some(match environment {
        Environment::Live => Allowance { divisor: 1, factor },
        Environment::Test => Allowance { divisor: limits::TEST_BYTES_PART, factor: 1 },
    })
}
