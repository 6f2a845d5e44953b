//! Changes to the settings of an agent as an OAuth client, and the limits of these settings.

use authrai_token::{NamedKey, scope};
use serde::{Deserialize, Serialize};

use super::ClientSettings;
use crate::{Refusal, audited::set, jwk, limits, text::invalid};

/// Changes to the settings. `None` leaves a field as it is, `Some(None)` clears it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientChanges {
    /// Further keys with which the agent can sign assertions.
    pub keys: Option<Vec<NamedKey>>,
    /// The scopes that the agent's tokens can have.
    pub allowed_scope: Option<Option<Vec<String>>>,
    /// The scopes of a request that names none.
    pub default_scope: Option<Option<Vec<String>>>,
    /// The changes of holder below a token of the agent.
    pub max_delegation_depth: Option<u8>,
}

impl ClientChanges {
    /// Returns whether there is no change.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Changes the settings, and returns the names of the fields that are different now.
    pub fn apply(&self, settings: &mut ClientSettings) -> Vec<&'static str> {
        let mut changed = Vec::new();
        set(&mut settings.keys, &self.keys, "jwks", &mut changed);
        set(&mut settings.allowed_scope, &self.allowed_scope, "allowed_scope", &mut changed);
        set(&mut settings.default_scope, &self.default_scope, "default_scope", &mut changed);
        let depth = &mut settings.max_delegation_depth;
        set(depth, &self.max_delegation_depth, "max_delegation_depth", &mut changed);
        changed
    }
}

pub(super) fn check(settings: &ClientSettings) -> Result<(), Refusal> {
    jwk::check(&settings.keys, limits::AGENT_KEYS_MAX)?;
    for (field, scopes) in
        [("allowed_scope", &settings.allowed_scope), ("default_scope", &settings.default_scope)]
    {
        let Some(scopes) = scopes else { continue };
        let is_valid = (1..=limits::SCOPES_MAX).contains(&scopes.len())
            && scopes.iter().all(|one| scope::is_valid(one));
        if !is_valid {
            return Err(invalid(field, format!("must have 1 to {} scopes", limits::SCOPES_MAX)));
        }
    }
    match settings.max_delegation_depth <= limits::DELEGATION_DEPTH_MAX {
        true => Ok(()),
        false => {
            let most = limits::DELEGATION_DEPTH_MAX;
            Err(invalid("max_delegation_depth", format!("must be at most {most}")))
        }
    }
}
