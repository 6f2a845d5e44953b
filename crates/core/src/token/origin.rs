//! The origin of a token: the token from which it derives, and the person on whose behalf it acts.
//!
//! A token names all its ancestors, and a check asks the current state about each of them. So a revocation
//! invalidates all descendants at once, although it changes one record. A token never outlives an ancestor,
//! so the state still knows each revocation that matters. A check reads no record of an ancestor, which would
//! seldom be in the processor's cache. This module must not know the rules by which a token can derive from another.

use authrai_token::{Actor, OriginClaims, PersonClaims};

use super::{Ancestor, LiveToken, TokenRecord};
use crate::{
    Seconds, ShortText, State,
    agent::AgentStatus,
    id::{AgentId, GrantId, TokenId},
    person::Mandate,
};

/// Whether a token is valid, as far as that depends on its origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OriginStatus {
    /// It is.
    Valid,
    /// An agent from whose token this one derives is paused.
    Paused,
    /// A token from which this one derives is revoked, or the right to act for the person has ended.
    Ended,
}

/// The parties of a token, and the tokens from which it derives.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lineage {
    /// The right to act on behalf of a person.
    pub mandate: Option<Mandate>,
    /// The agents that have held a token of the chain, the first one first. None is there twice in a
    /// row.
    pub holders: Vec<AgentId>,
    /// The tokens from which this one derives, the root first.
    pub ancestors: Vec<TokenId>,
}

impl Lineage {
    /// Returns the lineage of a token that an agent gets for itself.
    pub fn of_agent(agent: AgentId) -> Self {
        Self { holders: vec![agent], ..Self::default() }
    }

    /// Returns the lineage of a token that `agent` derives from `parent`, which has this lineage.
    pub fn extended(mut self, parent: TokenId, agent: AgentId) -> Self {
        self.ancestors.push(parent);
        if self.holders.last() != Some(&agent) {
            self.holders.push(agent);
        }
        self
    }

    /// Returns the party on whose behalf the token acts: the `sub` of the token.
    pub fn subject(&self) -> String {
        self.subject_text().as_deref().unwrap_or_default().to_owned()
    }

    /// Does the same without an allocation. Returns `None` if the lineage has no party.
    pub fn subject_text(&self) -> Option<ShortText> {
        let of_person = self.mandate.map(|mandate| mandate.person.text());
        of_person.or_else(|| Some(self.holders.first()?.text()))
    }

    /// Returns the agents that act on behalf of the subject, the first one first.
    pub fn actors(&self) -> &[AgentId] {
        let own = usize::from(self.mandate.is_none());
        self.holders.get(own..).unwrap_or_default()
    }

    /// Returns the grant from which the token derives.
    pub fn grant(&self) -> Option<GrantId> {
        self.mandate?.grant
    }

    /// Returns the claims that show the lineage, the agent that can exchange the token, and the facts about
    /// the person from [`State::revealed`].
    pub fn claims(&self, may_act: Option<AgentId>, person: PersonClaims) -> OriginClaims {
        OriginClaims {
            act: Actor::chain(self.actors()),
            may_act: Actor::chain(may_act.as_slice()),
            grant_id: self.grant().map(|id| id.to_string()),
            person,
            anc: self.ancestors.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TokenRecord {
    /// Returns the grant whose refresh token can replace this token. An exchanged token has none.
    pub fn renewed_by(&self) -> Option<GrantId> {
        self.origin.as_ref().filter(|origin| origin.ancestors.is_empty())?.mandate?.grant
    }

    /// Returns the parties of the token, and the tokens from which it derives.
    pub fn lineage(&self) -> Lineage {
        let mut holders: Vec<_> = self.chain().map(|token| token.agent).collect();
        holders.dedup();
        Lineage {
            mandate: self.origin.as_ref().and_then(|origin| origin.mandate),
            holders,
            ancestors: self.ancestors().iter().map(|token| token.id).collect(),
        }
    }
}

impl State {
    /// Returns whether a token is valid, as far as that depends on its origin.
    pub fn origin_status(&self, token: &TokenRecord) -> OriginStatus {
        let Some(origin) = &token.origin else { return OriginStatus::Valid };
        if origin.mandate.is_some_and(|mandate| !self.holds(&mandate)) {
            return OriginStatus::Ended;
        }
        let status =
            |it: &Ancestor| self.status_of(it, self.tokens.revoked_at.contains_key(&it.id));
        origin.ancestors.iter().map(status).max().unwrap_or(OriginStatus::Valid)
    }

    /// Returns whether a token is valid, apart from its expiry and its origin.
    pub(super) fn status_apart(&self, token: &LiveToken) -> OriginStatus {
        self.status_of(&token.into(), token.revoked)
    }

    /// Does the same for a token of which the caller knows whether it was revoked on its own.
    fn status_of(&self, token: &Ancestor, is_revoked: bool) -> OriginStatus {
        let key = self.signing_keys.get(&token.signing_key);
        let Some(agent) = self.agents.get(&token.agent) else { return OriginStatus::Ended };
        let is_revoked = is_revoked
            || token.token_epoch != agent.token_epoch
            || key.is_none_or(|key| key.revoked_at.is_some());
        match agent.status {
            AgentStatus::Active if !is_revoked => OriginStatus::Valid,
            AgentStatus::Paused if !is_revoked => OriginStatus::Paused,
            AgentStatus::Active | AgentStatus::Paused | AgentStatus::Revoked => OriginStatus::Ended,
        }
    }

    /// Returns whether a token is valid at its own origin and by itself, apart from its expiry.
    pub fn standing(&self, token: &TokenRecord) -> OriginStatus {
        self.status_apart(&token.live).max(self.origin_status(token))
    }

    /// Returns whether a token has expired by `now`, or is revoked, by itself or through its origin.
    ///
    /// Replicas can differ in the origin and the access of such a token, because a snapshot has them only for
    /// listed tokens. So a decision must rule this case out before it reads either.
    pub(crate) fn has_ended(&self, token: &TokenRecord, now: Seconds) -> bool {
        u64::from(token.live.expires_at) <= now || self.standing(token) == OriginStatus::Ended
    }
}
