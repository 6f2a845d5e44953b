//! The rules of a token exchange (RFC 8693): an agent derives a token from one that it has received.
//!
//! An agent can narrow its own token. It can exchange the token of another party if the token says so,
//! or if it is the service for which the token is intended. The new token never gives more than the old
//! one, except that a service can name the next service if a policy allows that. The core decides this, and
//! nodes use the same rules to answer early. This module must not know how a request arrives.

use authrai_token::scope;

use super::{ANY_TARGET, Lineage, OriginStatus, TokenAccess, TokenRecord};
use crate::{Refusal, Seconds, State, agent::Agent, id::TokenId, limits, text::invalid};

/// The field that a refusal of the old token names.
const SUBJECT_TOKEN: &str = "subject_token";

/// A token that an agent can exchange.
#[derive(Debug, Clone)]
pub struct Exchange<'a> {
    /// The old token.
    pub token: &'a TokenRecord,
    pub access: &'a TokenAccess,
    /// The parties of the old token.
    pub lineage: Lineage,
    /// Whether the agent is the service for which the token is intended, and got it from another
    /// party.
    pub is_service: bool,
    /// The scopes beyond the old token that the person has allowed for each call that is approved. Only a token
    /// that comes straight from a grant has any.
    pub on_approval: &'a [String],
}

impl State {
    /// Returns the token with this id, if `client` can exchange it at `now`.
    ///
    /// # Errors
    ///
    /// [`Refusal::Invalid`] names `subject_token`.
    pub fn exchange(
        &self,
        now: Seconds,
        client: &Agent,
        id: &TokenId,
    ) -> Result<Exchange<'_>, Refusal> {
        let not_valid = Exchange::not_valid;
        let token = self.tokens.get(id).ok_or_else(not_valid)?;
        let tenant = self.agents.tenant_of(token.live.agent);
        let is_valid = tenant == Some(client.tenant)
            && u64::from(token.live.expires_at) > now
            && self.standing(token) == OriginStatus::Valid;
        let access = token.access.as_ref().filter(|_| is_valid).ok_or_else(not_valid)?;
        if token.is_single_use() {
            return Err(invalid(SUBJECT_TOKEN, "is for single use, and cannot be exchanged"));
        }
        let target = &*access.target_service;
        let is_holder = token.live.agent == client.id;
        let is_target =
            target == client.id.to_string() || self.is_service_at(client.tenant, target, client.id);
        let may_act = token.origin.as_ref().and_then(|origin| origin.may_act);
        if !is_holder && !is_target && may_act != Some(client.id) {
            return Err(invalid(
                SUBJECT_TOKEN,
                "is of another agent: it must name this agent in may_act, or be for its service",
            ));
        }
        let lineage = token.lineage();
        self.check_depth(token, client)?;
        let grant = lineage.grant().filter(|_| lineage.ancestors.is_empty());
        let on_approval =
            grant.and_then(|id| self.grants.get(&id)).map_or(&[][..], |it| &it.on_approval);
        Ok(Exchange { token, access, lineage, is_service: is_target && !is_holder, on_approval })
    }

    /// Checks the length of the chain, and the number of times that the token of each agent in it can
    /// change hands.
    fn check_depth(&self, token: &TokenRecord, client: &Agent) -> Result<(), Refusal> {
        let (mut holder, mut changes, mut tokens) = (client.id, 0, 1);
        for one in token.chain().rev() {
            tokens += 1;
            changes += u8::from(one.agent != holder);
            holder = one.agent;
            let most = self.agents.get(&holder).map_or(0, |it| it.client.max_delegation_depth);
            if changes > most {
                let message = format!("can change hands {most} times below {holder}");
                return Err(invalid(SUBJECT_TOKEN, message));
            }
        }
        if tokens > limits::CHAIN_TOKENS_MAX {
            let most = limits::CHAIN_TOKENS_MAX;
            return Err(invalid(SUBJECT_TOKEN, format!("ends a chain of {most} tokens already")));
        }
        Ok(())
    }
}

impl TokenAccess {
    /// Returns whether this token is already valid at `target`.
    pub(super) fn includes_target(&self, target: &str) -> bool {
        [ANY_TARGET, target].contains(&&*self.target_service)
    }
}

impl Exchange<'_> {
    /// Returns the refusal of a text that is no token, or of a token that has ended or is another tenant's.
    pub fn not_valid() -> Refusal {
        invalid(SUBJECT_TOKEN, "is not a valid token of this organisation")
    }

    /// Returns whether the old token has this scope.
    pub(super) fn covers(&self, requested: &str) -> bool {
        self.access.scope.iter().any(|own| scope::covers(own, requested))
    }

    /// Returns whether one of the scopes is beyond the old token, so that only an approval can give it.
    pub fn needs_approval(&self, requested: &[String]) -> bool {
        !requested.iter().all(|one| self.covers(one))
    }

    /// Checks that the new token gives no more than the old one and [`Exchange::on_approval`].
    ///
    /// # Errors
    ///
    /// [`Refusal::Invalid`] names `scope` or `target_service`.
    pub fn check(&self, requested: &[String], target: &str) -> Result<(), Refusal> {
        if !requested.iter().all(|one| self.covers(one) || self.on_approval.contains(one)) {
            return Err(invalid("scope", "exceeds that of the subject token"));
        }
        let old = &*self.access.target_service;
        let is_same = target == old;
        match (old == ANY_TARGET, self.is_service) {
            (true, _) => Ok(()),
            (false, false) if is_same => Ok(()),
            (false, false) => {
                let message = format!("must be {old}, as in the subject token");
                Err(invalid("target_service", message))
            }
            (false, true) if !is_same && target != ANY_TARGET => Ok(()),
            // The service asks for one call of its own.
            (false, true) if is_same && self.needs_approval(requested) => Ok(()),
            // A service that passed on what it received would let the next one act as its client.
            (false, true) => {
                Err(invalid("target_service", "must name the next service, and not this one"))
            }
        }
    }
}
