//! Forward authentication: a reverse proxy asks whether it can pass a request on.
//!
//! The proxy sends each request of a client here first, without its body. A 200 lets the request
//! pass, with headers that name the agent. Any other answer is for the client, and its challenge
//! (RFC 6750) says which scopes the call needs. The route takes any method and any path below it,
//! because proxies repeat those of the client. This module must not know a proxy.

use std::sync::Arc;

use authrai_core::{
    id::{Environment, OrgId, ResourceId, Tenant},
    limits,
    protected_resource::ProtectedResource,
    rfc3339,
    verify::{Reason, Valid, Verdict},
};
use authrai_token::PersonClaims;
use axum::{
    extract::State,
    http::{Extensions, HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, Response},
    routing::any,
};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use url::Url;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::verify::{Finding, verdict_on};
use crate::{
    api::{
        app::App,
        extract::{Answer, Client, FromQuery, Parameters, Query, fields::shortened, query},
        freshness::catch_up::find,
        problem::{Code, Extension, Problem},
        wire::token::{check_scope, verdict::VerifyToken},
    },
    oauth::resource_key,
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(forward_auth))
        .route("/v1/forward-auth", any(forward_auth))
        .route("/v1/forward-auth/", any(forward_auth_below))
        .route("/v1/forward-auth/{*path}", any(forward_auth_below))
}

/// The header with the seconds since the last lease of the node ended.
static STALE_SECONDS: HeaderName = HeaderName::from_static("x-authrai-stale-seconds");

/// The header with the conditions for a request below the route.
static CONDITIONS: HeaderName = HeaderName::from_static("x-authrai-conditions");

/// The ASCII characters that facts about a person have only in percent-encoding. A comma separates values, and some
/// decoders read `+` as a space.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b',').add(b'+').add(b'"').add(b'\\');

/// The conditions that the service behind the proxy sets.
#[derive(Debug, Default, IntoParams)]
#[into_params(parameter_in = Query)]
struct Conditions {
    /// The id of a registered resource, which implies `target`, `env` and `org`. Its URL works too, with
    /// `org`, and `env` if that is not `live`. `org` is optional for the organisation in
    /// `oauth.root_organization`.
    #[param(max_length = 200, example = "res_01k0000000000000000000000a")]
    resource: Option<String>,
    /// The name of the service behind the proxy. Always set it: without it, tokens for other
    /// services pass too.
    #[param(max_length = 200)]
    target: Option<String>,
    /// The scopes that the request needs, separated by spaces. You can repeat the parameter.
    #[param(value_type = Option<String>, example = "db.read db.write")]
    scope: Vec<String>,
    /// The required environment: `live` or `test`.
    #[param(value_type = Option<String>, example = "live")]
    env: Option<Environment>,
    /// The organisation whose tokens pass. By default, those of every organisation do.
    #[param(value_type = Option<String>)]
    org: Option<OrgId>,
    /// The seconds for which a node that has lost its lease can still answer from the state that it
    /// knows. Such an answer has `X-AuthRAI-Stale-Seconds`, and can miss a revocation. By default, the
    /// node answers 503 instead.
    #[param(minimum = 0, maximum = 3600)]
    max_staleness: Option<u64>,
}

impl FromQuery for Conditions {
    fn read(parameters: &mut Parameters) -> Self {
        let mut scopes = Vec::new();
        for text in parameters.repeated("scope") {
            for word in text.split_ascii_whitespace() {
                match check_scope(word) {
                    Ok(()) => scopes.push(word.to_owned()),
                    Err(message) => parameters.refuse("scope", message),
                }
            }
        }
        if scopes.len() > limits::SCOPES_MAX {
            parameters.refuse("scope", format!("can name {} scopes at most", limits::SCOPES_MAX));
        }
        let resource = parameters.text("resource", 1..=limits::TARGET_SERVICE_MAX_CHARS);
        let target = parameters.text("target", 1..=limits::TARGET_SERVICE_MAX_CHARS);
        if resource.is_some() && target.is_some() {
            parameters.refuse("target", "follows from resource: leave it out");
        }
        Self {
            resource,
            target,
            scope: scopes,
            env: parameters.one_of("env", Environment::ALL, Environment::as_str),
            org: parameters.parsed("org", "the id of an organisation"),
            max_staleness: parameters
                .integer("max_staleness", 0..=crate::limits::verification::STALENESS_MAX_S),
        }
    }
}

/// Check a request for a reverse proxy
///
/// Answers whether the token in `Authorization: Bearer` permits a request, for `auth_request` of
/// nginx, `forward_auth` of Caddy, `forwardAuth` of Traefik and `ext_authz` of Envoy. A 200 has the
/// headers `X-AuthRAI-Agent`, `-Organization`, `-Environment`, `-Token`, `-Subject`, `-Scope`,
/// `-Delegation` and `-Expires`, which the proxy can pass on. `-Grant`, `-Email`, `-Name`, `-Groups`
/// and `-Sub-Id` describe a person as far as the `person_claims` of the service allow, percent-encoded,
/// and are otherwise empty. Needs no API key, and does not read the body.
/// docs/proxies.md contains a configuration for each proxy.
#[utoipa::path(
    get, path = "/v1/forward-auth", tag = "Tokens", operation_id = "forwardAuth",
    params(Conditions),
    responses(
        (status = 200, description = "The request can pass."),
        (status = 401, description = "There is no token, or it is not valid for this service."),
        (status = 403, description = "The token lacks a scope, or a header imitates `X-AuthRAI-*`."),
    ),
    security(()),
)]
async fn forward_auth(
    State(app): State<App>,
    Query(conditions): Query<Conditions>,
    extensions: Extensions,
    headers: HeaderMap,
) -> Answer<Response> {
    refuse_lookalikes(&headers)?;
    // The other headers are those of the client, for the service, and mean nothing here.
    let client = Client::anonymous(&extensions);
    let resource = match &conditions.resource {
        Some(name) => Some(find_resource(&app, client, name, &conditions).await?),
        None => None,
    };
    let needed = Needed {
        scope: conditions.scope.join(" "),
        metadata: resource.as_deref().and_then(|resource| metadata_url(&resource.identifier)),
    };
    let token = bearer(&headers).ok_or_else(|| {
        let problem = Code::MISSING_TOKEN
            .problem("The service needs a token. Send it in the header `Authorization: Bearer`.");
        needed.challenge(problem, None)
    })?;
    let (target_service, environment, organization_id) = match resource {
        None => (conditions.target, conditions.env, conditions.org),
        Some(resource) => {
            let Tenant { org, environment } = resource.tenant;
            (Some(resource.identifier.as_ref().to_owned()), Some(environment), Some(org))
        }
    };
    let request = VerifyToken {
        token: token.to_owned(),
        required_scope: Some(conditions.scope),
        target_service,
        environment,
        organization_id,
        authorization_details: None,
        max_staleness: conditions.max_staleness,
    };
    let Finding { verdict, stale_s } = verdict_on(&app, client, &request).await?;
    let answer = match verdict {
        Verdict::Valid(valid) => {
            Ok((StatusCode::OK, describe(&valid), describe_person(&app, &valid)))
        }
        Verdict::Invalid(Reason::InsufficientScope) => {
            let detail = format!("The request needs a token with the scopes: {}.", needed.scope);
            let problem = Code::INSUFFICIENT_SCOPE.problem(detail);
            Err(needed.challenge(problem, Some("insufficient_scope")))
        }
        Verdict::Invalid(reason) => Err(needed.invalid(reason)),
        Verdict::Unseen => Err(needed.invalid(Reason::NotIssued)),
    };
    let staleness = stale_s.map(|seconds| [(STALE_SECONDS.clone(), seconds)]);
    Ok((staleness, answer).into_response())
}

/// Does the same for a proxy that appends the path and the query of the client's request, such as
/// Envoy. The client chooses that query, so the conditions come from a header that the proxy adds.
async fn forward_auth_below(
    State(app): State<App>,
    extensions: Extensions,
    headers: HeaderMap,
) -> Answer<Response> {
    let given = only(&headers, &CONDITIONS);
    let uri = given.and_then(|given| format!("/?{given}").parse().ok());
    let uri = uri.ok_or_else(|| {
        let message = "must contain the conditions, as in target=reports&scope=db.read";
        Problem::invalid_field(CONDITIONS.as_str(), message)
    })?;
    forward_auth(State(app), Query(query::read(&uri)?), extensions, headers).await
}

/// Returns the value of a header that occurs once. A proxy can add its header to one of the client.
fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut given = headers.get_all(name).iter();
    let first = given.next()?;
    if given.next().is_some() { None } else { first.to_str().ok() }
}

/// Refuses a request with a header that a service can mistake for one of `X-AuthRAI-*`.
///
/// A proxy removes or replaces only the headers with that spelling. But CGI (RFC 3875, section 4.1.18),
/// WSGI and their relatives turn `-` into `_`, and some do so with every other punctuation mark. For
/// them, `X_AuthRAI_Scope` of a client is the same header as `X-AuthRAI-Scope`.
fn refuse_lookalikes(headers: &HeaderMap) -> Answer<()> {
    let is_mark = |c: char| !c.is_ascii_alphanumeric();
    let is_lookalike = |name: &&str| {
        name.split(is_mark).take(2).eq(["x", "authrai"])
            && name.contains(|c| is_mark(c) && c != '-')
    };
    let Some(name) = headers.keys().map(HeaderName::as_str).find(is_lookalike) else {
        return Ok(());
    };
    Err(Code::FORBIDDEN.problem(format!(
        "The service could mistake the header {} for one of the X-AuthRAI-* headers, which only the \
         proxy sets. Send the request without it.",
        shortened(name)
    )))
}

/// Returns the resource with this URL or id.
///
/// Every organisation can register every URL, so a URL is only looked up in one of them: otherwise, the
/// tokens of a stranger could pass.
async fn find_resource(
    app: &App,
    client: Client,
    name: &str,
    conditions: &Conditions,
) -> Answer<Arc<ProtectedResource>> {
    let refused = |message| Problem::invalid_field("resource", message);
    let id = name.parse::<ResourceId>().ok();
    let root = app.root.tenant(&app.views.without_lease().state).map(|tenant| tenant.org);
    let org = conditions.org.or(root);
    if id.is_none() && org.is_none() {
        return Err(refused(
            "is a URL, which several organisations can have: use the id, or add org",
        ));
    }
    let search = || {
        let resources = &app.views.without_lease().state.resources;
        let found = match id {
            Some(id) => resources.get(&id).filter(|resource| {
                let Tenant { org, environment } = resource.tenant;
                conditions.org.is_none_or(|wanted| wanted == org)
                    && conditions.env.is_none_or(|wanted| wanted == environment)
            }),
            None => org.zip(resource_key(name)).and_then(|(org, key)| {
                let environment = conditions.env.unwrap_or(Environment::Live);
                resources.named(Tenant { org, environment }, &key)
            }),
        };
        Ok(found.cloned())
    };
    let found = find(app, client, search).await?;
    found
        .ok_or_else(|| refused("is not a registered resource: register it with POST /v1/resources"))
}

/// Returns the URL at which a service has its metadata (RFC 9728, section 3.1); `None` if the service is
/// not on the web.
fn metadata_url(identifier: &str) -> Option<String> {
    let url = Url::parse(&resource_key(identifier)?).ok();
    let url = url.filter(|url| matches!(url.scheme(), "http" | "https"))?;
    let path = Some(url.path()).filter(|path| *path != "/").unwrap_or_default();
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let origin = url.origin().ascii_serialization();
    Some(format!("{origin}/.well-known/oauth-protected-resource{path}{query}"))
}

fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = only(headers, &header::AUTHORIZATION)?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// What a client without a sufficient token needs to know.
struct Needed {
    /// The scopes for the request, separated by spaces.
    scope: String,
    /// The URL of the metadata of the service.
    metadata: Option<String>,
}

impl Needed {
    fn invalid(&self, reason: Reason) -> Problem {
        let detail = format!("The token is not valid for this service: {}.", reason.as_str());
        self.challenge(Code::INVALID_TOKEN.problem(detail), Some("invalid_token"))
    }

    /// Adds the challenge of RFC 6750, section 3, and RFC 9728, section 5.1. Neither scopes nor URLs
    /// contain a character that needs an escape.
    fn challenge(&self, problem: Problem, error: Option<&str>) -> Problem {
        let scope = Some(self.scope.as_str()).filter(|scope| !scope.is_empty());
        let parts = [
            ("realm", Some("authrai")),
            ("error", error),
            ("resource_metadata", self.metadata.as_deref()),
            ("scope", scope),
        ];
        let parts =
            parts.iter().filter_map(|(name, value)| Some(format!("{name}=\"{}\"", (*value)?)));
        let challenge = format!("Bearer {}", parts.collect::<Vec<_>>().join(", "));
        problem.with(Extension::Challenge(challenge))
    }
}

/// Returns the headers that describe a valid token.
fn describe(valid: &Valid) -> [(HeaderName, String); 8] {
    let agent = valid.agent.id.to_string();
    let (subject, holders) = match valid.lineage.as_deref() {
        Some(lineage) => {
            let holders: Vec<String> = lineage.holders.iter().map(ToString::to_string).collect();
            (lineage.subject(), holders.join(","))
        }
        None => (agent.clone(), agent.clone()),
    };
    let name = HeaderName::from_static;
    [
        (name("x-authrai-agent"), agent),
        (name("x-authrai-organization"), valid.agent.tenant.org.to_string()),
        (name("x-authrai-environment"), valid.agent.tenant.environment.as_str().to_owned()),
        (name("x-authrai-token"), valid.token_id.to_string()),
        (name("x-authrai-subject"), subject),
        (name("x-authrai-scope"), valid.access.scope.join(" ")),
        (name("x-authrai-delegation"), holders),
        (name("x-authrai-expires"), rfc3339::seconds(valid.expires_at)),
    ]
}

/// Returns the headers that describe the person of a valid token. Some proxies replace only the headers that the
/// answer has, so those without a value are there too.
fn describe_person(app: &App, valid: &Valid) -> [(HeaderName, String); 5] {
    let mandate = valid.lineage.as_deref().and_then(|lineage| lineage.mandate);
    let (tenant, target) = (valid.agent.tenant, &valid.access.target_service);
    let revealed =
        mandate.map(|_| app.views.without_lease().state.revealed(tenant, target, mandate));
    let PersonClaims { email, name, groups, sub_id } = revealed.unwrap_or_default();
    let grant = mandate.and_then(|mandate| mandate.grant).map(|id| id.to_string());
    let header = HeaderName::from_static;
    [
        (header("x-authrai-grant"), list(grant)),
        (header("x-authrai-email"), list(email)),
        (header("x-authrai-name"), list(name)),
        (header("x-authrai-groups"), list(groups.unwrap_or_default())),
        (header("x-authrai-sub-id"), list(sub_id.into_iter().flat_map(|it| [it.iss, it.sub]))),
    ]
}

/// Returns texts as the value of a header, whatever characters they have.
fn list(texts: impl IntoIterator<Item = String>) -> String {
    let encoded = texts.into_iter().map(|text| utf8_percent_encode(&text, ESCAPED).to_string());
    encoded.collect::<Vec<_>>().join(",")
}
