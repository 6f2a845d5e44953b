//! What a tool's declaration adds to a call for its reviewers: amounts and assumed defaults.

use authrai_core::{
    State,
    approval::Approval,
    call::Call,
    protected_resource::{Tool, argument_at},
};
use authrai_token::verbatim::Verbatim;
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
    /// The default, as compact JSON.
    pub value: String,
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
                Self::new(tool, call)
            }
            Some(_) | None => Self::default(),
        }
    }

    pub(crate) fn new(tool: &Tool, call: &Call) -> Self {
        let mut details = Self::default();
        if let Some(signature) = &tool.signature
            && let Some(json) = &call.arguments
            && let Ok(arguments) = serde_json::from_str::<Value>(json)
        {
            for default in signature.assumed_defaults(&arguments) {
                details
                    .assumed
                    .push(Assumed { path: default.path, value: default.value.to_owned() });
            }
        }
        if tool.units.is_empty() {
            return details;
        }

        let arguments = parse_arguments(call);
        let mut amounts = Vec::new();
        for (path, unit) in &tool.units {
            let default = details.assumed_at(path);
            let value = argument_at(&arguments, path).or(default.as_ref());
            if let Some(Verbatim::Number(literal)) = value {
                amounts.push(Amount { path: path.clone(), text: unit.format(literal) });
            }
        }
        Self { amounts, ..details }
    }

    /// Returns the value that is assumed at `path`, which may be part of an assumed object.
    pub(crate) fn assumed_at(&self, path: &str) -> Option<Verbatim<'_>> {
        self.assumed.iter().find_map(|assumed| {
            let rest = path.strip_prefix(&assumed.path)?;
            let value = Verbatim::parse(&assumed.value)?;
            if rest.is_empty() {
                return Some(value);
            }
            argument_at(&value, rest.strip_prefix('.')?).cloned()
        })
    }
}

/// Returns the arguments that an approval stores for `call`, or `null` if it has none.
pub fn parse_arguments(call: &Call) -> Verbatim<'_> {
    call.arguments.as_deref().and_then(Verbatim::parse).unwrap_or(Verbatim::Null)
}
