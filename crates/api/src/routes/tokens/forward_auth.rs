//! Forward authentication for reverse proxies.
//!
//! The proxy first sends each client request here, without its body. A 200 allows the request and
//! carries headers that identify the agent. Any other response goes back to the client, with a
//! challenge (RFC 6750) listing the required scopes. The route accepts any method and subpath,
//! because proxies copy them from the client's request.

use std::ops::Deref;

use authrai_api_base::{
    app::App,
    extract::{FromQuery, Parameters, Query, fields::shortened, query},
    freshness::{
        catch_up::find,
        omitted::ConditionNames,
        verdicts::{Verifier, VerifyOutcome, VerifyParams},
    },
    problem::{ApiResult, Code, Extension, Problem, internal_error},
    request::client::Client,
};
use authrai_api_types::token::check_scope;
use authrai_core::{
    id::{Environment, GrantId, OrgId, ResourceId, Tenant},
    limits, rfc3339,
    verify::{Reason, Valid, Verdict, VerifyRequest},
};
use authrai_protocol::oauth::resource_key;
use authrai_token::PersonClaims;
use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, header, request::Parts},
    response::{IntoResponse, Response},
};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use url::Url;
use utoipa::IntoParams;

use crate::endpoint::{Endpoint, Routes, routes};

/// The route's path.
pub(crate) const PATH: &str = "/v1/forward-auth";
/// The pattern for its subpaths.
pub(crate) const BELOW: &str = "/v1/forward-auth/{*path}";

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(forward_auth), Endpoint::READ)
        .any(PATH, forward_auth, Endpoint::READ)
        .any("/v1/forward-auth/", forward_auth_below, Endpoint::READ)
        .any(BELOW, forward_auth_below, Endpoint::READ)
}

const NAMES: ConditionNames =
    ConditionNames { environment: "env", organization: "org", target: "resource or target" };

/// The header for the seconds since the node's last lease expired.
static STALE_SECONDS: HeaderName = HeaderName::from_static("x-authrai-stale-seconds");

/// The header that carries the conditions for subpath requests.
static CONDITIONS: HeaderName = HeaderName::from_static("x-authrai-conditions");

/// ASCII characters that are percent-encoded in a person's claims. Commas separate values, and some
/// decoders read `+` as a space.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b',').add(b'+').add(b'"').add(b'\\');

/// The conditions that a token must meet to pass the proxy.
#[derive(Debug, Default, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Conditions {
    /// The ID of a registered resource, which implies `target`, `env` and `org`. You can also use
    /// its URL. That is looked up in `org`, or else in `oauth.root_organization`, or else in the
    /// cluster's default organization.
    #[param(max_length = 200, example = "res_01k0000000000000000000000a")]
    resource: Option<String>,
    /// The name of the resource behind the proxy. Tokens for other resources are then rejected.
    /// Without this or `resource`, a token for a registered resource is rejected.
    #[param(max_length = 200)]
    target: Option<String>,
    /// The required scopes, separated by spaces. You can repeat this parameter.
    #[param(value_type = Option<String>, example = "db.read db.write")]
    scope: Vec<String>,
    /// The environment whose tokens to accept: `live`, the default, or `test`.
    #[param(value_type = Option<String>, example = "live")]
    env: Option<Environment>,
    /// The organization whose tokens to accept. The default is the cluster's
    /// `default_organization`.
    #[param(value_type = Option<String>)]
    org: Option<OrgId>,
    /// How many seconds after losing its lease a node may still respond from its last known state.
    /// Such a response has `X-AuthRAI-Stale-Seconds` and may miss a revocation. By default, the
    /// node returns 503 instead.
    #[param(minimum = 0, maximum = 3600)]
    max_staleness: Option<u64>,
}

impl FromQuery for Conditions {
    fn read(parameters: &mut Parameters) -> Self {
        let mut scopes = Vec::new();
        for text in parameters.repeated("scope").collect::<Vec<_>>() {
            for word in text.split_ascii_whitespace() {
                match check_scope(word) {
                    Ok(()) => scopes.push(word.to_owned()),
                    Err(message) => parameters.add_error("scope", message),
                }
            }
        }
        if scopes.len() > limits::SCOPES_MAX {
            parameters
                .add_error("scope", format!("can have at most {} scopes", limits::SCOPES_MAX));
        }

        let resource = parameters.text("resource", 1..=limits::TARGET_SERVICE_MAX_CHARS);
        let target = parameters.text("target", 1..=limits::TARGET_SERVICE_MAX_CHARS);
        if resource.is_some() && target.is_some() {
            parameters.add_error("target", "is implied by resource: omit it");
        }

        Self {
            resource,
            target,
            scope: scopes,
            env: parameters.one_of("env", Environment::ALL, Environment::as_str),
            org: parameters.parsed("org", "an organization ID"),
            max_staleness: parameters
                .integer("max_staleness", 0..=authrai_api_base::limits::STALENESS_MAX_S),
        }
    }
}

/// Check a request for a reverse proxy
///
/// Checks whether the token in `Authorization: Bearer` authorizes a request. Use it with nginx
/// `auth_request`, Caddy `forward_auth`, Traefik `forwardAuth` or Envoy `ext_authz`. A 200 includes
/// the headers `X-AuthRAI-Agent`, `-Organization`, `-Environment`, `-Token`, `-Subject`, `-Scope`,
/// `-Delegation` and `-Expires`, which the proxy can pass upstream. `-Grant`, `-Email`, `-Name`,
/// `-Groups` and `-Sub-Id` describe the person, percent-encoded, to the extent that the resource's
/// `person_claims` allow, and are otherwise empty. Requires no API key and does not read the body.
/// See docs/verifying.md for each proxy's configuration.
#[utoipa::path(
    get, path = "/v1/forward-auth", tag = "Tokens", operation_id = "forwardAuth",
    params(Conditions),
    responses(
        (status = 200, description = "The request is allowed."),
        (status = 401, description = "The token is missing or not valid for this resource."),
        (status = 403, description = "The token lacks a scope, or a header imitates `X-AuthRAI-*`."),
    ),
    security(()),
)]
pub(crate) async fn forward_auth(
    State(app): State<App>,
    Query(conditions): Query<Conditions>,
    request: Request,
) -> ApiResult<Response> {
    let (Parts { headers, extensions, .. }, _) = request.into_parts();
    reject_lookalikes(&headers)?;

    // Only `Authorization` is read below. The remaining headers come from the client and are meant
    // for the upstream service.
    let client = Client::anonymous(&extensions);
    let resource = match &conditions.resource {
        Some(name) => Some(find_resource(&app, client, name, &conditions).await?),
        None => None,
    };
    let tenant = resource.as_ref().map(|(tenant, _)| *tenant);
    let identifier = resource.as_ref().map(|(_, identifier)| identifier.as_str());

    let requirements = TokenRequirements { scopes: &conditions.scope, resource: identifier };
    let request = VerifyRequest {
        required_scope: &conditions.scope,
        target_service: identifier.or(conditions.target.as_deref()),
        environment: tenant.map(|tenant| tenant.environment).or(conditions.env),
        organization: tenant.map(|tenant| tenant.org).or(conditions.org),
        ..VerifyRequest::of(bearer(&headers).ok_or_else(|| requirements.missing())?)
    };

    let params = VerifyParams { request, max_staleness: conditions.max_staleness };
    Verifier::new(&app, client)
        .verify(params, |outcome| respond(outcome, &request, &requirements))
        .await
}

/// Handles proxies such as Envoy that append the client's path and query. The client controls that
/// query, so the conditions come from a header that the proxy adds.
pub(crate) async fn forward_auth_below(app: State<App>, request: Request) -> ApiResult<Response> {
    let conditions = single_value(request.headers(), &CONDITIONS)
        .filter(|value| value.bytes().all(|byte| byte.is_ascii_graphic()))
        .ok_or_else(|| {
            let message = "must contain the conditions, as in target=reports&scope=db.read";
            Problem::invalid_field(CONDITIONS.as_str(), message)
        })?;
    forward_auth(app, Query(query::read(conditions)?), request).await
}

fn respond(
    VerifyOutcome { verdict, state, stale_s }: VerifyOutcome<'_>,
    request: &VerifyRequest<'_>,
    requirements: &TokenRequirements<'_>,
) -> Response {
    let result = match verdict {
        Verdict::Valid(valid) => describe(&valid, state).ok_or_else(internal_error),
        Verdict::Invalid(reason) => NAMES
            .advice(state, request, reason)
            .and_then(|advice| Err(requirements.rejection(reason, advice))),
        Verdict::Unseen => Err(requirements.rejection(Reason::NotIssued, None)),
    };

    let mut response = result.into_response();
    if let Some(seconds) = stale_s {
        response.headers_mut().insert(&STALE_SECONDS, seconds.into());
    }
    response
}

/// Returns a header's value only if it occurs exactly once, since a proxy may append its value to
/// the client's.
fn single_value<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    let first = values.next()?;
    if values.next().is_some() { None } else { str::from_utf8(first.as_bytes()).ok() }
}

/// Rejects a request with a header that a service could mistake for one of `X-AuthRAI-*`.
///
/// A proxy strips or replaces only headers with that exact spelling. But CGI (RFC 3875, section
/// 4.1.18), WSGI and similar interfaces turn `-` into `_`, and some do the same for all
/// punctuation. To them, a client's `X_AuthRAI_Scope` is the same header as `X-AuthRAI-Scope`.
fn reject_lookalikes(headers: &HeaderMap) -> ApiResult<()> {
    let Some(name) = headers.keys().map(HeaderName::as_str).find(|name| is_lookalike(name)) else {
        return Ok(());
    };

    Err(Code::FORBIDDEN.problem(format!(
        "The resource could mistake the header {} for one of the X-AuthRAI-* headers, which only the \
         proxy sets. Send the request without it.",
        shortened(name)
    )))
}

/// Whether `name` has the form `x-authrai-*`, but with some punctuation other than `-`.
fn is_lookalike(name: &str) -> bool {
    name.split(|c: char| !c.is_ascii_alphanumeric()).take(2).eq(["x", "authrai"])
        && name.contains(|c: char| !c.is_ascii_alphanumeric() && c != '-')
}

/// How the conditions identify their resource.
#[derive(Clone, Copy)]
enum ResourceLookup {
    Id(ResourceId),
    UrlIn(Tenant),
}

/// Returns the tenant in which to look up a resource's URL.
fn tenant_of_url(app: &App, conditions: &Conditions) -> ApiResult<Tenant> {
    let org = conditions.org.or_else(|| {
        let state = &app.views.without_lease().state;
        let default =
            || state.organizations.default_id().filter(|id| state.organizations.is_open(*id));
        app.root.tenant(state).map(|root| root.org).or_else(default)
    });
    let Some(org) = org else {
        let message = "is a URL, which several organizations can register: use the ID, or add org";
        return Err(Problem::invalid_field("resource", message));
    };
    Ok(Tenant { org, environment: conditions.env.unwrap_or(Environment::Live) })
}

/// Resolves a resource URL or ID to its tenant and identifier.
///
/// Any organization can register any URL, so a URL is looked up in only one organization. Otherwise
/// another organization's tokens could pass.
async fn find_resource(
    app: &App,
    client: Client,
    name: &str,
    conditions: &Conditions,
) -> ApiResult<(Tenant, String)> {
    let lookup = match name.parse() {
        Ok(id) => ResourceLookup::Id(id),
        Err(_) => ResourceLookup::UrlIn(tenant_of_url(app, conditions)?),
    };

    let resource = find(app, client, || {
        let resources = &app.views.without_lease().state.resources;
        let resource = match lookup {
            ResourceLookup::Id(id) => resources.get(&id).filter(|resource| {
                conditions.org.is_none_or(|org| org == resource.tenant.org)
                    && conditions.env.is_none_or(|env| env == resource.tenant.environment)
            }),
            // Try the URL as written first. Most proxies send it already normalized, and
            // normalizing costs more than the verification itself.
            ResourceLookup::UrlIn(tenant) => resources
                .with_identifier(tenant, name)
                .or_else(|| resources.with_identifier(tenant, &resource_key(name)?)),
        };
        Ok(resource.map(|resource| (resource.tenant, resource.identifier.as_ref().to_owned())))
    })
    .await?;

    resource.ok_or_else(|| {
        let message = "is not a registered resource: register it with POST /v1/resources";
        Problem::invalid_field("resource", message)
    })
}

/// Returns the URL of a resource's metadata (RFC 9728, section 3.1), or `None` if its identifier is
/// not a web URL.
fn metadata_url(identifier: &str) -> Option<String> {
    let url = Url::parse(&resource_key(identifier)?).ok()?;
    if !matches!(url.scheme(), "http" | "https") {
        return None;
    }

    let path = if url.path() == "/" { "" } else { url.path() };
    let query = url.query().map_or_default(|query| format!("?{query}"));
    let origin = url.origin().ascii_serialization();
    Some(format!("{origin}/.well-known/oauth-protected-resource{path}{query}"))
}

fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = single_value(headers, &header::AUTHORIZATION)?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// The requirements reported to a client whose token is missing or insufficient.
struct TokenRequirements<'a> {
    scopes: &'a [String],
    /// The resource's identifier, if it is registered.
    resource: Option<&'a str>,
}

impl TokenRequirements<'_> {
    fn missing(&self) -> Problem {
        let detail =
            "This resource requires a token. Send it in the header `Authorization: Bearer`.";
        self.challenge(Code::MISSING_TOKEN.problem(detail), None)
    }

    fn rejection(&self, reason: Reason, advice: Option<String>) -> Problem {
        if reason == Reason::InsufficientScope {
            let detail =
                format!("The request requires a token with the scopes: {}.", self.scopes.join(" "));
            return self
                .challenge(Code::INSUFFICIENT_SCOPE.problem(detail), Some("insufficient_scope"));
        }

        let mut detail = format!("The token is not valid for this resource: {}.", reason.as_str());
        if let Some(advice) = advice {
            detail = format!("{detail} {advice} It is a parameter of the proxy's request.");
        }
        self.challenge(Code::INVALID_TOKEN.problem(detail), Some("invalid_token"))
    }

    /// Adds the challenge (RFC 6750, section 3; RFC 9728, section 5.1). Scopes and URLs never need
    /// escaping.
    fn challenge(&self, problem: Problem, error: Option<&str>) -> Problem {
        let mut parameters = vec![r#"realm="authrai""#.to_owned()];
        if let Some(error) = error {
            parameters.push(format!(r#"error="{error}""#));
        }
        if let Some(url) = self.resource.and_then(metadata_url) {
            parameters.push(format!(r#"resource_metadata="{url}""#));
        }
        if !self.scopes.is_empty() {
            parameters.push(format!(r#"scope="{}""#, self.scopes.join(" ")));
        }

        let challenge = format!("Bearer {}", parameters.join(", "));
        problem.with(Extension::Challenge(challenge))
    }
}

/// Builds the response for a valid token. Empty headers are included, because some proxies
/// overwrite only the headers present in the response.
fn describe(valid: &Valid<'_>, state: &authrai_core::State) -> Option<Response> {
    let agent = valid.agent;
    let delegation_chain = valid.delegation_chain.as_ref();
    let on_behalf_of = delegation_chain.and_then(|chain| chain.on_behalf_of);
    let PersonClaims { email, name, groups, sub_id } =
        state.revealed(agent.tenant, &valid.access.target_service, on_behalf_of);

    let mut response = Response::default();
    let headers = response.headers_mut();
    // Reserve room for the headers below, plus the two that the request middleware adds.
    headers.reserve(16);
    macro_rules! put {
        ($name:literal, $text:expr) => {
            let value = HeaderValue::from_bytes($text.as_bytes()).ok()?;
            headers.insert(const { HeaderName::from_static(concat!("x-authrai-", $name)) }, value);
        };
    }

    let id = agent.id.text();
    let (subject, holders) = match delegation_chain {
        Some(chain) => (&*chain.subject(), &*encode_list(chain.holders.iter().map(|id| id.text()))),
        None => (&*id, &*id),
    };
    put!("agent", id);
    put!("organization", agent.tenant.org.text());
    put!("environment", agent.tenant.environment.as_str());
    put!("token", valid.token_id.text());
    put!("subject", subject);
    put!("scope", valid.access.scope.join(" "));
    put!("delegation", holders);
    put!("expires", rfc3339::short_seconds(valid.expires_at));
    put!("grant", encode_list(on_behalf_of.and_then(|person| person.grant).map(GrantId::text)));
    put!("email", encode_list(email));
    put!("name", encode_list(name));
    put!("groups", encode_list(groups.unwrap_or_default()));
    put!("sub-id", encode_list(sub_id.into_iter().flat_map(|sub_id| [sub_id.iss, sub_id.sub])));
    Some(response)
}

/// Encodes arbitrary strings as one header value.
fn encode_list(texts: impl IntoIterator<Item: Deref<Target = str>>) -> String {
    let mut value = String::new();
    for (index, text) in texts.into_iter().enumerate() {
        if index > 0 {
            value.push(',');
        }
        value.extend(utf8_percent_encode(&text, ESCAPED));
    }
    value
}
