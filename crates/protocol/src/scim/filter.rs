//! Parses and evaluates filters (RFC 7644, section 3.4.2.2), including Entra's
//! `emails[type eq "work"].value eq "…"`.

use std::cmp::Ordering;

use authrai_core::rfc3339;
use serde_json::Value;

use super::schema::{EXTERNAL_ID, member, unqualified};
use crate::limits::{FILTER_MAX_BYTES, FILTER_TERMS_MAX};

/// A condition on a JSON value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Filter {
    /// The named attribute, or one item of it, meets the inner condition.
    At(String, Box<Self>),
    Compare(Operator, String),
    Present,
    Not(Box<Self>),
    And(Box<[Self; 2]>),
    Or(Box<[Self; 2]>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operator {
    Equal,
    NotEqual,
    Contains,
    StartsWith,
    EndsWith,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
}

const OPERATORS: [(&str, Operator); 9] = [
    ("eq", Operator::Equal),
    ("ne", Operator::NotEqual),
    ("co", Operator::Contains),
    ("sw", Operator::StartsWith),
    ("ew", Operator::EndsWith),
    ("gt", Operator::Greater),
    ("ge", Operator::GreaterOrEqual),
    ("lt", Operator::Less),
    ("le", Operator::LessOrEqual),
];

impl Operator {
    fn holds(self, actual: &str, expected: &str) -> bool {
        match self {
            Self::Equal => actual.to_lowercase() == expected.to_lowercase(),
            Self::NotEqual => actual.to_lowercase() != expected.to_lowercase(),
            Self::Contains => actual.to_lowercase().contains(&expected.to_lowercase()),
            Self::StartsWith => actual.to_lowercase().starts_with(&expected.to_lowercase()),
            Self::EndsWith => actual.to_lowercase().ends_with(&expected.to_lowercase()),
            Self::Greater => compare(actual, expected).is_gt(),
            Self::GreaterOrEqual => compare(actual, expected).is_ge(),
            Self::Less => compare(actual, expected).is_lt(),
            Self::LessOrEqual => compare(actual, expected).is_le(),
        }
    }
}

/// Compares two timestamps chronologically, and any other strings lexicographically.
fn compare(left: &str, right: &str) -> Ordering {
    match (rfc3339::parse_ms(left), rfc3339::parse_ms(right)) {
        (Some(left_ms), Some(right_ms)) => left_ms.cmp(&right_ms),
        _ => left.cmp(right),
    }
}

impl Filter {
    /// Parses a filter. A one-word value needs no quotes, as in `primary eq true`.
    pub fn read(text: &str) -> Option<Self> {
        if text.len() > FILTER_MAX_BYTES {
            return None;
        }

        let mut parser = Parser { rest: text, terms_left: FILTER_TERMS_MAX };
        let filter = parser.disjunction()?;
        parser.rest.trim().is_empty().then_some(filter)
    }

    /// Returns whether `value` meets the condition. Only `externalId` equality is case-sensitive.
    pub fn accepts(&self, value: &Value) -> bool {
        match self {
            Self::At(name, inner) => match (member(value, name), self.equality()) {
                (Some(actual), Some((_, expected))) if name.eq_ignore_ascii_case(EXTERNAL_ID) => {
                    actual == expected
                }
                (Some(Value::Array(items)), _) => items.iter().any(|item| inner.accepts(item)),
                (actual, _) => actual.is_some_and(|actual| inner.accepts(actual)),
            },
            Self::Compare(operator, expected) => match value.get("value").unwrap_or(value) {
                Value::String(actual) => operator.holds(actual, expected),
                other => operator.holds(&other.to_string(), expected),
            },
            Self::Present => !value.is_null(),
            Self::Not(inner) => !inner.accepts(value),
            Self::And(operands) => operands.iter().all(|operand| operand.accepts(value)),
            Self::Or(operands) => operands.iter().any(|operand| operand.accepts(value)),
        }
    }

    /// Returns the attribute and the value, if this is `attribute eq "value"`.
    pub fn equality(&self) -> Option<(&str, &str)> {
        let Self::At(name, inner) = self else { return None };
        let Self::Compare(Operator::Equal, value) = &**inner else { return None };
        Some((name, value))
    }

    /// Returns the conditions joined by `and`.
    pub fn conjuncts(&self) -> Vec<&Self> {
        let Self::And(operands) = self else { return vec![self] };
        operands.iter().flat_map(Self::conjuncts).collect()
    }

    /// Returns the top-level attributes that the filter reads.
    pub fn attributes(&self) -> Vec<&str> {
        match self {
            Self::At(name, _) => vec![name],
            Self::Compare(..) | Self::Present => Vec::new(),
            Self::Not(inner) => inner.attributes(),
            Self::And(operands) | Self::Or(operands) => {
                operands.iter().flat_map(Self::attributes).collect()
            }
        }
    }
}

/// A recursive descent parser. `terms_left` limits both the recursion depth and the cost of
/// evaluating the parsed filter.
struct Parser<'a> {
    rest: &'a str,
    terms_left: usize,
}

impl<'a> Parser<'a> {
    fn disjunction(&mut self) -> Option<Filter> {
        let left = self.conjunction()?;
        if !self.eat_keyword("or") {
            return Some(left);
        }
        let right = self.disjunction()?;
        Some(Filter::Or([left, right].into()))
    }

    fn conjunction(&mut self) -> Option<Filter> {
        let left = self.term()?;
        if !self.eat_keyword("and") {
            return Some(left);
        }
        let right = self.conjunction()?;
        Some(Filter::And([left, right].into()))
    }

    fn term(&mut self) -> Option<Filter> {
        self.terms_left = self.terms_left.checked_sub(1)?;

        if self.eat_keyword("not") {
            return Some(Filter::Not(self.term()?.into()));
        }
        if self.eat_symbol('(') {
            let group = self.disjunction()?;
            return self.eat_symbol(')').then_some(group);
        }

        let path = unqualified(self.take_word()?);
        let mut filter = if self.eat_symbol('[') { self.selection()? } else { self.comparison()? };
        for name in path.rsplitn(2, '.') {
            filter = Filter::At(name.into(), filter.into());
        }
        Some(filter)
    }

    /// Parses what follows `[`.
    fn selection(&mut self) -> Option<Filter> {
        let selector = self.disjunction()?;
        if !self.eat_symbol(']') {
            return None;
        }

        if !self.eat_symbol('.') {
            return Some(selector);
        }
        let condition = self.term()?;
        Some(Filter::And([selector, condition].into()))
    }

    fn comparison(&mut self) -> Option<Filter> {
        if self.eat_keyword("pr") {
            return Some(Filter::Present);
        }

        let (_, operator) = OPERATORS.into_iter().find(|(name, _)| self.eat_keyword(name))?;
        if !self.rest.trim_start().starts_with('"') {
            return Some(Filter::Compare(operator, self.take_word()?.into()));
        }

        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let value = strings.next()?.ok()?;
        self.rest = &self.rest[strings.byte_offset()..];
        Some(Filter::Compare(operator, value))
    }

    fn take_word(&mut self) -> Option<&'a str> {
        let text = self.rest.trim_start();
        let end = text.find([' ', '"', '(', ')', '[', ']']).unwrap_or(text.len());
        let (word, rest) = text.split_at(end);
        self.rest = rest;
        (!word.is_empty()).then_some(word)
    }

    fn eat_keyword(&mut self, expected: &str) -> bool {
        let before = self.rest;
        let is_next = self.take_word().is_some_and(|word| word.eq_ignore_ascii_case(expected));
        if !is_next {
            self.rest = before;
        }
        is_next
    }

    fn eat_symbol(&mut self, expected: char) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(expected) else { return false };
        self.rest = rest;
        true
    }
}
