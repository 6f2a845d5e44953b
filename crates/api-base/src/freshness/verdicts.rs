//! Verifies tokens against this node's in-memory view.
//!
//! Most tokens need a single lookup. Three cases cost more:
//!
//! - If the token is unknown, its signature is checked to determine why it is invalid.
//! - If the token is unknown but its signature is valid, the node catches up with the leader.
//! - If cluster time is too uncertain to tell whether the token has expired, the node waits about
//!   100 ms and tries again. This ensures that no node reports a token as valid after another has
//!   reported it as expired.
//!
//! Without a lease, a node serves only requests that set `max_staleness`, and never waits.

use std::time::Duration;

use authrai_core::{
    State,
    verify::{Reason, Verdict, VerifyRequest, View, decide, decide_hit, decide_settled},
};
use authrai_scheduling::Permit;

use super::{catch_up::catch_up, serving::unavailable};
use crate::{
    app::App,
    limits::{SETTLE_TRIES_MAX, SETTLE_WAIT_MAX_MS},
    metrics,
    problem::Problem,
    request::client::{Client, RateLimitKey},
};

/// A token and the conditions to verify it against.
#[derive(Clone, Copy)]
pub struct VerifyParams<'a> {
    pub request: VerifyRequest<'a>,
    /// How many seconds after losing its lease the node may still respond.
    pub max_staleness: Option<u64>,
}

/// A verdict and the data it was based on.
pub struct VerifyOutcome<'a> {
    /// Never [`Verdict::Unseen`].
    pub verdict: Verdict<'a>,
    pub state: &'a State,
    /// Seconds since this node's last lease expired, or `None` if it has a lease.
    pub stale_s: Option<u64>,
}

/// The result of one evaluation against the latest view.
enum Evaluation<T> {
    /// The final verdict, already rendered.
    Rendered(T),
    /// The token is not in the view, and its signature has not been checked.
    Unknown,
    /// The signature is valid, but only a newer view can show whether the token was issued.
    Unseen,
    /// The token expires within this many milliseconds. Another node may still report it as valid.
    Expiring(u64),
}

/// Verifies the tokens of one request.
pub struct Verifier<'a> {
    app: &'a App,
    client: Client,
    /// The request's slot in the signature check queue.
    permit: Option<Permit<RateLimitKey>>,
    /// Whether this node has applied every entry that was committed before the request.
    has_caught_up: bool,
    /// Whether the agents actor should slow down its own work if this verification is delayed.
    has_priority: bool,
}

impl<'a> Verifier<'a> {
    /// Creates a verifier that charges its work to `client`.
    pub const fn new(app: &'a App, client: Client) -> Self {
        Self { app, client, permit: None, has_caught_up: false, has_priority: true }
    }

    /// Creates a verifier for a tool call's token. It has no priority over the agents actor, since
    /// slowing down that actor would slow down the calls themselves.
    pub const fn for_call(app: &'a App, client: Client) -> Self {
        Self { app, client, permit: None, has_caught_up: false, has_priority: false }
    }

    /// Verifies a token, records the verdict in the metrics, and passes it to `render`.
    ///
    /// # Errors
    ///
    /// If this node cannot be sure of the verdict, or the client's share of a queue is exhausted.
    pub async fn verify<T>(
        &mut self,
        params: VerifyParams<'_>,
        mut render: impl FnMut(VerifyOutcome<'_>) -> T,
    ) -> Result<T, Problem> {
        if let Evaluation::Rendered(response) = self.look_up(&params, &mut render)? {
            return Ok(response);
        }
        Box::pin(self.settle(&params, render)).await
    }

    /// Like [`Self::verify`], but returns `None` if the verdict takes more than one lookup.
    ///
    /// # Errors
    ///
    /// If this node has no lease.
    pub fn try_verify<T>(
        &self,
        params: VerifyParams<'_>,
        render: impl FnMut(VerifyOutcome<'_>) -> T,
    ) -> Result<Option<T>, Problem> {
        Ok(match self.look_up(&params, render)? {
            Evaluation::Rendered(response) => Some(response),
            Evaluation::Unknown | Evaluation::Unseen | Evaluation::Expiring(_) => None,
        })
    }

    async fn settle<T>(
        &mut self,
        params: &VerifyParams<'_>,
        mut render: impl FnMut(VerifyOutcome<'_>) -> T,
    ) -> Result<T, Problem> {
        let checks = &self.app.signature_checks;
        let client = self.client;

        for _ in 0..SETTLE_TRIES_MAX {
            let mut evaluation = self.look_up(params, &mut render)?;
            if matches!(evaluation, Evaluation::Unknown) {
                if self.permit.is_none() {
                    self.permit = Some(checks.enter(client)?);
                }
                evaluation =
                    checks.in_turn(client, || self.check_signature(params, &mut render)).await?;
            }

            match evaluation {
                Evaluation::Rendered(response) => return Ok(response),
                Evaluation::Unknown | Evaluation::Unseen => {
                    catch_up(self.app, client).await?;
                    self.has_caught_up = true;
                }
                Evaluation::Expiring(ms) => {
                    tokio::time::sleep(Duration::from_millis(ms.min(SETTLE_WAIT_MAX_MS))).await;
                }
            }
        }

        Err(unavailable(self.app))
    }

    fn look_up<T>(
        &self,
        params: &VerifyParams<'_>,
        render: impl FnMut(VerifyOutcome<'_>) -> T,
    ) -> Result<Evaluation<T>, Problem> {
        self.evaluate(params, render, |view, ms| decide_hit(view, ms, &params.request))
    }

    /// Evaluates again, checking the signature if the token is still not in the view.
    fn check_signature<T>(
        &self,
        params: &VerifyParams<'_>,
        render: impl FnMut(VerifyOutcome<'_>) -> T,
    ) -> Result<Evaluation<T>, Problem> {
        let decide = if self.has_caught_up { decide_settled } else { decide };
        self.evaluate(params, render, |view, ms| {
            Some(decide(view, &self.app.issuer, ms, &params.request))
        })
    }

    /// Applies `decide` to the latest view at both bounds of cluster time.
    fn evaluate<T>(
        &self,
        params: &VerifyParams<'_>,
        mut render: impl FnMut(VerifyOutcome<'_>) -> T,
        decide: impl Fn(&View, u64) -> Option<Verdict<'_>>,
    ) -> Result<Evaluation<T>, Problem> {
        let app = self.app;
        let serving = app
            .views
            .serve(&app.handle)
            .or_else(|| app.views.serve_stale(&app.handle, params.max_staleness?))
            .ok_or_else(|| unavailable(app))?;
        let view = serving.view();
        let now = serving.now();
        let stale_s = serving.stale_s();
        if self.has_priority {
            app.requests.agents().note_verification();
        }

        let Some(verdict) = decide(view, now.latest_ms) else { return Ok(Evaluation::Unknown) };
        match &verdict {
            // A stale view may predate the token or its signing key, so there is no safe verdict.
            Verdict::Unseen | Verdict::Invalid(Reason::UnknownKey) if stale_s.is_some() => {
                return Err(unavailable(app));
            }
            Verdict::Unseen => return Ok(Evaluation::Unseen),
            Verdict::Invalid(Reason::Expired)
                if !is_expired(decide(view, now.earliest_ms).as_ref()) =>
            {
                return Ok(Evaluation::Expiring(now.latest_ms.saturating_sub(now.earliest_ms) + 1));
            }
            Verdict::Invalid(reason) => metrics::verdict(Some(*reason)),
            Verdict::Valid(_) => metrics::verdict(None),
        }

        Ok(Evaluation::Rendered(render(VerifyOutcome { verdict, state: &view.state, stale_s })))
    }
}

fn is_expired(verdict: Option<&Verdict<'_>>) -> bool {
    matches!(verdict, Some(Verdict::Invalid(Reason::Expired)))
}
