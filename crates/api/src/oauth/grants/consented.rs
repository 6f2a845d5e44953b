//! The consent-based grants: authorization code (RFC 6749, section 4.1.3) and refresh token
//! (section 6).
//!
//! A secret with an invalid MAC is rejected immediately. Otherwise the node catches up with the
//! leader before looking up the grant, because a spurious `invalid_grant` would make the host
//! discard its tokens. A lagging or partitioned node returns 503.

use std::sync::Arc;

use authrai_api_base::{
    caller_rate::{self, RatedCaller, count_write},
    freshness::{
        catch_up::{catch_up, catch_up_with_secret, wait_applied},
        serving::{now_ms, serve},
    },
    problem::{ApiResult, Problem},
};
use authrai_core::{
    GrantRejection, Rejection,
    grant::{Grant, GrantUse, Presented, ReportReuse},
    person::UnknownGroups,
    policy::PolicyDecision,
    token::{Basis, DenialReason, GrantType, RequestRef, TokenRequest, TokenSource},
};
use authrai_node::actors::{CommandError, RequestContext};
use authrai_policy::Baseline;
use authrai_protocol::oauth::{
    Bounds,
    clients::{AllowedClients, REGISTERED_PREFIX, blocked_host},
    code_flow::challenge_of,
    grant_secrets::{Binding, GrantSecret},
};

use super::{parameters, rejections};
use crate::oauth::{
    client_auth::{AgentClient, inactive},
    error::{invalid_grant, invalid_request},
    request::Request,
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
        let secret = match kind {
            GrantType::AuthorizationCode => read_code(request).await,
            _ => read_refresh_token(request).await,
        };
        let secret = request.count_failure(secret)?;

        serve(app)?;
        catch_up_with_secret(app, request.client(), request.server.tenant.org).await?;

        let key = app.key_file.active()?;
        let refresh_token = if secret.is_code() {
            secret.refresh_token(&key, &request.server.issuer, 1)
        } else {
            secret.clone()
        };
        let used = secret.exchanged_for(&refresh_token);

        let state = &app.views.without_lease().state;
        let grant = state
            .grants
            .find(request.server.tenant, used.grant)
            .ok_or_else(|| grant_ended_error(GrantRejection::Ended))?;
        let now = now_ms(app, state);
        request.count_failure(check_issued(request, grant, &used))?;

        let is_reused = match grant.used(&used, now, key.version()) {
            Ok(_) => false,
            Err(GrantRejection::Reused) => true,
            Err(rejection) => return Err(grant_ended_error(rejection)),
        };
        if !state.is_live(grant, now) {
            return Err(grant_ended_error(GrantRejection::Ended));
        }

        Ok(Self { grant: Arc::clone(grant), used, refresh_token, is_reused })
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
        if self.used.presented == Presented::Code {
            return Ok(self.refresh_token.text());
        }

        let app = request.app;
        wait_applied(app, index).await?;
        let grant = client.view(app).state.grants.get(&self.grant.id).cloned();
        let generation = grant.ok_or_else(|| grant_ended_error(GrantRejection::Ended))?.generation;

        let key = app.key_file.active()?;
        Ok(self.refresh_token.refresh_token(&key, &request.server.issuer, generation).text())
    }

    /// Rejects a client that an administrator has blocked since the consent.
    fn check_client_is_allowed(
        &self,
        request: &Request<'_>,
        caller: &AgentClient,
    ) -> ApiResult<()> {
        let app = request.app;
        let tenant = self.grant.tenant;
        let client = &self.grant.client;
        let state = &caller.view(app).state;

        let settings = state.organizations.settings(tenant);
        let allowed = AllowedClients::of(&settings.clients, app.any_client_document);
        if !allowed.allows(client, &caller.agent) {
            return Err(invalid_grant(
                "The organization no longer allows this client. An administrator can allow it in the \
                 clients setting, or in its agent's redirect_uris.",
            ));
        }

        if client.id.starts_with(REGISTERED_PREFIX)
            && let Some(host) = blocked_host(state, tenant, &client.redirect_uri)
        {
            return Err(
                inactive(app, host).unwrap_or_else(|| grant_ended_error(GrantRejection::Ended))
            );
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
            let is_permitted = true;
            caller_rate::count(
                request.app,
                RatedCaller::SelfService(&person),
                is_permitted,
                request.extensions,
            )?;
        }

        self.check_client_is_allowed(request, &client)?;
        match inactive(request.app, &client.agent) {
            Some(problem) => Err(problem),
            None => Ok(client),
        }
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
            Presented::Code => GrantType::AuthorizationCode,
            Presented::RefreshToken(_) => GrantType::RefreshToken,
        };
        let basis = Basis::Grant(self.used);
        let source = TokenSource { basis, ..parameters::source(request, client, kind) };
        let mut token = rejections::read_or_record(request, client, source, Some(&bounds)).await?;
        token.ttl_s = match request.form.get("ttl") {
            Some(_) => token.ttl_s.min(resource.token_ttl_s),
            None => resource.token_ttl_s,
        };

        keep_allowed_scopes(request, client, token).await
    }
}

/// Drops scopes that policies deny or that require approval. Policies normally decide a request as
/// a whole, but a person's client gets the allowed subset of its scopes.
async fn keep_allowed_scopes(
    request: &Request<'_>,
    client: &AgentClient,
    token: TokenRequest,
) -> ApiResult<TokenRequest> {
    let parties = token.parties(&client.view(request.app).state)?;
    let baseline =
        Baseline::of(&client.view(request.app).state, RequestRef::Token(&token), &parties);
    if matches!(baseline, Baseline::Excluded(_)) {
        // Keep all scopes, so that the whole request is denied later and recorded like any other
        // denial.
        return Ok(token);
    }

    let results = Box::pin(request.app.policies.decide_each_scope(&token, &parties)).await?;
    let rule = results.first().and_then(|(_, result)| result.decision.rule());
    let mut scope: Vec<String> = results
        .iter()
        .filter(|(_, result)| matches!(result.decision, PolicyDecision::Allow(_)))
        .map(|(scope, _)| scope.clone())
        .collect();

    if scope.is_empty() {
        // If a scope was denied because of an evaluation error, request only that scope. The
        // request is then denied, and the denial is recorded with the error.
        let unevaluated = results.iter().find(|(_, result)| {
            matches!(result.decision, PolicyDecision::Deny(_)) && result.error.is_some()
        });
        scope.extend(unevaluated.map(|(scope, _)| scope.clone()));
    }
    if scope.is_empty() {
        Box::pin(rejections::record(request, client, token, DenialReason::Policy(rule))).await;
        return Err(no_allowed_scope(parties.person.and_then(|person| person.groups.err())));
    }

    let requested_scope = if scope == token.scope { Vec::new() } else { token.scope };
    Ok(TokenRequest { scope, source: TokenSource { requested_scope, ..token.source }, ..token })
}

fn no_allowed_scope(unknown_groups: Option<UnknownGroups>) -> Problem {
    let mut message = String::from(
        "has no scope that the policies allow this client for this person without an approval; \
         an administrator can change the policies",
    );
    if let Some(reason) = unknown_groups {
        message += &format!(". The person's groups are unknown because {}", reason.as_str());
    }
    Problem::invalid_field("scope", message)
}

async fn read_code(request: &Request<'_>) -> ApiResult<GrantSecret> {
    let code = GrantSecret::parse(required(request, "code")?);
    let verifier = required(request, "code_verifier")?;
    let client_id = &request.required_client_id()?;
    let code = match code {
        Some(code) if code.is_code() && is_verifier(verifier) => code,
        _ => return Err(unknown_code()),
    };

    let challenge = &challenge_of(verifier);
    let binding = Binding { issuer: &request.server.issuer, client_id, challenge };
    if !has_valid_mac(request, &code, binding).await? {
        return Err(unknown_code());
    }
    Ok(code)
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
    let token = GrantSecret::parse(required(request, "refresh_token")?)
        .filter(|secret| !secret.is_code())
        .ok_or_else(unknown_refresh_token)?;

    let binding = Binding::to_issuer(&request.server.issuer);
    if !has_valid_mac(request, &token, binding).await? {
        return Err(unknown_refresh_token());
    }
    Ok(token)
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
        request.form.get("redirect_uri").is_none_or(|uri| uri == grant.client.redirect_uri);
    match (used.presented, grant.has_issued(used)) {
        (Presented::Code, true) if has_redirect => Ok(()),
        (Presented::Code, _) => Err(unknown_code()),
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
    rejection: GrantRejection,
) -> Problem {
    if rejection == GrantRejection::Reused {
        match request.app.requests.propose(context, ReportReuse(used)).await {
            // A concurrent request already revoked the grant.
            Ok(_) | Err(CommandError::Rejected(Rejection::NotFound(_))) => {}
            Err(error) => return error.into(),
        }
    }
    grant_ended_error(rejection)
}

fn grant_ended_error(rejection: GrantRejection) -> Problem {
    let cause = match rejection {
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
