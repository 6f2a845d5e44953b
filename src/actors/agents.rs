//! The agents actor owns the token requests of this node, from the policy evaluation to the issued
//! token.
//!
//! For each request, the actor evaluates the policies, waits until [`TokenQueue`] gives the request
//! its turn, signs the token and proposes to issue it. The actor starts again if the policies or the
//! signing key have changed in the meantime. The core makes the final decision, and a token leaves
//! the node only after its commit. Each request is a task of its
//! own, so a slow commit delays no other request, and the request completes even if its client
//! disconnects. The actor does not batch requests, because the log already stores all waiting
//! commands with one sync (`cluster/benches/proposals.rs`). This module must not know the state.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::oneshot;
use zeroize::Zeroizing;

use super::{
    CommandError, Keys, NewToken, NodeContext, Policies, ProposalResult, RequestContext,
    TokenQueue,
    proposals::ReplySecret,
    slot::{Slot, call},
};
use crate::{
    domain::{
        Approval, ApprovalId, DenyToken, Evaluation, GrantType, IssueToken, OrgId, PolicyDecision,
        Refusal, RuleRef, Throttled, TokenDetails, TokenId, TokenReply,
    },
    fair::Permit,
    limits, mint, token,
    verify::prefix_of,
};

/// The reply to a token request.
pub enum TokenAnswer {
    Issued(IssuedToken),
    /// The token needs this approval.
    Pending(Arc<Approval>),
    /// This rule denies the token; without a rule, the default.
    Denied(Option<RuleRef>),
    /// This throttle denies the token.
    Throttled(Throttled),
}

pub struct IssuedToken {
    pub token: Zeroizing<String>,
    pub details: Arc<TokenDetails>,
}

type TokenResult = ProposalResult<(TokenReply, Option<ReplySecret>)>;

/// An admitted token request.
pub(super) struct AgentsMessage {
    permit: Permit<OrgId>,
    context: RequestContext,
    request: NewToken,
    reply: oneshot::Sender<TokenResult>,
}

/// A handle of the agents actor.
#[derive(Clone)]
pub struct Agents {
    pub(super) slot: Slot<AgentsMessage>,
    /// The limits on token requests.
    pub queue: TokenQueue,
}

impl Agents {
    /// Requests a token.
    ///
    /// # Errors
    ///
    /// As [`super::Proposals::propose_with_secret`].
    pub async fn request_token(
        &self,
        context: RequestContext,
        request: NewToken,
    ) -> ProposalResult<TokenAnswer> {
        let permit = self.queue.enter(context.org)?;
        let message = |reply| AgentsMessage { permit, context, request, reply };
        let completed = call(&self.slot, message).await??;
        Ok(completed.map(|(reply, token)| match reply {
            TokenReply::Issued(details) => {
                TokenAnswer::Issued(IssuedToken { token: token.unwrap_or_default(), details })
            }
            TokenReply::Pending(approval) => TokenAnswer::Pending(approval),
            TokenReply::Denied(rule) => TokenAnswer::Denied(rule),
            TokenReply::Throttled(by) => TokenAnswer::Throttled(by),
        }))
    }
}

/// The parts of the node that issue tokens.
#[derive(Clone)]
pub(super) struct AgentsState {
    pub(super) node: Arc<NodeContext>,
    pub(super) queue: TokenQueue,
    pub(super) policies: Policies,
    pub(super) keys: Keys,
}

pub(super) struct AgentsActor;

impl Actor for AgentsActor {
    type Msg = AgentsMessage;
    type State = AgentsState;
    type Arguments = AgentsState;

    async fn pre_start(
        &self,
        _myself: ActorRef<AgentsMessage>,
        state: AgentsState,
    ) -> Result<AgentsState, ActorProcessingErr> {
        Ok(state)
    }

    async fn handle(
        &self,
        _myself: ActorRef<AgentsMessage>,
        message: AgentsMessage,
        state: &mut AgentsState,
    ) -> Result<(), ActorProcessingErr> {
        let state = state.clone();
        tokio::spawn(async move {
            let result = state.issue(&message).await;
            // Fails if the client has disconnected. The command takes effect anyway.
            let _ = message.reply.send(result);
        });
        Ok(())
    }
}

impl AgentsState {
    /// Serves a request, and repeats it while its policies or its signing key are outdated.
    async fn issue(&self, message: &AgentsMessage) -> TokenResult {
        for _ in 1..limits::EVALUATION_ATTEMPTS_MAX {
            match self.attempt(message).await {
                Err(CommandError::Refused(Refusal::Stale(()) | Refusal::SigningKeyDead(()))) => {}
                result => return result,
            }
        }
        self.attempt(message).await
    }

    async fn attempt(&self, message: &AgentsMessage) -> TokenResult {
        let AgentsMessage { permit, context, request, .. } = message;
        let proposals = &self.node.proposals;
        let now_ms = || proposals.now_ms();
        let evaluation =
            self.policies.evaluate(request.to_policy_request(context.actor), now_ms).await?;
        let _turn = self.queue.turn(permit).await?;
        let is_granted = match evaluation.result.decision {
            PolicyDecision::Allow(_) => true,
            PolicyDecision::Deny(_) => false,
            // The core checks the approval.
            PolicyDecision::RequireApproval(_) => request.approval.is_some(),
        };
        let context = context.clone();
        // An API key names its approval. Only OAuth clients repeat their requests instead.
        let answered = match !is_granted && request.source.source.grant != GrantType::None {
            true => self.answered(request, &evaluation),
            false => None,
        };
        if is_granted || answered.is_some() {
            let (token, secret) = self.sign(request, evaluation, answered.or(request.approval))?;
            proposals.propose_admitted(permit, context, token, Some(secret)).await
        } else {
            proposals.propose_admitted(permit, context, deny(request, evaluation), None).await
        }
    }

    /// Returns the approval that answers this request, because an earlier one was equal.
    fn answered(&self, request: &NewToken, evaluation: &Evaluation) -> Option<ApprovalId> {
        if !matches!(evaluation.result.decision, PolicyDecision::RequireApproval(_)) {
            return None;
        }
        let request = deny(request, evaluation.clone());
        let view = self.node.views.load();
        let at = self.node.proposals.now_ms().max(view.state.clock);
        request.answered(&view.state, at)
    }

    /// Signs the token. Returns it with the command that issues it.
    fn sign(
        &self,
        request: &NewToken,
        evaluation: Evaluation,
        approval: Option<ApprovalId>,
    ) -> Result<(IssueToken, ReplySecret), CommandError> {
        let signer = self.keys.signer.load();
        let signer = signer.as_ref().ok_or(CommandError::NotReady("it has no signing key yet"))?;
        let id = TokenId::from_ulid(mint::ulid());
        let issued_at = self.node.proposals.now_ms() / 1000;
        let claims = request.claims(id, issued_at);
        let expires_at = claims.exp;
        let prefix = prefix_of(request.tenant.environment);
        let mut token = signer.signer.sign(prefix, &claims);
        if !request.has_prefix {
            token.drain(..prefix.as_str().len());
        }
        let issue = IssueToken {
            id,
            hash: token::hash(&token),
            agent: request.agent,
            signing_key: signer.id,
            scope: request.scope.clone(),
            target_service: request.target_service.clone(),
            intent: request.intent.clone(),
            issued_at,
            expires_at,
            signed: request.signed,
            evaluation,
            approval,
            ttl_s: request.ttl_s,
            source: request.source.source.clone(),
        };
        Ok((issue, token.into()))
    }
}

/// Returns the command that records a denied request, or one that needs an approval.
fn deny(request: &NewToken, evaluation: Evaluation) -> DenyToken {
    DenyToken {
        id: ApprovalId::from_ulid(mint::ulid()),
        agent: request.agent,
        scope: request.scope.clone(),
        ttl_s: request.ttl_s,
        target_service: request.target_service.clone(),
        intent: request.intent.clone(),
        signed: request.signed,
        evaluation,
        source: request.source.source.clone(),
    }
}
