//! What a tool's declaration adds to a call for its reviewers: amounts and assumed defaults.

use authrai_core::{
    State,
    approval::Approval,
    call::Call,
    protected_resource::{Tool, argument_at},
};
use serde_json::Value;

/// A numeric argument, formatted with its unit.
#[derive(Debug, PartialEq, Eq)]
pub struct Amount {
    pub path: String,
    /// Such as `149.00 EUR`. The unit's label is not escaped.
    pub text: String,
}

/// The declared default of an argument that the call omits.
#[derive(Debug, PartialEq, Eq)]
pub struct Assumed {
    /// `items[].count` means that at least one item omits `count`.
    pub path: String,
    pub value: Value,
}

/// A call's arguments, as the tool's current declaration explains them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CallDetails {
    /// Includes the amounts that are assumed.
    pub amounts: Vec<Amount>,
    pub assumed: Vec<Assumed>,
}

impl CallDetails {
    /// Returns the details of the approval's call. They are empty if it has none.
    pub fn of(state: &State, approval: &Approval) -> Self {
        let Some(call) = approval.call.as_deref() else { return Self::default() };
        let resource = state.resources.at(approval.tenant, &approval.target_service);
        match resource.and_then(|resource| resource.tool(&call.tool)) {
            Some(tool) if tool.signature.is_some() || !tool.units.is_empty() => {
                Self::new(tool, &parse_arguments(call))
            }
            Some(_) | None => Self::default(),
        }
    }

    pub(crate) fn new(tool: &Tool, arguments: &Value) -> Self {
        let mut details = Self::default();
        for default in
            tool.signature.iter().flat_map(|signature| signature.assumed_defaults(arguments))
        {
            if let Ok(value) = serde_json::from_str(default.value) {
                details.assumed.push(Assumed { path: default.path, value });
            }
        }

        for (path, unit) in &tool.units {
            let value = argument_at(arguments, path).or_else(|| details.assumed_at(path));
            if let Some(Value::Number(number)) = value {
                let text = unit.format(number);
                details.amounts.push(Amount { path: path.clone(), text });
            }
        }
        details
    }

    /// Returns the value that is assumed at `path`, which may be part of an assumed object.
    pub(crate) fn assumed_at(&self, path: &str) -> Option<&Value> {
        self.assumed.iter().find_map(|assumed| match path.strip_prefix(&assumed.path)? {
            "" => Some(&assumed.value),
            rest => argument_at(&assumed.value, rest.strip_prefix('.')?),
        })
    }
}

/// Returns the arguments that an approval stores for `call`, or `null` if it has none.
pub(crate) fn parse_arguments(call: &Call) -> Value {
    call.arguments.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}
