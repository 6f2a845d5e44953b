//! Recently admitted calls.
//!
//! The service that runs a tool retries its request for a decision if the response is lost. The
//! retry must not be charged again or need a second approval, so the state remembers each admitted
//! call for a minute.

use serde::{Deserialize, Serialize};

use crate::{
    Millis,
    capacity::{RequestMemory, Writer},
    collections::{Expires, Expiring},
    id::Tenant,
    limits::SMALL_RECORD_MEMORY_BYTES,
};

/// The first half of the SHA-256 of a tenant and an `attempt_id`.
pub type AttemptId = [u8; 16];

/// The reply to an admitted call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The sequence number of the call's `call.allowed` event.
    pub seq: u64,
}

/// An admitted attempt to run a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub tenant: Tenant,
    /// A digest of the caller and the request.
    pub request: [u8; 20],
    pub admission: Admission,
    /// When the attempt is forgotten.
    pub until: Millis,
    pub writer: Writer,
}

impl Expires for Attempt {
    fn expires_at(&self) -> Millis {
        self.until
    }
}

/// The remembered attempts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Attempts {
    pub(crate) admitted: Expiring<AttemptId, Attempt>,
    pub(crate) memory: RequestMemory,
}

impl Attempts {
    /// Looks up an attempt that has not expired at `at`.
    pub(super) fn get(&self, id: &AttemptId, at: Millis) -> Option<&Attempt> {
        self.admitted.get(id).filter(|attempt| at < attempt.until)
    }

    pub(crate) fn insert(&mut self, id: AttemptId, attempt: Attempt) {
        self.memory.add(attempt.tenant.org, attempt.writer, SMALL_RECORD_MEMORY_BYTES);
        if let Some(old) = self.admitted.insert(id, attempt) {
            self.memory.subtract(old.tenant.org, old.writer, SMALL_RECORD_MEMORY_BYTES);
        }
    }

    pub(super) fn remove(&mut self, id: &AttemptId) {
        if let Some(old) = self.admitted.remove(id) {
            self.memory.subtract(old.tenant.org, old.writer, SMALL_RECORD_MEMORY_BYTES);
        }
    }
}
