//! The outcome of deciding a command: events and a reply.

use std::sync::Arc;

use super::{
    Event, Fact, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    id::Tenant,
    reply::{Outcome, Reply},
};

/// The effect of a command that is not rejected outright.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision<R = Outcome> {
    /// The events to apply, in order. Empty if the command is a no-op.
    pub events: Vec<Event>,
    /// The reply. A signed request's rejection goes here rather than in an outer `Err`, because its
    /// nonce must still be consumed. Otherwise someone else could replay the request.
    pub reply: Result<R, Rejection>,
    /// Whether the first event consumes a nonce.
    uses_nonce: bool,
}

impl<R> Decision<R> {
    /// Creates a decision without events.
    pub(super) fn unchanged(reply: R) -> Self {
        Self::of(Vec::new(), reply)
    }

    /// Handles a create command whose id is already taken. If `is_same` is true, the command is a
    /// retry of the one that created `existing` and succeeds as a no-op. Otherwise it is rejected.
    pub(super) fn repeated(existing: &R, is_same: bool, kind: ResourceKind) -> Decided<R>
    where
        R: Clone,
    {
        if is_same { Ok(Self::unchanged(existing.clone())) } else { Err(Rejection::IdTaken(kind)) }
    }

    /// Creates a decision with one event in `chain`.
    pub(super) fn one(chain: Tenant, event: impl Into<Fact>, reply: R) -> Self {
        Self::all(chain, [event.into()], reply)
    }

    /// Creates a decision whose events all belong to `chain`.
    pub(super) fn all(chain: Tenant, facts: impl IntoIterator<Item = Fact>, reply: R) -> Self {
        let events = facts.into_iter().map(|fact| Event::new(chain, fact)).collect();
        Self::of(events, reply)
    }

    /// Creates a decision whose events may belong to different chains.
    pub(super) fn of(events: Vec<Event>, reply: R) -> Self {
        Self { events, reply: Ok(reply), uses_nonce: false }
    }

    /// Adds the event that consumes a nonce, even if the command is rejected.
    pub(super) fn with_nonce(nonce: Option<Event>, decided: Decided<R>) -> Decided<R> {
        let Some(nonce) = nonce else { return decided };

        let mut decision = decided.unwrap_or_else(|rejection| Self {
            events: Vec::new(),
            reply: Err(rejection),
            uses_nonce: false,
        });
        decision.events.insert(0, nonce);
        decision.uses_nonce = true;
        Ok(decision)
    }

    /// Replaces the reply with a rejection. The nonce, if any, is still consumed.
    pub(super) fn reject(mut self, rejection: Rejection) -> Decided<R> {
        if !self.uses_nonce {
            return Err(rejection);
        }
        self.events.truncate(1);
        Ok(Self { reply: Err(rejection), ..self })
    }

    /// Returns the nonce-consuming event, if any.
    pub(super) fn into_nonce(self) -> Option<Event> {
        if self.uses_nonce { self.events.into_iter().next() } else { None }
    }

    /// Converts the reply into its stored form.
    pub(super) fn stored(self) -> Decision
    where
        R: Into<Outcome>,
    {
        let Self { events, reply, uses_nonce } = self;
        Decision { events, reply: reply.map(Into::into), uses_nonce }
    }
}

impl<T> Decision<Arc<T>> {
    /// Creates a decision with one event in `chain`. `record` is both the event's payload and the
    /// reply.
    pub(super) fn storing<E: Into<Fact>>(
        chain: Tenant,
        record: T,
        event: impl FnOnce(Arc<T>) -> E,
    ) -> Self {
        let record = Arc::new(record);
        Self::one(chain, event(Arc::clone(&record)), record)
    }
}

/// The result of deciding a command. An `Err` changes nothing.
pub type Decided<R> = Result<Decision<R>, Rejection>;

/// A command that the core can decide.
pub trait Decide {
    /// The reply type.
    type Reply: Reply;

    /// Computes the command's effect at `at` without changing the state.
    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply>;
}
