//! The credential with which a caller has proved its identity to a node.
//!
//! The node checked an older state, and a request can wait for seconds before its command reaches the log. So
//! the command names the credential, and the core refuses it if the credential has ended since.
//! This module must not know how a node checks a secret or a signature.

use crate::{
    Hash,
    codec::stored_enum,
    id::{Environment, SessionId},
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
        /// The session of a person, and the environment that the request names.
        5 => Session((SessionId, Environment)),
        /// The secret with which an identity provider calls SCIM, by its SHA-256.
        6 => ScimSecret(Hash),
    }
}
