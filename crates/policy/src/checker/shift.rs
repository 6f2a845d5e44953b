//! Works out whether a condition can stop holding when one variable changes.

use crate::condition::{Form, Loop, Outline, Term, Test, VariableType};

/// The possible effect on a condition when one variable changes its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shift {
    /// Every request that matched before still matches.
    Holds,
    /// The variable is used in a computation, so the effect is unknown.
    Unknown,
    /// A comparison with a literal makes some request stop matching.
    Escapes,
}

/// A variable's old and new values. `holds` evaluates a test against either one.
pub struct Change<'a> {
    pub variable: &'a str,
    pub old: &'a str,
    pub new: &'a str,
    pub holds: fn(&Test, &str) -> bool,
}

/// How a term's truth changes, with all other variables fixed but unknown.
#[derive(Clone, Copy)]
struct Movement {
    old: Option<bool>,
    new: Option<bool>,
    /// Whether it may go from true to false.
    may_fall: bool,
    /// Whether it may go from false to true.
    may_rise: bool,
}

const STILL: Movement = Movement { old: None, new: None, may_fall: false, may_rise: false };

impl Change<'_> {
    pub fn shift(&self, outline: &Outline) -> Shift {
        let movement = self.movement(&outline.root);
        if movement.may_fall {
            return Shift::Escapes;
        }

        let is_decided = movement.old == Some(false) || movement.new == Some(true);
        if !is_decided && self.is_read_opaquely(&outline.root) {
            Shift::Unknown
        } else {
            Shift::Holds
        }
    }

    fn movement(&self, term: &Term) -> Movement {
        match &term.form {
            Form::Test(test) if test.variable == self.variable => {
                let old = Some((self.holds)(test, self.old));
                let new = Some((self.holds)(test, self.new));
                Movement { old, new, may_fall: true, may_rise: true }.settled()
            }
            Form::Not(operand) => self.movement(operand).negated(),
            Form::And(operands) => Movement::all(operands.iter().map(|term| self.movement(term))),
            Form::Or(operands) => Movement::any(operands.iter().map(|term| self.movement(term))),
            Form::Choice(terms) => {
                let [test, yes, no] = terms.each_ref().map(|term| self.movement(term));
                Movement::any([Movement::all([test, yes]), Movement::all([test.negated(), no])])
            }
            // Model the list as having a single item, so `all` and `exists` equal their predicate.
            Form::Loop(each) if let Some(test) = self.test_of_items(each) => self.movement(test),
            // Any other term may flip in either direction, as in `ttl > (name == 'a' ? 60 : 600)`.
            _ => {
                let mut operands = term.operands().into_iter().map(|term| self.movement(term));
                let moves = operands.any(|movement| movement.may_fall || movement.may_rise);
                Movement { may_fall: moves, may_rise: moves, ..STILL }
            }
        }
    }

    /// Returns the predicate of a loop over the changed variable, unless the loop builds a list.
    fn test_of_items<'t>(&self, each: &'t Loop) -> Option<&'t Term> {
        let is_over_variable =
            matches!(&each.range.form, Form::Variable(name, _) if name == self.variable);
        if is_over_variable && each.collects.is_none() { each.filter.as_ref() } else { None }
    }

    fn is_read_opaquely(&self, term: &Term) -> bool {
        match &term.form {
            Form::Variable(name, _) => name == self.variable,
            Form::Loop(each) if let Some(test) = self.test_of_items(each) => {
                self.is_read_opaquely(test)
            }
            // Replacing a list's item does not change its size.
            Form::Apply(function, operands)
                if function == "size"
                    && matches!(
                        operands[..],
                        [Term { form: Form::Variable(_, VariableType::Strings), .. }]
                    ) =>
            {
                false
            }
            _ => term.operands().into_iter().any(|operand| self.is_read_opaquely(operand)),
        }
    }
}

impl Movement {
    fn negated(self) -> Self {
        Self {
            old: self.old.map(|truth| !truth),
            new: self.new.map(|truth| !truth),
            may_fall: self.may_rise,
            may_rise: self.may_fall,
        }
    }

    fn all(operands: impl IntoIterator<Item = Self>) -> Self {
        let mut result = Self { old: Some(true), new: Some(true), ..STILL };
        for operand in operands {
            result.old = both(result.old, operand.old);
            result.new = both(result.new, operand.new);
            result.may_fall |= operand.may_fall;
            result.may_rise |= operand.may_rise;
        }
        result.settled()
    }

    fn any(operands: impl IntoIterator<Item = Self>) -> Self {
        Self::all(operands.into_iter().map(Self::negated)).negated()
    }

    /// Clears `may_fall` and `may_rise` where the known values rule them out.
    fn settled(mut self) -> Self {
        self.may_fall &= self.old != Some(false) && self.new != Some(true);
        self.may_rise &= self.old != Some(true) && self.new != Some(false);
        self
    }
}

const fn both(left: Option<bool>, right: Option<bool>) -> Option<bool> {
    match (left, right) {
        (Some(false), _) | (_, Some(false)) => Some(false),
        (Some(true), Some(true)) => Some(true),
        _ => None,
    }
}
