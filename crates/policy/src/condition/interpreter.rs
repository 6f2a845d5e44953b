//! Runs a compiled condition.
//!
//! As in CEL, `&&`, `||`, `all` and `exists` ignore an error in one operand if another operand
//! determines the result. All other operations fail if any operand fails.

use authrai_call::visible::Visible;
use authrai_core::limits;
use serde_json::Value as Json;

use super::{
    arguments,
    cause::Cause,
    failure::NodeError,
    operators::{self, BUILT_ITEM_STEPS},
    program::{Access, Body, Guarded, Loop, Node},
    session::Session,
    value::{List, Members, Object, Value},
};
use crate::PolicyInput;

type Evaluated<'a, T> = Result<T, NodeError<'a>>;

/// One evaluation of one condition.
pub struct Interpreter<'a, 's> {
    input: &'a PolicyInput<'a>,
    session: &'s mut Session,
    /// The current item of each running loop, innermost last.
    items: Vec<Value<'a>>,
    /// The first member that was `null` although it has a default, and where it was read.
    ambiguous_null: Option<(&'a Json, &'a Node)>,
    /// Whether `ambiguous_null` is replaced by its default, which happens in the second pass.
    replaces_nulls: bool,
}

impl<'a, 's> Interpreter<'a, 's> {
    pub const fn new(input: &'a PolicyInput<'a>, session: &'s mut Session) -> Self {
        session.meter.start_condition();
        Self { input, session, items: Vec::new(), ambiguous_null: None, replaces_nulls: false }
    }

    /// Evaluates a whole condition or cost. `T` must be ordered so that greater means stricter.
    ///
    /// Many servers replace a `null` with the argument's default, so `force != null && force` could
    /// be evaded. Evaluation therefore fails if using the default would give a stricter result.
    pub fn run<T: Ord>(
        mut self,
        root: &'a Node,
        evaluate: impl Fn(&mut Self, &'a Node) -> Evaluated<'a, T>,
    ) -> Evaluated<'a, T> {
        let as_sent = evaluate(&mut self, root)?;
        let Some((_, null)) = self.ambiguous_null else { return Ok(as_sent) };

        self.replaces_nulls = true;
        if evaluate(&mut self, root)? > as_sent {
            return Err(Cause::NullForDefault.at(null));
        }
        Ok(as_sent)
    }

    /// Evaluates `node`, which must be a valid cost.
    pub fn cost(&mut self, node: &'a Node) -> Evaluated<'a, u64> {
        match self.value(node)? {
            Value::Int(cost) => u64::try_from(cost)
                .ok()
                .filter(|cost| *cost <= limits::THROTTLE_LIMIT_MAX)
                .ok_or(Cause::CostOutOfRange.at(node)),
            other => Err(Cause::expected("an integer", &other).at(node)),
        }
    }

    /// Evaluates `node`, which must be present, and neither `null` nor a large number.
    fn value(&mut self, node: &'a Node) -> Evaluated<'a, Value<'a>> {
        match self.evaluate_optional(node)? {
            None => Err(Cause::Missing.at(node)),
            Some(Value::Null) => Err(Cause::Null.at(node)),
            Some(Value::LargeNumber) => Err(Cause::LargeNumber.at(node)),
            Some(value) => Ok(value),
        }
    }

    /// Evaluates `node`, which must be a bool.
    pub fn truth(&mut self, node: &'a Node) -> Evaluated<'a, bool> {
        match self.value(node)? {
            Value::Bool(truth) => Ok(truth),
            other => Err(Cause::expected("a bool", &other).at(node)),
        }
    }

    /// Evaluates `node`. Returns `None` if it reads a member that does not exist.
    fn evaluate_optional(&mut self, node: &'a Node) -> Evaluated<'a, Option<Value<'a>>> {
        self.charge(1, node)?;

        let value = match node {
            Node::Bool(truth) => Value::Bool(*truth),
            Node::Int(integer) => Value::Int(*integer),
            Node::Double(fraction) => Value::Double(*fraction),
            Node::Text(text) => Value::from(&**text),
            Node::List(items) => {
                items.iter().map(|item| self.value(item)).collect::<Result<_, _>>()?
            }
            Node::Variable(variable) => variable
                .read(self.input, &mut self.session.meter)
                .map_err(|cause| cause.at(node))?,
            Node::Arguments => arguments::of_call(self.input).map_err(|cause| cause.at(node))?,
            Node::Item { depth, .. } => {
                self.items.get(*depth).cloned().ok_or(Cause::Internal.at(node))?
            }
            Node::Member(access) => return self.member(access, node),
            Node::Has(access) => match self.member(access, node)? {
                Some(Value::Null) => return Err(Cause::Null.at(node)),
                member => Value::Bool(member.is_some()),
            },
            Node::IsNull(operand) => {
                Value::Bool(matches!(self.evaluate_optional(operand)?, None | Some(Value::Null)))
            }
            Node::Not(operand) => Value::Bool(!self.truth(operand)?),
            Node::And(operands) => Value::Bool(self.evaluate_connective(operands, false)?),
            Node::Or(operands) => Value::Bool(self.evaluate_connective(operands, true)?),
            Node::Choice(operands) => {
                let [test, yes, no] = &**operands;
                let branch = if self.truth(test)? { yes } else { no };
                self.value(branch)?
            }
            Node::Loop(each) => self.run_loop(each)?,
            Node::Matches(operand, pattern) => match self.value(operand)? {
                Value::Text(text) => {
                    self.charge(pattern.search_cost(text.len() as u64), operand)?;
                    Value::Bool(pattern.regex.is_match(&*text))
                }
                other => return Err(Cause::expected("a string", &other).at(operand)),
            },
            Node::Guarded(guarded) => self.evaluate_guarded(guarded)?,
            Node::Unary(function, operand) => {
                let operand = self.value(operand)?;
                operators::unary(*function, &operand, self.session)
                    .map_err(|cause| cause.at(node))?
            }
            Node::Binary(function, operands) => {
                let left = self.value(&operands[0])?;
                let right = self.value(&operands[1])?;
                operators::binary(*function, &left, &right, self.session)
                    .map_err(|cause| cause.at(node))?
            }
        };
        Ok(Some(value))
    }

    fn charge(&mut self, steps: u64, node: &'a Node) -> Evaluated<'a, ()> {
        self.session.meter.charge(steps).map_err(|cause| cause.at(node))
    }

    fn member(&mut self, access: &'a Access, node: &'a Node) -> Evaluated<'a, Option<Value<'a>>> {
        let container = self.value(&access.container)?;
        let key = self.value(&access.key)?;

        match (&container, &key) {
            (Value::Object(object), Value::Text(name)) => {
                self.read_argument(object, name, node).map_err(|cause| cause.at(node))
            }
            (Value::Metadata(entries), Value::Text(name)) => {
                Ok(entries.get(&**name).map(|text| Value::from(text.as_str())))
            }
            // An index past the end is an error even for `== null`: only a member can be omitted.
            (Value::List(list), Value::Int(index)) => {
                let item = usize::try_from(*index).ok().and_then(|index| list.get(index));
                item.map(Some).ok_or(Cause::Missing.at(node))
            }
            (Value::Object(_) | Value::Metadata(_), _) if !matches!(access.key, Node::Int(_)) => {
                Err(Cause::expected("a string", &key).at(&access.key))
            }
            (Value::List(_), _) if !matches!(access.key, Node::Text(_)) => {
                Err(Cause::expected("an integer", &key).at(&access.key))
            }
            (_, Value::Int(_)) => Err(Cause::expected("a list", &container).at(&access.container)),
            _ => Err(Cause::expected("an object", &container).at(&access.container)),
        }
    }

    fn read_argument(
        &mut self,
        object: &Object<'a>,
        name: &str,
        node: &'a Node,
    ) -> Result<Option<Value<'a>>, Cause> {
        let member = object.member(name, self.session)?;
        if !matches!(member, Some(Value::Null)) {
            return Ok(member);
        }

        let property = object.declared.member(name);
        if property.default().is_none() {
            return Ok(member);
        }

        let sent = match object.members {
            Members::Json(members) => members.get(name),
            Members::Recorded(members) if let Some(Visible::Whole(json)) = members.get(name) => {
                Some(json)
            }
            Members::Recorded(_) | Members::Default(_) => None,
        };
        let Some(sent) = sent else { return Ok(member) };

        // `run` can try both interpretations of only one null. A server may replace some nulls but
        // not others, so a second ambiguous null is an error.
        let (first, _) = *self.ambiguous_null.get_or_insert((sent, node));
        if !std::ptr::eq(first, sent) {
            return Err(Cause::NullForDefault);
        }

        if self.replaces_nulls {
            return arguments::default_of(property, &mut self.session.meter);
        }
        Ok(member)
    }

    /// Evaluates `&&` or `||`. If either operand equals `decisive`, that is the result, even if the
    /// other operand fails.
    fn evaluate_connective(
        &mut self,
        operands: &'a [Node; 2],
        decisive: bool,
    ) -> Evaluated<'a, bool> {
        let mut undecided = Ok(!decisive);
        for operand in operands {
            match self.truth(operand) {
                Ok(truth) if truth == decisive => return Ok(decisive),
                Ok(_) => {}
                Err(error) => undecided = Err(error.after(undecided.err())),
            }
        }
        undecided
    }

    fn evaluate_guarded(&mut self, guarded: &'a Guarded) -> Evaluated<'a, Value<'a>> {
        let operand = self.value(&guarded.operand)?;
        let other = match &guarded.other {
            Some(other) => self.value(other)?,
            None => Value::Null,
        };

        match guarded.guard.check(&operand, &guarded.function, &other, &mut self.session.meter) {
            Ok(()) => Ok(operand),
            Err(cause) => Err(cause.at(&guarded.operand)),
        }
    }

    fn run_loop(&mut self, each: &'a Loop) -> Evaluated<'a, Value<'a>> {
        // Unlike in CEL, looping over an object is an error. The loop would see the object's keys,
        // while the tool may treat its values as the list.
        let list = match self.value(&each.range)? {
            Value::List(list) => list,
            Value::Metadata(entries) => {
                self.charge(entries.len() as u64, &each.range)?;
                List::Built(entries.keys().map(|key| Value::from(key.as_str())).collect())
            }
            other => return Err(Cause::expected("a list", &other).at(&each.range)),
        };

        let result = match &each.body {
            Body::All(test) => self.search(&list, test, false).map(Value::Bool),
            Body::Exists(test) => self.search(&list, test, true).map(Value::Bool),
            Body::ExistsOne(test) => self.count(&list, test).map(|count| Value::Bool(count == 1)),
            Body::Collect { test, transform } => {
                self.collect(&each.range, &list, test.as_ref(), transform.as_ref())
            }
        };

        // Blame the list for an exceeded limit, rather than the operation that happened to hit it.
        match result {
            Err(error) if error.cause.is_limit() => Err(error.cause.at(&each.range)),
            result => result,
        }
    }

    /// Evaluates a part of a loop's body for one item.
    fn with_item<T>(
        &mut self,
        item: Value<'a>,
        node: &'a Node,
        evaluate: impl FnOnce(&mut Self, &'a Node) -> T,
    ) -> T {
        self.items.push(item);
        let result = evaluate(self, node);
        self.items.pop();
        result
    }

    /// Evaluates `all` or `exists`, stopping at the first item for which `test` returns `decisive`.
    fn search(&mut self, list: &List<'a>, test: &'a Node, decisive: bool) -> Evaluated<'a, bool> {
        let mut undecided = Ok(!decisive);
        for item in list.items() {
            self.charge(1, test)?;

            match self.with_item(item, test, Self::truth) {
                Ok(truth) if truth == decisive => return Ok(decisive),
                Ok(_) => {}
                Err(error) => undecided = Err(error.after(undecided.err())),
            }
        }
        undecided
    }

    fn count(&mut self, list: &List<'a>, test: &'a Node) -> Evaluated<'a, u64> {
        let mut count = 0;
        for item in list.items() {
            count += u64::from(self.with_item(item, test, Self::truth)?);
        }
        Ok(count)
    }

    fn collect(
        &mut self,
        range: &'a Node,
        list: &List<'a>,
        test: Option<&'a Node>,
        transform: Option<&'a Node>,
    ) -> Evaluated<'a, Value<'a>> {
        let mut collected = Vec::new();
        for item in list.items() {
            if let Some(test) = test
                && !self.with_item(item.clone(), test, Self::truth)?
            {
                continue;
            }

            self.charge(BUILT_ITEM_STEPS, range)?;
            let value = match transform {
                Some(transform) => self.with_item(item, transform, Self::value)?,
                None => item,
            };
            collected.push(value);
        }
        Ok(Value::List(List::Built(collected.into())))
    }
}
