//! Authenticates a grant's client with the method recorded in the grant.
//!
//! The caller has already presented one of the grant's secrets, so an unauthenticated client cannot
//! trigger a fetch. A host's agent is shared by many people, so these requests do not count toward
//! its rate limit.

use std::sync::Arc;

use authrai_api_base::{
    auth::signatures::is_signed_by_any,
    freshness::serving::serve,
    limits,
    problem::{ApiResult, Code, Problem},
};
use authrai_core::{
    agent::Agent,
    grant::{ClientProof, Grant},
    id::AgentId,
    token::{ClientAuth, SignedRequest},
};
use authrai_node::actors::KeySource;
use authrai_protocol::oauth::{
    Jws,
    clients::{REGISTERED_PREFIX, Registration},
};
use authrai_token::NamedKey;

use super::{
    client_auth::{AgentClient, basic, use_once},
    error::{invalid_client, invalid_grant},
    request::Request,
};

impl Request<'_> {
    /// Returns the claimed client ID, without authenticating it.
    pub fn client_id(&self) -> Option<String> {
        if let Some((name, _)) = basic(self.headers) {
            return Some(name);
        }
        if let Some(id) = self.form.get("client_id") {
            return Some(id.to_owned());
        }

        let jws = Jws::read(self.form.get("client_assertion")?, limits::ASSERTION_MAX_BYTES)?;
        jws.text("sub").filter(|subject| jws.text("iss") == Some(subject)).map(str::to_owned)
    }

    /// Like `client_id`, but fails if there is none.
    pub fn required_client_id(&self) -> ApiResult<String> {
        self.client_id().ok_or_else(|| invalid_client("client_id is missing."))
    }

    /// Returns whether the request has a secret or an assertion. Some public clients send their ID
    /// as HTTP Basic credentials with an empty password.
    pub fn has_proof(&self) -> bool {
        match basic(self.headers) {
            Some((_, secret)) if secret.is_empty() => self.credentials_in_form() > 0,
            _ => self.has_credentials(),
        }
    }

    /// Authenticates the client that `grant` was issued to.
    ///
    /// # Errors
    ///
    /// `invalid_client` if authentication fails, or `invalid_grant` if it is a different client.
    pub async fn authenticate_for(&self, grant: &Grant) -> ApiResult<AgentClient> {
        let agent = serve(self.app)?.view().state.agents.get(&grant.agent).cloned();
        let agent = agent.ok_or_else(wrong_client)?;

        let is_own_agent = grant.client.id.parse::<AgentId>().is_ok();
        let needs_credential = match grant.client.proof {
            ClientProof::Agent => true,
            ClientProof::None => is_own_agent && (self.has_proof() || !agent.client.public_client),
            ClientProof::Keys(_) | ClientProof::KeysAt(_) => false,
        };
        if needs_credential {
            return self.authenticate_as(agent.id).await;
        }

        self.limit_signature_checks()?;
        let signed = self.count_failure(self.check_proof(grant, &agent).await)?;
        self.check_organization()?;
        let auth = if signed.is_some() { ClientAuth::Key } else { ClientAuth::None };
        Ok(AgentClient { agent, auth, credential: None, signed, workload: None })
    }

    async fn authenticate_as(&self, agent: AgentId) -> ApiResult<AgentClient> {
        if !self.has_proof() && self.client_id().is_some_and(|id| id != agent.to_string()) {
            return self.count_failure(Err(wrong_client()));
        }

        let client = self.authenticate().await?;
        if client.agent.id == agent {
            return Ok(client);
        }

        self.consume_assertion(client.agent.id, client.signed).await?;
        Err(wrong_client())
    }

    /// Checks the ID of a client that holds no agent credential, and its assertion if one is
    /// required.
    async fn check_proof(&self, grant: &Grant, agent: &Agent) -> ApiResult<Option<SignedRequest>> {
        let id = &grant.client.id;
        // A refresh token identifies its client, so `client_id` is optional (OAuth 2.1, section
        // 4.3.1).
        if self.client_id().is_some_and(|claimed| claimed != *id)
            || self.form.get("client_id").is_some_and(|claimed| claimed != id)
        {
            return Err(wrong_client());
        }

        let proof = self.current_proof(grant, agent);
        if proof == ClientProof::None {
            self.check_public_client(id)?;
            return Ok(None);
        }

        self.check_single_auth_method()?;
        let text = self.form.get("client_assertion").ok_or_else(|| {
            invalid_client("This client uses private_key_jwt, so it must send a client_assertion.")
        })?;
        let (assertion, now_s) = self.read_assertion(self.read_jws(text)?)?;

        let keys = self.keys_of(proof, assertion.jws.key_id.as_deref()).await?;
        let key_id = &assertion.jws.key_id;
        let keys = keys
            .into_iter()
            .filter(|key| key_id.is_none() || key.id == *key_id)
            .map(|key| key.key)
            .collect();
        if assertion.subject != *id
            || !is_signed_by_any(self.app, self.limit_key(), &assertion.jws, keys).await?
        {
            return Err(invalid_client(
                "The client_assertion must have the client_id as iss and sub, and be signed by a \
                 key in the client's metadata.",
            ));
        }

        use_once(self.app, agent, &assertion, now_s).map(Some)
    }

    /// Rejects any credential except the secret from a registration. Anybody who registers the same
    /// metadata gets that secret, so it is optional, and the client stays public.
    fn check_public_client(&self, id: &str) -> ApiResult<()> {
        if !self.has_proof() {
            return Ok(());
        }
        if !id.starts_with(REGISTERED_PREFIX) {
            return Err(invalid_client(
                "This is a public client, with no registered secret or key. Send only client_id.",
            ));
        }

        self.check_single_auth_method()?;
        let basic_secret = basic(self.headers).map(|(_, secret)| secret);
        let secret = basic_secret.as_deref().or(self.form.get("client_secret"));
        if !secret.is_some_and(|secret| Registration::has_secret(&self.app.key_file, id, secret)) {
            return Err(invalid_client(
                "The credential is not this client's secret. Send the client_secret from its \
                 registration, or only client_id.",
            ));
        }
        Ok(())
    }

    /// Returns how the client must authenticate now. A pinned client uses its agent's keys, which
    /// an administrator can replace. Other clients use the keys that were in their metadata
    /// document at consent time.
    fn current_proof(&self, grant: &Grant, agent: &Agent) -> ClientProof {
        let is_pinned =
            agent.client.metadata_url.is_some() && !agent.client.redirect_uris.is_empty();
        let is_public = grant.client.proof == ClientProof::None && agent.client.public_client;

        if is_pinned && (!is_public || self.has_proof()) {
            ClientProof::Keys(agent.client.keys.clone())
        } else {
            grant.client.proof.clone()
        }
    }

    async fn keys_of(&self, proof: ClientProof, key_id: Option<&str>) -> ApiResult<Vec<NamedKey>> {
        match proof {
            ClientProof::None | ClientProof::Agent => Ok(Vec::new()),
            ClientProof::Keys(keys) => Ok(keys),
            ClientProof::KeysAt(url) => {
                let source = KeySource::Url(self.server.tenant.org, &url);
                let fetched = self.app.trusted_keys.of(source, key_id).await;
                // Report a temporary failure, because any other error would make the host discard
                // its tokens.
                fetched.map(|set| Arc::unwrap_or_clone(set).keys).map_err(|error| {
                    Code::ISSUER_UNREACHABLE.problem(format!(
                        "Cannot fetch the keys at the client's jwks_uri: {error}. Retry shortly."
                    ))
                })
            }
        }
    }
}

fn wrong_client() -> Problem {
    invalid_grant(
        "The grant belongs to another client. Send the client_id that the person consented to.",
    )
}
