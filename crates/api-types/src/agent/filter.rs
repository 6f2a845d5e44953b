//! Filters for listing agents.

use std::collections::BTreeMap;

use authrai_api_base::extract::{FromQuery, Parameters, rules};
use authrai_core::{
    agent::{AgentConditions, AgentSort, AgentStatus},
    limits,
};
use authrai_node::audit::Order;
use utoipa::IntoParams;

use crate::schema;

/// The prefix of metadata filter parameters.
const METADATA: &str = "metadata.";

/// Filters for listing agents.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
#[allow(dead_code, reason = "describes the fields of AgentConditions")]
pub struct AgentFilter {
    /// Only return agents with this status.
    #[param(value_type = Option<schema::AgentStatus>, nullable = false)]
    pub status: Option<AgentStatus>,
    /// Only return agents with this owner. Case-insensitive.
    #[param(value_type = Option<schema::Name>, nullable = false)]
    pub owner: Option<String>,
    /// Only return agents whose name starts with this string. Case-insensitive.
    #[param(value_type = Option<schema::Name>, nullable = false)]
    pub name: Option<String>,
    /// Only return agents whose name or owner contains all of these words (case-insensitive), or
    /// the agent with this ID.
    #[param(value_type = Option<schema::Name>, nullable = false)]
    pub q: Option<String>,
    /// Only return agents with this metadata: `metadata.<key>=<value>` for each entry.
    #[param(value_type = schema::MetadataFilter, required = false, style = Form, explode)]
    pub metadata: BTreeMap<String, String>,
    /// The field to sort by. Defaults to `created_at`.
    #[param(value_type = Option<schema::AgentSort>, nullable = false)]
    pub sort: Option<AgentSort>,
    /// `asc` or `desc`. Defaults to `desc` for times, and to `asc` otherwise.
    #[param(value_type = Option<schema::OrderName>, nullable = false)]
    pub order: Option<Order>,
}

/// A parsed [`AgentFilter`].
pub struct AgentQuery {
    pub conditions: AgentConditions,
    /// The field to sort by, and whether in descending order.
    pub sort: (AgentSort, bool),
}

impl FromQuery for AgentQuery {
    fn read(parameters: &mut Parameters) -> Self {
        let conditions = AgentConditions {
            status: parameters.one_of("status", AgentStatus::ALL, AgentStatus::as_str),
            owner: parameters.text("owner", 1..=limits::NAME_MAX_CHARS),
            name: parameters.text("name", 1..=limits::NAME_MAX_CHARS),
            text: parameters.text("q", 1..=limits::NAME_MAX_CHARS),
            metadata: read_metadata(parameters),
        };

        let sort = parameters
            .one_of("sort", AgentSort::ALL, AgentSort::as_str)
            .unwrap_or(AgentSort::CreatedAt);
        let is_descending = match parameters.one_of("order", Order::ALL, Order::as_str) {
            Some(order) => order == Order::Descending,
            None => matches!(sort, AgentSort::CreatedAt | AgentSort::LastTokenAt),
        };

        Self { conditions, sort: (sort, is_descending) }
    }
}

fn read_metadata(parameters: &mut Parameters) -> BTreeMap<String, String> {
    let mut metadata = BTreeMap::new();
    for key in parameters.names_after(METADATA) {
        let name = format!("{METADATA}{key}");
        let value = parameters.text(&name, 0..=limits::METADATA_VALUE_MAX_CHARS);
        if let Err(message) = rules::check_line(&key, &(1..=limits::METADATA_KEY_MAX_CHARS)) {
            parameters.add_error(&name, format!("after the dot {message}"));
        }
        if let Some(value) = value {
            metadata.insert(key, value);
        }
    }

    metadata
}
