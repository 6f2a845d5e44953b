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

use std::mem;

use authrai_core::token::ANY_TARGET;
use authrai_token::scope;
use cel::common::ast::{CallExpr, ComprehensionExpr, Expr, IdedExpr, LiteralValue, operators};

use super::{
    call::{MATCHES, scan_cost},
    cause::Cause,
    meter::Meter,
    rewrite::{is_field, is_target},
    shape::Shape,
    value::{Text, Value},
};

const CHECK_SCOPE: &str = "@scope";
const CHECK_TARGET: &str = "@target";
const CHECK_TOOL: &str = "@tool";
const SIZE: &str = "size";

const COMPARISONS: [&str; 7] = [
    operators::EQUALS,
    operators::NOT_EQUALS,
    operators::IN,
    "startsWith",
    "endsWith",
    "contains",
    MATCHES,
];

/// Wraps every use of a scope or the target in a check. `item` is the variable of an enclosing loop
/// over scopes.
pub fn guard(node: &mut IdedExpr, item: Option<&str>) {
    match &mut node.expr {
        Expr::Call(call) if keeps_item(call) => {}
        Expr::Call(CallExpr { func_name, target, args }) => {
            let mut operands: Vec<_> = target.as_deref_mut().into_iter().chain(args).collect();
            for operand in &mut operands {
                guard(operand, item);
            }

            match operands.as_mut_slice() {
                [left, right] if COMPARISONS.contains(&func_name.as_str()) => {
                    wrap(left, func_name, Some(&**right), item);
                    wrap(right, func_name, Some(&**left), item);
                }
                operands => {
                    for operand in operands {
                        wrap(operand, func_name, None, item);
                    }
                }
            }
        }
        Expr::Comprehension(each) => {
            guard(&mut each.iter_range, None);
            let item = is_scope_list(&each.iter_range).then_some(each.iter_var.as_str());
            guard(&mut each.loop_step, item);

            if counts_scopes(each) {
                wrap(&mut each.iter_range, SIZE, None, None);
            }
        }
        Expr::List(list) => {
            for element in &mut list.elements {
                guard(element, item);
                wrap(element, "", None, item);
            }
        }
        Expr::Select(select) => guard(&mut select.operand, item),
        Expr::Literal(_) | Expr::Ident(_) | Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => {}
    }
}

/// Whether `call` is the `@result + [item]` step of a `filter`. It needs no check, because the
/// resulting list is checked wherever it is used.
fn keeps_item(call: &CallExpr) -> bool {
    let [result, IdedExpr { expr: Expr::List(added), .. }] = call.args.as_slice() else {
        return false;
    };
    matches!(&result.expr, Expr::Ident(name) if name == "@result")
        && matches!(added.elements.as_slice(), [IdedExpr { expr: Expr::Ident(_), .. }])
}

/// Returns the extra steps the checks add to `call`, given its operands' shapes and costs. A check
/// re-evaluates the other operand and compares each of its strings with each scope.
pub fn steps(call: &CallExpr, operands: &[(Shape, u64)], item: Option<&str>) -> u64 {
    let others = match operands {
        [left, right] if COMPARISONS.contains(&call.func_name.as_str()) => vec![right, left],
        _ => Vec::new(),
    };
    let nodes = call.target.as_deref().into_iter().chain(&call.args);

    let mut total: u64 = 0;
    for (index, (node, (shape, _))) in nodes.zip(operands).enumerate() {
        if check_of(node, &call.func_name, item).is_none() {
            continue;
        }

        let steps = match others.get(index) {
            Some((other, other_steps)) => {
                shape.items().saturating_mul(other.items()).saturating_add(*other_steps)
            }
            None => shape.items().saturating_add(1),
        };
        total = total.saturating_add(steps);
    }
    total
}

/// Returns the check that an operand of `function` needs.
fn check_of(operand: &IdedExpr, function: &str, item: Option<&str>) -> Option<&'static str> {
    let is_scope = matches!(&operand.expr, Expr::Ident(name) if item == Some(name.as_str()));
    if is_scope_list(operand) || is_scope && function != SIZE {
        Some(CHECK_SCOPE)
    } else if matches!(&operand.expr, Expr::Select(select) if is_field(select, "call", "tool")) {
        Some(CHECK_TOOL)
    } else if is_target(operand) && function != SIZE {
        Some(CHECK_TARGET)
    } else {
        None
    }
}

fn wrap(operand: &mut IdedExpr, comparison: &str, other: Option<&IdedExpr>, item: Option<&str>) {
    let Some(check) = check_of(operand, comparison, item) else { return };

    let value = mem::replace(&mut operand.expr, Expr::Unspecified);
    let comparison = Expr::Literal(LiteralValue::String(comparison.to_owned().into()));
    let other = match other {
        Some(other) if is_plain(other) => other.expr.clone(),
        _ => Expr::Literal(LiteralValue::Null),
    };

    let args = [value, comparison, other].map(|expr| IdedExpr { id: operand.id, expr }).into();
    operand.expr = Expr::Call(CallExpr { func_name: check.to_owned(), target: None, args });
}

/// Returns whether a loop is `exists_one` over scopes, the only macro whose accumulator is a
/// number.
pub fn counts_scopes(each: &ComprehensionExpr) -> bool {
    is_scope_list(&each.iter_range)
        && matches!(each.accu_init.expr, Expr::Literal(LiteralValue::Int(_)))
}

/// Returns whether `node` is `request.scope`, or a list that a loop builds from it.
pub fn is_scope_list(node: &IdedExpr) -> bool {
    match &node.expr {
        Expr::Select(select) => !select.test && is_field(select, "request", "scope"),
        Expr::Comprehension(each) => {
            matches!(each.accu_init.expr, Expr::List(_)) && is_scope_list(&each.iter_range)
        }
        _ => false,
    }
}

/// Whether `node` is safe to copy. Copying nested comparisons would grow the tree exponentially.
pub fn is_plain(node: &IdedExpr) -> bool {
    match &node.expr {
        Expr::Literal(_) | Expr::Ident(_) => true,
        Expr::Select(select) => is_plain(&select.operand),
        Expr::List(list) => list.elements.iter().all(is_plain),
        Expr::Call(call) => call.func_name == operators::ADD && call.args.iter().all(is_plain),
        _ => false,
    }
}

/// One of the checks that [`guard`] inserts.
#[derive(Debug, Clone, Copy)]
pub enum Guard {
    Scope,
    Target,
    Tool,
}

impl Guard {
    /// Returns the check with this internal function name.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            CHECK_SCOPE => Some(Self::Scope),
            CHECK_TARGET => Some(Self::Target),
            CHECK_TOOL => Some(Self::Tool),
            _ => None,
        }
    }

    /// Fails if applying `function` to `operand` and `other` could give a misleading result. `other`
    /// is `null` if there is no second operand, or if it is not known.
    pub fn check(
        self,
        operand: &Value<'_>,
        function: &str,
        other: &Value<'_>,
        meter: &mut Meter,
    ) -> Result<(), Cause> {
        if let Value::List(list) = other {
            meter.charge(list.len() as u64)?;
        }

        let values = strings(operand);
        let others = strings(other);
        let scan: u64 = others.iter().map(|text| scan_cost(text.len() as u64)).sum();
        meter.charge(scan.saturating_mul(values.len() as u64))?;

        match self {
            Self::Scope => {
                let is_known = matches!(other, Value::Text(_) | Value::List(_));
                check_scopes(&values, function, is_known.then_some(others.as_slice()))?;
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

fn check_case(tool: &str, comparison: &str, others: &[Text<'_>]) -> Result<(), Cause> {
    // A string that is longer than the tool's name cannot match it, so skip those.
    let mut texts = others.iter().filter(|text| text.len() <= tool.len());
    if texts.clone().any(|text| holds(comparison, tool, text)) {
        return Ok(());
    }

    let lowercase = tool.to_ascii_lowercase();
    if texts.any(|text| holds(comparison, &lowercase, &text.to_ascii_lowercase())) {
        return Err(Cause::ToolCase);
    }
    Ok(())
}

fn holds(comparison: &str, name: &str, text: &str) -> bool {
    match comparison {
        "startsWith" => name.starts_with(text),
        "endsWith" => name.ends_with(text),
        "contains" => name.contains(text),
        _ => name == text,
    }
}

/// Fails if a wildcard in `scopes` may include one of `others`. If `others` is `None`, the compared
/// values are unknown, so any wildcard is an error.
fn check_scopes(
    scopes: &[Text<'_>],
    comparison: &str,
    others: Option<&[Text<'_>]>,
) -> Result<(), Cause> {
    let mut wildcards = scopes.iter().filter(|scope| scope.ends_with('*'));
    let is_misleading = match others {
        None => wildcards.next().is_some(),
        Some(others) => {
            wildcards
                .any(|wildcard| others.iter().any(|text| may_include(wildcard, comparison, text)))
                && !scopes.iter().any(|scope| has(others, scope))
        }
    };

    if is_misleading { Err(Cause::Wildcard) } else { Ok(()) }
}

fn may_include(wildcard: &str, comparison: &str, text: &str) -> bool {
    match comparison {
        "endsWith" => !text.ends_with('*'),
        "contains" => !text.contains('*') && !wildcard.contains(text),
        MATCHES => !text.contains(r"\*") && !text.contains("[*]"),
        _ => scope::covers(wildcard, text),
    }
}

/// Fails if the requested scopes cover every item in the list they are compared with, but do not
/// equal that list.
fn check_lists(requested: &Value<'_>, comparison: &str, other: &Value<'_>) -> Result<(), Cause> {
    let lists: Vec<_> = match (requested, other) {
        (Value::List(_), Value::List(all)) if comparison == operators::IN => {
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
