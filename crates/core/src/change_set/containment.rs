//! The command that suspends what a leaked key or a departing person could still use.

use serde::{Deserialize, Serialize};

use crate::{
    Leak, Role,
    codec::stored_enum,
    id::{
        AgentId, ApiKeyId, ApprovalId, Environment, GrantId, IdentityId, PersonId, ProviderId,
        SessionId, TokenId, TrustedIssuerId, WebhookId,
    },
};

stored_enum! {
    /// One step of a containment.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Suspension {
        /// Rejects writes by the keys and people that the leak reaches, for the next minute.
        1 => Quarantine(Leak),
        // Credentials sort before the tokens that they could replace.
        2 => DisableApiKey(ApiKeyId),
        3 => RemoveSignInLink(PersonId),
        4 => EndSession((PersonId, SessionId)),
        5 => EndGrant((PersonId, GrantId)),
        6 => RemoveRole((PersonId, Role)),
        7 => SuspendPerson(PersonId),
        8 => RemoveScimSecret(ProviderId),
        9 => DisableProvider(ProviderId),
        10 => DisableIssuer(TrustedIssuerId),
        11 => RemoveIdentity((AgentId, IdentityId)),
        12 => PauseAgent(AgentId),
        13 => DisableWebhook(WebhookId),
        14 => CancelApproval(ApprovalId),
        15 => RevokeAgentTokens(AgentId),
        16 => RevokeToken(TokenId),
        17 => LiftQuarantine(Leak),
    }
}

/// Applies up to 250 suspensions in either of the caller's environments. Skips objects that no
/// longer exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contain(pub Vec<(Suspension, Environment)>);
