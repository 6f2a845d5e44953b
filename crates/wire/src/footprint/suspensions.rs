//! Chooses the suspensions that contain a footprint.

use std::collections::BTreeSet;

use authrai_core::{
    change_set::Suspension,
    id::{AgentId, Environment, Tenant},
    token::TokenRecord,
};
use authrai_http::objects::Object;
use serde::Serialize;
use utoipa::ToSchema;

use super::Footprint;
use crate::limits::CONTAINED_TOKENS_MAX;

/// How many objects containment suspends or has suspended, in both environments.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Contained {
    /// Tokens that are revoked, not counting those derived from them.
    pub tokens: usize,
    /// Agents that are paused.
    pub agents: usize,
    /// Keys that are disabled.
    pub api_keys: usize,
    /// Workload identities that are removed.
    pub identities: usize,
    /// Trusted issuers that are disabled.
    pub trusted_issuers: usize,
    /// Identity providers that are disabled or lose their SCIM secret. Disabling one signs out its people.
    pub identity_providers: usize,
    /// Webhooks that are disabled.
    pub webhooks: usize,
    /// People who are signed out.
    pub people: usize,
}

/// The suspensions that contain a footprint, in the order in which to apply them.
pub struct Suspensions {
    pub all: Vec<(Suspension, Environment)>,
    /// Whether any of them disables a credential, which may have been used in the meantime.
    pub has_credentials: bool,
    tokens: usize,
}

impl Contained {
    /// Counts `suspensions` too.
    pub fn and(mut self, suspensions: &Suspensions) -> Self {
        let mut providers = BTreeSet::new();
        for (suspension, _) in &suspensions.all {
            match suspension {
                Suspension::DisableApiKey(_) => self.api_keys += 1,
                Suspension::SignOut(_) => self.people += 1,
                Suspension::DisableIssuer(_) => self.trusted_issuers += 1,
                Suspension::RemoveIdentity(_) => self.identities += 1,
                Suspension::PauseAgent(_) => self.agents += 1,
                Suspension::DisableWebhook(_) => self.webhooks += 1,
                Suspension::RemoveScimSecret(id) | Suspension::DisableProvider(id) => {
                    self.identity_providers += usize::from(providers.insert(id));
                }
                Suspension::RevokeAgentTokens(_) | Suspension::RevokeToken(_) => {}
            }
        }
        Self { tokens: self.tokens + suspensions.tokens, ..self }
    }
}

impl Suspensions {
    /// Returns what is left to suspend.
    pub fn of(footprint: Footprint<'_>) -> Self {
        let (mut all, mut agents) = (BTreeSet::new(), BTreeSet::new());
        for it in footprint.exposures().into_iter().flatten() {
            all.extend(it.suspension.map(|suspension| (suspension, it.environment)));
            // The party may know this agent's own key, so all of its tokens are suspect.
            if let (Object::Agent(agent), None | Some(Suspension::PauseAgent(_))) =
                (it.object, it.suspension)
            {
                agents.insert((agent.id, it.environment));
            }
        }
        let has_credentials = !all.is_empty();
        let tokens = || footprint.tenants().flat_map(|it| footprint.tokens(it, &agents));
        let is_flood = tokens().nth(CONTAINED_TOKENS_MAX).is_some();
        let mut count = 0;
        for (token, environment) in tokens() {
            let (id, agent) = (token.live.id, token.live.agent);
            let is_whole = is_flood || agents.contains(&(agent, environment));
            let revoke = if is_whole {
                Suspension::RevokeAgentTokens(agent)
            } else {
                Suspension::RevokeToken(id)
            };
            all.insert((revoke, environment));
            count += 1;
        }
        // An agent without tokens may still have grants.
        all.extend(
            agents
                .iter()
                .map(|(id, environment)| (Suspension::RevokeAgentTokens(*id), *environment)),
        );
        Self { all: all.into_iter().collect(), has_credentials, tokens: count }
    }
}

impl Footprint<'_> {
    /// Returns the live tokens of `agents`, and those that the party may have requested.
    fn tokens(
        &self,
        tenant: Tenant,
        agents: &BTreeSet<(AgentId, Environment)>,
    ) -> impl Iterator<Item = (&TokenRecord, Environment)> {
        let all =
            self.state.live_tokens(tenant, self.at / 1000).map(move |it| (it, tenant.environment));
        all.filter(|(it, environment)| {
            agents.contains(&(it.live.agent, *environment)) || self.requested(it)
        })
    }

    fn requested(&self, token: &TokenRecord) -> bool {
        let Some(access) = &token.access else { return false };
        let agent = self.state.agents.get(&token.live.agent);
        let has_older_key =
            access.used_agent_key && agent.is_some_and(|it| it.updated_at < self.since);
        self.is_among(&access.requesters)
            && u64::from(token.issued_at) >= self.since / 1000
            && !has_older_key
    }
}
