//! Checks that the credential of an API key or an agent has not ended since a node checked it.

use super::{caller::Caller, credential::Credential};
use crate::{
    Millis, Refusal, State,
    agent::Agent,
    api_key::{ApiKey, RotateApiKey},
};

impl Credential {
    /// Checks that the credential of `caller` still works at `at`. `rotation` is the command, if it rotates
    /// an API key.
    pub(crate) fn check(
        &self,
        state: &State,
        at: Millis,
        caller: Caller<'_>,
        rotation: Option<&RotateApiKey>,
    ) -> Result<(), Refusal> {
        let unknown = || Refusal::CallerUnknown(());
        let agent = || caller.agent().and_then(|id| state.agents.get(&id)).ok_or_else(unknown);
        match self {
            Self::ApiKeySecret(hash) => {
                let works = |key: &ApiKey| key.has_secret(hash, at) || has_rotated(rotation, key);
                caller.api_key().filter(|key| works(key)).map(drop).ok_or_else(unknown)
            }
            Self::AgentSecret(epoch) => {
                check_epoch(agent()?, *epoch)?;
                check_need_not_sign(agent()?)
            }
            // The admission of a person or a provider has checked these.
            Self::Session(_) => caller.session().map(drop).ok_or_else(unknown),
            Self::ScimSecret(_) => caller.provider().map(drop),
            Self::AgentSignature(epoch) => check_epoch(agent()?, *epoch),
            Self::Workload(proof) => {
                proof.check(state, at, agent()?)?;
                check_need_not_sign(agent()?)
            }
        }
    }

    /// Refuses a new secret to the old secret of a rotated API key. Otherwise a thief could use the old
    /// secret, which expires soon, to get one that does not.
    pub(crate) fn check_can_get_secret(
        &self,
        caller: Caller<'_>,
        rotation: Option<&RotateApiKey>,
    ) -> Result<(), Refusal> {
        let (Self::ApiKeySecret(hash), Some(key)) = (self, caller.api_key()) else { return Ok(()) };
        if key.secret_hash == *hash || has_rotated(rotation, key) {
            return Ok(());
        }
        Err(Refusal::forbidden(
            "this key has been rotated. The old secret is valid until its grace period ends, but \
             cannot create or rotate API keys, give sign-in links or set up identity providers. \
             Nothing was done. Use the new secret",
        ))
    }
}

/// Returns whether `rotation` gave `key` its secret. A node proposes a command again if the reply is lost, and
/// a key that has rotated itself must still learn its new secret.
fn has_rotated(rotation: Option<&RotateApiKey>, key: &ApiKey) -> bool {
    rotation.is_some_and(|it| it.id == key.id && it.secret_hash == key.secret_hash)
}

fn check_epoch(agent: &Agent, epoch: u32) -> Result<(), Refusal> {
    if agent.key_epoch == epoch { Ok(()) } else { Err(Refusal::AgentKeyReplaced(())) }
}

fn check_need_not_sign(agent: &Agent) -> Result<(), Refusal> {
    if agent.require_signature { Err(Refusal::SignatureRequired(())) } else { Ok(()) }
}
