//! Restricts the uses of `call.tool`, so that a caller cannot evade a condition by changing the
//! capitalization of a tool's name.
//!
//! [`super::wildcards`] detects this in a direct comparison, but cannot track the name once it is
//! part of another value, as in `'x' + call.tool`.

use cel::common::ast::{CallExpr, Expr, IdedExpr, LiteralValue, operators};

use super::{
    call::MATCHES,
    check::PartError,
    rewrite::{children, is_field},
    wildcards::is_plain,
};

const MISUSED: &str = "some servers ignore the case of a tool's name, so compare it directly: use \
                       `call.tool == 'x'`, `call.tool in ['x']`, `call.tool.startsWith('x')` or \
                       `call.tool.matches('(?i)x')`";

/// Rejects every use of `call.tool` in `node` whose result could silently depend on case.
pub fn check(node: &mut IdedExpr) -> Result<(), PartError> {
    if is_tool(node) {
        return Err(PartError { at: node.id, message: MISUSED.to_owned() });
    }

    let is_safe = matches!(&node.expr, Expr::Call(call) if accepts_tool(call));
    for child in children(node) {
        if is_safe && is_tool(child) {
            continue;
        }
        check(child)?;
    }
    Ok(())
}

fn accepts_tool(call: &CallExpr) -> bool {
    let operands: Vec<&IdedExpr> = call.target.as_deref().into_iter().chain(&call.args).collect();
    let &[left, right] = operands.as_slice() else { return false };

    match (call.func_name.as_str(), &right.expr) {
        (operators::IN, Expr::Select(select)) if is_field(select, "agent", "metadata") => false,
        (operators::EQUALS | operators::NOT_EQUALS | operators::IN, _) => {
            is_plain(left) && is_plain(right)
        }
        ("startsWith" | "endsWith" | "contains", _) => is_plain(right) && !is_tool(right),
        (MATCHES, Expr::Literal(LiteralValue::String(text))) => ignores_case(text.inner()),
        // Indexing with the wrong case finds no key, and so fails closed.
        (operators::INDEX, _) => true,
        _ => false,
    }
}

/// Whether `pattern` starts with `(?i)` and has no group that clears a flag, such as `(?-i)`.
fn ignores_case(pattern: &str) -> bool {
    pattern.starts_with("(?i)")
        && !pattern
            .split("(?")
            .any(|group| group.trim_start_matches(char::is_alphabetic).starts_with('-'))
}

fn is_tool(node: &IdedExpr) -> bool {
    matches!(&node.expr, Expr::Select(select) if !select.test && is_field(select, "call", "tool"))
}
