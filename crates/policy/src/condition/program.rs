//! The compiled form of a condition.

use std::sync::Arc;

use super::{call::Pattern, operators::Function, variables::Variable, wildcards::Guard};

/// A subexpression.
#[derive(Debug)]
pub enum Node {
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Box<str>),
    List(Vec<Self>),
    /// A field of `agent`, `person`, `request` or `call`, or `now`.
    Variable(&'static Variable),
    /// `call.arguments`.
    Arguments,
    /// A loop's variable.
    Item {
        /// The nesting depth of the loop that binds it, starting at 0.
        depth: usize,
        source: Option<Source>,
    },
    /// `container.name` or `container[key]`.
    Member(Box<Access>),
    /// `has(container.name)` or `key in call.arguments`.
    Has(Box<Access>),
    /// `operand == null`.
    IsNull(Box<Self>),
    Not(Box<Self>),
    And(Box<[Self; 2]>),
    Or(Box<[Self; 2]>),
    /// `test ? yes : no`.
    Choice(Box<[Self; 3]>),
    Loop(Box<Loop>),
    Matches(Box<Self>, Arc<Pattern>),
    Guarded(Box<Guarded>),
    Unary(Function, Box<Self>),
    Binary(Function, Box<[Self; 2]>),
}

#[derive(Debug)]
pub struct Access {
    pub container: Node,
    pub key: Node,
}

#[derive(Debug)]
pub struct Loop {
    pub range: Node,
    pub body: Body,
}

#[derive(Debug)]
pub enum Body {
    All(Node),
    Exists(Node),
    ExistsOne(Node),
    /// `map` or `filter`. Without a `transform`, the items are kept as they are.
    Collect {
        test: Option<Node>,
        transform: Option<Node>,
    },
}

/// An operand that must pass one of the checks in [`super::wildcards`].
#[derive(Debug)]
pub struct Guarded {
    pub guard: Guard,
    pub operand: Node,
    /// The name of the function that takes the operand.
    pub function: Box<str>,
    /// The value that the operand is compared with, if it is known.
    pub other: Option<Node>,
}

/// Describes where a value comes from, using only text from the condition and never request data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// A path such as `call.arguments.files[].path`.
    pub path: String,
    /// Whether the value is computed from that path, rather than read from it.
    pub is_derived: bool,
}

impl Source {
    fn exact(path: &str) -> Self {
        Self { path: path.to_owned(), is_derived: false }
    }

    fn derived(self) -> Self {
        Self { is_derived: true, ..self }
    }

    /// Returns the source of a member or item. A derived source keeps its path unchanged.
    pub fn extended(mut self, segment: &str) -> Self {
        if !self.is_derived {
            self.path.push_str(segment);
        }
        self
    }

    /// Returns the path within `call.arguments`, if the source is an argument.
    pub fn argument(&self) -> Option<&str> {
        let rest = self.path.strip_prefix(ARGUMENTS).filter(|rest| !rest.is_empty())?;
        Some(rest.strip_prefix('.').unwrap_or(rest))
    }
}

pub const ARGUMENTS: &str = "call.arguments";

impl Node {
    /// Returns where the node's value comes from, or `None` for a constant.
    pub fn source(&self) -> Option<Source> {
        match self {
            Self::Bool(_) | Self::Int(_) | Self::Double(_) | Self::Text(_) => None,
            Self::Variable(variable) => Some(Source::exact(variable.name)),
            Self::Arguments => Some(Source::exact(ARGUMENTS)),
            Self::Item { source, .. } => source.clone(),
            Self::Member(access) | Self::Has(access) => access.source(),
            Self::IsNull(operand) => operand.source(),
            Self::Guarded(guarded) => guarded.operand.source(),
            Self::Loop(each) => match each.body {
                Body::Collect { transform: None, .. } => each.range.source(),
                Body::All(_) | Body::Exists(_) | Body::ExistsOne(_) | Body::Collect { .. } => {
                    each.range.source().map(Source::derived)
                }
            },
            Self::List(_)
            | Self::Not(_)
            | Self::And(_)
            | Self::Or(_)
            | Self::Choice(_)
            | Self::Matches(..)
            | Self::Unary(..)
            | Self::Binary(..) => self.operand_sources().into_iter().next().map(Source::derived),
        }
    }

    /// Returns the sources of the node's operands. If any of them are in `call.arguments`, the
    /// others are left out.
    pub fn operand_sources(&self) -> Vec<Source> {
        let operands = match self {
            Self::List(items) => items.as_slice(),
            Self::And(pair) | Self::Or(pair) | Self::Binary(_, pair) => pair.as_slice(),
            Self::Choice(branches) => &branches[1..],
            Self::Not(operand) | Self::Matches(operand, _) | Self::Unary(_, operand) => {
                std::slice::from_ref(&**operand)
            }
            Self::Bool(_)
            | Self::Int(_)
            | Self::Double(_)
            | Self::Text(_)
            | Self::Variable(_)
            | Self::Arguments
            | Self::Item { .. }
            | Self::Member(_)
            | Self::Has(_)
            | Self::IsNull(_)
            | Self::Loop(_)
            | Self::Guarded(_) => return self.source().into_iter().collect(),
        };

        let mut sources: Vec<Source> = operands.iter().filter_map(Self::source).collect();
        if sources.iter().any(|source| source.path.starts_with(ARGUMENTS)) {
            sources.retain(|source| source.path.starts_with(ARGUMENTS));
        }
        sources.dedup();
        sources
    }
}

impl Access {
    fn source(&self) -> Option<Source> {
        let Some(source) = self.container.source() else {
            return self.key.source().map(Source::derived);
        };

        let segment = match &self.key {
            Node::Text(name) if is_identifier(name) => format!(".{name}"),
            Node::Text(name) => format!("[{name:?}]"),
            Node::Int(index) => format!("[{index}]"),
            _ => "[…]".to_owned(),
        };
        Some(source.extended(&segment))
    }
}

fn is_identifier(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}
