//! Authenticates the caller of a tool by their access token.

use std::sync::Arc;

use authrai_core::{
    Actor,
    id::{AgentId, Environment, PersonId, Tenant},
    verify::{Reason, Valid, Verdict, VerifyRequest, View, decide_hit},
};
use authrai_node::actors::{Lane, RequestContext};
use axum::{
    extract::FromRequestParts,
    http::{Extensions, request::Parts},
};

use super::credential::bearer;
use crate::{
    admission::notes::Notes,
    app::App,
    caller_rate::{self, RatedCaller},
    extract::body::LargeBody,
    freshness::{
        catch_up::wait_for_min_index,
        verdicts::{Verifier, VerifyOutcome, VerifyParams},
    },
    problem::{ApiResult, Code, Extension, Problem},
    request::{client::Client, context::context_of},
};

/// A valid access token from `Authorization: Bearer`, verified before the body is read. Its target
/// has not been checked yet.
pub struct AccessToken {
    pub text: String,
    pub tenant: Tenant,
    pub agent: AgentId,
    /// The person on whose behalf the agent acts.
    pub person: Option<PersonId>,
    context: RequestContext,
}

impl FromRequestParts<App> for AccessToken {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> ApiResult<Self> {
        let text = bearer(&parts.headers).map_err(|_| missing())?;
        let client = Client::anonymous(&parts.extensions);
        let request = VerifyRequest { is_for_any_target: true, ..VerifyRequest::of(text) };
        let holder = |outcome: VerifyOutcome<'_>| {
            valid(outcome.verdict).map(|it| {
                let person = it.delegation_chain.and_then(|chain| chain.on_behalf_of);
                (it.agent.tenant, it.agent.id, person.map(|it| it.person))
            })
        };
        let params = VerifyParams { request, max_staleness: None };
        let holder = Verifier::for_call(app, client).verify(params, holder).await?;
        if let (Err(_), Some(rates)) = (&holder, &app.address_rates) {
            rates.check(client)?;
        }
        let (tenant, agent, person) = holder?;
        let context = context_of(Actor::Agent(agent), tenant.org, &parts.extensions);
        let token = Self { text: text.to_owned(), tenant, agent, person, context };
        token.charge(app, &mut parts.extensions)?;
        wait_for_min_index(app, Client::Calls(tenant.org), &parts.headers).await?;
        Ok(token)
    }
}

impl AccessToken {
    /// Charges the request to the caller. Until now it was charged to its address, which all callers
    /// of a tool server share.
    fn charge(&self, app: &App, extensions: &mut Extensions) -> ApiResult<()> {
        let client = Client::Calls(self.tenant.org);
        let _ = Notes::of(extensions).client.set(client);
        if let Some(large) = extensions.get_mut::<LargeBody>() {
            large.client = client;
            large.charge.move_to(&app.budgets, self.tenant.org, self.caller());
        }
        let caller = RatedCaller::ToolCaller(self.caller(), self.tenant);
        caller_rate::count(app, caller, true, extensions)
    }

    /// Returns the id of the person, or else the agent, whose share of this node the call uses.
    pub fn caller(&self) -> [u8; 16] {
        self.person.map_or(self.agent.0, |person| person.0)
    }

    /// Returns the latest view. It has the token, but may be too old to show a revocation, so the
    /// core must check the token again before anything is granted.
    pub fn view(&self, app: &App) -> Arc<View> {
        Arc::clone(&app.views.without_lease())
    }

    /// Checks further conditions in a view from [`Self::view`].
    ///
    /// # Errors
    ///
    /// [`Code::INVALID_TOKEN`].
    pub fn check<'a>(view: &'a View, conditions: &VerifyRequest<'_>) -> ApiResult<Valid<'a>> {
        valid(decide_hit(view, 0, conditions).unwrap_or(Verdict::Invalid(Reason::Expired)))
    }

    /// Returns the context for the caller's commands.
    pub fn context(&self) -> RequestContext {
        let is_test = self.tenant.environment == Environment::Test;
        RequestContext {
            lane: Lane { is_agent: true, is_test, is_urgent: false },
            ..self.context.clone()
        }
    }
}

fn valid(verdict: Verdict<'_>) -> ApiResult<Valid<'_>> {
    match verdict {
        Verdict::Valid(valid) => Ok(valid),
        Verdict::Invalid(reason) => Err(invalid_token(explained(reason))),
        Verdict::Unseen => Err(invalid_token(Reason::NotIssued.as_str())),
    }
}

/// Explains the reasons that point to a mistake in the request.
fn explained(reason: Reason) -> &'static str {
    match reason {
        Reason::Malformed => "malformed. Send the agent's access token, not an API key",
        Reason::WrongTarget => "wrong_target. Set target_service to the resource that it is for",
        Reason::SingleUse => "single_use. Consume it with POST /v1/tokens/consume instead",
        other => other.as_str(),
    }
}

fn missing() -> Problem {
    let detail = "Send the caller's access token in one Authorization: Bearer header.";
    Code::MISSING_TOKEN
        .problem(detail)
        .with(Extension::Challenge("Bearer realm=\"authrai\"".into()))
}

/// Returns the 401 for an access token that is invalid for `reason`.
pub fn invalid_token(reason: &str) -> Problem {
    let challenge = r#"Bearer realm="authrai", error="invalid_token""#;
    let detail = format!("The caller's access token is not valid for this call: {reason}.");
    Code::INVALID_TOKEN.problem(detail).with(Extension::Challenge(challenge.into()))
}

/// Returns the 403 for an access token that lacks one of `scopes`.
pub fn insufficient_scope(scopes: &[String]) -> Problem {
    let scopes = scopes.join(" ");
    let challenge =
        format!(r#"Bearer realm="authrai", error="insufficient_scope", scope="{scopes}""#);
    let detail = format!("The call requires a token with the scopes: {scopes}.");
    Code::INSUFFICIENT_SCOPE.problem(detail).with(Extension::Challenge(challenge))
}
