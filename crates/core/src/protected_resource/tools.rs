//! The tools of a resource.

use std::collections::{BTreeMap, BTreeSet};

use authrai_call::check_tool_name;
use authrai_codec::Sha256;
use authrai_token::scope;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Signature, Type, Unit, UnitError, path};
use crate::{
    Rejection, Version, characters, codec, limits,
    text::{self, invalid},
};

const BRACES: [char; 2] = ['{', '}'];

/// A tool that a resource offers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    /// The headline of an approval, with `{path}` placeholders.
    pub summary: Option<String>,
    /// The paths of the arguments that events record.
    pub audit_arguments: Vec<String>,
    /// A hidden tool cannot be called, but rules can name it.
    pub hidden: bool,
}

/// A part of a tool's summary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TemplatePart<'a> {
    Text(&'a str),
    /// The path of an argument.
    Argument(&'a str),
}

impl Tool {
    /// Creates a callable tool with only a name and a scope.
    pub fn new(name: impl Into<String>, scope: impl Into<String>) -> Self {
        Self { name: name.into(), scope: scope.into(), ..Self::default() }
    }

    /// Splits the summary into text and placeholders.
    pub fn summary_parts(&self) -> Option<impl Iterator<Item = TemplatePart<'_>>> {
        let parts = self.summary.as_deref()?.split(BRACES).enumerate();
        Some(parts.filter_map(|(index, part)| match index % 2 {
            0 => (!part.is_empty()).then_some(TemplatePart::Text(part)),
            _ => Some(TemplatePart::Argument(part)),
        }))
    }

    /// Returns the tool's event data. The schema may be large, so only its hash is included.
    pub fn to_json(&self) -> Value {
        let Self { name, scope, title, signature, units, summary, audit_arguments, hidden } = self;
        let schema_hash =
            signature.as_ref().map(|signature| Sha256::digest(codec::encode(signature)));
        let units: Value = units.iter().map(|(path, unit)| (path, unit.to_string())).collect();

        json!({
            "name": name,
            "scope": scope,
            "title": title,
            "input_schema_hash": schema_hash.map(hex::encode),
            "units": units,
            "summary": summary,
            "audit_arguments": audit_arguments,
            "hidden": hidden,
        })
    }

    fn check(
        &self,
        field: &str,
        active: Version,
        is_scope: impl Fn(&String) -> bool,
    ) -> Result<(), Rejection> {
        check_tool_name(&self.name).map_err(|rule| invalid(&format!("{field}.name"), rule))?;
        if !is_scope(&self.scope) {
            let scope = scope::shown(&self.scope);
            let message =
                format!("must be one of the resource's scopes, but {} needs {scope}", self.name);
            return Err(invalid(&format!("{field}.scope"), message));
        }
        if let Some(title) = &self.title {
            text::name(&format!("{field}.title"), title)?;
        }
        if !self.signature.iter().all(Signature::is_well_formed) {
            return Err(invalid(&format!("{field}.input_schema"), "is not a valid signature"));
        }

        self.check_units(&format!("{field}.units"), active)?;
        self.check_summary(&format!("{field}.summary"))?;
        self.check_audit_arguments(&format!("{field}.audit_arguments"))
    }

    fn check_units(&self, field: &str, active: Version) -> Result<(), Rejection> {
        check_lengths(field, self.units.keys(), limits::UNITS_MAX)?;
        for (path, unit) in &self.units {
            if !unit.is_well_formed(active) {
                return Err(invalid(field, UnitError.to_string()));
            }

            let ty = self.check_path(field, path)?;
            if !matches!(ty, Type::Dyn | Type::Integer | Type::Number) {
                let message =
                    format!("names {path}, which has type {ty}; only a number can have a unit");
                return Err(invalid(field, message));
            }
        }
        Ok(())
    }

    fn check_summary(&self, field: &str) -> Result<(), Rejection> {
        let Some(summary) = &self.summary else { return Ok(()) };
        check_braces(field, summary)?;

        for part in self.summary_parts().into_iter().flatten() {
            let TemplatePart::Argument(path) = part else { continue };
            if let Some((argument, divisor)) = path.rsplit_once('/')
                && divisor.parse::<u64>().is_ok()
            {
                let message = format!(
                    "cannot divide in {{{path}}}; write {{{argument}}}, and give the tool units: \
                     {{{argument}: EUR/{divisor}}}"
                );
                return Err(invalid(field, message));
            }
            self.check_path(field, path)?;
        }
        Ok(())
    }

    fn check_audit_arguments(&self, field: &str) -> Result<(), Rejection> {
        check_lengths(field, self.audit_arguments.iter(), limits::AUDITED_ARGUMENTS_MAX)?;
        for path in &self.audit_arguments {
            self.check_path(field, path)?;
        }
        Ok(())
    }

    /// Checks that the tool has an argument at `path`, and returns its type.
    fn check_path(&self, field: &str, path: &str) -> Result<Type<'_>, Rejection> {
        let ty = path::check_form(path).and_then(|()| match &self.signature {
            // Hiding a tool must always succeed, even if its schema has changed.
            Some(signature) if !self.hidden => path::declared_type(signature, path),
            Some(_) | None => Ok(Type::Dyn),
        });
        ty.map_err(|problem| invalid(field, format!("names {path}, which {problem}")))
    }
}

fn check_lengths<'a>(
    field: &str,
    mut paths: impl Iterator<Item = &'a String> + Clone,
    count_max: usize,
) -> Result<(), Rejection> {
    let max = limits::ARGUMENT_NAME_MAX_BYTES;
    text::list(field, paths.clone(), count_max, max)?;
    if paths.any(|path| path.len() > max) {
        return Err(invalid(field, format!("must have paths of at most {max} bytes")));
    }
    Ok(())
}

fn check_braces(field: &str, summary: &str) -> Result<(), Rejection> {
    text::filled(field, summary, limits::TOOL_SUMMARY_MAX_CHARS)?;

    let braces: String = summary.matches(BRACES).collect();
    let mut names = summary.split(BRACES).skip(1).step_by(2);
    let is_valid = braces == "{}".repeat(braces.len() / 2)
        && names.all(|name| !name.is_empty() && characters::trim(name) == name);
    let rule = "must use braces only around the path of an argument, as in {cents}";
    if is_valid { Ok(()) } else { Err(invalid(field, rule)) }
}

/// Truncates the largest signatures, if the tools would otherwise exceed
/// [`limits::TOOLS_MAX_BYTES`]. Their deepest levels become `dyn` or open.
pub fn fit_signatures(tools: &mut [Tool]) {
    let total = codec::encoded_len(&tools);
    if total <= limits::TOOLS_MAX_BYTES {
        return;
    }

    let mut signatures: Vec<_> =
        tools.iter_mut().filter_map(|tool| tool.signature.as_mut()).collect();
    let signature_bytes: usize = signatures.iter().map(codec::encoded_len).sum();
    let mut room = limits::TOOLS_MAX_BYTES.saturating_sub(total - signature_bytes);

    // Go from smallest to largest, splitting the remaining space evenly each time.
    signatures.sort_by_cached_key(|signature| signature.bytes());
    let count = signatures.len();
    for (index, signature) in signatures.into_iter().enumerate() {
        let share = room / (count - index);
        if codec::encoded_len(signature) > share {
            *signature = signature.truncated(share);
        }
        room = room.saturating_sub(codec::encoded_len(signature));
    }
}

/// Validates a list of tools. `is_scope` returns whether the resource defines a given scope.
pub(super) fn check(
    tools: &[Tool],
    active: Version,
    is_scope: impl Fn(&String) -> bool,
) -> Result<(), Rejection> {
    if tools.len() > limits::TOOLS_MAX {
        return Err(invalid("tools", format!("must have at most {} tools", limits::TOOLS_MAX)));
    }

    let bytes = codec::encoded_len(&tools);
    if bytes > limits::TOOLS_MAX_BYTES {
        let message = format!(
            "would be {bytes} bytes when stored, but the limit is {}; shorten the titles and \
             summaries, or split the tools between resources",
            limits::TOOLS_MAX_BYTES
        );
        return Err(invalid("tools", message));
    }

    let mut names = BTreeSet::new();
    for (index, tool) in tools.iter().enumerate() {
        tool.check(&format!("tools[{index}]"), active, &is_scope)?;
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
            assert_eq!(check_braces("summary", valid), Ok(()), "{valid}");
        }
        for malformed in ["{", "}", "{a", "a}", "}a{", "{}", "{ a }", "{{a}}", "{a{b}"] {
            assert!(check_braces("summary", malformed).is_err(), "{malformed}");
        }
    }
}
