//! The command that suspends what a leaked key or a departing person could still use.
//! [`super::Draft`] decides it.

use serde::{Deserialize, Serialize};

use crate::{
    codec::stored_enum,
    id::{
        AgentId, ApiKeyId, Environment, IdentityId, PersonId, ProviderId, TokenId, TrustedIssuerId,
        WebhookId,
    },
};

stored_enum! {
    /// One way to cut off access.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Suspension {
        // Credentials sort before the tokens that they could replace.
        1 => DisableApiKey(ApiKeyId),
        2 => SignOut(PersonId),
        3 => RemoveScimSecret(ProviderId),
        4 => DisableIssuer(TrustedIssuerId),
        5 => RemoveIdentity((AgentId, IdentityId)),
        6 => PauseAgent(AgentId),
        7 => DisableWebhook(WebhookId),
        8 => RevokeAgentTokens(AgentId),
        9 => RevokeToken(TokenId),
        // Last, because it may sign the caller out.
        10 => DisableProvider(ProviderId),
    }
}

/// Applies up to 250 suspensions in either of the caller's environments. Skips objects that no
/// longer exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contain(pub Vec<(Suspension, Environment)>);
