//! The `resource` filter, which all lists share.

use authrai_api_base::{
    extract::query_parameters,
    objects::{Object, Reader},
    problem::{ApiResult, Code, unknown_resource::similar},
};
use authrai_core::{State, id::ResourceId, limits::TARGET_SERVICE_MAX_CHARS};
use authrai_text::untrusted::quoted;

use crate::schema;

query_parameters! {
    /// Selects one resource.
    pub struct ResourceFilter {
        /// Only include this resource, given by ID, name or current identifier. Calls, statistics and
        /// audit events can also name a deleted resource. Fails with 404 `not_found` if no resource has the name or identifier.
        resource: String as schema::TargetService = text(1..=TARGET_SERVICE_MAX_CHARS),
    }
}

impl ResourceFilter {
    /// Returns the ID to filter by. As in every other filter, an ID need not exist any longer.
    ///
    /// # Errors
    ///
    /// [`Code::NOT_FOUND`] if the reader's tenant has no resource with the name or identifier.
    pub fn resolve(&self, state: &State, reader: &Reader) -> ApiResult<Option<ResourceId>> {
        let Some(given) = &self.resource else { return Ok(None) };
        let id = given
            .parse()
            .ok()
            .or_else(|| Some(state.resources.at(reader.tenant, given)?.id))
            .or_else(|| Some(state.resources.by_name(reader.tenant, given)?.id));
        if id.is_some() {
            return Ok(id);
        }

        let suggestion = similar(state, reader.tenant, given)
            .filter(|resource| reader.can_read(Object::Resource(resource)))
            .map(|resource| format!(" Did you mean {}?", quoted(&resource.name)));
        Err(Code::NOT_FOUND.problem(format!(
            "No resource in this environment has this name or identifier.{} Use the ID of a moved \
             or deleted resource, or filter by `target_service` for an unregistered target.",
            suggestion.unwrap_or_default()
        )))
    }
}
