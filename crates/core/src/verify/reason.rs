//! Why a token is invalid. Verification returns the first applicable reason in [`Reason::ALL`].

macro_rules! reasons {
    ($( $(#[$meta:meta])* $name:ident = $text:literal ),+ $(,)?) => {
        /// Why a token is invalid.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Reason { $( $(#[$meta])* $name ),+ }

        impl Reason {
            /// All reasons, in precedence order.
            pub const ALL: &'static [Reason] = &[$( Reason::$name ),+];

            /// Returns the reason's API name.
            pub const fn as_str(self) -> &'static str {
                match self { $( Self::$name => $text ),+ }
            }
        }
    };
}

reasons! {
    /// The string is not a token, or is longer than 8 KiB.
    Malformed = "malformed",
    /// The `kid` does not match any known signing key.
    UnknownKey = "unknown_key",
    /// The signature does not match the signing key.
    BadSignature = "bad_signature",
    /// The token was revoked: individually, with all its agent's tokens, or with its signing key.
    Revoked = "revoked",
    /// The agent was revoked.
    AgentRevoked = "agent_revoked",
    /// An operator has suspended the agent's organization.
    OrganizationSuspended = "organization_suspended",
    /// Something the token depends on was revoked: an ancestor token, an ancestor's agent, its
    /// grant, or its person's access.
    OriginRevoked = "origin_revoked",
    /// The token has expired.
    Expired = "expired",
    /// The signature is valid, but this cluster did not issue the token, which means a signing key
    /// has leaked.
    NotIssued = "not_issued",
    AgentPaused = "agent_paused",
    /// An ancestor token's agent is paused.
    OriginPaused = "origin_paused",
    /// The token belongs to the other environment.
    WrongEnvironment = "wrong_environment",
    /// The token belongs to another organization.
    WrongOrganization = "wrong_organization",
    /// The token is for another target, or the request must specify a target and does not.
    WrongTarget = "wrong_target",
    /// The token does not cover all required scopes.
    InsufficientScope = "insufficient_scope",
}
