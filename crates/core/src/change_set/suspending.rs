//! Decides the steps of a containment.

use std::sync::Arc;

use super::{
    Contain, Draft, Suspension,
    draft::{administrator, check_count},
};
use crate::{
    Action, Containment, Decide, Decided, Decision, Event, Gate, Leak, Millis, Party, Rejection,
    ResourceKind, State,
    agent::{RevokeAgentTokens, UpdateAgent},
    api_key::{DeleteApiKey, UpdateApiKey},
    approval,
    authority::caller::{Caller, Response},
    grant::EndGrant,
    id::{OrgId, Tenant},
    identity_provider::{ProviderChanges, SetScimSecret, UpdateIdentityProvider},
    limits,
    mark::ConfigObject,
    organization::{Organization, OrganizationEvent},
    person::{OffboardPerson, Person, PersonEvent, UpdatePerson},
    protected_resource::UpdateResource,
    session::SessionEvent,
    token::{RevokeToken, TokenRef},
    trust::{RemoveIdentity, UpdateTrustedIssuer},
    upstream::SetGatewaySecret,
    webhook::UpdateWebhook,
};

/// How long a quarantine stays in effect if the containment is interrupted before lifting it.
const QUARANTINE_MS: Millis = 60_000;
/// Maximum quarantines per organization. A new one replaces the least recently renewed.
const QUARANTINES_MAX: usize = 16;

impl Decide for Contain {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<()> {
        check_count(self.steps.len(), limits::SUSPENSIONS_MAX)?;
        let org = self.org;
        if !caller.sees(org) {
            return Err(Rejection::NotFound(ResourceKind::Organization));
        }
        state.organizations.open(org)?;

        let mut draft = Draft::new(state, at);
        let mut all_events = Vec::new();
        for &(suspension, environment) in &self.steps {
            let tenant = Tenant { org, environment };
            if let Some(object) = object_to_mark(&draft.state, tenant, suspension) {
                let event = Event::new(tenant, OrganizationEvent::Marked(tenant, object.key()));
                draft.record(&event);
                all_events.push(event);
            }

            match plan_effect(&draft.state, at, tenant, suspension) {
                Some(Effect::Command(action)) => {
                    // Run the step with a temporary key, because the caller may lack access to this
                    // environment. An administrator acts only in the live environment, and an
                    // operator in neither.
                    let key = administrator(tenant);
                    match draft.run(&action, Caller::ApiKey(&key, Response::ShownOnce)) {
                        Ok(events) => all_events.extend(events),
                        Err(Rejection::NotFound(_) | Rejection::AgentNotActive(_)) => continue,
                        Err(rejection) => return Err(rejection),
                    }
                }
                Some(Effect::Event(event)) => {
                    draft.record(&event);
                    all_events.push(*event);
                }
                None => {}
            }

            if let Some(leak) = self.leak()
                && suspension.stops_an_object()
                && Gate::ContainmentRecords.is_open(state.version)
            {
                let contained = OrganizationEvent::Contained(suspension, Containment { leak, at });
                all_events.push(Event::new(tenant, contained));
            }
        }
        Ok(Decision::of(all_events, ()))
    }
}

/// Returns the object that `suspension` marks even if it changes nothing. Otherwise, an attacker
/// could disable the object with an apply ahead of the containment, and the next apply would enable
/// it again.
fn object_to_mark(state: &State, tenant: Tenant, suspension: Suspension) -> Option<ConfigObject> {
    match suspension {
        Suspension::PauseAgent(id) | Suspension::RevokeAgentTokens(id) => {
            let agent = state.agents.get(&id).filter(|agent| agent.tenant == tenant)?;
            (agent.revoked_at.is_none() && !agent.is_host).then(|| ConfigObject::agent(agent))
        }
        Suspension::DisableIssuer(id) => {
            Some(ConfigObject::issuer(state.trusted_issuers.find(tenant, id)?))
        }
        Suspension::DisableWebhook(id) => {
            Some(ConfigObject::webhook(state.webhooks.find(tenant, id)?))
        }
        Suspension::RemoveGatewaySecret(id) | Suspension::RemoveUpstream(id) => {
            Some(ConfigObject::resource(state.resources.find(tenant, id)?))
        }
        // Removing an identity marks its issuer through the event. Files cannot hold the others.
        Suspension::RemoveIdentity(_)
        | Suspension::Quarantine(_)
        | Suspension::LiftQuarantine(_)
        | Suspension::CutOff(_)
        | Suspension::DisableApiKey(_)
        | Suspension::RemoveSignInLink(_)
        | Suspension::EndSession(_)
        | Suspension::EndGrant(_)
        | Suspension::RemoveRole(_)
        | Suspension::SuspendPerson(_)
        | Suspension::RemoveScimSecret(_)
        | Suspension::DisableProvider(_)
        | Suspension::CancelApproval(_)
        | Suspension::RevokeToken(_) => None,
    }
}

enum Effect {
    Command(Box<Action>),
    /// A change that has no equivalent administrator command.
    Event(Box<Event>),
}

impl Effect {
    fn command(action: impl Into<Action>) -> Self {
        Self::Command(Box::new(action.into()))
    }

    fn event(event: Event) -> Self {
        Self::Event(Box::new(event))
    }
}

/// Returns how to carry out `suspension`, or `None` if there is nothing to do.
fn plan_effect(
    state: &State,
    at: Millis,
    tenant: Tenant,
    suspension: Suspension,
) -> Option<Effect> {
    let org = tenant.org;
    let enabled = Some(false);

    Some(match suspension {
        Suspension::Quarantine(leak) => {
            set_quarantine(state, at, org, leak, at.saturating_add(QUARANTINE_MS))?
        }
        Suspension::LiftQuarantine(leak) => set_quarantine(state, at, org, leak, at)?,
        Suspension::CutOff(Party::ApiKey(id)) => Effect::command(DeleteApiKey(id)),
        Suspension::CutOff(Party::Person(id)) => Effect::command(OffboardPerson(id)),
        Suspension::DisableApiKey(id) => Effect::command(UpdateApiKey { id, name: None, enabled }),
        Suspension::RemoveSignInLink(id) => {
            let old = state.people.of(org, id).filter(|person| person.sign_in_link.is_some())?;
            let new = Person { sign_in_link: None, ..state.renewed(old) };
            Effect::event(Event::new(old.chain(), PersonEvent::Renewed(Arc::new(new))))
        }
        Suspension::EndSession((person, id)) => {
            let session = state.sessions.find(person, id).filter(|session| session.org == org)?;
            Effect::event(Event::new(Tenant::live(org), SessionEvent::Ended(Arc::clone(session))))
        }
        Suspension::EndGrant((_, id)) => Effect::command(EndGrant(id)),
        Suspension::RemoveRole((id, role)) => {
            let mut roles = state.people.of(org, id)?.roles.clone();
            roles.remove(&role);
            Effect::command(UpdatePerson { id, roles: Some(roles), suspended: None })
        }
        Suspension::SuspendPerson(id) => {
            Effect::command(UpdatePerson { id, roles: None, suspended: Some(true) })
        }
        Suspension::RemoveScimSecret(id) => {
            Effect::command(SetScimSecret { id, secret_hash: None })
        }
        Suspension::DisableProvider(id) => {
            let changes = ProviderChanges { enabled, ..Default::default() };
            Effect::command(UpdateIdentityProvider { id, changes })
        }
        Suspension::DisableIssuer(id) => {
            Effect::command(UpdateTrustedIssuer { id, enabled, ..Default::default() })
        }
        Suspension::RemoveIdentity((agent, id)) => Effect::command(RemoveIdentity { agent, id }),
        Suspension::PauseAgent(id) => {
            Effect::command(UpdateAgent { paused: Some(true), ..UpdateAgent::nothing(id) })
        }
        Suspension::DisableWebhook(id) => {
            Effect::command(UpdateWebhook { id, enabled, ..Default::default() })
        }
        Suspension::RemoveGatewaySecret(id) => {
            Effect::command(SetGatewaySecret { id, secret_hash: None })
        }
        Suspension::RemoveUpstream(id) => {
            Effect::command(UpdateResource { id, upstream: Some(None), ..Default::default() })
        }
        Suspension::CancelApproval(id) => {
            let open =
                state.approvals.find(tenant, id).filter(|approval| approval.status.is_open())?;
            Effect::event(approval::cancel(open))
        }
        Suspension::RevokeAgentTokens(id) => Effect::command(RevokeAgentTokens(id)),
        Suspension::RevokeToken(id) => Effect::command(RevokeToken(TokenRef::Id(id))),
    })
}

/// Sets the quarantine of `leak` to end at `ends_at`, and drops any quarantines that have ended.
fn set_quarantine(
    state: &State,
    at: Millis,
    org: OrgId,
    leak: Leak,
    ends_at: Millis,
) -> Option<Effect> {
    let old = state.organizations.get(&org)?;

    let mut quarantines = old.quarantines.clone();
    quarantines.insert(leak, ends_at);
    quarantines.retain(|_, end| at < *end);
    if quarantines.len() > QUARANTINES_MAX {
        let (&oldest, _) =
            quarantines.iter().min_by_key(|(other, end)| (**end, **other == leak))?;
        quarantines.remove(&oldest);
    }
    if quarantines == old.quarantines {
        return None;
    }

    let new = Arc::new(Organization { quarantines, ..Organization::clone(old) });
    Some(Effect::event(Event::new(Tenant::live(org), OrganizationEvent::QuarantinesChanged(new))))
}
