//! DTOs for failed attempts to authenticate as an agent.

use std::cmp::Reverse;

use authrai_api_base::{
    objects::{Reader, names::Names},
    peers::wrong_secrets::Report,
};
use authrai_core::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{schema, time};

/// Failed attempts to authenticate as one agent.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentAuthFailure {
    /// The agent that the client claimed to be.
    pub agent_id: schema::AgentId,
    /// The number of wrong secrets and signatures in the last 24 hours.
    pub count: u64,
    /// When the latest failure occurred.
    pub last_failed_at: schema::Timestamp,
}

/// The agents with failed authentications.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentAuthFailures {
    /// The agents, with the most failures first.
    pub data: Vec<AgentAuthFailure>,
    /// The agents' names.
    pub names: Names,
    /// False if a voter did not respond, so the counts may be too low.
    pub complete: bool,
}

impl AgentAuthFailures {
    pub fn new(state: &State, reader: &Reader, report: &Report) -> Self {
        let mut data: Vec<_> = report
            .agents
            .iter()
            .map(|(id, failures)| AgentAuthFailure {
                agent_id: schema::AgentId(id.to_string()),
                count: failures.count,
                last_failed_at: time(failures.last_at),
            })
            .collect();
        data.sort_by_key(|row| Reverse(row.count));

        Self { names: Names::of(state, reader, &data), data, complete: report.is_complete }
    }
}
