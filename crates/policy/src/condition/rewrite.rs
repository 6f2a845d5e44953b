//! Prepares a checked syntax tree for evaluation.
//!
//! - Function calls are redirected to our spec-compliant replacements.
//! - URLs that are compared with `request.target_service` are normalized, as that field is.
//!   Otherwise, a rule that spells a URL differently would silently match nothing.
//! - `has()` on an optional field becomes a test that the field is non-empty, as for strings in CEL
//!   messages. Every field is always present, so `!has(…)` would otherwise never match.

use std::mem;

use authrai_token::target::{normalized, normalized_pattern};
use cel::common::ast::{CallExpr, Expr, IdedExpr, ListExpr, LiteralValue, SelectExpr, operators};

use super::functions;

/// Rewrites an expression recursively.
pub fn rewrite(part: &mut IdedExpr) {
    match &mut part.expr {
        Expr::Call(call) => {
            for operand in call.target.as_deref_mut().into_iter().chain(&mut call.args) {
                rewrite(operand);
            }

            let has_one_operand = usize::from(call.target.is_some()) + call.args.len() == 1;
            if has_one_operand && let Some(internal) = functions::replacement(&call.func_name) {
                internal.clone_into(&mut call.func_name);
            }
            normalize_urls(call);
        }
        Expr::Comprehension(each) => {
            rewrite(&mut each.iter_range);
            rewrite(&mut each.loop_step);
        }
        Expr::List(list) => {
            for element in &mut list.elements {
                rewrite(element);
            }
        }
        Expr::Select(select) if select.test && is_optional(select) => {
            let field = Expr::Select(SelectExpr { test: false, ..select.clone() });
            part.expr = with_text(IdedExpr { id: part.id, expr: field }, operators::NOT_EQUALS, "");
        }
        Expr::Select(select) if select.test && is_optional_list(select) => {
            let field = Expr::Select(SelectExpr { test: false, ..select.clone() });
            let empty = Expr::List(ListExpr::new(Vec::new()));
            let args = [field, empty].map(|expr| IdedExpr { id: part.id, expr }).into();
            let func_name = operators::NOT_EQUALS.to_owned();
            part.expr = Expr::Call(CallExpr { func_name, target: None, args });
        }
        Expr::Select(select) => rewrite(&mut select.operand),
        Expr::Literal(_) | Expr::Ident(_) | Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => {}
    }
}

/// Returns the operands of `node`, skipping the bookkeeping that macro expansion adds to loops.
pub fn children(node: &mut IdedExpr) -> Vec<&mut IdedExpr> {
    match &mut node.expr {
        Expr::Call(call) => call.target.as_deref_mut().into_iter().chain(&mut call.args).collect(),
        Expr::Comprehension(each) => vec![&mut each.iter_range, &mut each.loop_step],
        Expr::List(list) => list.elements.iter_mut().collect(),
        Expr::Select(select) => vec![&mut select.operand],
        Expr::Literal(_) | Expr::Ident(_) | Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => {
            Vec::new()
        }
    }
}

/// Passes the value of `node` through the function `name`.
pub fn wrap(node: &mut IdedExpr, name: &str) {
    node.expr = call(name, [mem::replace(&mut node.expr, Expr::Unspecified)]);
}

/// Returns a call of the function `name`.
pub fn call<const N: usize>(name: &str, args: [Expr; N]) -> Expr {
    let args = args.map(|expr| IdedExpr { id: 0, expr }).into();
    Expr::Call(CallExpr { func_name: name.to_owned(), target: None, args })
}

fn normalize_urls(call: &mut CallExpr) {
    match (call.func_name.as_str(), call.target.as_deref_mut(), call.args.as_mut_slice()) {
        (operators::EQUALS | operators::NOT_EQUALS | operators::IN, None, operands)
            if operands.iter().any(is_target) =>
        {
            for operand in operands {
                normalize_literals(operand);
            }
        }
        ("startsWith", Some(target), [start]) if is_target(target) => {
            normalize_start(target, start);
        }
        _ => {}
    }
}

fn normalize_literals(part: &mut IdedExpr) {
    match &mut part.expr {
        Expr::Literal(LiteralValue::String(text)) => {
            *text = normalized(text.inner()).into_owned().into();
        }
        Expr::List(list) => {
            for element in &mut list.elements {
                normalize_literals(element);
            }
        }
        _ => {}
    }
}

/// Rewrites `target.startsWith(start)`.
fn normalize_start(target: &mut IdedExpr, start: &mut IdedExpr) {
    let Expr::Literal(LiteralValue::String(text)) = &mut start.expr else { return };

    // The star stands in for the rest of the URL, so that normalization leaves the end of the
    // prefix alone.
    let whole = format!("{}*", text.inner());
    let form = normalized_pattern(&whole);
    let Some(normal) = form.strip_suffix('*') else { return };

    let path = normal.split_once("://").and_then(|(_, rest)| rest.split_once('/'));
    if matches!(path, Some((_, ""))) {
        // The target `https://host/` should match this prefix, but normalization strips its slash.
        // Add it back.
        target.expr = with_text(target.clone(), operators::ADD, "/");
    }
    *text = normal.to_owned().into();
}

/// Returns the expression `left operator "text"`.
pub fn with_text(left: IdedExpr, operator: &str, text: &str) -> Expr {
    let right =
        IdedExpr { id: 0, expr: Expr::Literal(LiteralValue::String(text.to_owned().into())) };
    Expr::Call(CallExpr { func_name: operator.to_owned(), target: None, args: vec![left, right] })
}

/// Whether the field defaults to `""`. The checker only admits known fields.
fn is_optional(select: &SelectExpr) -> bool {
    let field = select.field.as_str();
    match &select.operand.expr {
        Expr::Ident(name) if name == "agent" => {
            matches!(field, "description" | "model_provider" | "model_name" | "framework")
        }
        Expr::Ident(name) if name == "request" => {
            matches!(field, "intent" | "grant_type" | "trusted_issuer")
        }
        Expr::Ident(name) if name == "person" => field == "id",
        Expr::Select(outer) if is_field(outer, "request", "delegation") => field != "depth",
        _ => false,
    }
}

/// Whether the field defaults to `[]`.
fn is_optional_list(select: &SelectExpr) -> bool {
    is_field(select, "person", "roles") || is_field(select, "person", "groups")
}

pub fn is_field(select: &SelectExpr, variable: &str, field: &str) -> bool {
    select.field == field && matches!(&select.operand.expr, Expr::Ident(name) if name == variable)
}

pub fn is_target(part: &IdedExpr) -> bool {
    matches!(&part.expr, Expr::Select(select) if is_field(select, "request", "target_service"))
}
