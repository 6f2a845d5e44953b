//! The reasons why a token is not valid. A verification returns the first one that applies, in the
//! order of [`Reason::ALL`].

macro_rules! reasons {
    ($( $(#[$meta:meta])* $name:ident = $text:literal ),+ $(,)?) => {
        /// Why a token is not valid.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Reason { $( $(#[$meta])* $name ),+ }

        impl Reason {
            /// All reasons, in the order in which they apply.
            pub const ALL: &'static [Reason] = &[$( Reason::$name ),+];

            /// Returns the name of the reason in the API.
            pub const fn as_str(self) -> &'static str {
                match self { $( Self::$name => $text ),+ }
            }
        }
    };
}

reasons! {
    /// The text is not a token, or is longer than 8 KiB.
    Malformed = "malformed",
    /// The `kid` names no known signing key.
    UnknownKey = "unknown_key",
    /// The signature does not match the signing key.
    BadSignature = "bad_signature",
    /// The token was revoked: alone, with all tokens of its agent, or with its signing key.
    Revoked = "revoked",
    /// The agent was revoked.
    AgentRevoked = "agent_revoked",
    /// An operator has suspended the agent's organisation.
    OrganizationSuspended = "organization_suspended",
    /// A token from which this one derives was revoked, or its agent; or its grant has ended, or the
    /// rights of its person.
    OriginRevoked = "origin_revoked",
    /// The token has expired.
    Expired = "expired",
    /// The signature is valid, but this cluster did not issue the token: someone else has a signing
    /// key.
    NotIssued = "not_issued",
    AgentPaused = "agent_paused",
    /// An agent from whose token this one derives is paused.
    OriginPaused = "origin_paused",
    /// The token belongs to the other environment.
    WrongEnvironment = "wrong_environment",
    /// The token belongs to another organisation.
    WrongOrganization = "wrong_organization",
    /// The token is for another service, or the request must name its service and does not.
    WrongTarget = "wrong_target",
    /// The token does not cover all required scopes.
    InsufficientScope = "insufficient_scope",
    /// The token is for single use, so only a consumption accepts it.
    SingleUse = "single_use",
    /// A consumption cannot use up the token, because it is not for single use.
    NotSingleUse = "not_single_use",
    /// The token and the verification do not have equal authorization details.
    WrongDetails = "wrong_details",
    /// Another attempt has consumed the token.
    Consumed = "consumed",
}
