//! Evaluates a condition or cost as far as one agent, resource or tool determines it.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::protected_resource::{DeclaredDefault, Property, Tool, Type, Unit};

use super::members::Member;
use crate::{
    checker::{
        budget::{Budget, OverBudget, VALUE_STEPS},
        outlines::Outlines,
    },
    condition::{Form, Function, Literal, Matcher, Term, Test},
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
    /// The paths of those that every call must send.
    required: BTreeSet<String>,
    /// The cost of building or comparing the reading.
    pub steps: usize,
}

#[derive(PartialEq, Eq)]
enum Piece {
    /// The ID of a term that depends on the request.
    Term(u32),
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

impl Declaration<'_> {
    /// Whether this says all that `other` does. Without a schema, that is only the unit.
    fn includes(&self, other: &Self) -> bool {
        if other.ty.is_none() { self.unit == other.unit } else { self == other }
    }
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
        let (path, _) = other.declarations.iter().find(|(path, declaration)| {
            self.declarations.get(*path).is_none_or(|own| !own.includes(declaration))
        })?;
        Some(path)
    }

    /// Returns the path of an argument that `old` requires, but that a call may now omit.
    pub fn makes_optional<'o>(&self, old: &'o Self) -> Option<&'o String> {
        old.required.iter().find(|path| !self.required.contains(*path))
    }

    pub fn has_declarations(&self) -> bool {
        !self.declarations.is_empty()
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
        let truth = match (&term.form, &*term.operands) {
            _ if let Some(test) = term.test() => {
                self.test(test)?.map(|holds| holds != test.is_negated)
            }
            (Form::Literal(Literal::Bool(truth)), _) => Some(*truth),
            (Form::Apply(Function::Not), [operand]) => self.evaluate(operand)?.map(|truth| !truth),
            (Form::Apply(Function::And), operands) => self.junction(operands, false)?,
            (Form::Apply(Function::Or), operands) => self.junction(operands, true)?,
            (Form::Apply(Function::Choice), [test, yes, no]) => match self.evaluate(test)? {
                Some(truth) => self.evaluate(if truth { yes } else { no })?,
                None => self.record(&term.operands[1..]).map(|()| None)?,
            },
            // A tool has one scope, so `all` and `exists` equal their predicate.
            (Form::Loop(kind, _), [range, body @ ..])
                if range.is_variable("request.scope")
                    && let (Some(predicate), None) = kind.body(body) =>
            {
                self.evaluate(predicate)?
            }
            // Replacing a scope does not change how many a request has.
            (Form::Apply(Function::Size), [list]) if list.is_variable("request.scope") => None,
            (Form::IsSet, [operand]) if let Some(name) = operand.variable() => {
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

    fn test(&mut self, test: Test<'_>) -> Result<Option<bool>, OverBudget> {
        self.spend(VALUE_STEPS * test.matchers().map(Matcher::steps).sum::<usize>())?;

        let value = self.member.value(test.variable);
        Ok(match (self.member, test.variable) {
            (Member::Agent(agent), "agent.metadata") => {
                Some(test.matchers().any(|matcher| agent.metadata.contains_key(matcher.text)))
            }
            _ => value.map(|value| test.holds_for(&value)),
        })
    }

    /// Evaluates a term that is neither a logical operator nor a [`Test`].
    fn compute(&mut self, term: &Term) -> Result<Option<bool>, OverBudget> {
        let value = match &term.form {
            Form::Has
                if let Some((object, key)) = term.tested_member()
                    && let Some(metadata) = self.metadata(object) =>
            {
                return Ok(Some(metadata.contains_key(key)));
            }
            _ if let Some((object, key)) = term.member()
                && let Some(metadata) = self.metadata(object) =>
            {
                metadata.get(key).cloned()
            }
            Form::Variable(..) if let Some(metadata) = self.metadata(term) => {
                Some(format!("{metadata:?}"))
            }
            _ if let Some(name) = term.variable() => self.member.value(name),
            _ => {
                self.reading.rest.extend(selected_name(term));
                self.record(&term.operands)?;
                return Ok(self.compare_metadata(term));
            }
        };

        self.spend(VALUE_STEPS * value.as_ref().map_or(0, String::len))?;
        self.reading.rest.extend(value.map(Piece::Value));
        Ok(None)
    }

    fn record(&mut self, operands: &[Term]) -> Result<(), OverBudget> {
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
        term.is_variable("agent.metadata").then_some(&agent.metadata)
    }

    /// Evaluates a comparison such as `agent.metadata.tier == '1'`.
    fn compare_metadata(&self, term: &Term) -> Option<bool> {
        let [left, right] = &*term.operands else { return None };
        let left = self.string(left)?;

        match (term.function()?, &right.form) {
            (Function::Equals, _) => Some(left == self.string(right)?),
            (Function::NotEquals, _) => Some(left != self.string(right)?),
            (Function::In, Form::List) => right
                .operands
                .iter()
                .try_fold(false, |found, item| Some(self.string(item)? == left || found)),
            _ => None,
        }
    }

    fn string<'t>(&'t self, term: &'t Term) -> Option<&'t str> {
        match term.member() {
            Some((object, key)) => self.metadata(object)?.get(key).map(String::as_str),
            None => term.string(),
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

            if child.is_required() && child.default().is_none() {
                self.reading.required.insert(path.clone());
            }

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

fn selected_name(term: &Term) -> Option<Piece> {
    if let Some((_, name)) = term.member().or_else(|| term.tested_member()) {
        return Some(Piece::Name(name.to_owned()));
    }

    let [_, key] = &*term.operands else { return None };
    let is_computed = term.function()? == Function::Index && !matches!(key.form, Form::Literal(_));
    is_computed.then_some(Piece::AnyName)
}
