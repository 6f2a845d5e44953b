//! The credential with which a caller has proved its identity to a node.
//!
//! The node checked an older state, and a request can wait for seconds before its command reaches the log. So
//! the command names the credential, and the core refuses it if the credential has ended since.
//! This module must not know how a node checks a secret or a signature.

use super::caller::Caller;
use crate::{
    Hash, Millis, Refusal, State,
    agent::Agent,
    api_key::{ApiKey, RotateApiKey},
    codec::stored_enum,
    trust::ForeignProof,
};

stored_enum! {
    /// A credential that can end while its holder remains. An operator key is none: its secret never changes.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Credential {
        /// The secret of an API key, by its SHA-256.
        1 => ApiKeySecret(Hash),
        /// The secret key of an agent, at this key epoch.
        2 => AgentSecret(u32),
        /// A signature with one of the agent's keys, at this key epoch.
        3 => AgentSignature(u32),
        /// The token of the platform on which the agent runs.
        4 => Workload(ForeignProof),
    }
}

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
             cannot create or rotate API keys. Nothing was done. Use the new secret",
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
