//! The DTO for a resource, as shown to the people who can use it.

use authrai_core::protected_resource::ProtectedResource;
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema;

/// A resource that you can connect an MCP host or another client to.
#[derive(Debug, Serialize, ToSchema)]
pub struct MyResource {
    /// The resource's ID.
    pub id: schema::ResourceId,
    /// The resource's name.
    #[schema(examples("Files"))]
    pub name: String,
    /// The URL to enter in your client.
    #[schema(examples("https://files.example.com/mcp"))]
    pub identifier: String,
    /// The URL of the resource's documentation, or null.
    #[schema(required)]
    pub documentation: Option<String>,
    /// The number of tools that can be called, or null if the resource does not list them.
    #[schema(required)]
    pub tool_count: Option<u64>,
    /// Whether connecting also asks you to sign in to your own account at the resource's upstream.
    pub needs_account: bool,
}

impl MyResource {
    pub fn new(resource: &ProtectedResource) -> Self {
        let tools = resource.tools.as_ref();
        Self {
            id: schema::ResourceId(resource.id.to_string()),
            name: resource.name.clone(),
            identifier: resource.identifier.to_string(),
            documentation: resource.documentation.clone(),
            tool_count: tools.map(|tools| tools.iter().filter(|tool| !tool.hidden).count() as u64),
            needs_account: resource.upstream.is_some(),
        }
    }
}
