//! Turns a checked and rewritten syntax tree into a [`Node`].
//!
//! Every function returns `None` for a tree that the checker should have rejected.

use std::{cell::Cell, sync::Arc};

use authrai_core::Version;
use cel::common::ast::{
    CallExpr, ComprehensionExpr, Expr, IdedExpr, LiteralValue, SelectExpr, operators,
};

use super::{
    call::{MATCHES, Patterns},
    fields::record,
    operators::Function,
    program::{ARGUMENTS, Access, Body, Guarded, Loop, Node, Source},
    variables,
    wildcards::Guard,
};

/// Compiles `tree`, whose regular expressions are `patterns`. Also returns the oldest version that
/// has all of its variables.
pub fn lower(tree: &IdedExpr, patterns: &Patterns) -> Option<(Node, Version)> {
    let version = Cell::new(Version::FIRST);
    let root = Scope { patterns, version: &version, variables: Vec::new() }.node(tree)?;
    Some((root, version.get()))
}

struct Scope<'a> {
    patterns: &'a Patterns,
    /// The version of the newest variable so far.
    version: &'a Cell<Version>,
    /// The enclosing loops' variables, innermost last. Their names are distinct.
    variables: Vec<LoopVariable<'a>>,
}

#[derive(Clone)]
struct LoopVariable<'a> {
    name: &'a str,
    source: Option<Source>,
}

impl Scope<'_> {
    fn node(&self, tree: &IdedExpr) -> Option<Node> {
        match &tree.expr {
            Expr::Literal(literal) => constant(literal),
            Expr::Ident(name) => {
                match self.variables.iter().position(|variable| variable.name == name) {
                    Some(depth) => {
                        Some(Node::Item { depth, source: self.variables[depth].source.clone() })
                    }
                    None => self.variable(name),
                }
            }
            Expr::Select(select) => self.select(select),
            Expr::List(list) => {
                let items: Option<_> = list.elements.iter().map(|item| self.node(item)).collect();
                items.map(Node::List)
            }
            Expr::Call(call) => self.call(call),
            Expr::Comprehension(comprehension) => self.comprehension(comprehension),
            Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => None,
        }
    }

    fn variable(&self, name: &str) -> Option<Node> {
        let variable = variables::named(name)?;
        self.version.set(self.version.get().max(variable.added_in));
        Some(Node::Variable(variable))
    }

    fn select(&self, select: &SelectExpr) -> Option<Node> {
        if let Some((record, _)) = record(&select.operand.expr) {
            let name = format!("{record}.{}", select.field);
            let field =
                if name == ARGUMENTS { Some(Node::Arguments) } else { self.variable(&name) };

            // `rewrite` has already replaced `has()` on optional fields. The rest are always set.
            return if select.test { Some(Node::Bool(true)) } else { field };
        }

        let key = Node::Text(select.field.as_str().into());
        let access = Box::new(Access { container: self.node(&select.operand)?, key });
        Some(if select.test { Node::Has(access) } else { Node::Member(access) })
    }

    fn call(&self, call: &CallExpr) -> Option<Node> {
        let name = call.func_name.as_str();
        let operands: Vec<&IdedExpr> =
            call.target.as_deref().into_iter().chain(&call.args).collect();

        match *operands.as_slice() {
            [operand] if name == operators::LOGICAL_NOT => {
                Some(Node::Not(Box::new(self.node(operand)?)))
            }
            [operand] => Some(Node::Unary(Function::of(call)?, Box::new(self.node(operand)?))),
            [left, right] => self.binary(call, left, right),
            [test, yes, no] if name == operators::CONDITIONAL => {
                Some(Node::Choice(Box::new([self.node(test)?, self.node(yes)?, self.node(no)?])))
            }
            [operand, function, other] => Some(Node::Guarded(Box::new(Guarded {
                guard: Guard::named(name)?,
                operand: self.node(operand)?,
                function: string_literal(function)?.into(),
                other: if is_null(other) { None } else { Some(self.node(other)?) },
            }))),
            _ => None,
        }
    }

    fn binary(&self, call: &CallExpr, left: &IdedExpr, right: &IdedExpr) -> Option<Node> {
        let name = call.func_name.as_str();
        if let Some(operand) = compared_with_null(call) {
            let is_null = Node::IsNull(Box::new(self.node(operand)?));
            let node = if name == operators::EQUALS { is_null } else { Node::Not(is_null.into()) };
            return Some(node);
        }
        if name == MATCHES {
            let pattern = self.patterns.get(string_literal(right)?)?;
            return Some(Node::Matches(Box::new(self.node(left)?), Arc::clone(pattern)));
        }

        let left = self.node(left)?;
        let right = self.node(right)?;
        Some(match name {
            operators::LOGICAL_AND => Node::And(Box::new([left, right])),
            operators::LOGICAL_OR => Node::Or(Box::new([left, right])),
            operators::INDEX => Node::Member(Box::new(Access { container: left, key: right })),
            operators::IN if matches!(right, Node::Arguments) => {
                Node::Has(Box::new(Access { container: right, key: left }))
            }
            _ => Node::Binary(Function::of(call)?, Box::new([left, right])),
        })
    }

    /// Compiles an expanded macro, which is identified by how it updates its accumulator.
    fn comprehension(&self, expr: &ComprehensionExpr) -> Option<Node> {
        let range = self.node(&expr.iter_range)?;
        let source = range.source().map(|source| source.extended("[]"));
        let mut inner = Scope { variables: self.variables.clone(), ..*self };
        inner.variables.push(LoopVariable { name: &expr.iter_var, source });

        let Expr::Call(step) = &expr.loop_step.expr else { return None };
        let body = match (&expr.accu_init.expr, step.func_name.as_str(), step.args.as_slice()) {
            (_, operators::LOGICAL_AND, [_, test]) => Body::All(inner.node(test)?),
            (_, operators::LOGICAL_OR, [_, test]) => Body::Exists(inner.node(test)?),
            (Expr::List(_), operators::ADD, _) => inner.collect(None, &expr.loop_step)?,
            (Expr::List(_), operators::CONDITIONAL, [test, append, _]) => {
                inner.collect(Some(inner.node(test)?), append)?
            }
            (_, operators::CONDITIONAL, [test, _, _]) => Body::ExistsOne(inner.node(test)?),
            _ => return None,
        };
        Some(Node::Loop(Box::new(Loop { range, body })))
    }

    /// Compiles the body of a `map` or `filter`. `append` has the form `@result + [item]`.
    fn collect(&self, test: Option<Node>, append: &IdedExpr) -> Option<Body> {
        let Expr::Call(call) = &append.expr else { return None };
        let Expr::List(appended) = &call.args.last()?.expr else { return None };

        let item = self.node(appended.elements.first()?)?;
        let is_kept = matches!(item, Node::Item { depth, .. } if depth + 1 == self.variables.len());
        let transform = if is_kept { None } else { Some(item) };
        Some(Body::Collect { test, transform })
    }
}

/// Returns `x` if `call` is `x == null` or `x != null`, in either order.
pub fn compared_with_null(call: &CallExpr) -> Option<&IdedExpr> {
    match (call.func_name.as_str(), call.args.as_slice()) {
        (operators::EQUALS | operators::NOT_EQUALS, [left, right]) if is_null(right) => Some(left),
        (operators::EQUALS | operators::NOT_EQUALS, [left, right]) if is_null(left) => Some(right),
        _ => None,
    }
}

fn constant(literal: &LiteralValue) -> Option<Node> {
    match literal {
        LiteralValue::Boolean(truth) => Some(Node::Bool(*truth.inner())),
        LiteralValue::Int(integer) => Some(Node::Int(*integer.inner())),
        LiteralValue::Double(fraction) => Some(Node::Double(*fraction.inner())),
        LiteralValue::String(text) => Some(Node::Text(text.inner().into())),
        LiteralValue::UInt(_) | LiteralValue::Bytes(_) | LiteralValue::Null => None,
    }
}

/// Returns the value of `tree` if it is a string literal.
pub fn string_literal(tree: &IdedExpr) -> Option<&str> {
    match &tree.expr {
        Expr::Literal(LiteralValue::String(text)) => Some(text.inner()),
        _ => None,
    }
}

const fn is_null(tree: &IdedExpr) -> bool {
    matches!(tree.expr, Expr::Literal(LiteralValue::Null))
}
