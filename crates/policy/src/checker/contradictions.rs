//! Finds conditions that confuse `&&` with `||`, such as `repo != 'a' || repo != 'b'`.

use crate::condition::{Function, Term};

/// Returns a warning if two adjacent operands make `term` always true or always false.
pub fn check(term: &Term) -> Option<String> {
    let (are_negated, advice) = match term.function()? {
        Function::And => (false, "never true. Join the comparisons with ||"),
        Function::Or => (true, "always true. Join the comparisons with &&"),
        _ => return None,
    };

    term.operands.windows(2).find_map(|pair| {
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
    subject: &'a Term,
    function: Function,
    text: &'a str,
    is_negated: bool,
}

impl<'a> Comparison<'a> {
    fn of(term: &'a Term) -> Option<Self> {
        let function = term.function()?;
        let (subject, literal) = match (function, &*term.operands) {
            (Function::Not, [operand]) => {
                let inner = Self::of(operand)?;
                return Some(Self { is_negated: !inner.is_negated, ..inner });
            }
            (Function::In, [subject, list]) if let [literal] = list.items() => (subject, literal),
            (Function::Equals | Function::NotEquals, [literal, subject])
                if literal.string().is_some() =>
            {
                (subject, literal)
            }
            (_, [subject, literal]) => (subject, literal),
            _ => return None,
        };

        let is_negated = function == Function::NotEquals;
        Some(Self { subject, function, text: literal.string()?, is_negated })
    }

    /// Whether the two comparisons are mutually exclusive, ignoring negation.
    fn excludes(&self, other: &Self) -> bool {
        let can_both_hold = match (self.function, other.function) {
            (left, right) if left.is_equality() && right.is_equality() => self.text == other.text,
            (
                Function::StartsWith | Function::HasOrigin,
                Function::StartsWith | Function::HasOrigin,
            ) => self.text.starts_with(other.text) || other.text.starts_with(self.text),
            (Function::EndsWith, Function::EndsWith) => {
                self.text.ends_with(other.text) || other.text.ends_with(self.text)
            }
            _ => true,
        };
        self.subject.is_same_path(other.subject) && !can_both_hold
    }
}
