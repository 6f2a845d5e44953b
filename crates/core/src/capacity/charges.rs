//! Which [`Writer`] an event is charged to.

use super::Writer;
use crate::{
    Actor, Event, Fact, State, approval::ApprovalEvent, call::CallEvent, grant::GrantEvent, limits,
    session::SessionEvent, token::TokenEvent,
};

impl Fact {
    /// Returns the writer of the token request or call that this event records, if any.
    pub(crate) fn requester(&self) -> Option<Writer> {
        if let Self::Token(TokenEvent::Issued(details, .., provenance)) = self {
            Some(Writer::new(details.agent, provenance.person()))
        } else if let Self::Call(CallEvent::Allowed(call)) = self {
            Some(Writer::new(call.agent, call.provenance.person()))
        } else if let Self::Token(
            TokenEvent::Denied(denial, _)
            | TokenEvent::CallDenied(denial, _)
            | TokenEvent::DenialCounted(denial, _),
        ) = self
        {
            Some(denial.writer())
        } else if let Self::Token(
            TokenEvent::DenialsCoalesced(series) | TokenEvent::CallDenialsCoalesced(series),
        ) = self
        {
            Some(Writer::new(series.agent, series.person))
        } else if let Self::Grant(GrantEvent::UpstreamTokenReleased(grant, _)) = self {
            Some(Writer::new(grant.agent, Some(grant.person)))
        } else if let Self::Approval(ApprovalEvent::Requested(approval, _)) = self {
            let on_behalf_of = approval.source.as_ref().and_then(|source| source.on_behalf_of);
            Some(Writer::new(approval.agent, on_behalf_of.map(|authority| authority.person)))
        } else {
            None
        }
    }

    /// Returns the writer of the sign-in that this event records, if any.
    pub(crate) fn sign_in(&self) -> Option<Writer> {
        let Self::Session(SessionEvent::Started(session)) = self else { return None };
        Some(Writer::SignIns(session.person))
    }
}

impl Actor {
    /// Returns the actor if it is an agent or a person.
    pub(crate) const fn writer(self) -> Option<Writer> {
        match self {
            Self::Agent(id) => Some(Writer::Agent(id)),
            Self::Person(id) => Some(Writer::Person(id)),
            Self::ApiKey(_)
            | Self::Operator(_)
            | Self::Node(_)
            | Self::Setup
            | Self::Provider(_) => None,
        }
    }
}

impl State {
    /// Charges an audit event of this many `bytes` to its organization and its writer.
    pub fn count_event(&mut self, actor: Actor, event: &Event, bytes: u64) {
        if !self.organizations.is_open(event.chain.org) {
            return;
        }

        // What was written before the disk became scarce does not count. Otherwise, whoever filled
        // half of the disk would have used up everyone's share for the day.
        let disk_bytes = if self.capacity.is_disk_scarce() { size_on_disk(bytes) } else { 0 };
        let writer = event.fact.requester().or(event.fact.sign_in()).or(actor.writer());
        self.usage.count_event(event.chain.org, writer, self.clock, bytes, disk_bytes);
    }
}

/// Estimates the compressed size of an event. Up to a typical size, it is mostly field names and
/// ids. Any further bytes may be random, so they count in full.
fn size_on_disk(bytes: u64) -> u64 {
    let usual = bytes.min(limits::EVENT_COMPRESSIBLE_BYTES);
    usual / limits::EVENT_COMPRESSION_RATIO + (bytes - usual)
}
