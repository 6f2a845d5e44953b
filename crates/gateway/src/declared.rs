//! Tool declarations from a tools file. `authrai apply` builds the resource from them.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use crate::config::ConfigError;

/// The operator's settings for one tool. The gateway enforces `scope` and `hidden`, and the node
/// validates and uses all of them.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ToolSettings {
    /// The scope that a caller needs.
    pub scope: String,
    /// A hidden tool is neither listed nor callable.
    #[serde(default)]
    pub hidden: bool,
    /// The headline of an approval, such as `Refund {cents}`.
    pub summary: Option<String>,
    /// The units of numeric arguments, by path.
    #[serde(default)]
    pub units: BTreeMap<String, String>,
    /// The paths of the arguments that the audit log records.
    #[serde(default)]
    pub audit_arguments: Vec<String>,
}

impl ToolSettings {
    /// Returns the settings of a callable tool that has only a scope.
    pub fn new(scope: String) -> Self {
        Self {
            scope,
            hidden: false,
            summary: None,
            units: BTreeMap::new(),
            audit_arguments: Vec::new(),
        }
    }
}

/// A tool of an upstream's resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeclaredTool {
    /// The name that calls and rules use.
    pub name: String,
    /// Where the tools file declares it, such as `tools.refund`.
    pub path: String,
    /// The operator's settings.
    pub settings: ToolSettings,
    /// The title in its pinned definition.
    pub title: Option<String>,
    /// The JSON Schema of a call's arguments. `None` if the server no longer offers the tool.
    pub input_schema: Option<Value>,
}

/// Why a tools file cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ToolsFileError {
    /// The file does not parse. The message names it and the line.
    #[error(transparent)]
    Malformed(#[from] ConfigError),
    /// An entry is invalid.
    #[error("{message}")]
    Entry {
        /// The entry's place in the file, such as `operations.refund`.
        path: String,
        /// The entry's name, and what is wrong with it.
        message: String,
    },
}
