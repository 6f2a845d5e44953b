//! Token context: a token's ancestors and the person it acts for.
//!
//! A token lists all its ancestors, and verification checks each of them against the current state.
//! A revocation therefore invalidates all descendants immediately while changing only one record. A
//! token never outlives its ancestors, so every relevant revocation is still in the state.
//!
//! The ancestors' own records are rarely in the CPU cache, so verification reads them only to check
//! for revoked targets.

use authrai_token::{Actor, ContextClaims, PersonClaims};

use super::{Ancestor, LiveToken, TokenRecord};
use crate::{
    Seconds, ShortText, State,
    agent::AgentStatus,
    id::{AgentId, GrantId, TokenId},
    person::OnBehalfOf,
};

/// A token's validity as determined by its context.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EffectiveStatus {
    /// Nothing in the context invalidates the token.
    Valid,
    /// An ancestor's agent is paused.
    Paused,
    /// An ancestor, the authority to act for the person, or the access to the target was revoked.
    Ended,
}

/// A token's delegation chain: its parties and ancestors.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DelegationChain {
    /// The authority to act on behalf of a person.
    pub on_behalf_of: Option<OnBehalfOf>,
    /// The agents that have held a token in the chain, in order, without consecutive duplicates.
    pub holders: Vec<AgentId>,
    /// The token's ancestors, root first.
    pub ancestors: Vec<TokenId>,
}

impl DelegationChain {
    /// Returns the chain of a token an agent gets for itself.
    pub fn of_agent(agent: AgentId) -> Self {
        Self { holders: vec![agent], ..Self::default() }
    }

    /// Extends `parent`'s chain for a token that `agent` derives from it.
    pub fn extended(mut self, parent: TokenId, agent: AgentId) -> Self {
        self.ancestors.push(parent);
        if self.holders.last() != Some(&agent) {
            self.holders.push(agent);
        }
        self
    }

    /// Returns the token's `sub`: the party it acts on behalf of.
    pub fn subject(&self) -> String {
        self.subject_text().as_deref().unwrap_or_default().to_owned()
    }

    /// Like [`Self::subject`], but does not allocate. Returns `None` if the chain has no parties.
    pub fn subject_text(&self) -> Option<ShortText> {
        match self.on_behalf_of {
            Some(on_behalf_of) => Some(on_behalf_of.person.text()),
            None => self.holders.first().map(|agent| agent.text()),
        }
    }

    /// Returns the agents acting on behalf of the subject, earliest first.
    pub fn actors(&self) -> &[AgentId] {
        match self.on_behalf_of {
            Some(_) => &self.holders,
            // The first holder is the subject.
            None => self.holders.get(1..).unwrap_or_default(),
        }
    }

    /// Returns the `act` claim, which nests [`Self::actors`].
    pub fn act(&self) -> Option<Actor<ShortText>> {
        Actor::chain(self.actors().iter().map(|agent| agent.text()))
    }

    /// Returns the grant the token derives from.
    pub fn grant(&self) -> Option<GrantId> {
        self.on_behalf_of?.grant
    }

    /// Builds the claims for this chain, the `may_act` agent, and the person claims from
    /// [`State::revealed`].
    pub fn claims(&self, may_act: Option<AgentId>, person: PersonClaims) -> ContextClaims {
        ContextClaims {
            act: Actor::chain(self.actors().iter().map(ToString::to_string)),
            may_act: Actor::chain(may_act.iter().map(ToString::to_string)),
            grant_id: self.grant().map(|id| id.to_string()),
            person,
            anc: self.ancestors.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TokenRecord {
    /// Returns the grant whose refresh token can replace this token. An exchanged token has none.
    pub fn renewed_by(&self) -> Option<GrantId> {
        let context = self.context.as_ref()?;
        if context.ancestors.is_empty() { context.on_behalf_of?.grant } else { None }
    }

    /// Returns the token's delegation chain.
    pub fn delegation_chain(&self) -> DelegationChain {
        let mut holders: Vec<_> = self.chain().map(|token| token.agent).collect();
        holders.dedup();
        DelegationChain {
            on_behalf_of: self.context.as_ref().and_then(|context| context.on_behalf_of),
            holders,
            ancestors: self.ancestors().iter().map(|token| token.id).collect(),
        }
    }
}

impl State {
    /// Whether a resource was created, moved or deleted at the token's target URL after the token
    /// was issued.
    pub fn is_target_revoked(&self, token: &TokenRecord) -> bool {
        let Some(access) = &token.access else { return false };

        self.agents.tenant_of(token.live.agent).is_some_and(|tenant| {
            self.revoked_targets.revokes(tenant, &access.target_service, access.policy_epoch)
        })
    }

    /// Like [`Self::is_target_revoked`], for the token or any of its ancestors.
    fn has_revoked_target(&self, token: &TokenRecord) -> bool {
        let Some(tenant) = self.agents.tenant_of(token.live.agent) else { return false };
        let Some(latest) = self.revoked_targets.latest(tenant) else { return false };

        // A chain stays in one tenant and runs from old to new, so the search usually ends at
        // the root.
        let ancestors =
            token.ancestors().iter().filter_map(|ancestor| self.tokens.get(&ancestor.id));
        ancestors
            .chain([token])
            .filter_map(|record| record.access.as_deref())
            .take_while(|access| access.policy_epoch < latest.policy_epoch)
            .any(|access| {
                self.revoked_targets.revokes(tenant, &access.target_service, access.policy_epoch)
            })
    }

    /// Returns a token's validity as determined by its target and its context.
    pub fn context_status(&self, token: &TokenRecord) -> EffectiveStatus {
        if self.has_revoked_target(token) {
            return EffectiveStatus::Ended;
        }

        let Some(context) = &token.context else { return EffectiveStatus::Valid };
        if context.on_behalf_of.is_some_and(|on_behalf_of| !self.holds(&on_behalf_of)) {
            return EffectiveStatus::Ended;
        }

        context
            .ancestors
            .iter()
            .map(|ancestor| {
                let is_revoked = self.tokens.revoked_at.contains_key(&ancestor.id);
                self.status_of(ancestor, is_revoked)
            })
            .max()
            .unwrap_or(EffectiveStatus::Valid)
    }

    /// Returns a token's own validity, ignoring expiry and context.
    pub(super) fn own_status(&self, token: &LiveToken) -> EffectiveStatus {
        self.status_of(&token.into(), token.revoked)
    }

    /// Like `own_status`, but the caller supplies whether the token was individually revoked.
    fn status_of(&self, token: &Ancestor, is_revoked: bool) -> EffectiveStatus {
        let key = self.signing_keys.get(&token.signing_key);
        let Some(agent) = self.agents.get(&token.agent) else { return EffectiveStatus::Ended };
        let is_revoked = is_revoked
            || token.token_epoch != agent.token_epoch
            || key.is_none_or(|key| key.revoked_at.is_some());

        match agent.status {
            AgentStatus::Active if !is_revoked => EffectiveStatus::Valid,
            AgentStatus::Paused if !is_revoked => EffectiveStatus::Paused,
            AgentStatus::Active | AgentStatus::Paused | AgentStatus::Revoked => {
                EffectiveStatus::Ended
            }
        }
    }

    /// Returns a token's effective status, combining its own validity with its context's. Ignores
    /// expiry.
    pub fn effective_status(&self, token: &TokenRecord) -> EffectiveStatus {
        self.own_status(&token.live).max(self.context_status(token))
    }

    /// Whether a token has expired by `now` or is revoked, directly or through its context.
    ///
    /// Replicas may disagree on such a token's `context` and `access`, because snapshots only store
    /// them for listed tokens. A decision must check this before reading either field.
    pub(crate) fn has_ended(&self, token: &TokenRecord, now: Seconds) -> bool {
        u64::from(token.live.expires_at) <= now
            || self.effective_status(token) == EffectiveStatus::Ended
    }
}
