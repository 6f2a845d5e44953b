//! Batches token requests and calls into one log entry, sent to the leader in one request with one
//! deadline.
//!
//! Each request becomes a command with its own caller and reply, so rejecting one does not affect
//! the others. A batch with an unknown outcome is never retried.

use std::{sync::Arc, time::Instant};

use authrai_core::{
    Action, Millis, Rejection, State,
    call::DecideCall,
    codec,
    id::{ApprovalId, TokenId},
    policy::{Evaluation, PolicyDecision, PolicyResult},
    protected_resource::UnlistedName,
    reply::TokenReply,
    token::{DenyToken, IssueToken, Parties, Request},
};
use authrai_sys::mint;
use authrai_token::Entropy;
use tokio::sync::oneshot;
use zeroize::Zeroizing;

use super::admission::TokenPermit;
use crate::actors::{
    CommandError, Keys, NodeContext, ProposalResult, RequestContext,
    keys::NodeSigner,
    proposals::{Proposal, ReplySecret, into_typed_reply},
};

/// The core's reply, and the token if one was issued.
pub(super) type BatchReply = ProposalResult<(TokenReply, Option<ReplySecret>)>;

/// An evaluated request, ready to be written to the log.
pub(in crate::actors) struct Evaluated {
    pub(super) request: Request,
    pub(super) evaluation: Evaluation,
    pub(super) parties: Parties,
    /// The undeclared argument name, if [`Evaluation::has_unlisted_name`] is set. The name is not
    /// written to the log.
    pub(super) unlisted: Option<UnlistedName>,
}

impl Evaluated {
    /// Validates a call's argument names, drops the arguments that the log does not need, and looks
    /// up a retried request's approval.
    pub(super) fn new(
        node: &NodeContext,
        request: &Request,
        evaluation: Evaluation,
        parties: Parties,
    ) -> Self {
        let view = node.views.load();
        Self::in_state(&view.state, || node.proposals.now_ms(), request, evaluation, parties)
    }

    /// Like [`Self::new`], for any state and clock.
    pub(in crate::actors) fn in_state(
        state: &State,
        now_ms: impl FnOnce() -> Millis,
        request: &Request,
        mut evaluation: Evaluation,
        parties: Parties,
    ) -> Self {
        let tenant = parties.agent.tenant;
        let request = request.to_ref();

        // This state may be newer than the one that the policies were evaluated against. That is
        // safe: a change to the resource also changes the policy epoch, so the core would reject
        // the evaluation as stale.
        let unlisted = request.unlisted_name(state, tenant);
        if unlisted.is_some() {
            evaluation.deny_unlisted_name();
        }

        let opens_approval = false;
        let mut logged = request.for_log(state, tenant, opens_approval);

        let needs_approval =
            matches!(evaluation.result.decision, PolicyDecision::RequireApproval(_));
        if needs_approval && request.approval().is_none() {
            let approval = logged.to_ref().settled_approval(state, now_ms(), &evaluation);
            match (approval, &mut logged) {
                // The request opens a new approval, which has to store all of the arguments.
                (None, _) => logged = request.for_log(state, tenant, true),
                // For a call, the core picks the approval itself. That way, if a concurrent call
                // consumes the approval first, this call can open a new one.
                (Some(_), Request::Call(_)) => {}
                // A caller retrying its request does not have to specify the approval.
                (Some(_), Request::Token(logged)) => Arc::make_mut(logged).approval = approval,
            }
        }

        Self { request: logged, evaluation, parties, unlisted }
    }

    /// Returns the policy result if any rule failed to evaluate. The core's reply omits those
    /// errors, so the caller has to keep them.
    pub(super) fn failed_result(&self) -> Option<PolicyResult> {
        let result = &self.evaluation.result;
        result.errors().next().is_some().then(|| result.clone())
    }
}

/// Whether a request was rejected only because it became outdated on its way to the log.
pub(super) const fn needs_new_evaluation(rejection: &Rejection) -> bool {
    matches!(
        rejection,
        Rejection::Stale | Rejection::SigningKeyInactive | Rejection::ExpiredInFlight
    )
}

/// A request waiting to be batched.
pub(in crate::actors) struct PendingRequest {
    pub(super) permit: TokenPermit,
    pub(super) since: Instant,
    pub(super) context: RequestContext,
    pub(super) evaluated: Evaluated,
    pub(super) reply: oneshot::Sender<BatchReply>,
}

impl PendingRequest {
    /// Returns the size counted toward [`crate::limits::TOKEN_BATCH_MAX_BYTES`].
    pub(super) fn bytes(&self) -> usize {
        codec::encoded_len(&(&self.evaluated.request, &self.evaluated.evaluation))
    }
}

/// Signs the tokens, proposes the batch, and replies to each request.
pub(super) async fn issue(node: &NodeContext, keys: &Keys, batch: Vec<PendingRequest>) {
    let signer = keys.signer.load_full();
    let view = node.views.load_full();
    let builder = CommandBuilder {
        signer: signer.as_deref(),
        now_ms: node.proposals.now_ms(),
        public_url: &node.public_url,
    };

    let mut proposals = Vec::with_capacity(batch.len());
    let mut handlers = Vec::with_capacity(batch.len());
    // Generate all ids at once so that they are contiguous. Contiguous ids fill the leaves of the
    // state's B-trees instead of splitting them.
    let ids: Vec<_> = batch.iter().map(|_| ApprovalId::from_ulid(mint::ulid())).collect();
    let entropy = Zeroizing::new(mint::entropy(batch.len()));

    // Don't yield in this loop: each yield would put the batch behind every ready task.
    for ((request, id), entropy) in batch.into_iter().zip(ids).zip(entropy.iter()) {
        let PendingRequest { permit, context, evaluated, reply, .. } = request;
        let built = builder.command(evaluated, id, entropy).and_then(|(action, token)| {
            let proposal = Proposal::new(&view.state, context, action, token);
            proposal.check_version(view.state.version)?;
            Ok(proposal)
        });

        match built {
            Ok(proposal) => {
                proposals.push(proposal);
                handlers.push((permit, reply));
            }
            // Fails if the client has disconnected.
            Err(error) => drop(reply.send(Err(error))),
        }
    }
    // Holding an old view would pin memory that the state has since freed.
    drop(view);

    let results = node.proposals.commit_batch(proposals).await;
    for ((permit, reply), result) in handlers.into_iter().zip(results) {
        drop(permit);
        // Fails if the client has disconnected. The command took effect regardless.
        let _ = reply.send(result.and_then(into_typed_reply));
    }
}

/// Builds a batch's commands with one signing key and one timestamp.
pub(in crate::actors) struct CommandBuilder<'a> {
    pub(in crate::actors) signer: Option<&'a NodeSigner>,
    pub(in crate::actors) now_ms: Millis,
    pub(in crate::actors) public_url: &'a Arc<str>,
}

impl CommandBuilder<'_> {
    /// Builds the command for a request, and signs a token if the request is granted.
    pub(in crate::actors) fn command(
        &self,
        Evaluated { request, evaluation, parties, .. }: Evaluated,
        id: ApprovalId,
        entropy: &Entropy,
    ) -> Result<(Action, Option<ReplySecret>), CommandError> {
        let request = match request {
            Request::Token(request) => Arc::unwrap_or_clone(request),
            Request::Call(request) => {
                let request = Arc::unwrap_or_clone(request);
                let public_url = Arc::clone(self.public_url);
                let call = DecideCall { request, evaluation, id, public_url };
                return Ok((call.into(), None));
            }
        };

        let is_granted = match evaluation.result.decision {
            PolicyDecision::Allow(_) => true,
            PolicyDecision::Deny(_) => false,
            // The core checks the approval.
            PolicyDecision::RequireApproval(_) => request.approval.is_some(),
        };
        if !is_granted {
            let public_url = Arc::clone(self.public_url);
            let denial = DenyToken { request, evaluation, id, public_url };
            return Ok((denial.into(), None));
        }

        let signer = self.signer.ok_or(CommandError::NotReady("it has no signing key yet"))?;
        let id = TokenId(id.0);
        let issued_at = self.now_ms / 1000;
        let claims = request.claims(&parties, id, issued_at, entropy);
        let expires_at = claims.exp;

        let prefix = parties.agent.tenant.environment.prefix();
        let mut token = signer.signer.sign(prefix, &claims);
        if !request.has_prefix {
            token.drain(..prefix.as_str().len());
        }

        let hash = authrai_token::hash(&token);
        let signing_key = signer.id;
        let issue =
            IssueToken { request, evaluation, id, hash, signing_key, issued_at, expires_at };
        Ok((issue.into(), Some(token.into())))
    }
}
