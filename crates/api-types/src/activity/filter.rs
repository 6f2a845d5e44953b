//! Query parameters for listing calls.

use authrai_api_base::extract::{FromQuery, Parameters};
use authrai_core::{
    Millis,
    id::{AgentId, PersonId, PolicyId},
};
use authrai_node::audit::activity::{CallFilter, Decision};
use utoipa::IntoParams;

use crate::{
    A_PERSON_ID, A_POLICY_ID, AN_AGENT_ID,
    audit::{filter::one_tool, time_in_query},
    schema,
};

/// The filters that anyone can apply to their own calls.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ActivityFilter {
    /// Only return this agent's calls.
    #[param(value_type = Option<schema::AgentId>)]
    pub agent_id: Option<AgentId>,
    /// Only return calls to this tool. Case-sensitive.
    #[param(value_type = Option<schema::ToolName>)]
    pub tool: Option<String>,
    /// Only return calls with this decision. Does not affect `totals`.
    #[param(value_type = Option<schema::ActivityDecision>)]
    pub decision: Option<Decision>,
    /// Only return calls at or after this time.
    #[param(value_type = Option<schema::Timestamp>)]
    pub from: Option<Millis>,
    /// Only return calls before this time.
    #[param(value_type = Option<schema::Timestamp>)]
    pub to: Option<Millis>,
}

impl FromQuery for ActivityFilter {
    fn read(parameters: &mut Parameters) -> Self {
        let filter = Self {
            agent_id: parameters.parsed("agent_id", AN_AGENT_ID),
            tool: parameters.read_with("tool", one_tool),
            decision: parameters.one_of("decision", Decision::ALL, Decision::as_str),
            from: parameters.read_with("from", time_in_query),
            to: parameters.read_with("to", time_in_query),
        };

        if let Some(from) = filter.from
            && let Some(to) = filter.to
            && from >= to
        {
            parameters.add_error("from", "must be before `to`");
        }
        filter
    }
}

impl From<ActivityFilter> for CallFilter {
    fn from(filter: ActivityFilter) -> Self {
        let ActivityFilter { agent_id, tool, decision, from, to } = filter;
        Self { agent: agent_id, tool, decision, from, to, ..Self::default() }
    }
}

/// The filters that require access to the audit log.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AuditorFilter {
    /// Only return calls made for this person.
    #[param(value_type = Option<schema::PersonId>)]
    pub person_id: Option<PersonId>,
    /// Only return calls that this policy decided or held. Does not match allowed calls that were
    /// only charged to its budgets.
    #[param(value_type = Option<schema::PolicyId>)]
    pub policy_id: Option<PolicyId>,
}

impl FromQuery for AuditorFilter {
    fn read(parameters: &mut Parameters) -> Self {
        Self {
            person_id: parameters.parsed("person_id", A_PERSON_ID),
            policy_id: parameters.parsed("policy_id", A_POLICY_ID),
        }
    }
}
