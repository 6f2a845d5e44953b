//! Recently denied token requests and calls.
//!
//! A node retries a command if it does not learn the outcome. A retried denial must get the same
//! reply and must not produce a second audit event, so the state remembers each denial until no
//! more retries are possible.

use std::sync::Arc;

use super::{DenialSeries, Rejected};
use crate::{
    Hash, Millis,
    capacity::{RequestMemory, Writer},
    codec::stored_enum,
    collections::Expiring,
    id::Tenant,
    limits,
    policy::RuleRef,
    reply::{Throttled, TokenReply},
};

/// A node-generated id for a token request or a call.
pub type RequestId = [u8; 16];

stored_enum! {
    /// The reason for a denial.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum DenialReason {
        /// A rule denies the request, or no rule grants it.
        1 => Policy(Option<RuleRef>),
        /// A throttle was exceeded.
        2 => Throttled(Throttled),
        /// The request was rejected regardless of the policies.
        3 => NotAllowed(Rejected),
    }
}

impl DenialReason {
    /// Returns the rule that denied the request.
    pub fn rule(self) -> Option<RuleRef> {
        match self {
            Self::Policy(rule) => rule,
            Self::Throttled(throttled) => Some(throttled.rule),
            Self::NotAllowed(_) => None,
        }
    }
}

impl From<DenialReason> for TokenReply {
    fn from(reason: DenialReason) -> Self {
        match reason {
            DenialReason::Policy(rule) => Self::Denied(rule),
            DenialReason::Throttled(by) => Self::Throttled(by),
            DenialReason::NotAllowed(part) => Self::NotAllowed(part),
        }
    }
}

/// The remembered denials.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Denials {
    /// Each denial's reason, tenant, writer and expiry.
    pub(crate) reasons: Expiring<RequestId, ((DenialReason, Tenant, Writer), Millis)>,
    /// Open series by [`DenialSeries::key`].
    pub(crate) series: Expiring<(Tenant, Hash), Arc<DenialSeries>>,
    /// The memory of `reasons` and `series`.
    pub(crate) memory: RequestMemory,
    /// When each writer's budget for detailed denials will have fully refilled.
    pub(crate) budgets: Expiring<Writer, Millis>,
}

fn memory_of(series: &DenialSeries) -> u64 {
    2 * limits::SMALL_RECORD_MEMORY_BYTES + series.data.len() as u64
}

impl Denials {
    /// Returns `tenant`'s series that have unflushed denials.
    pub fn unwritten(&self, tenant: Tenant) -> impl Iterator<Item = &Arc<DenialSeries>> {
        self.series
            .range((tenant, [0; 32]), (tenant, [u8::MAX; 32]))
            .map(|(_, series)| series)
            .filter(|series| series.count > 0)
    }

    pub(crate) fn has_series(&self, tenant: Tenant) -> bool {
        self.series.range((tenant, [0; 32]), (tenant, [u8::MAX; 32])).next().is_some()
    }

    pub(crate) fn insert_series(&mut self, series: Arc<DenialSeries>) {
        self.remove_series(series.tenant, series.key);

        let writer = Writer::new(series.agent, series.person);
        self.memory.add(series.tenant.org, writer, memory_of(&series));
        self.series.insert((series.tenant, series.key), series);
    }

    pub(super) fn remove_series(&mut self, tenant: Tenant, key: Hash) {
        if let Some(old) = self.series.remove(&(tenant, key)) {
            self.memory.subtract(tenant.org, Writer::new(old.agent, old.person), memory_of(&old));
        }
    }

    /// Returns the reply to a request that was denied recently.
    pub(crate) fn reply_to(&self, request: &RequestId) -> Option<TokenReply> {
        self.reasons.get(request).map(|((reason, ..), _)| (*reason).into())
    }

    pub(crate) fn insert(
        &mut self,
        id: RequestId,
        reason: DenialReason,
        tenant: Tenant,
        writer: Writer,
        until: Millis,
    ) {
        self.remove(&id);
        self.reasons.insert(id, ((reason, tenant, writer), until));
        self.memory.add(tenant.org, writer, limits::SMALL_RECORD_MEMORY_BYTES);
    }

    pub(super) fn remove(&mut self, request: &RequestId) {
        if let Some(((_, tenant, writer), _)) = self.reasons.remove(request) {
            self.memory.subtract(tenant.org, writer, limits::SMALL_RECORD_MEMORY_BYTES);
        }
    }
}
