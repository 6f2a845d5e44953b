//! Filters for listing agents.

use std::collections::BTreeMap;

use authrai_api_base::extract::query_parameters;
use authrai_core::{
    agent::{AgentConditions, AgentSort, AgentStatus},
    limits,
};
use authrai_node::audit::Order;

use crate::schema;

query_parameters! {
    /// Filters for listing agents.
    pub struct AgentFilter {
        /// Only return agents with this status.
        status: AgentStatus as schema::AgentStatus = one_of(AgentStatus::ALL, AgentStatus::as_str),
        /// Only return agents with this owner. Case-insensitive.
        owner: String as schema::Name = text(1..=limits::NAME_MAX_CHARS),
        /// Only return agents whose name starts with this string. Case-insensitive.
        name: String as schema::Name = text(1..=limits::NAME_MAX_CHARS),
        /// Only return agents whose name or owner contains all of these words (case-insensitive), or
        /// the agent with this ID.
        q: String as schema::Name = text(1..=limits::NAME_MAX_CHARS),
        /// Only return agents with this metadata: `metadata.<key>=<value>` for each entry.
        #[param(style = Form, explode)]
        metadata: BTreeMap<String, String> as schema::MetadataFilter =
            map(limits::METADATA_KEY_MAX_CHARS, limits::METADATA_VALUE_MAX_CHARS),
        /// The field to sort by. Defaults to `created_at`.
        sort: AgentSort as schema::AgentSort = one_of(AgentSort::ALL, AgentSort::as_str),
        /// `asc` or `desc`. Defaults to `desc` for times, and to `asc` otherwise.
        order: Order as schema::OrderName = one_of(Order::ALL, Order::as_str),
    }
}

impl AgentFilter {
    /// Returns the field to sort by, and whether in descending order.
    pub fn sort_order(&self) -> (AgentSort, bool) {
        let sort = self.sort.unwrap_or(AgentSort::CreatedAt);
        let is_time = matches!(sort, AgentSort::CreatedAt | AgentSort::LastTokenAt);
        (sort, self.order.map_or(is_time, |order| order == Order::Descending))
    }

    pub fn into_conditions(self) -> AgentConditions {
        let Self { status, owner, name, q, metadata, .. } = self;
        AgentConditions { status, owner, name, text: q, metadata: metadata.unwrap_or_default() }
    }
}
