//! Builds an [`Outline`] from the text of a valid condition.

use std::collections::BTreeMap;

use cel::common::ast::{
    CallExpr, ComprehensionExpr, Expr, IdedExpr, LiteralValue, SelectExpr, SourceInfo, operators,
};
use regex_automata::meta::Regex;

use super::{
    call,
    fields::record,
    outline::{Form, Literal, Loop, Matcher, Mode, Outline, Term, Test, VariableType},
    parse, re2,
    shape::Shape,
};

/// The variables whose regular expressions the checker evaluates.
const MATCHED_VARIABLES: [&str; 3] = ["call.tool", "agent.name", "request.target_service"];

/// Outlines a condition or cost that [`crate::check()`] has accepted. Must run
/// [`on_parser_stack`](super::on_parser_stack).
pub fn outline(text: &str) -> Option<Outline> {
    let (tree, source) = parse::parse(text).ok()?;
    let mut outliner = Outliner {
        text,
        source,
        size: 0,
        bindings: BTreeMap::new(),
        positions: BTreeMap::new(),
        regexes: BTreeMap::new(),
    };

    let root = outliner.term(&tree)?;
    Some(Outline { root, size: outliner.size })
}

/// What a loop's variable stands for.
enum Binding<'a> {
    /// One item of a literal list.
    Literal(&'a IdedExpr),
    /// Any item of this variable.
    ItemOf(String),
    Item,
}

struct Outliner<'a> {
    text: &'a str,
    source: SourceInfo,
    size: usize,
    /// The enclosing loops' variables.
    bindings: BTreeMap<&'a str, Binding<'a>>,
    /// Positions and regexes are cached by node ID, since an unrolled loop visits nodes repeatedly.
    positions: BTreeMap<u64, Option<(usize, usize)>>,
    regexes: BTreeMap<u64, Option<Regex>>,
}

impl<'a> Outliner<'a> {
    fn term(&mut self, node: &'a IdedExpr) -> Option<Term> {
        let form = match &node.expr {
            Expr::Literal(value) => Form::Literal(literal(value)?),
            Expr::Ident(name) => match self.bindings.get(name.as_str()) {
                Some(Binding::Literal(item)) => return self.term(item),
                Some(Binding::ItemOf(list)) => Form::Variable(list.clone(), VariableType::String),
                Some(Binding::Item) => Form::Item(name.clone()),
                // The only bare identifier that is not a loop variable is `now`.
                None => Form::Variable(name.clone(), VariableType::Timestamp),
            },
            Expr::Select(select) => self.select(select)?,
            Expr::List(list) => Form::List(self.terms(&list.elements)?),
            Expr::Call(call) => self.call(node, call)?,
            Expr::Comprehension(each) => self.comprehension(each)?,
            Expr::Map(_) | Expr::Struct(_) | Expr::Unspecified => return None,
        };
        Some(self.new_term(node, form))
    }

    fn terms(&mut self, nodes: impl IntoIterator<Item = &'a IdedExpr>) -> Option<Vec<Term>> {
        nodes.into_iter().map(|node| self.term(node)).collect()
    }

    fn new_term(&mut self, node: &IdedExpr, form: Form) -> Term {
        // A path is located by its start, not by its last dot.
        let position = match &form {
            Form::Member(object, _) | Form::Has(object, _) => object.position,
            _ => self.position(start_of(node)),
        };
        self.size += 1;
        Term { id: self.size, position, form }
    }

    fn position(&mut self, node: &IdedExpr) -> Option<(usize, usize)> {
        *self
            .positions
            .entry(node.id)
            .or_insert_with(|| parse::position_of(self.text, &self.source, node.id))
    }

    fn select(&mut self, select: &'a SelectExpr) -> Option<Form> {
        let name = select.field.clone();
        let Some((variable, fields)) = record(&select.operand.expr) else {
            let object = Box::new(self.term(&select.operand)?);
            let form =
                if select.test { Form::Has(object, name) } else { Form::Member(object, name) };
            return Some(form);
        };

        let path = format!("{variable}.{name}");
        if select.test {
            return Some(Form::Variable(path, VariableType::Bool));
        }
        if path == "call.arguments" {
            return Some(Form::Arguments);
        }

        let field = fields.iter().find(|(field, _)| *field == name);
        let ty = field.map_or(VariableType::Unknown, |(_, shape)| variable_type(&shape()));
        Some(Form::Variable(path, ty))
    }

    fn call(&mut self, node: &IdedExpr, call: &'a CallExpr) -> Option<Form> {
        let function = call.func_name.as_str();
        let mut operands = self.terms(call.target.as_deref().into_iter().chain(&call.args))?;
        if let Some(test) = self.recognize_test(node, function, &operands) {
            if function == operators::NOT_EQUALS {
                return Some(Form::Not(Box::new(self.new_term(node, Form::Test(test)))));
            }
            return Some(Form::Test(test));
        }

        if let Some(has) = null_test(function, &mut operands) {
            if function == operators::EQUALS {
                return Some(Form::Not(Box::new(self.new_term(node, has))));
            }
            return Some(has);
        }

        Some(match (function, operands.as_slice()) {
            (operators::LOGICAL_AND, _) => Form::And(operands),
            (operators::LOGICAL_OR, _) => Form::Or(operands),
            (operators::LOGICAL_NOT, [_]) => Form::Not(Box::new(operands.pop()?)),
            (operators::CONDITIONAL, _) => Form::Choice(operands.try_into().ok()?),
            (operators::INDEX, [_, Term { form: Form::Literal(Literal::String(name)), .. }]) => {
                let name = name.clone();
                Form::Member(Box::new(operands.swap_remove(0)), name)
            }
            (
                operators::IN,
                [
                    Term { form: Form::Literal(Literal::String(name)), .. },
                    Term { form: Form::Arguments, .. },
                ],
            ) => {
                let name = name.clone();
                Form::Has(Box::new(operands.pop()?), name)
            }
            _ => Form::Apply(function.to_owned(), operands),
        })
    }

    /// Recognizes a comparison of a variable with literal strings.
    fn recognize_test(
        &mut self,
        node: &IdedExpr,
        function: &str,
        operands: &[Term],
    ) -> Option<Test> {
        let [left, right] = operands else { return None };
        let is_equality =
            matches!(function, operators::EQUALS | operators::NOT_EQUALS | operators::IN);
        let (variable, other) = match (&left.form, &right.form) {
            (Form::Variable(variable, _), _) => (variable, right),
            (_, Form::Variable(variable, _)) if is_equality => (variable, left),
            _ => return None,
        };
        let literals = match &other.form {
            Form::List(items) => items.as_slice(),
            _ => std::slice::from_ref(other),
        };

        let mut matchers = Vec::new();
        for literal in literals {
            let Form::Literal(Literal::String(text)) = &literal.form else { return None };
            let mode = match function {
                _ if is_equality => Mode::Equals,
                "startsWith" => Mode::StartsWith,
                "endsWith" => Mode::EndsWith,
                "contains" => Mode::Contains,
                call::MATCHES if MATCHED_VARIABLES.contains(&variable.as_str()) => {
                    let regex = self.regexes.entry(node.id).or_insert_with(|| compile(text));
                    Mode::Matches(regex.clone()?)
                }
                _ => return None,
            };
            matchers.push(Matcher { text: text.clone(), mode, position: literal.position });
        }

        Some(Test { variable: variable.clone(), matchers })
    }

    /// Recovers a macro from its expansion, whose step is `result && test`, `result || test`,
    /// `result + value`, or `test ? result + value : result`.
    fn comprehension(&mut self, each: &'a ComprehensionExpr) -> Option<Form> {
        let Expr::Call(step) = &each.loop_step.expr else { return None };
        let (filter, addition) = match (step.func_name.as_str(), step.args.as_slice()) {
            (operators::LOGICAL_AND | operators::LOGICAL_OR, [_, test]) => {
                if let Some(terms) = self.unroll(each, test) {
                    let is_all = step.func_name == operators::LOGICAL_AND;
                    return Some(if is_all { Form::And(terms) } else { Form::Or(terms) });
                }
                (Some(test), None)
            }
            (operators::CONDITIONAL, [test, addition, _]) => (Some(test), Some(addition)),
            (operators::ADD, _) => (None, Some(&each.loop_step)),
            _ => return None,
        };

        let range = self.term(&each.iter_range)?;
        let binding = match &range.form {
            Form::Variable(list, VariableType::Strings) => Binding::ItemOf(list.clone()),
            _ => Binding::Item,
        };

        self.bindings.insert(&each.iter_var, binding);
        let filter = self.terms(filter)?.pop();
        let collects = self.terms(addition.and_then(appended_value))?.pop();
        self.bindings.remove(each.iter_var.as_str());

        let variable = each.iter_var.clone();
        Some(Form::Loop(Box::new(Loop { range, variable, filter, collects })))
    }

    /// Repeats `test` for each item if the loop is over a list of literals, so that
    /// `['a', 'b'].exists(n, agent.name == n)` is checked like the comparisons that it stands for.
    fn unroll(&mut self, each: &'a ComprehensionExpr, test: &'a IdedExpr) -> Option<Vec<Term>> {
        let Expr::List(list) = &each.iter_range.expr else { return None };
        if !list.elements.iter().all(|item| matches!(item.expr, Expr::Literal(_))) {
            return None;
        }

        let mut terms = Vec::new();
        for item in &list.elements {
            self.bindings.insert(&each.iter_var, Binding::Literal(item));
            terms.push(self.term(test)?);
        }

        self.bindings.remove(each.iter_var.as_str());
        Some(terms)
    }
}

/// Converts a comparison between a member and `null` into a presence test, since the comparison
/// works even if the member is omitted. On success, the member is removed from `operands`.
fn null_test(function: &str, operands: &mut Vec<Term>) -> Option<Form> {
    if !matches!(function, operators::EQUALS | operators::NOT_EQUALS) {
        return None;
    }

    let [left, right] = operands.as_slice() else { return None };
    let index = match (&left.form, &right.form) {
        (Form::Member(..), Form::Literal(Literal::Null)) => 0,
        (Form::Literal(Literal::Null), Form::Member(..)) => 1,
        _ => return None,
    };

    let Form::Member(object, name) = operands.swap_remove(index).form else { return None };
    Some(Form::Has(object, name))
}

/// Returns the value in `result + [value]`.
fn appended_value(addition: &IdedExpr) -> Option<&IdedExpr> {
    let Expr::Call(call) = &addition.expr else { return None };
    let Expr::List(list) = &call.args.last()?.expr else { return None };
    list.elements.first()
}

fn start_of(node: &IdedExpr) -> &IdedExpr {
    match &node.expr {
        Expr::Select(select) => start_of(&select.operand),
        _ => node,
    }
}

fn compile(pattern: &str) -> Option<Regex> {
    call::regex(&re2::translate(pattern).ok()?).ok()
}

fn literal(value: &LiteralValue) -> Option<Literal> {
    Some(match value {
        LiteralValue::Null => Literal::Null,
        LiteralValue::Boolean(truth) => Literal::Bool(*truth.inner()),
        LiteralValue::Int(number) => Literal::Int(*number.inner()),
        LiteralValue::Double(number) => Literal::Double(*number.inner()),
        LiteralValue::String(text) => Literal::String(text.inner().to_owned()),
        LiteralValue::UInt(_) | LiteralValue::Bytes(_) => return None,
    })
}

fn variable_type(shape: &Shape) -> VariableType {
    match shape {
        Shape::Bool => VariableType::Bool,
        Shape::Int => VariableType::Int,
        Shape::Text(_) => VariableType::String,
        Shape::List(..) => VariableType::Strings,
        Shape::Map(..) => VariableType::Map,
        _ => VariableType::Unknown,
    }
}
