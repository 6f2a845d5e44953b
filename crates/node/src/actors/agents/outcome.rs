//! The outcomes of token requests and calls.

use std::sync::Arc;

use authrai_core::{
    approval::Approval,
    call::Admission,
    policy::{EvaluationError, PolicyResult, RuleRef},
    protected_resource::UnlistedName,
    reply::{Throttled, TokenReply},
    token::{DenialReason, Rejected, TokenDetails},
};
use zeroize::Zeroizing;

use crate::actors::CommandError;

/// The outcome of a token request or a call. `T` is the value returned on success.
pub enum RequestOutcome<T> {
    Granted(T),
    /// The request requires this approval.
    Pending(Arc<Approval>),
    /// Denied by this rule, or by default if `None`.
    Denied(Option<RuleRef>),
    /// Denied because a rule could not be evaluated.
    Unevaluated(Arc<EvaluationError>),
    /// Denied by this throttle. The error is set if the throttle failed closed during evaluation.
    Throttled(Throttled, Option<Arc<EvaluationError>>),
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
}

impl<T> RequestOutcome<T> {
    /// Converts the core's reply. `granted` extracts the value from a successful reply. `failed` is
    /// the proposed policy result, if it had evaluation errors.
    pub(super) fn of(
        reply: TokenReply,
        unlisted: Option<UnlistedName>,
        failed: Option<&PolicyResult>,
        granted: impl FnOnce(TokenReply) -> Option<T>,
    ) -> Result<Self, CommandError> {
        Ok(match reply {
            TokenReply::Issued(_) | TokenReply::Admitted(_) => {
                let grant = granted(reply).ok_or_else(|| {
                    CommandError::Failed("the core returned a reply of the wrong type".into())
                })?;
                Self::Granted(grant)
            }
            TokenReply::Pending(approval) => Self::Pending(approval),
            TokenReply::Denied(rule) => find_evaluation_error(failed, DenialReason::Policy(rule))
                .map_or(Self::Denied(rule), Self::Unevaluated),
            TokenReply::Throttled(throttle) => Self::Throttled(
                throttle,
                find_evaluation_error(failed, DenialReason::Throttled(throttle)),
            ),
            TokenReply::NotAllowed(Rejected::ArgumentName) if let Some(name) = unlisted => {
                Self::Unlisted(name)
            }
            TokenReply::NotAllowed(part) => Self::NotAllowed(part),
        })
    }
}

impl CallOutcome {
    /// Like [`Self::of`], for a call made with an access token.
    pub(super) fn of_call(
        reply: TokenReply,
        unlisted: Option<UnlistedName>,
        failed: Option<&PolicyResult>,
    ) -> Result<Self, CommandError> {
        Self::of(reply, unlisted, failed, |granted| {
            let TokenReply::Admitted(admission) = granted else { return None };
            Some(admission)
        })
    }
}

fn find_evaluation_error(
    failed: Option<&PolicyResult>,
    reason: DenialReason,
) -> Option<Arc<EvaluationError>> {
    failed?.denial_error(reason).cloned()
}
