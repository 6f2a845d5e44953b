//! The tools of a resource.

use std::collections::{BTreeMap, BTreeSet};

use authrai_token::{call::check_tool_name, scope};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Signature, Unit};
use crate::{
    Rejection, limits,
    text::{self, invalid},
};

const BRACES: [char; 2] = ['{', '}'];

/// A tool that a resource offers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tool {
    pub name: String,
    /// The scope that every call needs.
    pub scope: String,
    /// The name that people see.
    pub title: Option<String>,
    /// The declared arguments. `None` admits any.
    pub signature: Option<Signature>,
    /// The units of numeric arguments, by path.
    pub units: BTreeMap<String, Unit>,
    /// The headline of an approval, with `{argument}` placeholders.
    pub summary: Option<String>,
    /// The top-level arguments that events record.
    pub audit_arguments: Vec<String>,
    /// A hidden tool cannot be called, but rules can name it.
    pub hidden: bool,
}

/// A part of a tool's summary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TemplatePart<'a> {
    Text(&'a str),
    /// The name of a top-level argument.
    Argument(&'a str),
}

impl Tool {
    /// Returns a callable tool that declares nothing else.
    pub fn new(name: impl Into<String>, scope: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            scope: scope.into(),
            title: None,
            signature: None,
            units: BTreeMap::new(),
            summary: None,
            audit_arguments: Vec::new(),
            hidden: false,
        }
    }

    /// Splits the summary into text and placeholders.
    pub fn summary_parts(&self) -> Option<impl Iterator<Item = TemplatePart<'_>>> {
        let parts = self.summary.as_deref()?.split(BRACES).enumerate();
        Some(parts.filter_map(|(place, part)| match place % 2 {
            0 => (!part.is_empty()).then_some(TemplatePart::Text(part)),
            _ => Some(TemplatePart::Argument(part)),
        }))
    }

    pub(super) fn to_json(&self) -> Value {
        let Self { name, scope, summary, audit_arguments, .. } = self;
        json!({ "name": name, "scope": scope, "summary": summary, "audit_arguments": audit_arguments })
    }

    fn check(&self, field: &str, is_scope: impl Fn(&String) -> bool) -> Result<(), Rejection> {
        check_tool_name(&self.name).map_err(|rule| invalid(&format!("{field}.name"), rule))?;
        if !is_scope(&self.scope) {
            let (tool, scope) = (&self.name, scope::shown(&self.scope));
            let message = format!("must be one of the resource's scopes, but {tool} needs {scope}");
            return Err(invalid(&format!("{field}.scope"), message));
        }
        if let Some(title) = &self.title {
            text::name(&format!("{field}.title"), title)?;
        }
        if !self.signature.iter().all(Signature::is_well_formed) {
            return Err(invalid(&format!("{field}.input_schema"), "is not a valid signature"));
        }
        if !self.units.values().all(Unit::is_well_formed) {
            return Err(invalid(&format!("{field}.units"), super::UnitError.to_string()));
        }
        if let Some(summary) = &self.summary {
            check_summary(&format!("{field}.summary"), summary)?;
        }
        let (field, names) = (format!("{field}.audit_arguments"), &self.audit_arguments);
        let most = limits::ARGUMENT_NAME_MAX_BYTES;
        text::list(&field, names, limits::AUDITED_ARGUMENTS_MAX, most)?;
        if names.iter().any(|name| name.len() > most) {
            return Err(invalid(&field, format!("must be names of at most {most} bytes")));
        }
        Ok(())
    }
}

fn check_summary(field: &str, summary: &str) -> Result<(), Rejection> {
    text::filled(field, summary, limits::TOOL_SUMMARY_MAX_CHARS)?;
    let braces: String = summary.matches(BRACES).collect();
    let mut names = summary.split(BRACES).skip(1).step_by(2);
    let is_valid = braces == "{}".repeat(braces.len() / 2)
        && names.all(|name| !name.is_empty() && name.trim() == name);
    let rule = "must use braces only around the name of an argument, as in {cents}";
    if is_valid { Ok(()) } else { Err(invalid(field, rule)) }
}

/// Validates a list of tools. `is_scope` tells whether the resource has a scope.
pub(super) fn check(tools: &[Tool], is_scope: impl Fn(&String) -> bool) -> Result<(), Rejection> {
    if tools.len() > limits::TOOLS_MAX {
        return Err(invalid("tools", format!("must have at most {} tools", limits::TOOLS_MAX)));
    }
    let mut names = BTreeSet::new();
    for (index, tool) in tools.iter().enumerate() {
        tool.check(&format!("tools[{index}]"), &is_scope)?;
        if !names.insert(&tool.name) {
            return Err(invalid(&format!("tools[{index}].name"), "is the name of an earlier tool"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_brace_in_a_summary_must_belong_to_a_placeholder() {
        for valid in ["Refund", "{a}", "Pay {a}{b c} to {a}."] {
            assert_eq!(check_summary("summary", valid), Ok(()), "{valid}");
        }
        for malformed in ["{", "}", "{a", "a}", "}a{", "{}", "{ a }", "{{a}}", "{a{b}"] {
            assert!(check_summary("summary", malformed).is_err(), "{malformed}");
        }
    }
}
