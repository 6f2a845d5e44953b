//! Introspection (RFC 7662).
//!
//! An API key sees every token of its tenant, and an agent its own and those that derive from them. The agent
//! of a service also sees the tokens for that service. Everything else is "not active", so it tells a stranger
//! nothing. So is a refresh token, which no service must accept.

use authrai_core::{
    id::AgentId,
    token::{ANY_TARGET, Lineage},
    verify::{Valid, Verdict, VerifyRequest},
};
use authrai_token::target::normalised;
use axum::{
    extract::{Request, State},
    response::Response,
};

use super::{
    asker::{authenticate, token_in},
    error::as_error,
    request::read_form,
    server::Server,
};
use crate::api::{
    app::App,
    extract::{
        Answer, Client,
        body::{ANSWER_USUAL_BYTES, json_answer, receive},
        perm,
    },
    freshness::verdicts::{Finding, Question, Verifier},
    problem::Code,
    wire::json_object::JsonObject,
};

/// Returns whether the agent can see the token: its own, one that derives from its own, or one that is
/// for its service.
fn sees(state: &authrai_core::State, agent: AgentId, valid: &Valid<'_>) -> bool {
    let (tenant, target) = (valid.agent.tenant, &*valid.access.target_service);
    valid.agent.id == agent
        || valid.lineage.as_ref().is_some_and(|lineage| lineage.holders.contains(&agent))
        // Most targets are in their normal form, which takes longer to compute than the verdict.
        || state.is_service_at(tenant, target, agent)
        || target == ANY_TARGET && state.is_service(tenant, agent)
        || state.is_service_at(tenant, &normalised(target), agent)
}

/// `POST …/oauth/introspect`. The caller checks `aud`.
pub async fn introspect(
    State(app): State<App>,
    server: Server,
    request: Request,
) -> Answer<Response> {
    let address = Client::anonymous(request.extensions());
    if let Some(rates) = &app.address_rates {
        rates.check(address)?;
    }
    let (mut parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    let asker = authenticate::<perm::TokensRead>(&app, &server, &mut parts, &form).await;
    // A key without the right is a 401 here (RFC 7662, section 2.3).
    let asker = asker.map_err(|problem| {
        match [Code::MISSING_PERMISSION, Code::WRONG_KIND_OF_KEY].contains(&problem.code) {
            true => as_error(problem, 401, "invalid_client"),
            false => problem,
        }
    })?;
    // An agent takes nothing from the shares of the keys.
    let client =
        if asker.agent.is_some() { address } else { Client::Organization(server.tenant.org) };
    let request = VerifyRequest {
        is_for_any_target: true,
        environment: Some(server.tenant.environment),
        organization: Some(server.tenant.org),
        ..VerifyRequest::of(token_in(&form)?)
    };
    let show = |Finding { verdict, state, .. }: Finding<'_>| {
        let mut text = Vec::with_capacity(ANSWER_USUAL_BYTES);
        JsonObject::write(&mut text, |body| match verdict {
            Verdict::Valid(valid) if asker.agent.is_none_or(|agent| sees(state, agent, &valid)) => {
                describe(body, &valid, state, &server);
            }
            Verdict::Valid(_) | Verdict::Invalid(_) | Verdict::Unseen => {
                body.value("active", &false);
            }
        });
        json_answer(text)
    };
    Verifier::new(&app, client).verify(Question { request, max_staleness: None }, show).await
}

/// Adds the members of RFC 7662, section 2.2, and our own.
fn describe(
    body: &mut JsonObject<'_>,
    valid: &Valid<'_>,
    state: &authrai_core::State,
    server: &Server,
) {
    let (tenant, target) = (server.tenant, &*valid.access.target_service);
    let (agent, lineage) = (valid.agent.id.text(), valid.lineage.as_ref());
    body.value("active", &true);
    body.value("scope", &valid.access.scope.join(" "));
    body.short("client_id", agent);
    body.short("sub", lineage.and_then(Lineage::subject_text).unwrap_or(agent));
    body.value("aud", target);
    body.value("iss", &server.issuer);
    body.value("exp", &valid.expires_at);
    body.value("iat", &valid.issued_at);
    body.short("jti", valid.token_id.text());
    body.value("token_type", "Bearer");
    body.short("org", tenant.org.text());
    body.value("env", tenant.environment.as_str());
    body.value("owner", &valid.agent.owner);
    body.value("verified_domains", &Vec::from_iter(state.shown_domains(tenant.org)));
    if let Some(intent) = valid.intent {
        body.value("intent", intent);
    }
    // The same members as in the token itself.
    if let Some(lineage) = lineage {
        body.flatten(
            &lineage.claims(valid.may_act, state.revealed(tenant, target, lineage.mandate)),
        );
    }
}
