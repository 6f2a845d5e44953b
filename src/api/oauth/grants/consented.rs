//! The consent-based grants: authorization code (RFC 6749, section 4.1.3) and refresh token
//! (section 6).
//!
//! A secret with an invalid MAC is rejected immediately. Otherwise the node catches up with the
//! leader before looking up the grant, because a spurious `invalid_grant` would make the host
//! discard its tokens. A lagging or partitioned node returns 503.

use std::sync::Arc;

use authrai_core::{
    GrantRejection, Rejection,
    grant::{Grant, GrantUse, Presented, ReportReuse},
    policy::PolicyDecision,
    token::{Basis, DenialReason, GrantType, RequestRef, TokenRequest, TokenSource},
};
use authrai_http::{
    caller_rate::{self, RatedCaller, count_write},
    freshness::{
        catch_up::{catch_up, catch_up_with_secret, wait_applied},
        serving::{now_ms, serve},
    },
    problem::{ApiResult, Problem},
};
use authrai_node::actors::{CommandError, RequestContext};
use authrai_policy::Baseline;
use authrai_protocol::oauth::{
    Bounds,
    clients::{AllowedClients, REGISTERED_PREFIX, blocked_host},
    grant_secrets::{Binding, GrantSecret},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};

use super::{parameters, rejections};
use crate::api::oauth::{
    client_auth::{AgentClient, inactive},
    error::{invalid_grant, invalid_request},
    request::Request,
    scope_decisions::decide_scopes,
};

/// An active grant and the secret that the client presented for it.
pub struct Consented {
    grant: Arc<Grant>,
    used: GrantUse,
    /// The first refresh token when redeeming a code; otherwise the presented one.
    refresh_token: GrantSecret,
    /// Whether the secret was already used, which suggests that it was stolen.
    is_reused: bool,
}

impl Consented {
    /// Finds the grant for the request's code or refresh token, without writing or fetching
    /// anything.
    pub(super) async fn find(request: &Request<'_>, kind: GrantType) -> ApiResult<Self> {
        let app = request.app;
        let secret = request.count_failure(match kind {
            GrantType::AuthorizationCode => read_code(request).await,
            _ => read_refresh_token(request).await,
        })?;
        serve(app)?;
        catch_up_with_secret(app, request.client(), request.server.tenant.org).await?;
        let key = app.key_file.active()?;
        let refresh_token = match secret.is_code() {
            true => secret.refresh_token(&key, &request.server.issuer, 1),
            false => secret.clone(),
        };
        let used = secret.exchanged_for(&refresh_token);
        let state = &app.views.without_lease().state;
        let grant = state.grants.find(request.server.tenant, used.grant);
        let (grant, at) = (grant.ok_or_else(|| ended(GrantRejection::Ended))?, now_ms(app, state));
        request.count_failure(check_issued(request, grant, &used))?;
        match grant.used(&used, at, key.version()) {
            Err(why) if why != GrantRejection::Reused => Err(ended(why)),
            _ if !state.is_live(grant, at) => Err(ended(GrantRejection::Ended)),
            next => {
                Ok(Self { grant: Arc::clone(grant), used, refresh_token, is_reused: next.is_err() })
            }
        }
    }

    /// Returns the refresh token to send to the client, once its request has been applied at log
    /// position `index`.
    pub async fn refresh_token(
        &self,
        request: &Request<'_>,
        client: &AgentClient,
        index: u64,
    ) -> ApiResult<String> {
        // The code is single-use, so nothing may fail after it is consumed.
        if self.used.presented == Presented::Code(()) {
            return Ok(self.refresh_token.text());
        }
        let (app, issuer) = (request.app, &request.server.issuer);
        wait_applied(app, index).await?;
        let grant = client.view(app).state.grants.get(&self.grant.id).cloned();
        let generation = grant.ok_or_else(|| ended(GrantRejection::Ended))?.generation;
        Ok(self.refresh_token.refresh_token(&app.key_file.active()?, issuer, generation).text())
    }

    /// Rejects a client that an administrator has blocked since the consent.
    fn check_client_is_allowed(
        &self,
        request: &Request<'_>,
        caller: &AgentClient,
    ) -> ApiResult<()> {
        let (app, tenant, client) = (request.app, self.grant.tenant, &self.grant.client);
        let (state, agent) = (&caller.view(app).state, &caller.agent);
        let settings = state.organizations.settings(tenant);
        if !AllowedClients::of(&settings.clients, app.any_client_document).allows(client, agent) {
            return Err(invalid_grant(
                "The organization no longer allows this client. An administrator can allow it in the \
                 clients setting, or in its agent's redirect_uris.",
            ));
        }
        if client.id.starts_with(REGISTERED_PREFIX)
            && let Some(host) = blocked_host(state, tenant, &client.redirect_uri)
        {
            return Err(inactive(app, host).unwrap_or_else(|| ended(GrantRejection::Ended)));
        }
        Ok(())
    }

    /// Authenticates the client and applies the grant's and person's rate limits. A reused secret
    /// bypasses the limits, so that reuse always revokes the grant.
    pub(super) async fn authenticate(&self, request: &Request<'_>) -> ApiResult<AgentClient> {
        let client = request.authenticate_for(&self.grant).await?;
        if self.is_reused {
            return Ok(client);
        }
        count_write(request.app, self.grant.id.0, "requests for one grant")?;
        let person = client.view(request.app).state.people.get(&self.grant.person).cloned();
        if let Some(person) = person {
            caller_rate::count(
                request.app,
                RatedCaller::SelfService(&person),
                true,
                request.extensions,
            )?;
        }
        self.check_client_is_allowed(request, &client)?;
        inactive(request.app, &client.agent).map_or(Ok(client), Err)
    }

    /// Builds a token request with the grant's scopes that the client may currently use.
    pub(super) async fn read(
        &self,
        request: &Request<'_>,
        client: &AgentClient,
    ) -> ApiResult<TokenRequest> {
        if self.is_reused {
            let context = request.context(client.agent.id, client.credential.clone());
            return Err(reject_grant(request, context, self.used, GrantRejection::Reused).await);
        }
        let resource = client.view(request.app).state.resources.get(&self.grant.resource).cloned();
        let resource = resource.ok_or_else(|| {
            invalid_grant("This grant's resource is no longer registered. Connect again.")
        })?;
        let bounds = Bounds {
            scope: Some(self.grant.scope.clone()),
            resources: Some(vec![resource.identifier.as_ref().to_owned()]),
        };
        let kind = match self.used.presented {
            Presented::Code(()) => GrantType::AuthorizationCode,
            Presented::RefreshToken(_) => GrantType::RefreshToken,
        };
        let basis = Basis::Grant(self.used);
        let source = TokenSource { basis, ..parameters::source(request, client, kind) };
        let token = rejections::read_or_record(request, client, source, Some(&bounds)).await?;
        let wanted_s = request.form.get("ttl").map_or(u64::MAX, |_| token.ttl_s);
        let token = TokenRequest { ttl_s: wanted_s.min(resource.token_ttl_s), ..token };
        allowed_part(request, client, token).await
    }
}

/// Drops scopes that policies deny or that require approval.
async fn allowed_part(
    request: &Request<'_>,
    client: &AgentClient,
    token: TokenRequest,
) -> ApiResult<TokenRequest> {
    if !token.is_decided_by_scope() {
        return Ok(token);
    }
    let parties = token.parties(&client.view(request.app).state)?;
    let baseline =
        Baseline::of(&client.view(request.app).state, RequestRef::Token(&token), &parties);
    if matches!(baseline, Baseline::Excluded(_)) {
        // The whole request is denied, and recorded like any other denial.
        return Ok(token);
    }
    let results = decide_scopes(request.app, &token, &parties).await?;
    let rule = results.first().and_then(|(_, result)| result.decision.rule());
    let allowed =
        results.iter().filter(|(_, result)| matches!(result.decision, PolicyDecision::Allow(_)));
    let mut scope: Vec<String> = allowed.map(|(scope, _)| scope.clone()).collect();

    if scope.is_empty() {
        // A request for just this scope is denied and recorded with the evaluation error.
        let unevaluated = results.iter().find(|(_, result)| {
            matches!(result.decision, PolicyDecision::Deny(_)) && result.error.is_some()
        });
        scope.extend(unevaluated.map(|(scope, _)| scope.clone()));
    }
    if scope.is_empty() {
        Box::pin(rejections::record(request, client, token, DenialReason::Policy(rule))).await;
        let message = "has no scope that the policies allow this client for this person without an approval; \
                       an administrator can change the policies";
        let unknown = parties.person.and_then(|person| person.groups.err());
        let cause = unknown
            .map(|why| format!(". The person's groups are unknown because {}", why.as_str()));
        return Err(Problem::invalid_field(
            "scope",
            message.to_owned() + &cause.unwrap_or_default(),
        ));
    }
    let asked_scope = if scope == token.scope { Vec::new() } else { token.scope };
    Ok(TokenRequest { scope, source: TokenSource { asked_scope, ..token.source }, ..token })
}

async fn read_code(request: &Request<'_>) -> ApiResult<GrantSecret> {
    let code = GrantSecret::parse(required(request, "code")?);
    let verifier = required(request, "code_verifier")?;
    let client_id = &request.required_client_id()?;
    let challenge = &URL_SAFE_NO_PAD.encode(Sha256::digest(verifier));
    let code = code.filter(|it| it.is_code() && is_verifier(verifier)).ok_or_else(unknown_code)?;
    let binding = Binding { issuer: &request.server.issuer, client_id, challenge };
    has_valid_mac(request, &code, binding).await?.then_some(code).ok_or_else(unknown_code)
}

fn unknown_code() -> Problem {
    invalid_grant(
        "This issuer did not issue this code for this client_id, redirect_uri and code_verifier. \
         Send the values from the authorization request, with a verifier of 43 to 128 characters \
         (RFC 7636).",
    )
}

/// Returns whether `text` is a valid verifier (RFC 7636, section 4.1). A shorter one could be
/// guessed.
fn is_verifier(text: &str) -> bool {
    (43..=128).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
}

async fn read_refresh_token(request: &Request<'_>) -> ApiResult<GrantSecret> {
    let token = GrantSecret::parse(required(request, "refresh_token")?);
    let token = token.filter(|it| !it.is_code()).ok_or_else(unknown_refresh_token)?;
    let binding = Binding::to_issuer(&request.server.issuer);
    has_valid_mac(request, &token, binding)
        .await?
        .then_some(token)
        .ok_or_else(unknown_refresh_token)
}

fn unknown_refresh_token() -> Problem {
    invalid_grant(
        "This issuer did not issue this refresh token. Check the issuer, or connect again.",
    )
}

/// Checks the MAC. If the key version is unknown, catches up first, in case this node missed a key
/// rotation.
async fn has_valid_mac(
    request: &Request<'_>,
    secret: &GrantSecret,
    binding: Binding<'_>,
) -> ApiResult<bool> {
    let app = request.app;
    if app.key_file.get(secret.key_version).is_none() {
        serve(app)?;
        catch_up(app, request.client()).await?;
        app.key_file.active()?;
    }
    Ok(secret.has_valid_mac(&app.key_file, binding))
}

/// Checks a secret against its grant. OAuth 2.1 clients omit `redirect_uri`, because PKCE binds the
/// code.
fn check_issued(request: &Request<'_>, grant: &Grant, used: &GrantUse) -> ApiResult<()> {
    let has_redirect =
        request.form.get("redirect_uri").is_none_or(|it| it == grant.client.redirect_uri);
    match (used.presented, grant.has_issued(used)) {
        (Presented::Code(()), true) if has_redirect => Ok(()),
        (Presented::Code(()), _) => Err(unknown_code()),
        (Presented::RefreshToken(_), true) => Ok(()),
        (Presented::RefreshToken(_), false) => Err(unknown_refresh_token()),
    }
}

fn required<'a>(request: &Request<'a>, name: &str) -> ApiResult<&'a str> {
    request.form.get(name).ok_or_else(|| invalid_request(format!("{name} is missing.")))
}

/// Returns the error for a rejected grant. If the secret was reused, first revokes the grant on
/// every node.
pub async fn reject_grant(
    request: &Request<'_>,
    context: RequestContext,
    used: GrantUse,
    why: GrantRejection,
) -> Problem {
    if why == GrantRejection::Reused {
        match request.app.requests.propose(context, ReportReuse(used)).await {
            // A concurrent request already revoked the grant.
            Ok(_) | Err(CommandError::Refused(Rejection::NotFound(_))) => {}
            Err(error) => return error.into(),
        }
    }
    ended(why)
}

fn ended(why: GrantRejection) -> Problem {
    let cause = match why {
        GrantRejection::Expired => {
            "The grant has expired, or its code was not used within a minute."
        }
        GrantRejection::Reused => {
            "This code was already used, or this refresh token was replaced. It may have been \
             stolen, so the grant and all its tokens were revoked."
        }
        GrantRejection::Ended => {
            "The grant is no longer valid: it expired or was revoked, its client was blocked, or \
             the person lost access."
        }
    };
    invalid_grant(format!("{cause} The person must connect the client again."))
}
