//! Reconstructs a token request or a call from its audit event, using the current state of its
//! agent and person.

use std::{collections::BTreeMap, sync::Arc};

use authrai_audit::Entry;
use authrai_call::visible::Visible;
use authrai_core::{
    Millis, State,
    agent::{Agent, check_active},
    call::{Call, CallRequest},
    id::{AgentId, PersonId, ResourceId, TokenId},
    person::PersonFacts,
    protected_resource::PATH_SEPARATOR,
    rfc3339,
    token::{
        ClientAuth, GrantType, Parties, Request, RequestAttributes, SignedRequest, TokenRequest,
        TokenSource,
    },
};
use authrai_policy::RequestOrigin;
use authrai_protocol::oauth::within;
use serde::Deserialize;
use serde_json::Value;

/// The events that record a token request or a call.
pub const EVENTS: &[&str] =
    &["token.issued", "token.denied", "call.allowed", "call.denied", "approval.requested"];

#[derive(Deserialize)]
struct Event {
    at: String,
    agent_id: String,
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    scope: Vec<String>,
    #[serde(default)]
    ttl: u64,
    target_service: String,
    resource_id: Option<String>,
    intent: Option<String>,
    /// Not set for a call made with an access token.
    client_auth: Option<String>,
    grant_type: Option<String>,
    subject: String,
    /// Only set for denials.
    reason: Option<String>,
    /// Set if the request was rejected regardless of the policies.
    rejected: Option<String>,
    /// The number of coalesced denials.
    count: Option<u64>,
    /// When the last of them happened.
    last_at: Option<String>,
    #[serde(default)]
    request: RequestAttributes,
    /// Set if the request consumed an approval.
    approved_by: Option<Vec<String>>,
    #[serde(default)]
    act: Value,
    tool: Option<String>,
    #[serde(default)]
    arguments: BTreeMap<String, Value>,
    #[serde(default)]
    encoded_arguments: Vec<String>,
    #[serde(default)]
    truncated_arguments: Vec<String>,
}

/// A token request or a call, reconstructed from the audit log.
pub struct PastRequest {
    /// The event's sequence number.
    pub seq: u64,
    /// The event's timestamp.
    pub at: Millis,
    /// The number of identical requests that the event represents.
    pub count: u64,
    /// The request as the policies saw it.
    pub request: Request,
    /// How it arrived, and on whose behalf.
    pub origin: RequestOrigin,
    /// See [`RequestAttributes::is_target_shortened`].
    pub is_target_shortened: bool,
    person: Option<PersonId>,
    resource: Option<ResourceId>,
    /// The agents in its delegation chain. Known only for a call.
    holders: Vec<AgentId>,
}

/// What an event contributes to a replay.
pub enum Recorded {
    Request(Box<PastRequest>),
    /// A number of denials whose requests were not recorded.
    Summary(u64),
    /// The event is ignored. Either no policy decided the request, or the request is already
    /// counted through its `approval.requested` event.
    Nothing,
}

/// Why a request cannot be replayed.
#[derive(Debug, Clone, Copy)]
pub enum Ineligible {
    /// The agent is paused, suspended or revoked.
    AgentInactive,
    /// The agent is no longer allowed these scopes, this tool or this resource, or must now sign
    /// its requests, or the resource was deleted.
    AgentRestricted,
    /// The person is suspended or erased, or has no role.
    PersonInactive,
    /// The outcome depends on an argument that the event does not record.
    Unjudged,
}

impl PastRequest {
    /// Parses one of the [`EVENTS`]. The error says what is missing.
    pub fn read(entry: &Entry) -> Result<Recorded, String> {
        let event: Event = serde_json::from_str(&entry.text).map_err(|error| error.to_string())?;
        let data = &event.data;
        let reason = data.reason.as_deref();
        let count = data.count.unwrap_or(1);
        if reason == Some("summarized") {
            return Ok(Recorded::Summary(count));
        }

        let is_policy_denial = matches!(reason, Some("policy_denied" | "evaluation_error"));
        let uses_approval =
            data.approved_by.is_some() || (data.request.approval_id.is_some() && !is_policy_denial);
        if uses_approval || data.rejected.is_some() {
            return Ok(Recorded::Nothing);
        }

        Ok(Recorded::Request(Box::new(Self::from_event(event, entry.seq, count)?)))
    }

    fn from_event(event: Event, seq: u64, count: u64) -> Result<Self, String> {
        let Event { at, agent_id, data } = event;
        let at = data.last_at.clone().unwrap_or(at);
        let agent: AgentId = agent_id.parse().map_err(|_| "it has no agent")?;
        let source = data.source()?;
        let person = data.subject.parse().ok();
        let resource = data.resource_id.as_ref().and_then(|id| id.parse().ok());
        let call = data.call().map(Arc::new);
        let holders = data.holders(agent);

        let Data { scope, ttl, target_service, intent, subject, request: attributes, .. } = data;
        let scope = if attributes.scope.is_empty() { scope } else { attributes.scope };
        let request: Request = match source {
            Some(source) => TokenRequest {
                agent,
                scope,
                ttl_s: attributes.ttl.unwrap_or(ttl),
                target_service: target_service.into(),
                intent,
                approval: None,
                signed: attributes.signed.then_some(SignedRequest::ANY),
                has_prefix: false,
                source,
            }
            .into(),
            // Policies cannot read `bearer` or `attempt`, so placeholders will do.
            None => CallRequest {
                bearer: TokenId::default(),
                agent,
                target_service: target_service.into(),
                scope,
                call: call.ok_or("it has neither a client nor a tool")?,
                approval: None,
                attempt: Default::default(),
                rejected: Default::default(),
            }
            .into(),
        };

        let (grant_type, client_auth) = RequestOrigin::grant_and_client(request.to_ref());
        let origin = RequestOrigin {
            grant_type,
            client_auth,
            trusted_issuer: attributes.trusted_issuer.unwrap_or_default(),
            depth: attributes.depth,
            subject: if attributes.depth > 0 || person.is_some() { subject } else { String::new() },
            parent_agent: attributes.parent_agent_id.unwrap_or_default(),
            on_approval: attributes.on_approval,
            changes_target: attributes.changes_target,
        };

        let is_target_shortened = attributes.is_target_shortened;
        let at = rfc3339::parse_ms(&at).ok_or("it has no timestamp")?;
        Ok(Self { seq, at, count, request, origin, is_target_shortened, person, resource, holders })
    }

    /// Looks up the parties in `state`, and drops scopes that the agent is no longer allowed.
    pub fn resolve_parties(&mut self, state: &State) -> Result<Parties, Ineligible> {
        let agent = state
            .agents
            .get(&self.request.to_ref().agent())
            .filter(|agent| check_active(state, agent).is_ok())
            .ok_or(Ineligible::AgentInactive)?;
        let person = match self.person {
            Some(id) => Some(Box::new(facts_of(state, id).ok_or(Ineligible::PersonInactive)?)),
            None => None,
        };

        self.follow_resource(state)?;
        self.restrict(agent)?;
        if self.request.to_ref().rejected_by_resource(state, agent.tenant).is_some() {
            return Err(Ineligible::AgentRestricted);
        }

        let mut parties = Parties {
            person,
            changes_target: self.origin.changes_target,
            on_approval: self.origin.on_approval.clone(),
            ..Parties::of_agent(Arc::clone(agent))
        };
        if let Some((_, delegators)) = self.holders.split_last() {
            parties.assume_delegators(state, delegators);
        }
        Ok(parties)
    }

    /// Points the request at its resource's current identifier, since another resource may now have
    /// the recorded one.
    fn follow_resource(&mut self, state: &State) -> Result<(), Ineligible> {
        let Some(id) = self.resource else { return Ok(()) };
        let resource = state.resources.get(&id).ok_or(Ineligible::AgentRestricted)?;

        let target = match &mut self.request {
            Request::Token(request) => &mut Arc::make_mut(request).target_service,
            Request::Call(request) => &mut Arc::make_mut(request).target_service,
        };
        if resource.moves > 0 {
            *target = resource.identifier.as_ref().into();
        }
        Ok(())
    }

    /// Applies the agent's current restrictions to the request. As with a live request, scopes
    /// outside `allowed_scope` are dropped if it came through the OAuth token endpoint, and cause a
    /// rejection if it came through the API.
    fn restrict(&mut self, agent: &Agent) -> Result<(), Ineligible> {
        let request = self.request.to_ref();
        if agent.require_signature && request.token().is_some_and(|token| token.signed.is_none()) {
            return Err(Ineligible::AgentRestricted);
        }

        let Some(allowed) = &agent.client.allowed_scope else { return Ok(()) };
        let scope = within(request.scope(), allowed);
        let is_api = request.token().is_none_or(|token| token.source.grant == GrantType::None);
        if scope.is_empty() || (is_api && scope != request.scope()) {
            return Err(Ineligible::AgentRestricted);
        }

        self.request = request.with_scope(scope);
        Ok(())
    }
}

fn facts_of(state: &State, id: PersonId) -> Option<PersonFacts> {
    let person = state.person_at(id, state.people.get(&id)?.epoch)?;
    Some(state.facts_of(person))
}

/// Puts a recorded argument at its path, such as `body.amount`. Parents must be inserted first.
fn insert_argument(members: &mut BTreeMap<String, Visible>, path: &str, value: Visible) {
    let Some((name, rest)) = path.split_once(PATH_SEPARATOR) else {
        members.insert(path.to_owned(), value);
        return;
    };

    let parent = members.entry(name.to_owned()).or_default();
    if *parent == Visible::default() {
        *parent = Visible::SomeMembers(BTreeMap::new());
    }
    // A parent that was recorded in full already has the argument.
    if let Visible::SomeMembers(inner) = parent {
        insert_argument(inner, rest, value);
    }
}

impl Data {
    /// Returns the call. Only arguments that were recorded in full are visible.
    fn call(&self) -> Option<Call> {
        let mut members = BTreeMap::new();
        for (path, value) in &self.arguments {
            let value =
                self.original_argument(path, value).map_or(Visible::NotRecorded, Visible::Whole);
            insert_argument(&mut members, path, value);
        }

        let visible = Visible::SomeMembers(members);
        Some(Call { tool: self.tool.clone()?, visible: Some(Arc::new(visible)), ..Call::default() })
    }

    /// Recovers an argument from its recorded form. Returns `None` if it was truncated.
    fn original_argument(&self, path: &String, recorded: &Value) -> Option<Value> {
        if self.encoded_arguments.contains(path) {
            serde_json::from_str(recorded.as_str()?).ok()
        } else if self.truncated_arguments.contains(path) {
            None
        } else {
            Some(recorded.clone())
        }
    }

    /// Returns the agents in the delegation chain, ending with `agent`.
    fn holders(&self, agent: AgentId) -> Vec<AgentId> {
        std::iter::successors(Some(&self.act), |act| act.get("act"))
            .filter_map(|act| act["sub"].as_str())
            .chain([self.subject.as_str()])
            .filter_map(|id| id.parse().ok())
            .chain([agent])
            .collect()
    }

    /// Returns just enough of the token source to determine the default decision, or `None` for a
    /// call made with an access token.
    fn source(&self) -> Result<Option<TokenSource>, String> {
        const UNKNOWN: &str = "its grant_type or client_auth is unknown";

        let Some(client_auth) = &self.client_auth else { return Ok(None) };
        let name = self.grant_type.as_deref().unwrap_or_default();
        let grant =
            GrantType::ALL.into_iter().find(|grant| grant.as_str() == name).ok_or(UNKNOWN)?;
        let auth =
            ClientAuth::ALL.into_iter().find(|auth| auth.as_str() == client_auth).ok_or(UNKNOWN)?;

        Ok(Some(TokenSource {
            has_asserted_scope: self.request.has_asserted_scope,
            ..TokenSource::new(grant, auth, String::new())
        }))
    }
}
