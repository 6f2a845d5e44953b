//! Introspection (RFC 7662) and revocation (RFC 7009).
//!
//! An API key sees and revokes every token of its tenant, and an agent its own and those that derive from
//! them. The agent of a service also sees the tokens for that service. Everything else is "not active" to
//! introspection, so it tells a stranger nothing.

use authrai_core::{
    Refusal,
    id::AgentId,
    token::{ANY_TARGET, Lineage, RevokeToken, TokenFingerprint},
    verify::{Reason, Valid, Verdict},
};
use axum::{
    Json,
    extract::{FromRequestParts, Request, State},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde_json::{Value, json};

use super::{
    client_auth::bearer_of_basic,
    error::{as_error, invalid_client, invalid_request},
    request::{self, read_form},
    server::Server,
};
use crate::{
    actors::{CommandError, RequestContext},
    api::{
        app::App,
        extract::{Answer, Caller, Client, LOG_INDEX, auth::Requires, body::receive, perm},
        freshness::catch_up::catch_up_for_min_index,
        problem::{Code, Problem},
        routes::verify::verdict_on,
        wire::token::{revocation::TokenName, verdict::VerifyToken},
    },
    oauth::Form,
};

/// The refusals of an assertion that the cluster has no room to remember.
const QUOTAS: [Code; 2] = [Code::LIMIT_REACHED, Code::PLAN_LIMIT_REACHED];

/// The party that asks about a token.
struct Asker {
    context: RequestContext,
    /// `None` for an API key.
    agent: Option<AgentId>,
}

/// Reads the form, and authenticates its sender: an API key with permission `P`, or an agent.
async fn read<P: Requires>(app: &App, server: &Server, request: Request) -> Answer<(Form, Asker)> {
    let (mut parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    if let Some(bearer) = bearer_of_basic(&parts.headers) {
        parts.headers.insert(header::AUTHORIZATION, bearer);
    }
    let given = parts.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let has_key = given.is_some_and(|value| value.to_ascii_lowercase().starts_with("bearer "));
    let has_secret = ["client_secret", "client_assertion"].iter().any(|it| form.get(it).is_some());
    if has_key && has_secret {
        return Err(invalid_request("The request authenticates its sender in two ways. Use one."));
    }
    let asker = if has_key {
        let caller = Caller::<P>::from_request_parts(&mut parts, app).await?;
        if caller.tenant() != server.tenant {
            return Err(invalid_client(
                "The API key belongs to another organisation or environment.",
            ));
        }
        Asker { context: caller.context(), agent: None }
    } else {
        let (headers, extensions) = (&parts.headers, &parts.extensions);
        let request = request::Request { app, server, headers, extensions, form: &form };
        catch_up_for_min_index(app, request.client(), headers).await?;
        let client = request.authenticate().await?;
        if client.workload.as_ref().is_some_and(|workload| workload.has_single_use) {
            return Err(invalid_client(
                "This token of the platform works once, for a token request. Authenticate in another way.",
            ));
        }
        let id = client.agent.id;
        match request.use_up(id, client.signed).await {
            // No quota stops a revocation, and the same quota stops a replay of the assertion.
            Err(problem) if request.payer().is_urgent && QUOTAS.contains(&problem.code) => {}
            used => used?,
        }
        Asker { context: request.context(id, client.credential), agent: Some(id) }
    };
    Ok((form, asker))
}

/// Returns whether the agent can see the token: its own, one that derives from its own, or one that is
/// for its service.
fn sees(state: &authrai_core::State, agent: AgentId, valid: &Valid) -> bool {
    let holders = valid.lineage.iter().flat_map(|lineage| &lineage.holders);
    let target = &*authrai_token::target::normalised(&valid.access.target_service);
    let is_for_service = state.is_service_at(valid.agent.tenant, target, agent)
        || target == ANY_TARGET && state.is_service(valid.agent.tenant, agent);
    valid.agent.id == agent || holders.into_iter().any(|holder| *holder == agent) || is_for_service
}

fn token_in(form: &Form) -> Result<&str, Problem> {
    form.get("token").ok_or_else(|| invalid_request("token is missing."))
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
    let read = read::<perm::TokensRead>(&app, &server, request).await;
    // A key without the right is a 401 here (RFC 7662, section 2.3).
    let (form, asker) = read.map_err(|problem| {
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
        Verdict::Valid(valid) if is_visible(&valid) => describe(&valid, &server),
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
fn describe(valid: &Valid, server: &Server) -> Value {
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
    let origin = lineage.map(|lineage| serde_json::to_value(lineage.claims(valid.may_act)));
    if let (Some(body), Some(Ok(Value::Object(origin)))) = (body.as_object_mut(), origin) {
        body.extend(origin);
    }
    body
}

/// `POST …/oauth/revoke`. Answers only when no node can still call the token valid.
pub async fn revoke(
    State(app): State<App>,
    server: Server,
    request: Request,
) -> Result<Response, Problem> {
    let (form, asker) = read::<perm::TokensRevoke>(&app, &server, request).await?;
    let name = TokenName::Text(token_in(&form)?.to_owned());
    let command = RevokeToken(name.meant(&app.views.without_lease().state));
    match app.requests.propose(asker.context, command).await {
        Ok(completed) => {
            Ok([(LOG_INDEX.clone(), HeaderValue::from(completed.index))].into_response())
        }
        // The token has ended already, or never existed (RFC 7009, section 2.2).
        Err(CommandError::Refused(Refusal::NotFound(_))) => Ok(StatusCode::OK.into_response()),
        Err(error) => Err(error.into()),
    }
}
