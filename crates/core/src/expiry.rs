//! Ticks, which garbage-collect expired records.
//!
//! Verification checks expiry itself, so a late tick only costs memory. The leader proposes a tick
//! when one is due. A tick blocks other commands while it runs, so it removes a bounded number of
//! records. If expired records remain, the next tick is due immediately.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    Decide, Decided, Decision, Event, Fact, Millis, Seconds, State,
    agent::AgentEvent,
    api_key::ApiKeyEvent,
    approval::{Approval, ApprovalEvent, ApprovalStatus},
    authority::caller::Caller,
    call::CallEvent,
    id::Tenant,
    idempotency::IdempotencyEvent,
    policy::{PolicyEvent, zone_slack},
    protected_resource::ProtectedResourceEvent,
    scim_user::ScimUserEvent,
    session::SessionEvent,
    signing_key::SigningKeyEvent,
    token::TokenEvent,
    webhook::WebhookEvent,
};
use crate::limits;

/// Removes expired records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tick;

impl Decide for Tick {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let events = state.expired(at).take(limits::PRUNE_BATCH_MAX).collect();
        Ok(Decision::of(events, ()))
    }
}

/// Returns the seconds from `at` until a tick has removed a record that is due at `due_at`.
pub(crate) fn wait_s(at: Millis, due_at: Millis) -> Seconds {
    // The leader looks for due records about once a second.
    due_at.saturating_sub(at).div_ceil(1000) + 1
}

fn system(fact: impl Into<Fact>) -> Event {
    Event::new(Tenant::SYSTEM, fact)
}

impl State {
    /// Returns whether a [`Tick`] at `at` would change anything.
    pub fn is_tick_due(&self, at: Millis) -> bool {
        self.expired(at).next().is_some()
    }

    /// Returns events that remove expired records. For kinds of records that can be large, only a
    /// few are removed per tick.
    fn expired(&self, at: Millis) -> impl Iterator<Item = Event> {
        let max_large = limits::PRUNE_BATCH_LARGE_MAX;

        let tokens = self
            .tokens
            .expired(at)
            .map(TokenEvent::Expired)
            .chain(self.tokens.removable(at).map(TokenEvent::Forgotten));
        let keys = self.api_keys.due(at).map(|key| ApiKeyEvent::PreviousSecretForgotten(key.id));
        let secrets = self
            .retired_secrets
            .secrets
            .expired(at)
            .copied()
            .map(ApiKeyEvent::RetiredSecretForgotten);

        // A window outlasts its end, which new time zone data may postpone.
        let ended_by = at.saturating_sub(zone_slack(self.version));
        let windows =
            self.policies.windows.open.expired(ended_by).chain(self.policies.windows.orphans());
        let nonces = self
            .nonces
            .used
            .expired(at)
            .map(|&(agent, nonce)| TokenEvent::NonceForgotten(agent, nonce));
        let denials = self.denials.reasons.expired(at).copied().map(TokenEvent::DenialForgotten);
        let attempts = self.attempts.admitted.expired(at).copied().map(CallEvent::AttemptForgotten);
        let reported = self.reported.pages.expired(at).copied().map(CallEvent::ReportedForgotten);

        let webhooks = self
            .webhooks
            .due(at)
            .take(max_large)
            .map(|webhook| WebhookEvent::PreviousSecretForgotten(webhook.id));
        let sessions = self.sessions.due(at).map(|session| SessionEvent::Forgotten(session.id));
        let grants =
            self.grants.due(at).take(max_large).map(move |grant| self.sweep_grant(grant, at));
        let users = self.scim_users.orphans().take(max_large).map(ScimUserEvent::Forgotten);

        let budgets =
            self.denials.budgets.expired(at).copied().map(TokenEvent::DenialBudgetRefilled);
        let targets = self.revoked_targets.all.expired(at).map(|(tenant, key)| {
            ProtectedResourceEvent::RevocationForgotten(*tenant, Arc::clone(key))
        });
        let replies = self.replies.expired(at).map(IdempotencyEvent::ReplyForgotten);
        let approvals = self.approvals.due(at).take(max_large).map(expire_approval);
        // Agents come after tokens, so a tick never leaves a token without its agent.
        let agents = self.removable_agents(at).take(max_large).map(AgentEvent::Forgotten);

        tokens
            .map(system)
            .chain(keys.chain(secrets).map(system))
            .chain(windows.map(|key| system(PolicyEvent::ThrottleForgotten(key.clone()))))
            .chain(nonces.chain(denials).map(system))
            .chain(attempts.chain(reported).map(system))
            .chain(self.due_denial_series(at).take(max_large))
            .chain(webhooks.map(system))
            .chain(replies.map(system))
            .chain(sessions.map(system))
            .chain(grants.map(system))
            .chain(users.map(system))
            .chain(budgets.map(system))
            .chain(targets.map(system))
            .chain(self.orphaned_key_removals(at).take(max_large).map(system))
            .chain(approvals)
            .chain(agents.map(system))
            // The purge must come after approvals and grants, because expiring or sweeping one
            // writes it back to the state.
            .chain(self.purge_steps(at).take(max_large).map(system))
            // A signing key must outlive the tokens it signed. A batch that gets this far already
            // includes every expired token.
            .chain(self.signing_keys.removable(at).map(SigningKeyEvent::Forgotten).map(system))
    }
}

/// Expires an open approval, or removes a closed one.
fn expire_approval(approval: &Arc<Approval>) -> Event {
    let event = if approval.status.is_open() {
        let status = ApprovalStatus::Expired;
        ApprovalEvent::Expired(Arc::new(Approval { status, ..Approval::clone(approval) }))
    } else {
        ApprovalEvent::Forgotten(approval.id)
    };
    Event::new(approval.tenant, event)
}
