//! Domain commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    dns_domain::{DnsDomain, DomainEvent, DomainStatus, TxtLookup},
    id::DomainId,
    limits,
    reply::Deleted,
    text::invalid,
};

const KIND: ResourceKind = ResourceKind::Domain;

/// Adds a domain to the caller's organization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateDomain {
    pub id: DomainId,
    /// The name in lowercase ASCII, with at least two labels and no trailing dot.
    pub name: String,
    /// Random bytes.
    pub challenge: [u8; 32],
}

/// Validates a domain name that the node has already normalized. The core does not normalize names
/// itself, because Unicode rules change over time and all replicas must get the same result.
fn check_name(name: &str) -> Result<(), Rejection> {
    let last = name.rsplit('.').next().unwrap_or_default();
    let is_name = name.len() <= limits::DOMAIN_NAME_MAX_BYTES
        && name.contains('.')
        && name.split('.').all(is_label)
        && !last.bytes().all(|byte| byte.is_ascii_digit());
    if is_name { Ok(()) } else { Err(invalid("domain", "is not a domain name")) }
}

fn is_label(label: &str) -> bool {
    (1..=limits::DOMAIN_LABEL_MAX_BYTES).contains(&label.len())
        && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && !label.starts_with('-')
        && !label.ends_with('-')
}

impl Decide for CreateDomain {
    type Reply = Arc<DnsDomain>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let org = caller.tenant()?.org;
        check_name(&self.name)?;

        if let Some(existing) = state.domains.get(&self.id) {
            let is_same = existing.org == org
                && *existing.name == *self.name
                && existing.challenge == self.challenge;
            return Decision::repeated(existing, is_same, KIND);
        }

        if let Some(other) = state.domains.list(&org).find(|other| *other.name == *self.name) {
            return Err(Rejection::DomainListed(other.id));
        }
        let max = limits::DOMAINS_PER_ORGANIZATION_MAX;
        Rejection::check_room(state.domains.count(&org), max, "domains in this organization")?;

        let domain = DnsDomain {
            id: self.id,
            org,
            name: self.name.as_str().into(),
            challenge: self.challenge,
            status: DomainStatus::Pending,
            seen: None,
            last_check: None,
            last_checked_at: None,
            epoch: 0,
            created_at: at,
            verified_at: None,
            lost_at: None,
        };
        Ok(Decision::storing(domain.chain(), domain, DomainEvent::Created))
    }
}

/// Looks up the domain in the caller's organization. A node may look up any domain.
fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: DomainId,
) -> Result<&'a Arc<DnsDomain>, Rejection> {
    let domain = state.domains.get(&id).filter(|domain| caller.sees(domain.org));
    domain.ok_or(Rejection::NotFound(KIND))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteDomain(pub DomainId);

impl Decide for DeleteDomain {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let domain = find(state, caller, self.0)?;
        Ok(Decision::one(domain.chain(), DomainEvent::Deleted(Arc::clone(domain)), Deleted))
    }
}

/// Reports a lookup of a domain's TXT record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordDomainCheck {
    /// A fresh id for the lookup.
    pub id: [u8; 16],
    pub domain: DomainId,
    /// The challenge that the node looked for.
    pub challenge: [u8; 32],
    /// The domain's epoch when the lookup began.
    pub epoch: u64,
    /// The lookup result.
    pub seen: TxtLookup,
}

impl Decide for RecordDomainCheck {
    type Reply = Arc<DnsDomain>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.domain)?;
        if old.last_check == Some(self.id) {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }
        if self.challenge != old.challenge || self.epoch != old.epoch {
            return Err(Rejection::DomainCheckStale);
        }
        if !self.seen.is_bounded() {
            return Err(invalid("seen", "has too many records, or records that are too long"));
        }

        let is_proved = self.seen.has_record(&old.txt_value());
        let holder = state.domains.holders.get(&old.name);
        if is_proved && holder.is_some_and(|holder| *holder != old.id) {
            return Err(Rejection::DomainHeld);
        }

        let mut new = DnsDomain {
            seen: Some(self.seen.clone()),
            last_check: Some(self.id),
            last_checked_at: Some(at),
            epoch: old.epoch + 1,
            ..DnsDomain::clone(old)
        };
        let event: fn(Arc<DnsDomain>) -> DomainEvent = match (old.status, is_proved) {
            (DomainStatus::Verified, true) | (DomainStatus::Failed, false) => DomainEvent::Checked,
            (DomainStatus::Pending | DomainStatus::Failed, true) => {
                new.status = DomainStatus::Verified;
                new.verified_at = Some(at);
                new.lost_at = None;
                DomainEvent::Verified
            }
            (DomainStatus::Verified, false) => {
                new.status = DomainStatus::Failed;
                new.verified_at = None;
                new.lost_at = Some(at);
                DomainEvent::Lost
            }
            (DomainStatus::Pending, false) => {
                new.status = DomainStatus::Failed;
                DomainEvent::Failed
            }
        };

        Ok(Decision::storing(new.chain(), new, event))
    }
}
