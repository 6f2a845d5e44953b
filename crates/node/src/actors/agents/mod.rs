//! The agents actor, which handles this node's token requests, calls and agent mutations.
//!
//! A token request goes through these steps:
//!
//! 1. The handler acquires a permit (`admission`), evaluates the policies, and submits the request
//!    ([`Agents::request_token`]). Only policies that are expensive or not yet compiled go to the
//!    policies actor.
//! 2. The actor puts it in a single round-robin queue, and sheds it if it waits too long
//!    (`mailbox`).
//! 3. The actor drains the queue into a batch. A lone request is dispatched immediately. Under
//!    heavy load, requests are throttled to leave CPU time for verifications (`cpu_share`).
//! 4. A task signs the tokens, proposes the batch as one log entry, and replies to each handler
//!    (`batch`). The core makes the final decision, so a token leaves the node only after it is
//!    committed.
//!
//! A call made with an access token takes the same path, except that nothing is signed. Calls
//! that arrive in one request are submitted together (`call_batch`).
//!
//! Agent mutations bypass the queue (`changes`).

mod admission;
mod batch;
mod call_batch;
mod changes;
mod cpu_share;
mod mailbox;
mod outcome;

pub(super) use admission::Admission;
pub use admission::CallPermit;
pub(super) use batch::{CommandBuilder, Evaluated};
pub use call_batch::{CallBatch, QueuedCall};
pub use changes::NewAgent;
pub(super) use mailbox::{AgentsActor, AgentsMessage};
pub use outcome::{CallOutcome, RequestOutcome, SignedToken, TokenOutcome};

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use authrai_core::{
    call::CallRequest,
    id::OrgId,
    policy::PolicyResult,
    protected_resource::UnlistedName,
    reply::TokenReply,
    token::{DenialReason, RecordRejection, Request, RequestRef, TokenRequest},
};
use authrai_sys::mint;

use super::{
    CommandError, NodeContext, Policies, ProposalResult, RequestContext,
    proposals::ReplySecret,
    slot::{Slot, call},
};
use crate::limits;

use admission::TokenPermit;
use batch::{PendingRequest, needs_new_evaluation};

/// The core's reply, plus the details that were not written to the log.
struct Decided {
    reply: TokenReply,
    token: Option<ReplySecret>,
    unlisted: Option<UnlistedName>,
    /// The policy result, if any rule failed to evaluate. `reply` names the rule but not the error.
    failed: Option<PolicyResult>,
}

/// A handle to the agents actor.
#[derive(Clone)]
pub struct Agents {
    pub(super) slot: Slot<AgentsMessage>,
    pub(super) admission: Admission,
    pub(super) node: Arc<NodeContext>,
    pub(super) policies: Policies,
}

impl Agents {
    /// Checks that a token request from `org` would be admitted. This runs before the request body
    /// is read, so it does not acquire a permit: slow uploads could otherwise hold all the permits.
    ///
    /// # Errors
    ///
    /// [`CommandError::Share`] or [`CommandError::Overloaded`] if the request would wait too long.
    pub async fn check_room(&self, org: OrgId) -> Result<(), CommandError> {
        Ok(self.admission.check(org).await?)
    }

    /// Records that this node is serving verifications, which token requests must not delay.
    pub fn note_verification(&self) {
        self.admission.note_verification();
    }

    /// Requests a token.
    ///
    /// # Errors
    ///
    /// See [`Agents::check_room`] and [`super::Proposals::propose_with_secret`].
    pub async fn request_token(
        &self,
        context: RequestContext,
        request: Arc<TokenRequest>,
    ) -> ProposalResult<TokenOutcome> {
        let completed = self.decide(&context, &Request::Token(request)).await?;

        completed.try_map(|Decided { reply, token, unlisted, failed }| {
            TokenOutcome::of(reply, unlisted, failed.as_ref(), |granted| {
                let TokenReply::Issued(details) = granted else { return None };
                Some(SignedToken { token: token.unwrap_or_default(), details })
            })
        })
    }

    /// Decides a call made with an access token. `caller` is the id of a person or an agent, and
    /// the call counts toward their share of the queue.
    ///
    /// # Errors
    ///
    /// See [`Agents::request_token`].
    pub async fn decide_call(
        &self,
        context: RequestContext,
        caller: [u8; 16],
        request: Arc<CallRequest>,
    ) -> ProposalResult<CallOutcome> {
        let _share = self.admission.enter_caller(context.org, caller).await?;
        let completed = self.decide(&context, &Request::Call(request)).await?;

        completed.try_map(|Decided { reply, unlisted, failed, .. }| {
            CallOutcome::of_call(reply, unlisted, failed.as_ref())
        })
    }

    /// Records that this node rejected all or part of `request`. Failing to record it does not
    /// affect the response.
    pub async fn record_rejection(
        &self,
        context: RequestContext,
        request: RequestRef<'_>,
        reason: DenialReason,
    ) {
        let view = self.node.views.load_full();
        let Some(agent) = view.state.agents.get(&request.agent()) else { return };
        let opens_approval = false;
        let request = request.for_log(&view.state, agent.tenant, opens_approval);
        drop(view);

        let rejection = RecordRejection { id: mint::ulid().to_be_bytes(), request, reason };
        if let Err(error) = self.node.proposals.propose(context, rejection).await {
            tracing::debug!(%error, "failed to record a rejected token request");
        }
    }

    /// Admits and submits a request. Retries if the policies or the signing key change before the
    /// request is committed, or if a short-lived token expires in that time.
    async fn decide(&self, context: &RequestContext, request: &Request) -> ProposalResult<Decided> {
        let permit = self.admission.enter(context.org).await?;
        let mut attempts = 1;

        loop {
            match self.submit(&permit, context, request).await {
                Err(CommandError::Rejected(rejection))
                    if needs_new_evaluation(&rejection)
                        && attempts < limits::EVALUATION_ATTEMPTS_MAX =>
                {
                    attempts += 1;
                }
                Err(CommandError::Overloaded) => {
                    drop(permit);
                    let waited = Duration::from_millis(limits::TOKEN_WAIT_MAX_MS);
                    self.admission.delay(context.org, waited).await;
                    return Err(CommandError::Overloaded);
                }
                result => return result,
            }
        }
    }

    async fn submit(
        &self,
        permit: &TokenPermit,
        context: &RequestContext,
        request: &Request,
    ) -> ProposalResult<Decided> {
        let mut evaluated = self.evaluate(request).await?;
        let unlisted = evaluated.unlisted.take();
        let failed = evaluated.failed_result();

        let completed = call(&self.slot, |reply| {
            AgentsMessage::Token(Box::new(PendingRequest {
                permit: Arc::clone(permit),
                since: Instant::now(),
                context: context.clone(),
                evaluated,
                reply,
            }))
        })
        .await??;
        completed.try_map(|(reply, token)| Ok(Decided { reply, token, unlisted, failed }))
    }

    async fn evaluate(&self, request: &Request) -> Result<Evaluated, CommandError> {
        let (evaluation, parties) =
            self.policies.evaluate(request.clone(), || self.node.proposals.now_ms()).await?;

        // `Evaluated::new` reads every argument, so large calls run on the CPU pool.
        let argument_bytes = request.to_ref().call().map_or(0, |call| call.bytes);
        let cost = argument_bytes / limits::ARGUMENT_BYTES_PER_COST_UNIT;
        if cost == 0 {
            return Ok(Evaluated::new(&self.node, request, evaluation, parties));
        }

        let node = Arc::clone(&self.node);
        let request = request.clone();
        let org = parties.agent.tenant.org;
        let job = self
            .policies
            .run(org, cost, move || Evaluated::new(&node, &request, evaluation, parties));
        Box::pin(job).await
    }
}
