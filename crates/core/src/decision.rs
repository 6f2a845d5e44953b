//! The decision on a command: its events, and its reply.

use std::sync::Arc;

use super::{
    Event, Fact, Millis, Refusal, ResourceKind, State,
    authority::caller::Caller,
    id::Tenant,
    reply::{Outcome, Reply},
};

/// The effect of a command that is not refused outright.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision<R = Outcome> {
    /// The events to apply, in order; none if the state already is as requested.
    pub events: Vec<Event>,
    /// The reply. The refusal of a signed request is here and not in an `Err`, because the nonce
    /// must stay used up. Otherwise, another caller could send the request again.
    pub reply: Result<R, Refusal>,
    /// Whether the first event uses up a nonce.
    uses_nonce: bool,
}

impl<R> Decision<R> {
    /// Creates a decision without events.
    pub(super) fn unchanged(reply: R) -> Self {
        Self::of(Vec::new(), reply)
    }

    /// Decides a command that creates a resource with the id of `known`. Nothing changes if it is
    /// the same command that created `known`.
    pub(super) fn repeated(known: &R, is_same: bool, kind: ResourceKind) -> Decided<R>
    where
        R: Clone,
    {
        if is_same { Ok(Self::unchanged(known.clone())) } else { Err(Refusal::IdTaken(kind)) }
    }

    /// Creates a decision with one event, which belongs to `chain`.
    pub(super) fn one(chain: Tenant, event: impl Into<Fact>, reply: R) -> Self {
        Self::all(chain, [event.into()], reply)
    }

    /// Creates a decision whose events all belong to `chain`.
    pub(super) fn all(chain: Tenant, facts: impl IntoIterator<Item = Fact>, reply: R) -> Self {
        let events = facts.into_iter().map(|fact| Event { chain, fact }).collect();
        Self::of(events, reply)
    }

    /// Creates a decision with events of any chains.
    pub(super) fn of(events: Vec<Event>, reply: R) -> Self {
        Self { events, reply: Ok(reply), uses_nonce: false }
    }

    /// Adds the event that uses up a nonce, even if the command is refused.
    pub(super) fn with_nonce(nonce: Option<Event>, decided: Decided<R>) -> Decided<R> {
        let Some(nonce) = nonce else { return decided };
        let mut decision = decided.unwrap_or_else(|refusal| Self {
            events: Vec::new(),
            reply: Err(refusal),
            uses_nonce: false,
        });
        decision.events.insert(0, nonce);
        decision.uses_nonce = true;
        Ok(decision)
    }

    /// Replaces the reply with a refusal. A nonce stays used up.
    pub(super) fn refuse(mut self, refusal: Refusal) -> Decided<R> {
        if !self.uses_nonce {
            return Err(refusal);
        }
        self.events.truncate(1);
        Ok(Self { reply: Err(refusal), ..self })
    }

    /// Returns the event that uses up a nonce, if there is one.
    pub(super) fn into_nonce(self) -> Option<Event> {
        self.events.into_iter().next().filter(|_| self.uses_nonce)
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
    /// Creates a decision with one event of `chain`. The event holds `record`, which is also the reply.
    pub(super) fn storing<E: Into<Fact>>(
        chain: Tenant,
        record: T,
        event: impl FnOnce(Arc<T>) -> E,
    ) -> Self {
        let record = Arc::new(record);
        Self::one(chain, event(Arc::clone(&record)), record)
    }
}

/// The result of deciding a command. A refusal changes nothing.
pub type Decided<R> = Result<Decision<R>, Refusal>;

/// A command that the core can decide.
pub trait Decide {
    /// The type of the reply.
    type Reply: Reply;

    /// Returns the effect of the command at `at`. Changes nothing.
    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply>;
}
