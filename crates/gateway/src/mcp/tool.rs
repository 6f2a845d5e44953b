//! A pinned tool, compiled for validating its calls.

use authrai_call::check_tool_name;

use super::{definition::Definition, headers::Param, message::Feature, results::RESUME};
use crate::{config::check_scope, schema::Schema};

/// A tool that callers can use.
pub struct Tool {
    pub name: String,
    pub scope: String,
    /// The definition as compact JSON, with its pinned member order and number literals.
    pub definition: String,
    pub schema: Schema,
    /// The arguments that modern requests mirror in headers.
    pub params: Vec<Param>,
}

impl Tool {
    /// Compiles a definition. The error message is worded to follow the tool's name.
    pub fn new(definition: &Definition, scope: &str) -> Result<Self, String> {
        let name = definition.name();
        check_tool_name(name).map_err(|rule| format!("its name {rule}"))?;
        let reserved = [RESUME, Feature::Resources.tool(), Feature::Prompts.tool()];
        if reserved.iter().any(|reserved| reserved.eq_ignore_ascii_case(name)) {
            return Err("its name is reserved for the gateway".to_owned());
        }
        check_scope(scope)?;

        let schema = definition
            .value()
            .get("inputSchema")
            .filter(|schema| schema.is_object())
            .ok_or("it has no inputSchema")?;

        Ok(Self {
            name: name.to_owned(),
            scope: scope.to_owned(),
            definition: definition.to_string(),
            params: Param::of(schema)?,
            schema: Schema::new(schema.clone())?,
        })
    }
}
