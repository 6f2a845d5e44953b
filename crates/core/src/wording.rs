//! Phrases in error messages that the CLI recognizes, because no error code identifies them.

/// Says that the agent cannot have a requested scope.
pub const OUTSIDE_ALLOWED_SCOPE: &str = "is outside the agent's allowed_scope";

/// Starts the message about an unknown field. A suggestion may follow.
pub const UNKNOWN_FIELD: &str = "is not a field of this request";
