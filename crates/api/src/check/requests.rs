//! Makes a test's requests as real clients would: gets a token, delegates it, and makes the call.

use authrai_api_base::{
    auth::access_token::AccessToken,
    extract::{PathId, fields},
    problem::{ApiResult, Problem},
};
use authrai_api_types::{
    call::CallBody,
    configuration::test_case::{Outcome, TestSource},
};
use authrai_core::{
    Actor, Rejection,
    id::{AgentId, TokenId},
    limits::TTL_DEFAULT_S,
    token::{Basis, ClientAuth, GrantType, SignedRequest, TokenRequest, TokenSource},
    verify::VerifyRequest,
};
use authrai_node::actors::{CommandError, Sandbox, SandboxDecision};
use serde_json::json;

use super::{
    observation::{Cause, IssuedToken, Observation, Stage},
    people::{People, secret_of},
    step::{Step, TestCall},
};
use crate::routes::tokens::calls::attempt_of;

/// The private environment of one test.
pub(super) struct Requests {
    sandbox: Sandbox,
    people: People,
}

/// The result of the token requests that lead up to a step's own request.
pub(super) enum Access {
    Granted {
        /// The token that the step presents, unless it is a plain token request.
        token: Option<IssuedToken>,
        /// The decisions on the tokens so far, in order.
        decisions: Vec<Observation>,
    },
    Rejected(Observation),
}

impl Requests {
    pub(super) fn new(sandbox: Sandbox) -> Self {
        Self { sandbox, people: People::default() }
    }

    /// Gets the token that `step` presents. If the token is delegated, each agent in the chain
    /// requests its own token in turn.
    pub(super) fn prepare(&mut self, step: &Step) -> ApiResult<Access> {
        self.sandbox.advance_to(step.time);

        let hops = step.holders.len() - usize::from(step.call.is_none());
        let mut token: Option<IssuedToken> = None;
        let mut decisions = Vec::new();

        for hop in 0..hops {
            let parent = token.map(|token| token.id);
            let decided = self.request_token(step, hop, parent)?;

            // Allow rules cannot refer to an unnamed agent, so if its token is denied only by
            // default, the test continues as if the token had been granted.
            let is_unnamed = step.holders.len() == 1 && !step.names_agent;
            let issued = match decided.outcome {
                Outcome::Allowed => decided.clone(),
                // Continue as if the token had been approved, because a call rule may still stop
                // the call.
                Outcome::Pending => self.assume_token(step, hop, parent)?,
                Outcome::Denied if is_unnamed && decided.cause == Cause::Default => {
                    self.assume_token(step, hop, parent)?
                }
                Outcome::Denied | Outcome::Throttled => return Ok(Access::Rejected(decided)),
            };
            if issued.token.is_none() {
                return Ok(Access::Rejected(issued));
            }

            token = issued.token;
            decisions.push(decided);
        }
        Ok(Access::Granted { token, decisions })
    }

    /// Makes the request of `step` once.
    pub(super) fn make(&mut self, step: &Step, access: &Access) -> ApiResult<Observation> {
        let (token, earlier) = match access {
            Access::Granted { token, decisions } => (token.as_ref(), decisions),
            Access::Rejected(rejection) => return Ok(rejection.clone()),
        };

        let mut decided = if let Some(call) = &step.call
            && let Some(token) = token
        {
            self.call(step, call, token)?
        } else {
            self.request_token(step, step.holders.len() - 1, token.map(|token| token.id))?
        };

        for token_decision in earlier {
            decided = decided.after(token_decision);
        }
        Ok(decided)
    }

    /// Sends a body for `POST /v1/calls` through that route's own checks.
    fn call(
        &mut self,
        step: &Step,
        call: &TestCall,
        token: &IssuedToken,
    ) -> ApiResult<Observation> {
        let body = json!({
            "tool": call.parsed.tool,
            "arguments": call.arguments,
            "target_service": step.target_service,
            "required_scope": step.scope,
            "attempt_id": format!("{:032}", self.sandbox.next_id()),
            "organization_id": Sandbox::TENANT.org.to_string(),
            "environment": Sandbox::TENANT.environment.as_str(),
        });
        let body: CallBody = fields::read(body).map_err(Problem::invalid)?;

        let view = self.sandbox.view();
        let conditions = VerifyRequest { token: &token.text, ..body.conditions() };
        let valid = AccessToken::check(&view, &conditions)?;
        let (request, problem) = attempt_of(&view.state, &valid, body)?;
        if let Some(problem) = problem {
            return Err(problem);
        }

        let decided = self.sandbox.decide(Actor::Agent(request.agent), &request.into());
        Observation::of(Stage::Call, self.sandbox.state(), decided)
    }

    fn request_token(
        &mut self,
        step: &Step,
        hop: usize,
        parent: Option<TokenId>,
    ) -> ApiResult<Observation> {
        let decided = self
            .token_request(step, hop, parent)
            .and_then(|request| self.sandbox.decide(actor_of(&request), &request.into()));
        self.observe(decided)
    }

    /// Gets a token as if the token rules had granted it.
    fn assume_token(
        &mut self,
        step: &Step,
        hop: usize,
        parent: Option<TokenId>,
    ) -> ApiResult<Observation> {
        let decided = self
            .token_request(step, hop, parent)
            .and_then(|request| self.sandbox.grant(actor_of(&request), request));
        self.observe(decided)
    }

    fn observe(&self, decided: Result<SandboxDecision, CommandError>) -> ApiResult<Observation> {
        Observation::of(Stage::Token, self.sandbox.state(), decided)
    }

    /// Builds the token request for the holder at `hop`. `parent` is the previous holder's token.
    fn token_request(
        &mut self,
        step: &Step,
        hop: usize,
        parent: Option<TokenId>,
    ) -> Result<TokenRequest, CommandError> {
        let agent = step.holders[hop];
        let next = step.holders.get(hop + 1).copied();
        let signed = self.signature(agent, step.signed)?;
        let (grant, basis) = self.basis(step, agent, parent)?;

        let client_auth = match (grant, signed) {
            (GrantType::None, _) => ClientAuth::ApiKey,
            (_, Some(_)) => ClientAuth::Key,
            (_, None) => ClientAuth::Secret,
        };
        let source = TokenSource::new(grant, client_auth, Sandbox::URL.into());

        let request = TokenRequest {
            agent,
            scope: step.scope.clone(),
            ttl_s: step.ttl_s.unwrap_or(TTL_DEFAULT_S),
            target_service: step.target_service.as_str().into(),
            intent: step.intent.clone(),
            approval: None,
            signed,
            has_prefix: grant == GrantType::None,
            source: TokenSource { basis, may_act: next, ..source },
        };
        request.check_size(self.sandbox.state()).map_err(CommandError::Rejected)?;
        Ok(request)
    }

    fn basis(
        &mut self,
        step: &Step,
        agent: AgentId,
        parent: Option<TokenId>,
    ) -> Result<(GrantType, Basis), CommandError> {
        if let Some(parent) = parent {
            return Ok((GrantType::TokenExchange, Basis::Exchange(parent)));
        }

        if let Some(person) = &step.person
            && let Some(resource) = &step.resource
        {
            let code =
                self.people.consent(&mut self.sandbox, person, agent, resource.id, &step.scope)?;
            return Ok((GrantType::AuthorizationCode, Basis::Grant(code)));
        }

        let grant = match step.source {
            TestSource::ApiKey => GrantType::None,
            TestSource::Agent => GrantType::ClientCredentials,
        };
        Ok((grant, Basis::Own))
    }

    /// Returns a fresh signature if the request is `signed`, which defaults to whether the agent
    /// requires one.
    fn signature(
        &mut self,
        agent: AgentId,
        signed: Option<bool>,
    ) -> Result<Option<SignedRequest>, CommandError> {
        let nonce = secret_of(self.sandbox.next_id().to_be_bytes());
        let state = self.sandbox.state();
        let Some(agent) = state.agents.get(&agent) else {
            return Err(CommandError::Rejected(Rejection::NotFound(AgentId::KIND)));
        };

        let signature = SignedRequest {
            key_epoch: agent.key_epoch,
            created_s: state.clock / 1000,
            expires_s: None,
            nonce,
        };
        Ok(signed.unwrap_or(agent.require_signature).then_some(signature))
    }
}

fn actor_of(request: &TokenRequest) -> Actor {
    if request.source.client_auth == ClientAuth::ApiKey {
        Sandbox::ADMINISTRATOR
    } else {
        Actor::Agent(request.agent)
    }
}
