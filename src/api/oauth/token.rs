//! The token endpoint (RFC 6749, section 3.2).
//!
//! An agent requests a token for itself, or exchanges one that it has received. The same policies decide
//! as for `POST /v1/tokens`. While a person has to approve the request, the agent repeats it, as a device
//! does (RFC 8628, section 3.5).

use std::sync::Arc;

use axum::{
    Json,
    extract::{Request as HttpRequest, State},
    http::HeaderValue,
    response::{IntoResponse, Response},
};
use serde_json::json;

use super::{
    access::Access,
    client_auth::AgentClient,
    error::{as_error, as_grant, invalid_request},
    exchange,
    request::{Request, read_form},
    server::Server,
    workload,
};
use crate::{
    actors::{CommandError, IssuedToken, NewSource, NewToken, TokenAnswer},
    api::{
        app::App,
        body::receive,
        catch_up::catch_up_for_min_index,
        error::{policy_denied, policy_throttled},
        fields::Faults,
        problem::{Code, Extension, OAuthError, Problem},
        reply::{Answer, LOG_INDEX},
        rules,
        serving::{now_s, serve},
    },
    domain::{
        self, AgentId, Approval, ApprovalId, ApprovalStatus, Credential, ForeignProof, GrantType,
        Hash, Lineage, Person, Refusal, TokenSource, TrustedIssuer,
    },
    limits,
    oauth::{Bounds, Form, ID_JAG, Jws, PersonAssertion, resource_key},
};

/// Seconds between two attempts of a client that waits for an approval.
const INTERVAL_S: u64 = 5;

/// The type of every token that this endpoint issues (RFC 8693, section 3).
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

/// `POST …/oauth/token`
pub async fn issue(
    State(app): State<App>,
    server: Server,
    request: HttpRequest,
) -> Answer<Response> {
    let (app, server) = (&app, &server);
    let (parts, body) = request.into_parts();
    let form = read_form(&parts, &receive(&parts, body).await?)?;
    let (headers, extensions) = (&parts.headers, &parts.extensions);
    let request = Request { app, server, headers, extensions, form: &form };
    catch_up_for_min_index(app, request.client(), headers).await?;
    let grant = match read_grant(&form) {
        Err(problem) if !request.has_credentials() => return Err(problem),
        // The assertion of the client is used up, even if its grant is wrong.
        grant => grant,
    };
    let client = match &grant {
        Ok((_, Some(jws))) if jws.typ.as_deref() != Some(ID_JAG) => {
            request.authenticate_workload(jws).await?
        }
        _ => request.authenticate().await?,
    };
    let kind = grant.as_ref().map_or(GrantType::None, |(kind, _)| *kind);
    let (agent, signed) = (client.agent.id, client.signed);
    // The source of the token has the proof of a workload, and can use it up.
    let credential = client.credential.clone().filter(|it| !matches!(it, Credential::Workload(_)));
    let new = async {
        let (_, assertion) = grant?;
        let grant = Grant::read(&request, kind, client, assertion.as_ref()).await?;
        let new = grant.into_token(&request)?;
        new.check_size(now_s(app, &app.views.without_lease().state))?;
        Ok(new)
    };
    let new = match new.await {
        Ok(new) => new,
        Err(problem) => {
            request.use_up(agent, signed).await?;
            return Err(problem);
        }
    };
    let (asked, has_limited_scope) = (new.approval, new.has_limited_scope());
    let context = request.context(agent, credential);
    let completed = match app.requests.request_token(context, new).await {
        Err(error @ CommandError::Refused(Refusal::ProofRefused(())))
            if kind == GrantType::JwtBearer =>
        {
            return Err(as_grant(error.into()));
        }
        Err(CommandError::Refused(Refusal::ApprovalNot(ApprovalStatus::Pending))) => {
            let view = app.views.without_lease();
            let pending = asked.and_then(|id| view.state.approvals.find(server.tenant, id));
            return Err(
                pending.map_or_else(|| Code::APPROVAL_PENDING.problem(WAITS), |it| waits(it))
            );
        }
        answer => answer.map_err(|error| with_advice(error.into(), asked.is_some()))?,
    };
    match completed.value {
        TokenAnswer::Issued(issued) => Ok(success(&issued, kind, completed.index)),
        TokenAnswer::Pending(approval) => Err(waits(&approval)),
        TokenAnswer::Denied(None) if !has_limited_scope => Err(not_granted(agent)),
        TokenAnswer::Denied(rule) => Err(policy_denied(rule)),
        TokenAnswer::Throttled(by) => Err(policy_throttled(&by)),
    }
}

/// Returns the refusal of an agent that chooses its own scopes, and that no rule matches.
fn not_granted(agent: AgentId) -> Problem {
    Code::POLICY_DENIED.problem(format!(
        "Nothing grants these scopes to this agent, which gets none by default. Add a policy with an \
         allow rule that covers the request. Unless the default_effect of the environment is deny, \
         you can set the allowed_scope of the agent instead: authrai agent update {agent} \
         --allowed-scope SCOPES."
    ))
}

/// Reads the kind of the grant, and the assertion if that is the grant.
fn read_grant(form: &Form) -> Answer<(GrantType, Option<Jws<'_>>)> {
    let kind = read_kind(form)?;
    check_nothing_is_ignored(form, kind)?;
    let assertion = if kind == GrantType::JwtBearer { Some(read_assertion(form)?) } else { None };
    Ok((kind, assertion))
}

/// Refuses the parameters with which a client asks for less than this grant would give it.
fn check_nothing_is_ignored(form: &Form, kind: GrantType) -> Answer<()> {
    for (name, grant) in [
        ("subject_token", GrantType::TokenExchange),
        ("actor_token", GrantType::TokenExchange),
        ("assertion", GrantType::JwtBearer),
    ] {
        if kind != grant && form.get(name).is_some() {
            return Err(invalid_request(format!(
                "{name} needs the grant_type {}.",
                grant.as_str()
            )));
        }
    }
    if form.get("target_service").is_some() {
        return Err(invalid_request(
            "Name the service with resource or audience, not target_service.",
        ));
    }
    if form.get("authorization_details").is_some() {
        // RFC 9396, section 5.
        let detail = "No type of authorization_details is supported. Use scope and resource.";
        return Err(as_error(
            Code::BAD_REQUEST.problem(detail),
            400,
            "invalid_authorization_details",
        ));
    }
    Ok(())
}

fn read_kind(form: &Form) -> Answer<GrantType> {
    let name = form.get("grant_type").ok_or_else(|| invalid_request("grant_type is missing."))?;
    let mut supported = GrantType::ALL.into_iter().filter(|kind| *kind != GrantType::None);
    supported.clone().find(|kind| kind.as_str() == name).ok_or_else(|| {
        let names: Vec<&str> = supported.by_ref().map(GrantType::as_str).collect();
        let detail = format!("grant_type must be one of: {}.", names.join(", "));
        as_error(Code::BAD_REQUEST.problem(detail), 400, "unsupported_grant_type")
    })
}

/// Reads the assertion that is the grant (RFC 7523, section 2.1).
fn read_assertion(form: &Form) -> Answer<Jws<'_>> {
    let text = form.get("assertion").ok_or_else(|| invalid_request("assertion is missing."))?;
    Jws::read(text, limits::ASSERTION_MAX_BYTES).ok_or_else(|| {
        let problem = Code::ASSERTION_REFUSED.problem("The assertion is no signed JWT.");
        as_error(problem, 400, "invalid_grant")
    })
}

/// The person on whose behalf an agent acts.
struct ForPerson {
    assertion: PersonAssertion,
    issuer: Arc<TrustedIssuer>,
    proof: ForeignProof,
}

/// The authority with which an agent requests a token.
struct Grant {
    kind: GrantType,
    client: AgentClient,
    /// SHA-256 of the bytes of the token to exchange.
    exchanged: Option<Hash>,
    person: Option<ForPerson>,
}

impl Grant {
    /// Checks the token or the assertion that `client` presents.
    async fn read(
        request: &Request<'_>,
        kind: GrantType,
        client: AgentClient,
        assertion: Option<&Jws<'_>>,
    ) -> Answer<Self> {
        let exchanged = match kind {
            GrantType::TokenExchange => Some(exchange::read(request, &client.agent).await?),
            GrantType::JwtBearer | GrantType::ClientCredentials | GrantType::None => None,
        };
        let person = match assertion.filter(|jws| jws.typ.as_deref() == Some(ID_JAG)) {
            Some(jws) => {
                let (assertion, issuer, proof) =
                    workload::identify_person(request, jws, &client.agent).await?;
                Some(ForPerson { assertion, issuer, proof })
            }
            None => None,
        };
        Ok(Self { kind, client, exchanged, person })
    }

    /// Returns the token to request.
    fn into_token(self, request: &Request<'_>) -> Answer<NewToken> {
        let Self { kind, client, exchanged, person } = self;
        let (form, server) = (request.form, request.server);
        let serving = serve(request.app)?;
        let (state, now_s) = (&serving.view().state, serving.now().latest_ms / 1000);
        let agent = &client.agent;
        let exchange = exchanged.map(|token| state.exchange(now_s, agent, &token)).transpose()?;
        let of_person = person.as_ref().map(|person| &person.assertion.bounds);
        let limits_scope = exchange.is_some() || of_person.is_some_and(|it| it.scope.is_some());
        let of_workload = client.workload.as_ref().map(|workload| &workload.bounds);
        let bounds: Vec<&Bounds> = of_person.into_iter().chain(of_workload).collect();
        let Access { target, scope } =
            Access::read(state, server, form, agent, &bounds, exchange.as_ref())?;
        let lineage = match &exchange {
            Some(exchange) => exchange.lineage.clone().extended(exchange.token.live.id, agent.id),
            None => Lineage {
                person: person.as_ref().map(|person| {
                    Arc::new(Person::new(&person.issuer.issuer, &person.assertion.subject))
                }),
                ..Lineage::of_agent(agent.id)
            },
        };
        let may_act = parsed::<AgentId>(form, "may_act", "an agent")?;
        let ttl_s = read_ttl(form.get("ttl"))?;
        let issuer = match (&person, &client.workload) {
            (Some(person), _) => Some(&person.issuer),
            (None, Some(workload)) => Some(&workload.issuer),
            (None, None) => None,
        };
        let source = NewSource {
            lineage,
            expires_by: exchange.as_ref().map(|exchange| exchange.token.live.expires_at.into()),
            trusted_issuer: issuer.map(|issuer| issuer.issuer.clone()).unwrap_or_default(),
            parent_agent: exchange.as_ref().map(|exchange| exchange.token.live.agent),
            limits_scope,
            source: TokenSource {
                grant: kind,
                client_auth: client.auth,
                issuer: server.issuer.clone(),
                parent: exchanged,
                may_act,
                workload: client.workload.map(|workload| workload.proof),
                person: person.map(|person| person.proof),
            },
        };
        let format = target.resource.as_ref().map(|resource| resource.token_format);
        Ok(NewToken {
            tenant: server.tenant,
            agent: agent.id,
            scope,
            ttl_s,
            target_service: target.name,
            intent: form.get("intent").map(read_intent).transpose()?,
            signed: client.signed,
            approval: parsed::<ApprovalId>(form, "approval_id", "an approval")?,
            has_prefix: format == Some(domain::TokenFormat::Prefixed),
            source: Box::new(source),
        })
    }
}

fn read_ttl(text: Option<&str>) -> Answer<u64> {
    match text.map(str::parse) {
        None => Ok(limits::TTL_DEFAULT_S),
        Some(Ok(ttl)) if (1..=limits::TTL_MAX_S).contains(&ttl) => Ok(ttl),
        Some(_) => {
            let message = format!("must be between 1 and {} seconds", limits::TTL_MAX_S);
            Err(Problem::invalid_field("ttl", message))
        }
    }
}

fn read_intent(text: &str) -> Answer<String> {
    rules::lines(0..=limits::INTENT_MAX_CHARS)(text.into()).map_err(|Faults(faults)| {
        Problem::invalid_field("intent", faults.into_iter().map(|(_, why)| why).collect::<String>())
    })
}

fn parsed<T: std::str::FromStr>(form: &Form, field: &'static str, what: &str) -> Answer<Option<T>> {
    let parsed = form.get(field).map(str::parse).transpose();
    parsed.map_err(|_| Problem::invalid_field(field, format!("must be the id of {what}")))
}

const WAITS: &str = "A person has to approve this request. Send the same request again.";

/// Replaces the advice about an approval that has ended. An OAuth client need not name its approval, and one
/// that does not finds the same approval for a while.
fn with_advice(problem: Problem, has_named_it: bool) -> Problem {
    let stands =
        |seconds: u64| format!("The same request gets this answer for {seconds} seconds. ");
    let cause = match problem.code {
        Code::APPROVAL_DENIED => {
            format!(
                "A person has denied this request. {}",
                stands(limits::APPROVAL_DENIAL_STANDS_S)
            )
        }
        Code::APPROVAL_EXPIRED => {
            format!("The approval has expired. {}", stands(limits::APPROVAL_EXPIRY_STANDS_S))
        }
        Code::APPROVAL_CONSUMED => "The token for this approval was issued already. ".into(),
        Code::APPROVAL_STALE => "The rule or the agent has changed since the approval. ".into(),
        _ => return problem,
    };
    let how = if has_named_it { " without approval_id" } else { "" };
    let detail = format!("{cause}After that, the request{how} asks for a new approval.");
    Problem { detail: detail.into(), ..problem }
}

fn waits(approval: &Approval) -> Problem {
    let problem = as_error(Code::APPROVAL_PENDING.problem(WAITS), 400, "authorization_pending");
    let expires_in_s = approval.expires_at.saturating_sub(crate::clock::now_ms()) / 1000;
    problem.with(Extension::OAuth(OAuthError {
        error: "authorization_pending",
        approval: Some((approval.id.to_string(), INTERVAL_S, expires_in_s)),
    }))
}

/// Returns a successful response (RFC 6749, section 5.1; RFC 8693, section 2.2.1).
fn success(issued: &IssuedToken, kind: GrantType, index: u64) -> Response {
    let details = &issued.details;
    let mut body = json!({
        "access_token": issued.token.as_str(),
        "token_type": "Bearer",
        "expires_in": details.expires_at.saturating_sub(details.issued_at),
        "scope": details.scope.join(" "),
        "token_id": details.id.to_string(),
    });
    match kind {
        GrantType::TokenExchange => body["issued_token_type"] = ACCESS_TOKEN.into(),
        // The assertion can have chosen the service (draft-ietf-oauth-identity-assertion-authz-grant).
        GrantType::JwtBearer if resource_key(&details.target_service).is_some() => {
            body["resource"] = details.target_service.as_ref().into();
        }
        GrantType::JwtBearer | GrantType::ClientCredentials | GrantType::None => {}
    }
    ([(LOG_INDEX.clone(), HeaderValue::from(index))], Json(body)).into_response()
}
