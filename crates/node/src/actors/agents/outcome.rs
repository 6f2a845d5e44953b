//! The outcomes of token requests and calls.

use std::sync::Arc;

use authrai_core::{
    approval::Approval,
    call::{Admission, Call},
    policy::RuleRef,
    protected_resource::UnlistedName,
    reply::{Throttled, TokenReply},
    token::{Rejected, TokenDetails},
};
use zeroize::Zeroizing;

use crate::actors::CommandError;

/// The reply to a request that gets a `T` if it is granted.
pub enum RequestOutcome<T> {
    Granted(T),
    /// The request requires this approval.
    Pending(Arc<Approval>),
    /// Denied by this rule, or by default if `None`.
    Denied(Option<RuleRef>),
    /// Denied by this throttle.
    Throttled(Throttled),
    /// Denied regardless of the policies, because of this part of the request.
    NotAllowed(Rejected),
    /// Denied because the tool does not declare this argument.
    Unlisted(UnlistedName),
}

/// The reply to a token request.
pub type TokenOutcome = RequestOutcome<SignedToken>;

/// The reply to a call made with an access token.
pub type CallOutcome = RequestOutcome<Admission>;

/// An issued token in encoded form, with its metadata.
pub struct SignedToken {
    pub token: Zeroizing<String>,
    pub details: Arc<TokenDetails>,
    /// The call that the token is bound to, with all its arguments.
    pub call: Option<Arc<Call>>,
    pub single_use: bool,
}

impl<T> RequestOutcome<T> {
    /// Converts the core's reply. `granted` converts a grant of the expected kind.
    pub(super) fn of(
        reply: TokenReply,
        unlisted: Option<UnlistedName>,
        granted: impl FnOnce(TokenReply) -> Option<T>,
    ) -> Result<Self, CommandError> {
        Ok(match reply {
            TokenReply::Issued(_) | TokenReply::Admitted(_) => {
                let wrong =
                    || CommandError::Failed("the core returned a reply of the wrong type".into());
                Self::Granted(granted(reply).ok_or_else(wrong)?)
            }
            TokenReply::Pending(approval) => Self::Pending(approval),
            TokenReply::Denied(rule) => Self::Denied(rule),
            TokenReply::Throttled(by) => Self::Throttled(by),
            TokenReply::NotAllowed(Rejected::ArgumentName) if let Some(name) = unlisted => {
                Self::Unlisted(name)
            }
            TokenReply::NotAllowed(part) => Self::NotAllowed(part),
        })
    }
}
