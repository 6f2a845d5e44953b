//! Finds conditions that confuse `&&` with `||`, such as `repo != 'a' || repo != 'b'`.

use cel::common::ast::operators as op;

use crate::condition::{Form, Literal, Mode, Term};

/// The variables that can have several values at once.
const COLLECTIONS: [&str; 4] = ["request.scope", "person.groups", "person.roles", "agent.metadata"];

/// Returns a warning if two adjacent operands make `term` always true or always false.
pub fn check(term: &Term) -> Option<String> {
    let (operands, are_negated, advice) = match &term.form {
        Form::And(operands) => (operands, false, "never true. Join the comparisons with ||"),
        Form::Or(operands) => (operands, true, "always true. Join the comparisons with &&"),
        _ => return None,
    };

    operands.windows(2).find_map(|pair| {
        let left = Comparison::of(&pair[0]).filter(|left| left.is_negated == are_negated)?;
        let right = Comparison::of(&pair[1]).filter(|right| right.is_negated == are_negated)?;
        left.excludes(&right).then(|| {
            format!(
                "No value matches both {:?} and {:?}, so this is {advice}.",
                left.text, right.text
            )
        })
    })
}

/// A comparison of one string with a literal.
struct Comparison<'a> {
    subject: Subject<'a>,
    mode: Mode,
    text: &'a str,
    is_negated: bool,
}

enum Subject<'a> {
    Variable(&'a str),
    Path(&'a Term),
}

impl<'a> Comparison<'a> {
    fn of(term: &'a Term) -> Option<Self> {
        match &term.form {
            Form::Not(operand) => {
                let inner = Self::of(operand)?;
                Some(Self { is_negated: !inner.is_negated, ..inner })
            }
            Form::Test(test) if !COLLECTIONS.contains(&test.variable.as_str()) => {
                let [matcher] = test.matchers.as_slice() else { return None };
                let subject = Subject::Variable(&test.variable);
                Some(Self {
                    subject,
                    mode: matcher.mode.clone(),
                    text: &matcher.text,
                    is_negated: false,
                })
            }
            Form::Apply(function, operands) => {
                let [path, literal] = operands.as_slice() else { return None };
                let Form::Literal(Literal::String(text)) = &literal.form else { return None };
                let mode = match function.as_str() {
                    op::EQUALS | op::NOT_EQUALS => Mode::Equals,
                    "startsWith" => Mode::StartsWith,
                    "endsWith" => Mode::EndsWith,
                    _ => return None,
                };
                let is_negated = function == op::NOT_EQUALS;
                Some(Self { subject: Subject::Path(path), mode, text, is_negated })
            }
            _ => None,
        }
    }

    /// Whether the two comparisons are mutually exclusive, ignoring negation.
    fn excludes(&self, other: &Self) -> bool {
        let is_same_subject = match (&self.subject, &other.subject) {
            (Subject::Variable(left), Subject::Variable(right)) => left == right,
            (Subject::Path(left), Subject::Path(right)) => left.is_same_path(right),
            _ => false,
        };
        let can_both_hold = match (&self.mode, &other.mode) {
            (Mode::Equals, Mode::Equals) => self.text == other.text,
            (Mode::StartsWith, Mode::StartsWith) => {
                self.text.starts_with(other.text) || other.text.starts_with(self.text)
            }
            (Mode::EndsWith, Mode::EndsWith) => {
                self.text.ends_with(other.text) || other.text.ends_with(self.text)
            }
            _ => true,
        };
        is_same_subject && !can_both_hold
    }
}
