//! Warns about literals that make a valid expression useless, such as the hour 25.

use std::{collections::BTreeSet, ops::RangeInclusive};

use super::{contradictions, issue::Issue};
use crate::condition::{Form, Function, Literal, Outline, Term};

/// A timestamp accessor and its range of values.
struct Accessor {
    name: &'static str,
    values: RangeInclusive<i64>,
    described: &'static str,
}

static ACCESSORS: [Accessor; 6] = [
    Accessor { name: "getMonth", values: 0..=11, described: "0 for January to 11" },
    Accessor { name: "getDate", values: 1..=31, described: "1 to 31" },
    Accessor { name: "getDayOfMonth", values: 0..=30, described: "0 to 30" },
    Accessor { name: "getDayOfWeek", values: 0..=6, described: "0 for Sunday to 6" },
    Accessor { name: "getHours", values: 0..=23, described: "0 to 23" },
    Accessor { name: "getMinutes", values: 0..=59, described: "0 to 59" },
];

/// Whether [`check`] might warn about this expression. If not, it does not need to be parsed.
pub fn is_relevant(text: &str) -> bool {
    let has_strings = text.contains(['\'', '"']);
    text.contains("now") || has_strings && text.contains(['*', '&', '|'])
}

/// Returns the warnings about one expression.
pub fn check<'a>(field: &str, outline: &Outline) -> impl Iterator<Item = Issue<'a>> {
    outline.terms().filter_map(move |term| {
        let message = check_wildcard(term)
            .or_else(|| check_impossible_time(term))
            .or_else(|| check_empty_period(term))
            .or_else(|| contradictions::check(term))?;
        Some(Issue::warning(field, message).at(Some(term.position())))
    })
}

/// Warns if a glob such as `*.env` is used in a comparison that treats `*` literally.
fn check_wildcard(term: &Term) -> Option<String> {
    let Form::Apply(function) = term.form else { return None };
    // Comparisons with variables are checked against the values that exist.
    if !function.is_comparison() || term.test().is_some() {
        return None;
    }

    let mut strings = term.operands.iter().flat_map(Term::items).filter_map(Term::string);
    let pattern = strings.find(|text| looks_like_pattern(text))?;
    Some(format!(
        "In {pattern:?}, * is not a wildcard. Use startsWith, endsWith or contains without it. To \
         look for a real *, use matches with [*]."
    ))
}

/// Whether `text` looks like a glob. Excludes common literal uses of `*`, such as `SELECT *`,
/// `count(*)`, `s3:*` and a lone `*`.
fn looks_like_pattern(text: &str) -> bool {
    text.contains('*')
        && text.contains(char::is_alphanumeric)
        && !text.contains([' ', '('])
        && (text.contains("://") || !text.contains(':'))
}

/// A comparison such as `now.getHours() < 8`.
struct TimeTest {
    accessor: &'static Accessor,
    zone: Option<String>,
    operator: Function,
    integers: BTreeSet<i64>,
}

impl TimeTest {
    fn of(term: &Term) -> Option<Self> {
        let operator = term.function()?;
        let [left, right] = &*term.operands else { return None };
        let Function::Accessor(name) = left.function()? else { return None };
        let accessor = ACCESSORS.iter().find(|accessor| accessor.name == name)?;
        if !left.operands.first()?.is_variable("now") {
            return None;
        }

        let mut integers = BTreeSet::new();
        for item in right.items() {
            let Form::Literal(Literal::Int(integer)) = item.form else { return None };
            integers.insert(integer);
        }

        let zone = left.operands.get(1).map(Term::to_string);
        Some(Self { accessor, zone, operator, integers })
    }

    fn compares(&self, value: i64, integer: i64) -> bool {
        match self.operator {
            Function::Equals | Function::In => value == integer,
            Function::Less => value < integer,
            Function::LessOrEqual => value <= integer,
            Function::Greater => value > integer,
            Function::GreaterOrEqual => value >= integer,
            _ => true,
        }
    }

    fn holds_for(&self, value: i64) -> bool {
        self.integers.iter().any(|integer| self.compares(value, *integer))
    }

    fn excludes(&self, other: &Self) -> bool {
        let mut values = self.accessor.values.clone();
        self.accessor.name == other.accessor.name
            && self.zone == other.zone
            && !values.any(|value| self.holds_for(value) && other.holds_for(value))
    }
}

fn check_impossible_time(term: &Term) -> Option<String> {
    let test = TimeTest::of(term)?;
    let Accessor { name, values, described } = test.accessor;

    let impossible = test
        .integers
        .iter()
        .find(|&&integer| !values.clone().any(|value| test.compares(value, integer)))?;
    Some(format!("The comparison with {impossible} is never true. {name} returns {described}."))
}

/// Warns about an empty time range, such as `hours >= 18 && hours < 8`.
fn check_empty_period(term: &Term) -> Option<String> {
    let Form::Apply(Function::And) = term.form else { return None };
    let [left, right] = &*term.operands else { return None };

    let later = required_tests(right);
    let earlier = required_tests(left);
    let test = earlier.iter().find(|test| later.iter().any(|other| test.excludes(other)))?;
    Some(format!(
        "No value of {} passes both comparisons, so this is never true. Join them with || instead.",
        test.accessor.name
    ))
}

/// Returns the time comparisons that must all be true for `term` to be true.
fn required_tests(term: &Term) -> Vec<TimeTest> {
    match &term.form {
        // An unrolled loop can have hundreds of operands, which are too many to compare in pairs.
        Form::Apply(Function::And) if term.operands.len() == 2 => {
            term.operands.iter().flat_map(required_tests).collect()
        }
        _ => TimeTest::of(term).into_iter().collect(),
    }
}
