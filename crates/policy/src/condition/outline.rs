//! The questions that the policy checker asks about a condition's tree.

use std::{fmt, sync::Arc};

use super::{
    check, parse,
    signatures::Function,
    tree::{Binding, Form, Literal, Macro, Selection, Term},
    variables::ARGUMENTS,
};

/// The tree of a condition or cost, with its loops over literals unrolled.
#[derive(Debug)]
pub struct Outline {
    pub root: Term,
    /// The number of terms.
    pub size: usize,
}

/// Outlines a condition or cost that [`crate::check()`] has accepted. Must run
/// [`on_parser_stack`](super::on_parser_stack).
pub fn outline(text: &str) -> Option<Outline> {
    let mut root = check::check(&parse::parse(text).ok()?, None, u64::MAX).ok()?.root;
    let mut count = 0;
    unroll(&mut root, &mut count);
    Some(Outline { root, size: count as usize })
}

/// Numbers the terms, and repeats the test of a loop over literals for each of them. So
/// `['a', 'b'].exists(n, agent.name == n)` is checked like the comparisons that it stands for.
fn unroll(term: &mut Term, count: &mut u32) {
    if let Form::Loop(kind @ (Macro::All | Macro::Exists), binding) = &term.form
        && let [range, test] = &*term.operands
        && range.items().iter().all(|item| matches!(item.form, Form::Literal(_)))
    {
        term.operands = range.items().iter().map(|item| substitute(test, binding, item)).collect();
        term.form = Form::Apply(if *kind == Macro::All { Function::And } else { Function::Or });
    }

    for operand in &mut term.operands {
        unroll(operand, count);
    }
    *count += 1;
    term.id = *count;
}

fn substitute(term: &Term, binding: &Arc<Binding>, item: &Term) -> Term {
    if term.is_item(binding) {
        return item.clone();
    }

    let operands = term.operands.iter().map(|operand| substitute(operand, binding, item));
    Term { form: term.form.clone(), operands: operands.collect(), ..*term }
}

impl Outline {
    /// Returns every term, in pre-order.
    pub fn terms(&self) -> impl Iterator<Item = &Term> {
        let mut pending = vec![&self.root];
        std::iter::from_fn(move || {
            let term = pending.pop()?;
            pending.extend(term.operands.iter().rev());
            Some(term)
        })
    }

    pub fn tests(&self) -> impl Iterator<Item = Test<'_>> {
        self.terms().filter_map(Term::test)
    }

    /// Returns the tests of one variable, such as `call.tool`.
    pub fn tests_of<'a>(&'a self, variable: &'a str) -> impl Iterator<Item = Test<'a>> {
        self.tests().filter(move |test| test.variable == variable)
    }

    pub fn reads_arguments(&self) -> bool {
        self.terms().any(|term| term.is_variable(ARGUMENTS))
    }
}

/// A comparison of a variable, or an item of one, with literal strings.
#[derive(Clone, Copy)]
pub struct Test<'a> {
    pub variable: &'static str,
    /// Whether the operator is `!=`, so that the term is true if the test does not hold.
    pub is_negated: bool,
    comparison: &'a Form,
    literals: &'a [Term],
}

impl<'a> Test<'a> {
    pub fn matchers(self) -> impl Iterator<Item = Matcher<'a>> {
        self.literals.iter().filter_map(move |literal| {
            let position = Some(literal.position());
            Some(Matcher { text: literal.string()?, comparison: self.comparison, position })
        })
    }

    /// Whether any of the strings matches `value`.
    pub fn holds_for(&self, value: &str) -> bool {
        self.matchers().any(|matcher| matcher.matches(value))
    }
}

/// One of a test's strings.
#[derive(Clone, Copy)]
pub struct Matcher<'a> {
    pub text: &'a str,
    pub comparison: &'a Form,
    pub position: Option<(usize, usize)>,
}

impl Matcher<'_> {
    pub const fn is_equality(self) -> bool {
        matches!(self.comparison, Form::Apply(function) if function.is_equality())
    }

    pub fn matches(self, value: &str) -> bool {
        match self.comparison {
            Form::Apply(function) => function.finds(value, self.text),
            Form::Matches(pattern) => pattern.regex.is_match(value),
            _ => false,
        }
    }

    /// Returns the cost of matching a name, in the checker's steps.
    pub fn steps(self) -> usize {
        match self.comparison {
            Form::Apply(Function::Contains) => 4,
            Form::Matches(pattern) => 30 + pattern.regex.memory_usage() / 64,
            _ => 1,
        }
    }
}

impl Term {
    /// Returns a list's items. Any other term is treated as a one-item list.
    pub fn items(&self) -> &[Self] {
        if matches!(self.form, Form::List) { &self.operands } else { std::slice::from_ref(self) }
    }

    /// Returns the variable that the term is, or is an item of, unless that is `call.arguments`.
    pub fn variable(&self) -> Option<&'static str> {
        match &self.form {
            Form::Variable(variable) if variable.name != ARGUMENTS => Some(variable.name),
            Form::Item(binding) => binding.list,
            _ => None,
        }
    }

    pub fn test(&self) -> Option<Test<'_>> {
        let function = self.function().filter(|function| function.is_comparison())?;
        let [left, right] = &*self.operands else { return None };
        let (variable, literals) = match (left.variable(), right.variable()) {
            (Some(variable), _) => (variable, right.items()),
            (_, Some(variable)) if function.is_equality() => (variable, left.items()),
            _ => return None,
        };

        let is_negated = function == Function::NotEquals;
        let test = Test { variable, is_negated, comparison: &self.form, literals };
        literals.iter().all(|literal| literal.string().is_some()).then_some(test)
    }

    /// Returns the object and member name if the term is `object.name` or `object['name']`.
    pub fn member(&self) -> Option<(&Self, &str)> {
        match (&self.form, &*self.operands) {
            (Form::Apply(Function::Index), [object, key]) => Some((object, key.string()?)),
            _ => None,
        }
    }

    /// Returns the object and member name if the term may be a presence test. `'name' in x` is
    /// one only if `x` turns out to be an object. `x.name == null` is a negated one.
    pub fn tested_member(&self) -> Option<(&Self, &str)> {
        match (&self.form, &*self.operands) {
            (Form::Has, [object, key]) | (Form::Apply(Function::In), [key, object]) => {
                Some((object, key.string()?))
            }
            (Form::IsNull, [operand]) => operand.member(),
            _ => None,
        }
    }

    /// Whether the term just reads a value, like `a.b[0]`. Messages can show such a term as code.
    pub fn is_path(&self) -> bool {
        match (&self.form, &*self.operands) {
            (Form::Apply(Function::Index), [container, _]) => container.is_path(),
            (form, _) => matches!(form, Form::Variable(_) | Form::Item(_)),
        }
    }

    /// Whether both terms read the same value.
    pub fn is_same_path(&self, other: &Self) -> bool {
        let is_same_form = match (&self.form, &other.form) {
            (Form::Literal(left), Form::Literal(right)) => left == right,
            (Form::Variable(left), Form::Variable(right)) => left.name == right.name,
            (Form::Item(left), Form::Item(right)) => left.name == right.name,
            (Form::Apply(left), Form::Apply(right)) => left == right,
            _ => false,
        };
        is_same_form
            && self.operands.len() == other.operands.len()
            && self
                .operands
                .iter()
                .zip(&other.operands)
                .all(|(left, right)| left.is_same_path(right))
    }
}

/// Formats a path or a literal as CEL source, and any other term as a generic phrase.
impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.form {
            Form::Literal(Literal::Bool(truth)) => write!(f, "{truth}"),
            Form::Literal(Literal::Int(number)) => write!(f, "{number}"),
            Form::Literal(Literal::Double(number)) => write!(f, "{number:?}"),
            Form::Literal(Literal::String(text)) => write!(f, "{text:?}"),
            Form::Variable(variable) => f.write_str(variable.name),
            Form::Item(binding) => f.write_str(&binding.name),
            _ if let Some((object, name)) = self.member() => {
                write!(f, "{object}{}", Selection(name))
            }
            Form::Apply(Function::Index) if let [list, index] = &*self.operands => {
                write!(f, "{list}[{index}]")
            }
            _ => f.write_str("the computed value"),
        }
    }
}
