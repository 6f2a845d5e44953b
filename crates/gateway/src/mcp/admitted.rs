//! A call that a node has allowed, and the checks that an answer must pass to continue it.
//!
//! An answer is never an approval, because a client can forge it. It only continues a call that has
//! already been decided, so it is neither decided nor charged.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use authrai_scheduling::Permit;
use authrai_sys::clock::Instant;
use axum::http::{HeaderValue, StatusCode};

use super::peer::Peer;
use crate::{
    call_result::PendingResult,
    credential::Credential,
    exchange::Exchange,
    rejection::{ANSWER_REJECTED, Rejection},
    shared::{CallerKey, Shared},
    stdio::Owner,
    watcher::Watch,
};

/// Who may see and answer a question: one caller, at one upstream, in one session if it has any.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Party {
    key: CallerKey,
    owner: Owner,
    pub session: Option<HeaderValue>,
}

/// What the gateway remembers about a call's decision.
pub struct Admitted {
    pub party: Party,
    pub tool: String,
    /// When the call's questions can no longer be answered.
    pub expires_at: Instant,
    pub watch: Arc<Watch>,
    /// Why the gateway first canceled one of the call's questions.
    pub why_canceled: OnceLock<&'static str>,
    pub result: Option<Arc<PendingResult>>,
    seq: Option<u64>,
    credential: Arc<Credential>,
    shared: Arc<Shared>,
}

impl Party {
    pub fn of(exchange: &Exchange, peer: &Peer) -> Self {
        let owner = Owner::of(&exchange.caller);
        Self { key: *exchange.caller_key(), owner, session: peer.session().cloned() }
    }
}

impl Admitted {
    /// Records the call to `tool` that a node has just allowed.
    pub fn new(exchange: &Exchange, peer: &Peer, tool: &str) -> Arc<Self> {
        let Exchange { shared, upstream, caller, .. } = exchange;
        let seq = exchange.report.facts.lock().seq;
        Arc::new(Self {
            party: Party::of(exchange, peer),
            tool: tool.to_owned(),
            expires_at: Instant::now() + upstream.max_call,
            watch: shared.watcher.watch(&upstream.stream_verifier, caller),
            why_canceled: OnceLock::new(),
            result: exchange.report.result(),
            seq,
            credential: Arc::clone(&exchange.credential),
            shared: Arc::clone(shared),
        })
    }

    /// Lets a request continue the call. A node must have just verified that request's token.
    /// `scopes` has the tools that are callable now, which a reload may have changed.
    pub async fn continue_with(
        &self,
        exchange: &mut Exchange,
        scopes: &BTreeMap<String, String>,
    ) -> Result<(), Rejection> {
        let scope = scopes.get(&self.tool).ok_or_else(|| rejected("its tool is now hidden"))?;
        exchange.require(scope)?;

        // The host may have refreshed its token while the person was reading the question.
        let is_same_token = exchange.caller.token_id == self.credential.caller.token_id;
        if !is_same_token && self.watch.may_be_revoked().await {
            return Err(rejected("the call's own token was revoked, or cannot be verified"));
        }
        if Instant::now() >= self.expires_at {
            return Err(unknown_question());
        }

        exchange.continue_call(self.seq);
        Ok(())
    }

    /// Returns an empty permit for memory that counts against the caller's limit.
    pub fn memory(&self) -> Permit<CallerKey> {
        self.shared.bodies.empty_permit(self.credential.keys.overall)
    }

    /// Counts one more request against the caller's limit, if it has room.
    pub fn request_permit(&self) -> Option<Permit<CallerKey>> {
        self.shared.admit(self.credential.keys.overall).ok()
    }
}

/// Records why a question was canceled, so that the caller reads it in the results of `calls`.
pub fn record_canceled(calls: &[Arc<Admitted>], why: &'static str) {
    for call in calls {
        let _ = call.why_canceled.set(why);
    }
}

pub fn unknown_question() -> Rejection {
    rejected(
        "this replica has no such question for this caller. A question is answered once, within \
         max_call_seconds, at the replica that relayed it. Unless an earlier answer has run the \
         call, start the call again",
    )
}

pub fn mismatched_answer() -> Rejection {
    rejected("it does not match the server's form. Start the call again")
}

fn rejected(why: &str) -> Rejection {
    let detail = format!("The answer was not sent to the server, because {why}.");
    Rejection::new(StatusCode::BAD_REQUEST, ANSWER_REJECTED, detail)
}
