//! Client authentication. An agent authenticates with its own key or with a token from the platform
//! it runs on.
//!
//! Credentials are checked against a leased view, so a rotated key or revoked agent fails on every
//! node immediately. Anyone can trigger a signature check, so clients are served round-robin. If an
//! address has sent many invalid signatures, its requests are rejected before the check.

use std::sync::Arc;

use authrai_api_base::{
    admission::{auth_failures::Proof, purpose::Purpose},
    app::{App, views::LatestView},
    auth::signatures::is_signed_by_any,
    caller_rate::{self, RatedCaller},
    freshness::{catch_up::find, serving::serve},
    problem::{Code, Problem, error::organization_suspended},
    request::context::context_of,
};
use authrai_core::{
    Actor, Credential, Rejection, State,
    agent::{Agent, AgentStatus},
    id::{AgentId, Environment},
    limits,
    organization::OrganizationStatus,
    token::{ClientAuth, SignedRequest, UseAssertion},
};
use authrai_node::actors::{CommandError, Lane, RequestContext};
use authrai_protocol::oauth::{Assertion, CLIENT_ASSERTION, Form, Jws};
use authrai_secrets::KeyKind;
use axum::http::{HeaderMap, HeaderValue, header};
use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::SigningKey;
use sha2::{Digest, Sha256};

use super::{
    error::{as_grant, invalid_client, invalid_request},
    request::Request,
    workload::{self, WorkloadAgent},
};

/// The `client_assertion_type` of a SPIFFE JWT-SVID (draft-ietf-oauth-spiffe-client-auth).
const SPIFFE_ASSERTION: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-spiffe";

/// An authenticated agent.
pub struct AgentClient {
    pub agent: Arc<Agent>,
    /// The authentication method.
    pub auth: ClientAuth,
    /// The credential used, or `None` if the client sent only a grant.
    pub credential: Option<Credential>,
    /// The agent's self-signed assertion, which the core accepts only once.
    pub signed: Option<SignedRequest>,
    /// The token from the platform that the agent runs on.
    pub workload: Option<WorkloadAgent>,
}

impl AgentClient {
    /// Loads the latest view, which is at least as new as the one that authenticated the agent.
    pub fn view(&self, app: &App) -> LatestView {
        app.views.without_lease()
    }

    fn of_workload(workload: WorkloadAgent) -> Self {
        Self {
            agent: Arc::clone(&workload.agent),
            auth: ClientAuth::Workload,
            credential: Some(Credential::Workload(workload.proof.clone())),
            signed: None,
            workload: Some(workload),
        }
    }
}

/// Parses HTTP Basic credentials (RFC 6749, section 2.3.1).
pub fn basic(headers: &HeaderMap) -> Option<(String, String)> {
    let bytes = STANDARD.decode(encoded_basic(headers)?).ok()?;
    let text = String::from_utf8(bytes).ok()?;
    let (name, secret) = text.split_once(':')?;
    Some((Form::decode(name), Form::decode(secret)))
}

fn encoded_basic(headers: &HeaderMap) -> Option<&[u8]> {
    let (scheme, encoded) =
        headers.get(header::AUTHORIZATION)?.as_bytes().split_first_chunk::<6>()?;
    scheme.eq_ignore_ascii_case(b"basic ").then(|| encoded.trim_ascii())
}

/// Converts an API key sent as HTTP Basic credentials to a bearer header.
pub fn bearer_of_basic(headers: &HeaderMap) -> Option<HeaderValue> {
    // API key IDs start with "key", which is `a2V5` in Base64. Checking this prefix avoids decoding
    // an agent's credentials twice.
    if !encoded_basic(headers)?.starts_with(b"a2V5") {
        return None;
    }

    let (name, key) = basic(headers)?;
    let mut value = HeaderValue::from_str(&format!("Bearer {key}")).ok()?;
    value.set_sensitive(true);
    name.starts_with("key_").then_some(value)
}

impl Request<'_> {
    /// Authenticates the agent.
    ///
    /// # Errors
    ///
    /// `invalid_client` if authentication fails, or `invalid_request` if the client uses two
    /// methods.
    pub async fn authenticate(&self) -> Result<AgentClient, Problem> {
        self.limit_signature_checks()?;
        let client = self.count_failure(self.find_client().await)?;
        self.admit(client).await
    }

    /// Authenticates an agent by its workload token, which is also the grant.
    ///
    /// # Errors
    ///
    /// See [`Request::authenticate`]. An invalid workload token is `invalid_grant`.
    pub async fn authenticate_workload(&self, jws: &Jws<'_>) -> Result<AgentClient, Problem> {
        // Client credentials are optional here, but must be valid if present (RFC 7523, section
        // 3.1).
        let client = if self.has_credentials() { Some(self.authenticate().await?) } else { None };

        self.limit_signature_checks()?;
        let agent_id = client.as_ref().map(|client| client.agent.id.to_string());
        let client_id = agent_id.as_deref().or(self.form.get("client_id"));
        let workload = self.count_failure(workload::identify(self, jws, client_id).await);
        if workload.is_err()
            && let Some(client) = &client
        {
            self.consume_assertion(client.agent.id, client.signed).await?;
        }

        let signed = client.as_ref().and_then(|client| client.signed);
        let credential = client.and_then(|client| client.credential);
        let workload = workload.map_err(as_grant)?;
        self.admit(AgentClient { signed, credential, ..AgentClient::of_workload(workload) }).await
    }

    /// Rejects an authenticated client that may not make this request.
    async fn admit(&self, client: AgentClient) -> Result<AgentClient, Problem> {
        let rejection = self.rejection(&client);

        // Like verification, introspection is exempt from the rate limit, unless it causes a write
        // by consuming an assertion.
        if Purpose::of(self.extensions) != Purpose::Introspection || client.signed.is_some() {
            // A rate-limited or suspended caller must not cause a write, so its assertion is not
            // consumed.
            let agent = RatedCaller::Agent(&client.agent);
            // Agents whose requests are always denied must not exhaust the rate limit that other
            // agents share.
            let lacks_permissions =
                client.view(self.app).state.is_unprivileged_requester(client.agent.id);
            caller_rate::count(
                self.app,
                agent,
                rejection.is_none() && !lacks_permissions,
                self.extensions,
            )?;
        }
        self.check_organization()?;

        let Some(problem) = rejection else { return Ok(client) };
        self.consume_assertion(client.agent.id, client.signed).await?;
        Err(problem)
    }

    /// Rejects clients of a suspended organization.
    pub(super) fn check_organization(&self) -> Result<(), Problem> {
        let status =
            self.app.views.without_lease().state.organizations.status(self.server.tenant.org);
        if status == OrganizationStatus::Suspended { Err(organization_suspended()) } else { Ok(()) }
    }

    /// Returns an error if the agent claims another agent's ID, lacks a required signature, or is
    /// not active.
    fn rejection(&self, client: &AgentClient) -> Option<Problem> {
        let agent = &client.agent;
        let claims_other_id = self
            .form
            .get("client_id")
            .is_some_and(|id| id.parse::<AgentId>().ok() != Some(agent.id));

        if claims_other_id {
            Some(invalid_client("client_id does not match the authenticated agent."))
        } else if agent.require_signature && client.signed.is_none() {
            Some(invalid_client(
                "This agent has require_signature, so a platform token is not enough. Send an \
                 assertion signed by the agent as client_assertion, or remove require_signature.",
            ))
        } else if agent.is_host {
            Some(invalid_client(
                "This agent represents an MCP host and gets tokens only with a person's consent.",
            ))
        } else {
            inactive(self.app, agent)
        }
    }

    /// Consumes an agent's assertion when the request writes nothing else. Otherwise anyone who saw
    /// the assertion could replay it for a token.
    pub async fn consume_assertion(
        &self,
        agent: AgentId,
        signed: Option<SignedRequest>,
    ) -> Result<(), Problem> {
        if let Some(signed) = signed {
            Box::pin(self.app.requests.propose(self.context(agent, None), UseAssertion(signed)))
                .await?;
        }
        Ok(())
    }

    /// Returns the context for an agent's command. `credential` is `None` only if the credential is
    /// part of the command itself.
    pub fn context(&self, agent: AgentId, credential: Option<Credential>) -> RequestContext {
        let context = context_of(Actor::Agent(agent), self.server.tenant.org, self.extensions);
        let is_test = self.server.tenant.environment == Environment::Test;
        let lane = Lane { is_agent: true, is_test, is_urgent: self.limit_key().is_urgent };
        RequestContext { lane, credential, ..context }
    }

    /// Returns whether the request carries client credentials.
    pub fn has_credentials(&self) -> bool {
        self.headers.contains_key(header::AUTHORIZATION) || self.credentials_in_form() > 0
    }

    /// Counts the client credentials in the form body.
    pub(super) fn credentials_in_form(&self) -> usize {
        ["client_secret", "client_assertion"]
            .into_iter()
            .filter(|name| self.form.get(name).is_some())
            .count()
    }

    /// Rejects a request with multiple credentials (RFC 6749, section 2.3).
    pub(super) fn check_single_auth_method(&self) -> Result<(), Problem> {
        let in_header = usize::from(self.headers.contains_key(header::AUTHORIZATION));
        if in_header + self.credentials_in_form() > 1 {
            return Err(invalid_request(
                "The request uses two client authentication methods. Use only one.",
            ));
        }
        Ok(())
    }

    async fn find_client(&self) -> Result<AgentClient, Problem> {
        self.check_single_auth_method()?;

        let client_id = self.form.get("client_id");
        if let Some((id, secret)) = basic(self.headers) {
            self.by_secret(&id, &secret).await
        } else if let Some(secret) = self.form.get("client_secret") {
            self.by_secret(client_id.unwrap_or_default(), secret).await
        } else if let Some(assertion) = self.form.get("client_assertion") {
            Box::pin(self.by_assertion(assertion, client_id)).await
        } else {
            Err(invalid_client(
                "Client authentication is required. Send a client_assertion, or the agent's ID \
                 and secret key as client_id and client_secret or as HTTP Basic credentials.",
            ))
        }
    }

    async fn by_secret(&self, id: &str, secret: &str) -> Result<AgentClient, Problem> {
        let agent = self.find_agent(id).await?;
        let checks = &self.app.signature_checks;
        let is_match = match agent.secret_hash {
            // Timing leaks only the hash, which does not reveal the secret, so this need not be
            // constant-time.
            Some(hash) => hash == *Sha256::digest(secret),
            // This agent has no secret, so authentication always fails. We derive a public key from
            // the presented secret only to return a more helpful error.
            None => {
                self.app.auth_failures.check(self.limit_key(), Proof::Secret)?;
                Box::pin(checks.run(self.limit_key(), || is_private_half(secret, &agent))).await?
            }
        };

        if !is_match {
            self.app.wrong_secrets.note(&agent);
            return Err(unknown_agent());
        }
        if agent.require_signature || agent.secret_hash.is_none() {
            return Err(invalid_client(
                "This agent must sign its requests because it has require_signature or supplied \
                 its own public_key. Use client_assertion instead of the secret key.",
            ));
        }

        let credential = Some(Credential::AgentSecret(agent.key_epoch));
        Ok(AgentClient {
            agent,
            auth: ClientAuth::Secret,
            credential,
            signed: None,
            workload: None,
        })
    }

    /// Parses the `client_assertion` without verifying it.
    pub(super) fn read_jws<'t>(&self, text: &'t str) -> Result<Jws<'t>, Problem> {
        let kind = self.form.get("client_assertion_type");
        if !matches!(kind, Some(CLIENT_ASSERTION | SPIFFE_ASSERTION)) {
            let message = format!("client_assertion_type must be {CLIENT_ASSERTION}.");
            return Err(match kind {
                None => invalid_request(message),
                // Any other type is an unsupported authentication method (RFC 6749, section 5.2).
                Some(_) => invalid_client(message),
            });
        }

        Jws::read(text, authrai_api_base::limits::ASSERTION_MAX_BYTES)
            .ok_or_else(|| not_valid("it is not a signed JWT"))
    }

    /// Checks the claims of a self-signed client assertion. Also returns the time of the check.
    pub(super) fn read_assertion<'t>(&self, jws: Jws<'t>) -> Result<(Assertion<'t>, u64), Problem> {
        jws.check_verifiable().map_err(not_valid)?;
        let issuer = &self.server.issuer;
        let audiences = [issuer.clone(), format!("{issuer}/"), format!("{issuer}/oauth/token")];
        let now_s = serve(self.app)?.now().latest_ms / 1000;

        let assertion = Assertion::read(jws, &audiences, now_s, limits::ASSERTION_TTL_MAX_S)
            .map_err(not_valid)?;
        Ok((assertion, now_s))
    }

    async fn by_assertion(
        &self,
        text: &str,
        client_id: Option<&str>,
    ) -> Result<AgentClient, Problem> {
        let jws = self.read_jws(text)?;
        let is_self_signed =
            jws.text("iss").is_some_and(|issuer| issuer.parse::<AgentId>().is_ok());
        if !is_self_signed {
            return workload::identify(self, &jws, client_id).await.map(AgentClient::of_workload);
        }

        let (assertion, now_s) = self.read_assertion(jws)?;
        let agent = self.find_agent(&assertion.subject).await?;

        let keys = assertion.keys(&agent.public_key, &agent.client.keys);
        if !is_signed_by_any(self.app, self.limit_key(), &assertion.jws, keys).await? {
            self.app.wrong_secrets.note(&agent);
            return Err(unknown_agent());
        }

        let signed = use_once(self.app, &agent, &assertion, now_s)?;
        let credential = Some(Credential::AgentSignature(agent.key_epoch));
        Ok(AgentClient {
            agent,
            auth: ClientAuth::Key,
            credential,
            signed: Some(signed),
            workload: None,
        })
    }

    /// Looks up an agent in the server's tenant.
    async fn find_agent(&self, id: &str) -> Result<Arc<Agent>, Problem> {
        let id: AgentId = id.parse().map_err(|_| unknown_agent())?;
        let agent = find(self.app, self.client(), || {
            let serving = serve(self.app)?;
            let agent = serving.view().state.agents.get(&id).cloned();
            Ok(agent.filter(|agent| agent.tenant == self.server.tenant))
        })
        .await?;

        agent.filter(|agent| agent.status != AgentStatus::Revoked).ok_or_else(unknown_agent)
    }
}

/// Returns the error for an agent that is paused, or suspended after a restore.
pub(super) fn inactive(app: &App, agent: &Agent) -> Option<Problem> {
    if app.views.without_lease().state.agents.suspended.contains(&agent.id) {
        return Some(CommandError::Rejected(Rejection::AgentSuspended).into());
    }
    let is_paused = agent.status == AgentStatus::Paused;
    is_paused.then(|| Code::AGENT_PAUSED.problem("The agent is paused and cannot get tokens."))
}

fn not_valid(why: impl std::fmt::Display) -> Problem {
    invalid_client(format!("The client_assertion is not valid: {why}."))
}

/// Converts a verified assertion into a `SignedRequest`, which the core accepts only once.
pub(super) fn use_once(
    app: &App,
    agent: &Agent,
    assertion: &Assertion<'_>,
    now_s: u64,
) -> Result<SignedRequest, Problem> {
    check_unused(&serve(app)?.view().state, agent, assertion)?;
    Ok(SignedRequest {
        key_epoch: agent.key_epoch,
        created_s: now_s,
        expires_s: Some(assertion.expires_s),
        nonce: assertion.nonce,
    })
}

/// Rejects an assertion that was already used, or may have been used after the restored backup was
/// taken. The core also rejects replays, but without this check anyone who saw the assertion could
/// flood the log.
fn check_unused(state: &State, agent: &Agent, assertion: &Assertion<'_>) -> Result<(), Problem> {
    if state.nonces.is_used(agent.id, assertion.nonce) {
        return Err(CommandError::Rejected(Rejection::NonceUsed).into());
    }

    if let Some(restore) = &state.restored
        && !assertion.is_newer_than(restore.at / 1000)
    {
        return Err(invalid_client(
            "The cluster was restored from a backup, and this assertion may predate the restore. \
             Send one whose iat is more than a minute after the restore.",
        ));
    }
    Ok(())
}

/// Returns the error for an unknown or revoked agent or a wrong secret key, without revealing
/// which.
fn unknown_agent() -> Problem {
    invalid_client(
        "This issuer has no agent with this ID and key, or the agent is revoked. Check the ID, \
         the key and the agent's status, and that the issuer matches the agent's organization \
         and environment.",
    )
}

/// Returns whether `text` is the private half of a key that the agent supplied, so the error can
/// say what to send instead. Only public keys are compared, so timing leaks nothing.
fn is_private_half(text: &str, agent: &Agent) -> bool {
    let Ok((KeyKind::AgentLive | KeyKind::AgentTest, seed)) = authrai_secrets::parse(text) else {
        return false;
    };
    let public_key = SigningKey::from_bytes(&seed).verifying_key().to_bytes();
    public_key == agent.public_key
}
