//! Evaluates a condition or cost as far as one agent, resource or tool determines it.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::protected_resource::{DeclaredDefault, Property, Tool, Type, Unit};
use authrai_token::target::normalized;
use cel::common::ast::operators::{EQUALS, IN, INDEX, NOT_EQUALS};

use super::members::Member;
use crate::{
    checker::{
        budget::{Budget, OverBudget, VALUE_STEPS},
        outlines::Outlines,
    },
    condition::{Form, Literal, Matcher, Mode, Term, Test, VariableType},
    target_pattern::TargetPattern,
};

/// What an expression means for one member.
#[derive(Default)]
pub struct Reading<'a> {
    /// The result, if it is the same for all of the member's requests.
    pub truth: Option<bool>,
    /// What remains to be evaluated per request.
    rest: Vec<Piece>,
    /// The declared arguments that `rest` reads, by path.
    declarations: BTreeMap<String, Declaration<'a>>,
    /// The cost of building or comparing the reading.
    pub steps: usize,
}

#[derive(PartialEq, Eq)]
enum Piece {
    /// The ID of a term that depends on the request.
    Term(usize),
    /// An operand that the member determines. If it changes, the result may change either way.
    Value(String),
    /// The name of an object's member, which is read or tested.
    Name(String),
    /// A computed index, which can select any member.
    AnyName,
}

#[derive(Default, PartialEq, Eq)]
struct Declaration<'a> {
    ty: Option<String>,
    allowed: Option<BTreeSet<&'a String>>,
    default: Option<&'a DeclaredDefault>,
    unit: Option<&'a Unit>,
}

impl<'a> Reading<'a> {
    pub fn of(
        text: Option<&str>,
        member: Member<'a>,
        outlines: &Outlines,
        budget: &mut Budget,
    ) -> Result<Self, OverBudget> {
        let Some(text) = text else { return Ok(Self::default()) };
        let outline = outlines.get(text, budget)?;

        let mut reader = Reader { member, budget, reading: Self::default() };
        reader.reading.truth = reader.evaluate(&outline.root)?;
        if let Member::Tool(resource, tool) = member
            && resource.tools.is_some()
            && outline.reads_arguments()
        {
            reader.read_declarations(tool)?;
        }
        Ok(reader.reading)
    }

    /// Whether the expression always holds, or leaves the same terms to evaluate as for `old`.
    pub fn preserves(&self, old: &Self) -> bool {
        self.truth == Some(true) || self.rest == old.rest
    }

    /// Returns the path of a declaration that `other` has, but this reading does not.
    pub fn lacks<'o>(&self, other: &'o Self) -> Option<&'o String> {
        let (path, _) = other
            .declarations
            .iter()
            .find(|(path, declaration)| self.declarations.get(*path) != Some(declaration))?;
        Some(path)
    }

    fn reads(&self, name: &str) -> bool {
        self.rest.iter().any(|piece| match piece {
            Piece::Name(read) => read == name,
            Piece::AnyName => true,
            Piece::Term(_) | Piece::Value(_) => false,
        })
    }
}

struct Reader<'b, 'a> {
    member: Member<'a>,
    budget: &'b mut Budget,
    reading: Reading<'a>,
}

impl<'a> Reader<'_, 'a> {
    fn spend(&mut self, steps: usize) -> Result<(), OverBudget> {
        self.reading.steps += steps;
        self.budget.spend(steps)
    }

    /// Returns the term's truth if the member determines it. Otherwise, records what remains of it.
    fn evaluate(&mut self, term: &Term) -> Result<Option<bool>, OverBudget> {
        let start = self.reading.rest.len();
        let truth = match &term.form {
            Form::Test(test) => self.test(test)?,
            Form::Not(operand) => self.evaluate(operand)?.map(|truth| !truth),
            Form::And(operands) => self.junction(operands, false)?,
            Form::Or(operands) => self.junction(operands, true)?,
            Form::Choice(terms) => {
                let [test, yes, no] = &**terms;
                match self.evaluate(test)? {
                    Some(truth) => self.evaluate(if truth { yes } else { no })?,
                    None => self.record(&[yes, no]).map(|()| None)?,
                }
            }
            // A tool has one scope, so `all` and `exists` equal their predicate.
            Form::Loop(each)
                if is_variable(&each.range, "request.scope")
                    && each.collects.is_none()
                    && let Some(predicate) = &each.filter =>
            {
                self.evaluate(predicate)?
            }
            // Replacing a scope does not change how many a request has.
            Form::Apply(function, operands)
                if function == "size"
                    && let [Term { form: Form::Variable(_, VariableType::Strings), .. }] =
                        operands[..] =>
            {
                None
            }
            // A string variable has this type in `has(agent.framework)`.
            Form::Variable(name, VariableType::Bool) => {
                self.member.value(name).map(|value| !value.is_empty())
            }
            _ => self.compute(term)?,
        };

        self.spend(VALUE_STEPS)?;
        match truth {
            Some(_) => self.reading.rest.truncate(start),
            None => self.reading.rest.push(Piece::Term(term.id)),
        }
        Ok(truth)
    }

    /// Evaluates `&&` or `||`. `decisive` is the value that short-circuits the operator.
    fn junction(&mut self, operands: &[Term], decisive: bool) -> Result<Option<bool>, OverBudget> {
        let mut result = Some(!decisive);
        for operand in operands {
            match self.evaluate(operand)? {
                Some(truth) if truth == decisive => return Ok(Some(decisive)),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result)
    }

    fn test(&mut self, test: &Test) -> Result<Option<bool>, OverBudget> {
        let mut matchers = test.matchers.iter();
        self.spend(VALUE_STEPS * matchers.clone().map(Matcher::steps).sum::<usize>())?;

        let value = self.member.value(&test.variable);
        Ok(match (self.member, test.variable.as_str()) {
            (Member::Agent(agent), "agent.metadata") => {
                Some(matchers.any(|matcher| agent.metadata.contains_key(&matcher.text)))
            }
            (_, "request.target_service") => {
                value.map(|target| matchers.any(|matcher| matches_target(matcher, &target)))
            }
            _ => value.map(|value| test.holds_for(&value)),
        })
    }

    /// Evaluates a term that is neither a logical operator nor a [`Test`].
    fn compute(&mut self, term: &Term) -> Result<Option<bool>, OverBudget> {
        let value = match &term.form {
            Form::Has(object, key) if let Some(metadata) = self.metadata(object) => {
                return Ok(Some(metadata.contains_key(key)));
            }
            Form::Member(object, key) if let Some(metadata) = self.metadata(object) => {
                metadata.get(key).cloned()
            }
            Form::Variable(..) if let Some(metadata) = self.metadata(term) => {
                Some(format!("{metadata:?}"))
            }
            Form::Variable(name, _) => self.member.value(name),
            _ => {
                self.reading.rest.extend(selected_name(term));
                self.record(&term.operands())?;
                return Ok(self.compare_metadata(term));
            }
        };

        self.spend(VALUE_STEPS * value.as_ref().map_or(0, String::len))?;
        self.reading.rest.extend(value.map(Piece::Value));
        Ok(None)
    }

    fn record(&mut self, operands: &[&Term]) -> Result<(), OverBudget> {
        for operand in operands {
            if let Some(truth) = self.evaluate(operand)? {
                self.reading.rest.push(Piece::Value(truth.to_string()));
            }
        }
        Ok(())
    }

    /// Returns the agent's metadata, if that is what `term` stands for.
    fn metadata(&self, term: &Term) -> Option<&'a BTreeMap<String, String>> {
        let Member::Agent(agent) = self.member else { return None };
        is_variable(term, "agent.metadata").then_some(&agent.metadata)
    }

    /// Evaluates a comparison such as `agent.metadata.tier == '1'`.
    fn compare_metadata(&self, term: &Term) -> Option<bool> {
        let Form::Apply(function, operands) = &term.form else { return None };
        let [left, right] = operands.as_slice() else { return None };
        let left = self.string(left)?;

        match (function.as_str(), &right.form) {
            (EQUALS, _) => Some(left == self.string(right)?),
            (NOT_EQUALS, _) => Some(left != self.string(right)?),
            (IN, Form::List(items)) => items
                .iter()
                .try_fold(false, |found, item| Some(self.string(item)? == left || found)),
            _ => None,
        }
    }

    fn string<'t>(&'t self, term: &'t Term) -> Option<&'t String> {
        match &term.form {
            Form::Literal(Literal::String(text)) => Some(text),
            Form::Member(object, key) => self.metadata(object)?.get(key),
            _ => None,
        }
    }

    /// Records each argument whose path consists of names that the expression reads. Going by names
    /// also finds the arguments that it reaches through loops and computed lists.
    fn read_declarations(&mut self, tool: &'a Tool) -> Result<(), OverBudget> {
        if let Some(signature) = &tool.signature {
            self.read_children("", signature.arguments())?;
        }
        for (path, unit) in &tool.units {
            self.spend(path.len() * self.reading.rest.len())?;
            if path.split('.').all(|name| self.reading.reads(name)) {
                self.reading.declarations.entry(path.clone()).or_default().unit = Some(unit);
            }
        }
        Ok(())
    }

    fn read_children(&mut self, path: &str, parent: Property<'a>) -> Result<(), OverBudget> {
        let dot = if path.is_empty() { "" } else { "." };
        let children = match parent.ty() {
            Type::Array(array) => vec![(format!("{path}[]"), array.item())],
            Type::Object(object) => {
                self.spend(object.properties().count() * self.reading.rest.len())?;
                let read = object.properties().filter(|(name, _)| self.reading.reads(name));
                read.map(|(name, child)| (format!("{path}{dot}{name}"), child)).collect()
            }
            Type::Dyn | Type::Bool | Type::Integer | Type::Number | Type::String => Vec::new(),
        };

        for (path, child) in children {
            let values = child.allowed().map_or(0, <[String]>::len);
            self.spend(VALUE_STEPS * (size_of::<Declaration<'_>>() + path.len() + values))?;
            self.read_children(&path, child)?;

            let declaration = Declaration {
                ty: Some(child.ty().to_string()),
                allowed: child.allowed().map(|values| values.iter().collect()),
                default: child.default(),
                unit: None,
            };
            self.reading.declarations.insert(path, declaration);
        }
        Ok(())
    }
}

fn is_variable(term: &Term, variable: &str) -> bool {
    matches!(&term.form, Form::Variable(name, _) if name == variable)
}

fn selected_name(term: &Term) -> Option<Piece> {
    match &term.form {
        Form::Member(_, name) => Some(Piece::Name(name.clone())),
        Form::Apply(function, operands) if function == INDEX => {
            (!matches!(operands.last()?.form, Form::Literal(_))).then_some(Piece::AnyName)
        }
        _ => term.tested_member().map(|(_, name)| Piece::Name(name.to_owned())),
    }
}

/// Matches a normalized target. The matcher's URL is normalized first, as it is during evaluation.
fn matches_target(matcher: &Matcher, target: &str) -> bool {
    match matcher.mode {
        Mode::Equals => normalized(&matcher.text) == target,
        Mode::StartsWith if !matcher.text.contains('*') => {
            let forms = TargetPattern::forms(&format!("{}*", matcher.text));
            forms.iter().any(|form| form.overlaps(target))
        }
        Mode::StartsWith | Mode::EndsWith | Mode::Contains | Mode::Matches(_) => {
            matcher.matches(target)
        }
    }
}
