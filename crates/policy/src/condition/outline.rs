//! A condition as the checker sees it: what it reads, and what it does with each value.
//!
//! Unlike the parser's tree, an outline gives equivalent spellings the same form, and does not
//! expand macros.

use std::fmt;

use cel::common::ast::operators::{IN, INDEX};
use regex_automata::meta::Regex;

/// A parsed condition or cost.
#[derive(Debug)]
pub struct Outline {
    pub root: Term,
    /// The number of terms.
    pub size: usize,
}

/// A subexpression.
#[derive(Debug)]
pub struct Term {
    /// Unique within the outline.
    pub id: usize,
    /// The 1-based line and column, in characters.
    pub position: Option<(usize, usize)>,
    pub form: Form,
}

#[derive(Debug)]
pub enum Form {
    Literal(Literal),
    /// `call.arguments`.
    Arguments,
    /// Any other variable, such as `agent.name`. Also stands for an item of a list variable.
    Variable(String, VariableType),
    /// An enclosing loop's variable.
    Item(String),
    /// `object.name` or `object['name']`.
    Member(Box<Term>, String),
    /// `has(object.name)`, `object.name != null` or `'name' in call.arguments`.
    Has(Box<Term>, String),
    List(Vec<Term>),
    Not(Box<Term>),
    And(Vec<Term>),
    Or(Vec<Term>),
    /// `test ? yes : no`.
    Choice(Box<[Term; 3]>),
    Test(Test),
    Loop(Box<Loop>),
    /// Any other operator or function, by the parser's name. A method's target comes first.
    Apply(String, Vec<Term>),
}

#[derive(Debug)]
pub enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Double(f64),
    String(String),
}

#[derive(Debug, Clone, Copy)]
pub enum VariableType {
    Bool,
    Int,
    String,
    Timestamp,
    Strings,
    /// A map from strings to strings.
    Map,
    Unknown,
}

/// A comparison of a variable with literal strings. It is true if any of the strings matches.
#[derive(Debug)]
pub struct Test {
    pub variable: String,
    pub matchers: Vec<Matcher>,
}

#[derive(Debug)]
pub struct Matcher {
    pub text: String,
    pub mode: Mode,
    pub position: Option<(usize, usize)>,
}

#[derive(Debug, Clone)]
pub enum Mode {
    Equals,
    StartsWith,
    EndsWith,
    Contains,
    Matches(Regex),
}

/// A macro that visits each item of `range`.
#[derive(Debug)]
pub struct Loop {
    pub range: Term,
    pub variable: String,
    /// The predicate. Only `map` can lack one.
    pub filter: Option<Term>,
    /// The value that `map` or `filter` collects per item. `None` for macros that return a bool.
    pub collects: Option<Term>,
}

impl Matcher {
    pub fn matches(&self, value: &str) -> bool {
        match &self.mode {
            Mode::Equals => value == self.text,
            Mode::StartsWith => value.starts_with(&self.text),
            Mode::EndsWith => value.ends_with(&self.text),
            Mode::Contains => value.contains(&self.text),
            Mode::Matches(regex) => regex.is_match(value),
        }
    }

    /// Returns the cost of matching a name, in the checker's steps.
    pub fn steps(&self) -> usize {
        match self.mode {
            Mode::Equals | Mode::StartsWith | Mode::EndsWith => 1,
            Mode::Contains => 4,
            Mode::Matches(ref regex) => 30 + regex.memory_usage() / 64,
        }
    }
}

impl Test {
    pub fn holds_for(&self, value: &str) -> bool {
        self.matchers.iter().any(|matcher| matcher.matches(value))
    }
}

impl Outline {
    /// Returns every term, in pre-order.
    pub fn terms(&self) -> impl Iterator<Item = &Term> {
        let mut pending = vec![&self.root];
        std::iter::from_fn(move || {
            let term = pending.pop()?;
            pending.extend(term.operands().into_iter().rev());
            Some(term)
        })
    }

    pub fn tests(&self) -> impl Iterator<Item = &Test> {
        self.terms().filter_map(|term| match &term.form {
            Form::Test(test) => Some(test),
            _ => None,
        })
    }

    /// Returns the tests of one variable, such as `call.tool`.
    pub fn tests_of<'a>(&'a self, variable: &'a str) -> impl Iterator<Item = &'a Test> {
        self.tests().filter(move |test| test.variable == variable)
    }

    pub fn reads_arguments(&self) -> bool {
        self.terms().any(|term| matches!(term.form, Form::Arguments))
    }
}

impl Term {
    pub fn operands(&self) -> Vec<&Self> {
        match &self.form {
            Form::Literal(_)
            | Form::Arguments
            | Form::Variable(..)
            | Form::Item(_)
            | Form::Test(_) => Vec::new(),
            Form::Member(operand, _) | Form::Has(operand, _) | Form::Not(operand) => vec![operand],
            Form::List(terms) | Form::And(terms) | Form::Or(terms) | Form::Apply(_, terms) => {
                terms.iter().collect()
            }
            Form::Choice(terms) => terms.iter().collect(),
            Form::Loop(each) => {
                [&each.range].into_iter().chain(&each.filter).chain(&each.collects).collect()
            }
        }
    }

    /// Returns the object and member name if the term may be a presence test. `'name' in x` is
    /// one only if `x` turns out to be an object.
    pub fn tested_member(&self) -> Option<(&Self, &str)> {
        match &self.form {
            Form::Has(object, name) => Some((object, name)),
            Form::Apply(function, operands) if function == IN => match operands.as_slice() {
                [Self { form: Form::Literal(Literal::String(name)), .. }, object] => {
                    Some((object, name))
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// Whether the term just reads a value, like `a.b[0]`. Messages can show such a term as code.
    pub fn is_path(&self) -> bool {
        match &self.form {
            Form::Arguments | Form::Variable(..) | Form::Item(_) => true,
            Form::Member(object, _) => object.is_path(),
            Form::Apply(function, operands) => {
                function == INDEX && operands.first().is_some_and(Self::is_path)
            }
            _ => false,
        }
    }

    /// Whether both terms read the same value.
    pub fn is_same_path(&self, other: &Self) -> bool {
        match (&self.form, &other.form) {
            (Form::Arguments, Form::Arguments) => true,
            (Form::Item(name), Form::Item(other_name)) => name == other_name,
            (Form::Literal(Literal::Int(index)), Form::Literal(Literal::Int(other_index))) => {
                index == other_index
            }
            (Form::Member(object, name), Form::Member(other_object, other_name)) => {
                name == other_name && object.is_same_path(other_object)
            }
            (Form::Apply(function, operands), Form::Apply(other_function, other_operands)) => {
                let mut pairs = operands.iter().zip(other_operands);
                function == other_function && pairs.all(|(left, right)| left.is_same_path(right))
            }
            _ => false,
        }
    }
}

/// Formats a path or a literal as CEL source, and any other term as a generic phrase.
impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.form {
            Form::Literal(Literal::Null) => f.write_str("null"),
            Form::Literal(Literal::Bool(truth)) => write!(f, "{truth}"),
            Form::Literal(Literal::Int(number)) => write!(f, "{number}"),
            Form::Literal(Literal::Double(number)) => write!(f, "{number:?}"),
            Form::Literal(Literal::String(text)) => write!(f, "{text:?}"),
            Form::Arguments => f.write_str("call.arguments"),
            Form::Variable(name, _) | Form::Item(name) => f.write_str(name),
            Form::Member(object, name) => write!(f, "{object}{}", Selection(name)),
            Form::Apply(function, operands) if function == INDEX => match operands.as_slice() {
                [list, index] => write!(f, "{list}[{index}]"),
                _ => f.write_str("the item"),
            },
            _ => f.write_str("the computed value"),
        }
    }
}

/// Shows how a condition selects a member: `.name`, or `["any name"]`.
pub struct Selection<'a>(pub &'a str);

impl Selection<'_> {
    pub fn is_identifier(&self) -> bool {
        let Self(name) = self;
        name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    }
}

impl fmt::Display for Selection<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(name) = self;
        if self.is_identifier() { write!(f, ".{name}") } else { write!(f, "[{name:?}]") }
    }
}
