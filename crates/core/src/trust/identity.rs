//! Commands on the identities of agents.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{ClaimValue, Identity, TrustEvent};
use crate::{
    Decide, Decided, Decision, Millis, Refusal, ResourceKind, State,
    agent::{self, AgentStatus},
    caller::Caller,
    id::{AgentId, IdentityId, TrustedIssuerId},
    limits,
    reply::Deleted,
    text::{self, invalid},
};

const KIND: ResourceKind = ResourceKind::Identity(());

/// Adds an identity to an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddIdentity {
    pub id: IdentityId,
    pub agent: AgentId,
    pub issuer: TrustedIssuerId,
    /// 1 to 10 claims that a token must have.
    pub claims: BTreeMap<String, ClaimValue>,
}

impl Decide for AddIdentity {
    type Reply = Arc<Identity>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let tenant = caller.tenant()?;
        let known = state.identities.get(&self.id);
        let identity = Identity {
            id: self.id,
            tenant,
            agent: self.agent,
            issuer: self.issuer,
            claims: self.claims.clone(),
            created_at: known.map_or(at, |known| known.created_at),
        };
        if let Some(known) = known {
            return Decision::repeated(known, **known == identity, KIND);
        }
        let status = agent::find(state, caller, self.agent)?.status;
        if status == AgentStatus::Revoked {
            return Err(Refusal::AgentNotActive(status));
        }
        if state.trusted_issuers.find(tenant, self.issuer).is_none() {
            return Err(Refusal::NotFound(ResourceKind::TrustedIssuer(())));
        }
        check(&self.claims)?;
        let most = limits::IDENTITIES_PER_AGENT_MAX;
        Refusal::check_room(state.identities.count(&self.agent), most, "identities of this agent")?;
        let most = limits::IDENTITIES_PER_ISSUER_MAX;
        if state.identities.count_at(self.issuer) >= most {
            return Err(Refusal::too_many("identities at this trusted issuer", most));
        }
        let identity = Arc::new(identity);
        let event = TrustEvent::IdentityAdded(Arc::clone(&identity));
        Ok(Decision::one(tenant, event, identity))
    }
}

fn check(claims: &BTreeMap<String, ClaimValue>) -> Result<(), Refusal> {
    if !(1..=limits::IDENTITY_CLAIMS_MAX).contains(&claims.len()) {
        return Err(invalid("claims", format!("must have 1 to {}", limits::IDENTITY_CLAIMS_MAX)));
    }
    for (name, value) in claims {
        text::filled("claims", name, limits::CLAIM_MAX_CHARS)?;
        if let ClaimValue::Text(value) = value {
            text::filled("claims", value, limits::CLAIM_MAX_CHARS)?;
            if value.matches('*').count() > limits::CLAIM_STARS_MAX {
                let most = limits::CLAIM_STARS_MAX;
                return Err(invalid("claims", format!("can have at most {most} * in each value")));
            }
        }
    }
    Ok(())
}

/// Removes an identity of an agent. Tokens that the agent got with it remain valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveIdentity {
    pub agent: AgentId,
    pub id: IdentityId,
}

impl Decide for RemoveIdentity {
    type Reply = Deleted;

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<Deleted> {
        let tenant = caller.tenant()?;
        let identity = state.identities.find(self.agent, self.id);
        let identity = identity.filter(|identity| identity.tenant == tenant);
        let identity = identity.ok_or(Refusal::NotFound(KIND))?;
        Ok(Decision::one(tenant, TrustEvent::IdentityRemoved(Arc::clone(identity)), Deleted))
    }
}
