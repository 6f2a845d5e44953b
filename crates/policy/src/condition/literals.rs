//! Finds the string literals that a condition compares with variables, so they can be checked like selectors.

use cel::common::ast::{Expr, IdedExpr, LiteralValue, operators};

use super::parse::{on_parser_stack, parse};

/// Returns `(variable, literal)` for each `==`, `!=` and `in`, such as `("agent.name", "mailer")`.
pub fn compared_literals(condition: &str) -> Vec<(String, String)> {
    let search = || {
        let mut found = Vec::new();
        collect(&parse(condition).ok()?.0, &mut found);
        Some(found)
    };
    on_parser_stack(search).flatten().unwrap_or_default()
}

fn collect(node: &IdedExpr, found: &mut Vec<(String, String)>) {
    if let Expr::Comprehension(comprehension) = &node.expr {
        collect(&comprehension.loop_step, found);
    }
    let Expr::Call(call) = &node.expr else { return };
    if matches!(call.func_name.as_str(), operators::EQUALS | operators::NOT_EQUALS | operators::IN)
        && let Some(variable) = call.args.iter().find_map(path)
    {
        found.extend(call.args.iter().flat_map(strings).map(|literal| (variable.clone(), literal)));
    }
    for argument in &call.args {
        collect(argument, found);
    }
}

fn path(node: &IdedExpr) -> Option<String> {
    match &node.expr {
        Expr::Ident(name) => Some(name.clone()),
        Expr::Select(select) => Some(format!("{}.{}", path(&select.operand)?, select.field)),
        _ => None,
    }
}

fn strings(node: &IdedExpr) -> Vec<String> {
    match &node.expr {
        Expr::Literal(LiteralValue::String(text)) => vec![text.inner().to_owned()],
        Expr::List(list) => list.elements.iter().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}
