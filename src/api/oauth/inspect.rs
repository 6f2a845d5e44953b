//! Introspection (RFC 7662).
//!
//! An API key sees every token of its tenant, and an agent its own and those that derive from them. The agent
//! of a service also sees the tokens for that service. Everything else is "not active", so it tells a stranger
//! nothing. So is a refresh token, which no service must accept.

use authrai_core::{
    id::AgentId,
    token::{ANY_TARGET, Lineage, TokenFingerprint},
    verify::{Reason, Valid, Verdict},
};
use axum::{
    Json,
    extract::{Request, State},
};
use serde_json::{Value, json};

use super::{
    asker::{authenticate, token_in},
    error::as_error,
    request::read_form,
    server::Server,
};
use crate::api::{
    app::App,
    extract::{Answer, Client, body::receive, perm},
    problem::{Code, Problem},
    routes::verify::verdict_on,
    wire::token::verdict::VerifyToken,
};

/// Returns whether the agent can see the token: its own, one that derives from its own, or one that is
/// for its service.
fn sees(state: &authrai_core::State, agent: AgentId, valid: &Valid) -> bool {
    let holders = valid.lineage.iter().flat_map(|lineage| &lineage.holders);
    let target = &*authrai_token::target::normalised(&valid.access.target_service);
    let is_for_service = state.is_service_at(valid.agent.tenant, target, agent)
        || target == ANY_TARGET && state.is_service(valid.agent.tenant, agent);
    valid.agent.id == agent || holders.into_iter().any(|holder| *holder == agent) || is_for_service
}

/// `POST …/oauth/introspect`
pub async fn introspect(
    State(app): State<App>,
    server: Server,
    request: Request,
) -> Result<Json<Value>, Problem> {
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
    let token = token_in(&form)?;
    let verdict = match verify_for_own_target(&app, client, &server, token).await? {
        // Another node issued the token a moment ago, and this one has only now learned its target.
        Verdict::Invalid(Reason::WrongTarget) => {
            verify_for_own_target(&app, client, &server, token).await?
        }
        verdict => verdict,
    };
    let view = app.views.without_lease();
    let is_visible =
        |valid: &Valid| asker.agent.is_none_or(|agent| sees(&view.state, agent, valid));
    Ok(Json(match verdict {
        Verdict::Valid(valid) if is_visible(&valid) => describe(&view.state, &valid, &server),
        Verdict::Valid(_) | Verdict::Invalid(_) | Verdict::Unseen => json!({"active": false}),
    }))
}

/// Verifies a token as its own service would. Introspection leaves the check of `aud` to the caller.
async fn verify_for_own_target(
    app: &App,
    client: Client,
    server: &Server,
    token: &str,
) -> Answer<Verdict> {
    let issued = app.views.without_lease().state.tokens.find(&TokenFingerprint::of(token)).cloned();
    let question = VerifyToken {
        token: token.to_owned(),
        target_service: issued.and_then(|it| Some(it.access?.target_service.to_string())),
        environment: Some(server.tenant.environment),
        organization_id: Some(server.tenant.org),
        ..VerifyToken::default()
    };
    Ok(verdict_on(app, client, &question).await?.verdict)
}

/// Returns the members of RFC 7662, section 2.2, and our own.
fn describe(state: &authrai_core::State, valid: &Valid, server: &Server) -> Value {
    let domains = valid.verified_domains.iter().flat_map(|names| names.iter());
    let agent = valid.agent.id.to_string();
    let lineage = valid.lineage.as_deref();
    let mut body = json!({
        "active": true,
        "scope": valid.access.scope.join(" "),
        "client_id": agent,
        "sub": lineage.map_or_else(|| agent.clone(), Lineage::subject),
        "aud": valid.access.target_service.as_ref(),
        "iss": server.issuer,
        "exp": valid.expires_at,
        "iat": valid.issued_at,
        "jti": valid.token_id.to_string(),
        "token_type": "Bearer",
        "org": server.tenant.org.to_string(),
        "env": server.tenant.environment.as_str(),
        "owner": valid.agent.owner,
        "verified_domains": domains.map(AsRef::as_ref).collect::<Vec<&str>>(),
    });
    if let Some(intent) = valid.intent.as_deref() {
        body["intent"] = intent.into();
    }
    // The same members as in the token itself.
    let origin = lineage.map(|lineage| {
        let person = state.revealed(server.tenant, &valid.access.target_service, lineage.mandate);
        serde_json::to_value(lineage.claims(valid.may_act, person))
    });
    if let (Some(body), Some(Ok(Value::Object(origin)))) = (body.as_object_mut(), origin) {
        body.extend(origin);
    }
    body
}
