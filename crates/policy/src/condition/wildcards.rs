//! Keeps a requester from evading a condition by requesting broader access.
//!
//! The scope `db.*` includes `db.drop`, and the target `any` includes every resource, but a string
//! comparison would not see that. So a comparison is an error if its result could differ among the
//! values that a wildcard includes. The error makes the rule match, unless it is an `allow` rule.
//! Comparing with the wildcard itself, such as `db.*`, works as usual.
//!
//! These operations are errors for the same reason:
//!
//! - Taking the size of a list that contains a wildcard.
//! - Comparing the requested scopes with a list that they cover but do not equal.
//! - Building a value from a wildcard, as in `'x' + s` or `[s]`, which hides it from later checks.
//!
//! Some servers ignore the case of a tool's name. So a comparison with `call.tool` is also an error
//! if it would match only when case is ignored.

use authrai_core::token::ANY_TARGET;
use authrai_token::scope;

use super::{
    cause::Cause,
    meter::{Meter, scan_cost},
    signatures::Function,
    value::{Text, Value},
};

/// A kind of value that is checked wherever it is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guard {
    /// `request.scope`, or a list that a loop builds from it.
    Scopes,
    /// An item of such a list.
    Scope,
    Target,
    Tool,
}

impl Guard {
    pub fn of_variable(name: &str) -> Option<Self> {
        match name {
            "request.scope" => Some(Self::Scopes),
            "request.target_service" => Some(Self::Target),
            "call.tool" => Some(Self::Tool),
            _ => None,
        }
    }

    /// Whether an operand of `function` needs the check. Only a string's length is exempt.
    pub const fn applies_to(self, function: Function) -> bool {
        !matches!((self, function), (Self::Scope | Self::Target, Function::Size))
    }

    /// Fails if `value` has a wildcard. This applies to every use but a comparison with a known value.
    pub fn check_use(self, value: &Value<'_>) -> Result<(), Cause> {
        let has_wildcard = match self {
            Self::Scopes | Self::Scope => strings(value).iter().any(|scope| scope.ends_with('*')),
            Self::Target => has(&strings(value), ANY_TARGET),
            Self::Tool => false,
        };
        if has_wildcard { Err(Cause::Wildcard) } else { Ok(()) }
    }

    /// Fails if comparing `operand` with `other` could give a misleading result.
    pub fn check_comparison(
        self,
        operand: &Value<'_>,
        function: Function,
        other: &Value<'_>,
        meter: &mut Meter,
    ) -> Result<(), Cause> {
        match other {
            Value::Text(_) => {}
            Value::List(list) => meter.charge(list.len() as u64)?,
            _ => return self.check_use(operand),
        }

        let values = strings(operand);
        let others = strings(other);
        let scan: u64 = others.iter().map(|text| scan_cost(text.len() as u64)).sum();
        meter.charge(scan.saturating_mul(values.len() as u64))?;

        match self {
            Self::Scopes | Self::Scope => {
                check_scopes(&values, function, &others)?;
                check_lists(operand, function, other)
            }
            Self::Target if has(&values, ANY_TARGET) && !has(&others, ANY_TARGET) => {
                Err(Cause::Wildcard)
            }
            Self::Target => Ok(()),
            Self::Tool => values.iter().try_for_each(|tool| check_case(tool, function, &others)),
        }
    }
}

fn check_case(tool: &str, comparison: Function, others: &[Text<'_>]) -> Result<(), Cause> {
    // A string that is longer than the tool's name cannot match it, so skip those.
    let mut texts = others.iter().filter(|text| text.len() <= tool.len());
    if texts.clone().any(|text| comparison.finds(tool, text)) {
        return Ok(());
    }

    let lowercase = tool.to_ascii_lowercase();
    if texts.any(|text| comparison.finds(&lowercase, &text.to_ascii_lowercase())) {
        return Err(Cause::ToolCase);
    }
    Ok(())
}

/// Fails if a wildcard in `scopes` may include one of `others`.
fn check_scopes(
    scopes: &[Text<'_>],
    comparison: Function,
    others: &[Text<'_>],
) -> Result<(), Cause> {
    let mut wildcards = scopes.iter().filter(|scope| scope.ends_with('*'));
    let is_misleading = wildcards
        .any(|wildcard| others.iter().any(|text| may_include(wildcard, comparison, text)))
        && !scopes.iter().any(|scope| has(others, scope));

    if is_misleading { Err(Cause::Wildcard) } else { Ok(()) }
}

fn may_include(wildcard: &str, comparison: Function, text: &str) -> bool {
    match comparison {
        Function::EndsWith => !text.ends_with('*'),
        Function::Contains => !text.contains('*') && !wildcard.contains(text),
        Function::Matches => !text.contains(r"\*") && !text.contains("[*]"),
        _ => scope::covers(wildcard, text),
    }
}

/// Fails if the requested scopes cover every item in the list they are compared with, but do not
/// equal that list.
fn check_lists(
    requested: &Value<'_>,
    comparison: Function,
    other: &Value<'_>,
) -> Result<(), Cause> {
    let lists: Vec<_> = match (requested, other) {
        (Value::List(_), Value::List(all)) if comparison == Function::In => {
            all.items().map(|list| strings(&list)).collect()
        }
        (Value::List(_), Value::List(_)) => vec![strings(other)],
        _ => return Ok(()),
    };

    let scopes = strings(requested);
    if lists.contains(&scopes) {
        return Ok(());
    }

    let is_included = lists.iter().any(|list| {
        !list.is_empty()
            && list.iter().all(|text| scopes.iter().any(|pattern| scope::covers(pattern, text)))
    });
    if is_included { Err(Cause::CoversList) } else { Ok(()) }
}

fn has(texts: &[Text<'_>], needle: &str) -> bool {
    texts.iter().any(|text| &**text == needle)
}

/// Collects the strings in `value`, which may be a single string or a list.
fn strings<'a>(value: &Value<'a>) -> Vec<Text<'a>> {
    match value {
        Value::Text(text) => vec![text.clone()],
        Value::List(list) => list
            .items()
            .filter_map(|item| if let Value::Text(text) = item { Some(text) } else { None })
            .collect(),
        _ => Vec::new(),
    }
}
