//! Records each request's outcome in the log and metrics, without the call's content.

use std::{sync::Arc, time::Instant};

use authrai_call::check_tool_name;
use authrai_client::Caller;
use authrai_sys::log_limit::log_limited;
use axum::{http::Method, response::Response};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use serde_json::json;
use tracing::Span;

use crate::{
    call_result::PendingResult,
    rejection::{OUTCOME_UNKNOWN, Rejected, UNREACHABLE, UPSTREAM_INVALID},
    telemetry,
    upstream::Upstream,
};

/// Stands for a tool that is not in the tools file.
const UNLISTED: &str = "(unlisted)";

/// How a request ended, or would end if it were abandoned now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Outcome {
    #[default]
    NotSent,
    /// The request was forwarded, but no complete response came back.
    Unknown,
    Ok,
    /// The upstream reported an error.
    ToolError,
    /// The upstream returned a question. The request that answers it is reported separately.
    InputRequired,
    Rejected(&'static str),
}

impl Outcome {
    fn as_str(self) -> &'static str {
        match self {
            Self::NotSent | Self::Rejected(UNREACHABLE) => "not_sent",
            Self::Unknown | Self::Rejected(OUTCOME_UNKNOWN | UPSTREAM_INVALID) => "unknown",
            Self::Ok => "ok",
            Self::ToolError => "tool_error",
            Self::InputRequired => "input_required",
            Self::Rejected(code) => code,
        }
    }
}

/// The tool that a request names.
#[derive(Clone)]
pub enum ToolName {
    /// The tool is in the tools file, though it may be hidden.
    Listed(String),
    /// The caller chose the name, so it must not become a metric's label.
    Unlisted(String),
    /// No route matches.
    UnlistedRoute,
}

/// The details collected about a request so far.
#[derive(Default)]
pub struct Facts {
    pub caller: Option<Arc<Caller>>,
    pub tool: Option<ToolName>,
    /// The sequence number of the call's `call.allowed` event.
    pub seq: Option<u64>,
    /// Whether a node has seen the call, or the held call that this request is about.
    pub is_counted: bool,
    /// What is known of the arguments, as JSON, in case the call is rejected before its decision.
    pub attempted_arguments: Option<String>,
    /// Set if this request's response is the result of an allowed call.
    pub result: Option<Arc<PendingResult>>,
    pub request_bytes: usize,
    /// How much of the upstream's body has been read.
    pub response_bytes: usize,
    pub outcome: Outcome,
}

/// Logs and counts a request on drop, so that canceled requests are reported too.
pub struct Report {
    upstream: Arc<Upstream>,
    span: Span,
    pub start: Instant,
    pub facts: Mutex<Facts>,
}

impl Report {
    pub fn new(upstream: &Arc<Upstream>, span: Span) -> Arc<Self> {
        let upstream = Arc::clone(upstream);
        Arc::new(Self { upstream, span, start: Instant::now(), facts: Mutex::default() })
    }

    /// Returns the pending result, if this request carries an allowed call.
    pub fn result(&self) -> Option<Arc<PendingResult>> {
        self.facts.lock().result.clone()
    }

    /// Notes that the upstream serves no such request.
    pub fn record_unlisted_route(&self, method: &Method, path: &str) {
        // Record the decoded path, so that escapes cannot hide it from a search.
        let path = percent_decode_str(path).decode_utf8_lossy();
        let mut facts = self.facts.lock();
        facts.tool = Some(ToolName::UnlistedRoute);
        facts.attempted_arguments =
            Some(json!({"method": method.as_str(), "path": path}).to_string());
    }

    /// Records the caller's response, whose body may still be on its way from the upstream.
    pub fn record_response(&self, response: &Response) {
        telemetry::record_latency(&self.upstream.name, self.start.elapsed());

        let mut facts = self.facts.lock();
        if let Some(Rejected(code)) = response.extensions().get() {
            facts.outcome = Outcome::Rejected(code);
        } else if facts.outcome == Outcome::NotSent {
            // The gateway has served the request itself.
            facts.outcome = Outcome::Ok;
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        let facts = std::mem::take(&mut *self.facts.lock());
        let upstream = self.upstream.name.as_str();
        let outcome = facts.outcome.as_str();
        self.span.record("outcome", outcome);
        telemetry::count_request(upstream, outcome);

        let (tool, label) = match &facts.tool {
            None => {
                log_unnamed(upstream, &facts);
                return;
            }
            Some(ToolName::Listed(name)) => (name.as_str(), name.as_str()),
            Some(ToolName::Unlisted(name)) if check_tool_name(name).is_ok() => {
                (name.as_str(), UNLISTED)
            }
            Some(ToolName::Unlisted(_) | ToolName::UnlistedRoute) => (UNLISTED, UNLISTED),
        };
        telemetry::count_call(upstream, label.to_owned(), outcome);

        let caller = facts.caller.as_deref();
        tracing::info!(
            upstream,
            agent = caller.map(|caller| caller.agent_id.as_str()),
            subject = caller.and_then(|caller| caller.subject.as_deref()),
            tool,
            seq = facts.seq,
            duration_ms = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX),
            request_bytes = facts.request_bytes,
            response_bytes = facts.response_bytes,
            outcome,
            "call ended"
        );
    }
}

/// Logs a request that named no tool, or was rejected before its tool was known.
fn log_unnamed(upstream: &str, facts: &Facts) {
    let outcome = facts.outcome.as_str();
    match (&facts.caller, facts.outcome) {
        (Some(caller), Outcome::Rejected(_)) => {
            let agent = caller.agent_id.as_str();
            let subject = caller.subject.as_deref();
            tracing::info!(upstream, agent, subject, outcome, "request rejected");
        }
        // Rate-limit this message, because unauthenticated clients can trigger it.
        (None, Outcome::Rejected(_)) => {
            let cause = format!("{upstream} {outcome}");
            log_limited!(info, &cause, "request rejected", upstream, outcome);
        }
        _ => {
            tracing::debug!(upstream, outcome, "request ended");
        }
    }
}
