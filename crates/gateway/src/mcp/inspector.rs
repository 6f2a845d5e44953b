//! Checks the members of a result or error as it streams through.
//!
//! A server can use either to request input from the client, or to send the user to a URL. That
//! would bypass the rules, so only a complete result or a plain error is relayed as it is.

use serde_json::Value;

/// The reason given for rejecting a response that asks for input. It completes the sentence "the
/// request was sent to the upstream, but ...".
pub const INPUT_REQUESTED: &str = "it asked for input that the gateway does not relay. Only forms \
                                   with at most one boolean or enum are relayed, and only to hosts \
                                   that support them";
const INCOMPLETE: &str = "its resultType is not complete, and the gateway relays no other";
const BAD_CODE: &str = "it responded with an error whose code is not an integer";

/// `URLElicitationRequiredError` (MCP 2025-11-25).
const URL_ELICITATION: i32 = -32042;
/// Long enough for any name or value that we check, even when fully escaped.
const TOKEN_MAX_BYTES: usize = 128;

/// Tracks the inspection of a single response.
#[derive(Default)]
pub struct Inspector {
    /// Whether the response is an `error` rather than a `result`.
    pub is_error: bool,
    /// Whether the result has `isError`.
    pub is_tool_error: bool,
    /// The current top-level name, normalized by [`Self::folded_token`].
    pub name: String,
    /// The start of the current name or scalar, without whitespace around it.
    token: Vec<u8>,
}

impl Inspector {
    /// Inspects the next byte. `depth` is 1 for the direct members of the result or error.
    ///
    /// # Errors
    /// Returns the reason if the rest of the response must not be relayed.
    pub fn push(&mut self, byte: u8, depth: usize, is_in_string: bool) -> Result<(), &'static str> {
        if is_in_string || !b"{}[]:, \t\r\n".contains(&byte) {
            self.extend_token(&[byte]);
            return Ok(());
        }

        match (byte, depth) {
            (b' ' | b'\t' | b'\r' | b'\n', _) => return Ok(()),
            (b':', 1) => self.name = self.folded_token(),
            (b':', 2) if self.is_error && self.folded_token() == "elicitations" => {
                return Err(INPUT_REQUESTED);
            }
            (b',' | b'}' | b'{' | b'[', 1) => self.check_value()?,
            _ => {}
        }
        self.token.clear();
        Ok(())
    }

    /// Continues the current name or scalar.
    pub fn extend_token(&mut self, bytes: &[u8]) {
        let room = TOKEN_MAX_BYTES - self.token.len();
        self.token.reserve(room);
        self.token.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    /// Normalizes a name as lenient clients do: Go ignores case, and Pydantic accepts `snake_case`.
    fn folded_token(&self) -> String {
        let mut name: String = serde_json::from_slice(&self.token).unwrap_or_default();
        name.retain(|c| c != '_');
        name.to_uppercase().to_lowercase()
    }

    /// Checks the current member. Its token is empty if its value is an object or array.
    fn check_value(&mut self) -> Result<(), &'static str> {
        match self.name.as_str() {
            "code" if self.is_error => match serde_json::from_slice(&self.token) {
                Ok(URL_ELICITATION) => return Err(INPUT_REQUESTED),
                Ok(_) => {}
                Err(_) => return Err(BAD_CODE),
            },
            _ if self.token == b"null" => {}
            "inputrequests" | "requeststate" => return Err(INPUT_REQUESTED),
            "resulttype" => {
                match serde_json::from_slice::<Value>(&self.token).unwrap_or_default().as_str() {
                    Some("complete") => {}
                    Some("input_required") => return Err(INPUT_REQUESTED),
                    Some(_) | None => return Err(INCOMPLETE),
                }
            }
            "iserror" => self.is_tool_error = self.token == b"true",
            _ => {}
        }
        Ok(())
    }
}
