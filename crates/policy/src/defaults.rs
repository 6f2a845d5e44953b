//! Request sources, and the default each gets when no rule matches.
//!
//! Both `match` expressions are exhaustive, so a new grant type or entry point cannot inherit a
//! default by accident. `docs/policies.md` shows the same table.

use authrai_core::{
    State,
    organization::DefaultEffect,
    policy::{PolicyDecision, PolicyResult},
    protected_resource::Exclusion,
    token::{GrantType, Parties, RequestRef},
};

/// Who chose the scopes and the target of a token request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestSource {
    /// A caller with `tokens:issue`, through `POST /v1/tokens`.
    ApiKey,
    /// The agent itself: client credentials, a workload token, or an ID-JAG without `scope`.
    Agent,
    /// A person's consent: an authorization code or a refresh token.
    Consent,
    /// An identity provider, through an ID-JAG with `scope`.
    Assertion,
    /// An exchange that keeps the subject token's target, or narrows `any`.
    Exchange,
    /// An exchange that replaces a specific target.
    ExchangeToNewTarget,
}

impl RequestSource {
    /// All sources.
    pub const ALL: [Self; 6] = [
        Self::ApiKey,
        Self::Agent,
        Self::Consent,
        Self::Assertion,
        Self::Exchange,
        Self::ExchangeToNewTarget,
    ];

    /// Returns the API name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ApiKey => "api_key",
            Self::Agent => "agent",
            Self::Consent => "consent",
            Self::Assertion => "assertion",
            Self::Exchange => "exchange",
            Self::ExchangeToNewTarget => "exchange_to_new_target",
        }
    }

    fn of(request: RequestRef<'_>, parties: &Parties) -> Self {
        // A call needs a source only if it uses a scope that its token lacks, and only a person's
        // consent can allow that.
        let RequestRef::Token(request) = request else { return Self::Consent };
        match request.source.grant {
            GrantType::None => Self::ApiKey,
            GrantType::JwtBearer if request.source.has_asserted_scope => Self::Assertion,
            GrantType::ClientCredentials | GrantType::JwtBearer => Self::Agent,
            GrantType::AuthorizationCode | GrantType::RefreshToken => Self::Consent,
            GrantType::TokenExchange if parties.changes_target => Self::ExchangeToNewTarget,
            GrantType::TokenExchange => Self::Exchange,
        }
    }
}

/// How a request is treated before any rule is taken into account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Baseline {
    /// The environment's `default_effect` applies.
    Environment(DefaultEffect),
    /// The request is a call within its access token's scopes. Only call rules can restrict it.
    Covered,
    /// Denied unless an `allow` rule or an approval grants it, because nothing else limits the
    /// agent's scopes.
    NeedsRule,
    /// Denied unless an `allow` rule names the target.
    NeedsRuleForTarget,
    /// Denied regardless of the rules, because the target does not allow the person.
    Excluded(Exclusion),
}

impl Baseline {
    /// Looks up the baseline for `request`.
    pub fn of(state: &State, request: RequestRef<'_>, parties: &Parties) -> Self {
        let agent = &parties.agent;
        let target = request.target_service();
        if let Some(person) = parties.person.as_deref()
            && let Some(exclusion) = state.resources.exclusion(agent.tenant, target, person)
        {
            return Self::Excluded(exclusion);
        }
        if request.call().is_some() && parties.on_approval.is_empty() {
            return Self::Covered;
        }

        match RequestSource::of(request, parties) {
            RequestSource::ExchangeToNewTarget => Self::NeedsRuleForTarget,
            RequestSource::Agent if agent.client.allowed_scope.is_none() => Self::NeedsRule,
            RequestSource::Agent
            | RequestSource::ApiKey
            | RequestSource::Consent
            | RequestSource::Assertion
            | RequestSource::Exchange => {
                Self::Environment(state.organizations.settings(agent.tenant).default_effect)
            }
        }
    }

    /// Returns the effect if no rule matches.
    pub const fn effect(self) -> DefaultEffect {
        match self {
            Self::Environment(effect) => effect,
            Self::Covered => DefaultEffect::Allow,
            Self::NeedsRule | Self::NeedsRuleForTarget | Self::Excluded(_) => DefaultEffect::Deny,
        }
    }

    /// Turns `result` into a denial if the target excludes the person. Policies cannot grant access
    /// to anyone outside the resource's `allowed_people`.
    pub fn enforce(self, result: &mut PolicyResult) {
        if !matches!(self, Self::Excluded(_)) {
            return;
        }

        result.throttles.clear();
        result.error = None;
        result.other_errors.clear();
        if !matches!(result.decision, PolicyDecision::Deny(_)) {
            result.decision = PolicyDecision::Deny(None);
        }
    }
}
