//! Submits the calls of one request together, so that they share log entries.
//!
//! The calls belong to different callers but share one response, so a call that waited for anything
//! other than the log would delay all the others. These functions therefore return `None` wherever
//! an unbatched call would wait or retry. Such a call has no effect, and must be resubmitted on its
//! own.

use std::{sync::Arc, time::Instant};

use authrai_core::{
    call::CallRequest, id::OrgId, policy::PolicyResult, protected_resource::UnlistedName,
    token::Request,
};
use authrai_scheduling::Permit;
use tokio::sync::oneshot;

use super::{
    Agents,
    admission::CallPermit,
    batch::{BatchReply, Evaluated, PendingRequest, needs_new_evaluation},
    mailbox::AgentsMessage,
    outcome::CallOutcome,
};
use crate::{
    actors::{CommandError, ProposalResult, RequestContext, slot::RESTARTING},
    limits,
};

/// Evaluated calls that have not been submitted yet.
pub struct CallBatch<'a> {
    agents: &'a Agents,
    requests: Vec<PendingRequest>,
}

/// A call in a [`CallBatch`].
pub struct QueuedCall {
    reply: oneshot::Receiver<BatchReply>,
    unlisted: Option<UnlistedName>,
    failed: Option<PolicyResult>,
    _caller_share: Permit<[u8; 16]>,
}

impl<'a> CallBatch<'a> {
    /// Creates an empty batch with room for this many calls.
    pub fn with_capacity(agents: &'a Agents, calls: usize) -> Self {
        Self { agents, requests: Vec::with_capacity(calls) }
    }

    /// Admits a call, unless the node, the organization or `caller` is at its limit.
    pub fn admit(&self, org: OrgId, caller: [u8; 16]) -> Option<CallPermit> {
        self.agents.admission.try_enter_call(org, caller)
    }

    /// Evaluates a call and adds it. Returns `None` if it is too expensive to evaluate inline.
    pub fn push(
        &mut self,
        permit: CallPermit,
        context: RequestContext,
        request: Arc<CallRequest>,
    ) -> Option<QueuedCall> {
        if request.call.bytes >= limits::ARGUMENT_BYTES_PER_COST_UNIT {
            return None;
        }

        let Agents { node, policies, .. } = self.agents;
        let request = Request::Call(request);
        let (evaluation, parties) =
            policies.try_evaluate(request.clone(), node.proposals.now_ms())?;
        let mut evaluated = Evaluated::new(node, &request, evaluation, parties);
        let unlisted = evaluated.unlisted.take();
        let failed = evaluated.failed_result();

        let (sender, reply) = oneshot::channel();
        self.requests.push(PendingRequest {
            permit: permit.request,
            since: Instant::now(),
            context,
            evaluated,
            reply: sender,
        });
        Some(QueuedCall { reply, unlisted, failed, _caller_share: permit.caller })
    }

    /// Queues all calls with one message. If they were sent one by one, the actor would start a
    /// separate log entry for each of the first few.
    pub fn submit(self) {
        if !self.requests.is_empty()
            && let Some(actor) = self.agents.slot.load_full()
        {
            // If the actor is restarting, each call sees its reply channel close.
            let _ = actor.send_message(AgentsMessage::Calls(self.requests));
        }
    }
}

impl QueuedCall {
    /// Waits for the outcome of a submitted call. Returns `None` if its evaluation became stale.
    pub async fn outcome(self) -> Option<ProposalResult<CallOutcome>> {
        let completed = match self.reply.await {
            Ok(Ok(completed)) => completed,
            Ok(Err(CommandError::Rejected(rejection))) if needs_new_evaluation(&rejection) => {
                return None;
            }
            Ok(Err(error)) => return Some(Err(error)),
            Err(_) => return Some(Err(RESTARTING)),
        };

        let failed = self.failed.as_ref();
        Some(completed.try_map(|(reply, _)| CallOutcome::of_call(reply, self.unlisted, failed)))
    }
}
