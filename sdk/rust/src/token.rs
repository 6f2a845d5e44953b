//! A token held by an agent.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime},
};

use serde_json::Value;

use crate::error::{Error, seconds};

/// The longest token that a node issues or accepts.
const TOKEN_MAX_BYTES: usize = 8_192;

/// An access token. `Debug` shows its ID, never the secret.
#[derive(Clone)]
pub struct Token(Arc<Inner>);

struct Inner {
    response: Value,
    requested_scope: String,
    /// Wall-clock time, which keeps advancing while a laptop sleeps.
    received: SystemTime,
    lifetime: Duration,
}

impl Token {
    /// Parses a token response (RFC 6749, section 5.1).
    pub(crate) fn read(
        response: Value,
        requested_scope: &str,
        received: SystemTime,
    ) -> Result<Self, Error> {
        if !response["access_token"].as_str().is_some_and(is_well_formed) {
            return Err(Error::unexpected("a token"));
        }

        let lifetime =
            seconds(&response["expires_in"]).ok_or_else(|| Error::unexpected("a token"))?;
        Ok(Self(Arc::new(Inner {
            response,
            requested_scope: requested_scope.to_owned(),
            received,
            lifetime,
        })))
    }

    /// Returns the secret token string, for the `Authorization: Bearer …` header.
    pub fn expose(&self) -> &str {
        self.text("access_token")
    }

    /// Returns the token endpoint's full response, including the secret.
    pub fn expose_response(&self) -> &Value {
        &self.0.response
    }

    /// Returns the token ID, `tok_…`, as it appears in the audit log.
    pub fn id(&self) -> &str {
        self.text("token_id")
    }

    /// Returns the granted scopes.
    pub fn scope(&self) -> Vec<&str> {
        self.text("scope").split_whitespace().collect()
    }

    /// Returns the requested scopes that were not granted because the agent or resource does not
    /// have them.
    pub fn missing_scope(&self) -> Vec<&str> {
        let granted = self.scope();
        self.0.requested_scope.split_whitespace().filter(|scope| !granted.contains(scope)).collect()
    }

    /// Returns when the token expires, by the local clock.
    pub fn expires_at(&self) -> SystemTime {
        self.0.received + self.0.lifetime
    }

    /// Returns whether less than this percentage of its lifetime has elapsed.
    pub(crate) fn is_younger_than(&self, percent: u32) -> bool {
        self.0.received.elapsed().is_ok_and(|age| age < self.0.lifetime * percent / 100)
    }

    fn text(&self, name: &str) -> &str {
        self.0.response[name].as_str().unwrap_or_default()
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token")
            .field("id", &self.id())
            .field("scope", &self.scope())
            .finish_non_exhaustive()
    }
}

/// Returns whether a string is a well-formed token, and so is safe in a header or shell (RFC 6750,
/// section 2.1).
pub(crate) fn is_well_formed(text: &str) -> bool {
    // Unlike `all`, a fold has no early exit, so the compiler checks many bytes at once.
    (1..=TOKEN_MAX_BYTES).contains(&text.len())
        && text.bytes().fold(true, |is_valid, byte| is_valid & is_token_byte(byte))
}

/// The range from `-` to `9` also holds `.` and `/`.
const fn is_token_byte(byte: u8) -> bool {
    byte.is_ascii_alphabetic()
        | matches!(byte, b'-'..=b'9')
        | (byte == b'_')
        | (byte == b'~')
        | (byte == b'+')
        | (byte == b'=')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_has_only_the_characters_of_rfc_6750() {
        for character in '\0'..='\u{ff}' {
            let is_allowed = character.is_ascii_alphanumeric() || "-._~+/=".contains(character);
            assert_eq!(is_well_formed(&format!("a{character}a")), is_allowed, "{character:?}");
        }
    }
}
