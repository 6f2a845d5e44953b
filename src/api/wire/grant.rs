//! DTOs of grants.

use std::ops::Deref;

use authrai_core::{
    State,
    collections::{Found, Span},
    grant,
    id::{AgentId, GrantId, PersonId, ResourceId},
};
use serde::Serialize;
use utoipa::{IntoParams, ToSchema};

use super::{AN_AGENT_ID, names::Names, schema, time};
use crate::api::extract::{FromQuery, List, Parameters};

/// The consent of a person that a client gets tokens for one service.
#[derive(Debug, Serialize, ToSchema)]
pub struct Grant {
    /// The unique identifier of the grant, which its tokens have as `grant_id`.
    pub id: schema::GrantId,
    /// The environment of the grant.
    pub environment: schema::Environment,
    /// The id of the person who has consented.
    pub person_id: schema::PersonId,
    /// The name of that person, or null.
    #[schema(required)]
    pub person_name: Option<String>,
    /// The id of the agent that holds the tokens. All clients that have registered themselves share one.
    pub agent_id: schema::AgentId,
    /// The `client_id` with which the client has asked.
    pub client_id: String,
    /// The name of the client that the person has seen. A client that registers itself chooses it freely.
    pub client_name: String,
    /// The id of the service for which the tokens are intended.
    pub resource_id: schema::ResourceId,
    /// The name of that service, or null if it was deleted.
    #[schema(required)]
    pub resource_name: Option<String>,
    /// The scopes that the tokens can have.
    #[schema(examples(json!(["files.read"])))]
    pub scope: Vec<String>,
    /// The scopes that only an exchange of a token can request, each time with an approval.
    pub on_approval: Vec<String>,
    /// The time of the consent.
    pub created_at: schema::Timestamp,
    /// The time of the last token, or of the consent.
    pub last_used_at: schema::Timestamp,
    /// The time at which the grant ends. It ends within a minute if the client does not use its code.
    pub expires_at: schema::Timestamp,
}

impl Grant {
    /// Returns the description of a grant, with the names that `state` knows.
    pub fn new(state: &State, grant: &grant::Grant) -> Self {
        Self {
            id: schema::GrantId(grant.id.to_string()),
            environment: schema::Environment(grant.tenant.environment.as_str()),
            person_id: schema::PersonId(grant.person.to_string()),
            person_name: state.people.get(&grant.person).and_then(|person| person.name.clone()),
            agent_id: schema::AgentId(grant.agent.to_string()),
            client_id: grant.client.id.clone(),
            client_name: grant.client.name.clone(),
            resource_id: schema::ResourceId(grant.resource.to_string()),
            resource_name: state.resources.get(&grant.resource).map(|it| it.name.clone()),
            scope: grant.scope.clone(),
            on_approval: grant.on_approval.clone(),
            created_at: time(grant.created_at),
            last_used_at: time(grant.last_used_at),
            expires_at: time(grant.expires_at),
        }
    }
}

/// Returns a page of grants, with the names of their people, agents and services for everybody who can read it.
pub fn page<G: Deref<Target = grant::Grant>>(
    state: &State,
    span: &Span<GrantId>,
    found: Found<GrantId, G>,
) -> List<Grant> {
    let names = found.page.iter().map(|(_, it)| {
        let ids = [it.person.to_string(), it.agent.to_string(), it.resource.to_string()];
        Names::revealed(state, it.tenant, ids)
    });
    List { names: names.collect(), ..List::of(span, found, |grant| Grant::new(state, &grant)) }
}

/// The filter of the list of grants.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct GrantFilter {
    /// Only return grants of this person.
    #[param(value_type = Option<schema::PersonId>, nullable = false)]
    pub person_id: Option<PersonId>,
    /// Only return grants whose tokens this agent holds.
    #[param(value_type = Option<schema::AgentId>, nullable = false)]
    pub agent_id: Option<AgentId>,
    /// Only return grants for this resource.
    #[param(value_type = Option<schema::ResourceId>, nullable = false)]
    pub resource_id: Option<ResourceId>,
}

impl FromQuery for GrantFilter {
    fn read(parameters: &mut Parameters) -> Self {
        Self {
            person_id: parameters.parsed("person_id", "a person's id, usr_ and 26 characters"),
            agent_id: parameters.parsed("agent_id", AN_AGENT_ID),
            resource_id: parameters
                .parsed("resource_id", "a resource's id, res_ and 26 characters"),
        }
    }
}
