//! Builds a condition's tree, and checks its names, operand types, depth, loops, size and cost.
//!
//! A single pass computes each subexpression's [`Shape`] and worst-case cost in steps, based on the
//! API's limits on agents and requests. Loops are bounded by their list's length, so the
//! total cost is known before evaluation.

use std::{collections::BTreeMap, sync::Arc};

use authrai_core::{Gate, Version, limits};
use cel::common::ast::{CallExpr, Expr, IdedExpr, LiteralValue, SelectExpr, operators};

use super::{
    dynamic, functions, hints,
    meter::{DECODED_BYTE_STEPS, Meter, scan_cost},
    names,
    parse::{PartError, Syntax, error, too_deep},
    pattern::{self, Pattern},
    re2,
    shape::Shape,
    signatures::Function,
    time, tool,
    tree::{Binding, Form, Literal, Macro, Term},
    urls,
    variables::{self, ARGUMENTS, Stage, fields_of},
    wildcards::Guard,
};

const BACKSPACE_IN_PATTERN: &str = "`\\b` in an ordinary string is a backspace, not a word boundary. \
                                    Use a raw string, as in r'\\bdrop\\b'";
const NULL_MISUSED: &str = "null is not supported here: only a call's argument can be compared with \
                            it, using `== null` or `!= null`. A missing field is \"\"";

/// A subexpression, with its shape and worst-case cost in steps.
struct Part {
    term: Term,
    shape: Shape,
    steps: u64,
}

type CheckResult = Result<Part, PartError>;

/// A loop's variable.
struct Item {
    binding: Arc<Binding>,
    shape: Shape,
    guard: Option<Guard>,
}

/// Checks one syntax tree.
struct Checker<'a> {
    syntax: &'a Syntax<'a>,
    /// The enclosing loops' variables, by name.
    items: BTreeMap<String, Item>,
    /// Compiled regular expressions, by source.
    patterns: BTreeMap<String, Arc<Pattern>>,
    stage: Option<Stage>,
    /// The maximum allowed cost of any subexpression.
    steps_max: u64,
    depth: usize,
    version: Version,
}

/// The result of checking a tree.
pub struct Checked {
    pub root: Term,
    /// Its worst-case cost.
    pub steps: u64,
    /// The oldest version that has all of its variables and functions.
    pub version: Version,
}

/// Checks a tree, rejecting subexpressions that cost more than `steps_max`. Without a `stage`, it
/// may read any variable and have any type.
pub fn check(
    syntax: &Syntax<'_>,
    stage: Option<Stage>,
    steps_max: u64,
) -> Result<Checked, PartError> {
    let mut checker = Checker {
        syntax,
        items: BTreeMap::new(),
        patterns: BTreeMap::new(),
        stage,
        steps_max,
        depth: 0,
        version: Version::FIRST,
    };
    let at = syntax.root.id;
    let Part { term, shape, steps } = checker.part(&syntax.root)?;

    match stage {
        Some(Stage::Token | Stage::Call) if !shape.same_type(&Shape::Bool) => {
            return error(at, format!("has type {shape}; a condition must be a bool"));
        }
        Some(Stage::Cost) if shape == Shape::Double && syntax.is_one_argument() => {
            checker.version = checker.version.max(Gate::FractionalCosts.since());
        }
        Some(Stage::Cost) if !shape.same_type(&Shape::Int) => {
            return error(
                at,
                format!("has type {shape}; a cost must be an int, or one argument that has a unit"),
            );
        }
        _ => {}
    }

    // Each distinct regular expression is compiled once, however often it occurs.
    let regex_steps = limits::REGEX_STEPS.saturating_mul(checker.patterns.len() as u64);
    let steps = sum([steps, regex_steps, dynamic::read_cost(&shape)]);
    checker.check_steps(at, steps)?;

    tool::check(&term)?;
    Ok(Checked { root: term, steps, version: checker.version })
}

impl Checker<'_> {
    fn part(&mut self, expr: &IdedExpr) -> CheckResult {
        let at = expr.id;
        if self.depth == limits::CONDITION_DEPTH_MAX {
            return error(at, too_deep());
        }

        self.depth += 1;
        let part = match &expr.expr {
            Expr::Literal(value) => Ok(self.constant(at, literal(at, value)?)),
            Expr::Ident(name) => self.name(at, name),
            Expr::Select(select) => self.select(at, select),
            Expr::List(list) => self.list(at, &list.elements),
            Expr::Call(call) => self.call(at, call),
            Expr::Map(_) => {
                error(at, "map literals are not supported; compare members, or test size(x) == 0")
            }
            Expr::Struct(_) => error(at, "message literals are not supported"),
            Expr::Comprehension(_) | Expr::Unspecified => error(at, "is not a CEL expression"),
        }?;
        self.depth -= 1;

        self.check_steps(at, part.steps)?;
        // Reading a field creates no new value, so the size limit does not apply.
        if !matches!(expr.expr, Expr::Select(_)) {
            check_size(at, &part.shape)?;
        }
        Ok(part)
    }

    fn check_steps(&self, at: u64, steps: u64) -> Result<(), PartError> {
        if steps > self.steps_max { error(at, too_expensive(steps)) } else { Ok(()) }
    }

    /// Builds a part that costs `steps` in addition to its operands.
    fn build(&self, at: u64, form: Form, operands: Vec<Part>, shape: Shape, steps: u64) -> Part {
        let steps = sum(operands.iter().map(|operand| operand.steps).chain([steps]));
        let operands: Box<[Term]> = operands.into_iter().map(|operand| operand.term).collect();

        let is_plain = match form {
            Form::Literal(_) | Form::Variable(_) | Form::Item(_) => true,
            Form::List | Form::Apply(Function::Add) => {
                operands.iter().all(|operand| operand.is_plain && operand.guard.is_none())
            }
            _ => false,
        };
        let (line, column) = match form {
            // A path is located by its start, not by its last dot.
            Form::Apply(Function::Index) | Form::Has | Form::IsNull => operands[0].position(),
            _ => self.syntax.position_of(at).unwrap_or((1, 1)),
        };

        // These numbers are small, because a condition's length is limited.
        let mut term = Term {
            form,
            operands,
            id: at as u32,
            line: line as u16,
            column: column as u16,
            guard: None,
            is_plain,
            compares_names: false,
        };
        term.compares_names = names::are_compared_by(&term);
        Part { term, shape, steps }
    }

    fn constant(&self, at: u64, literal: Literal) -> Part {
        let shape = literal.shape();
        self.build(at, Form::Literal(literal), Vec::new(), shape, 1)
    }

    /// Resolves a loop's variable, or a full name such as `now` or `agent.owner`.
    fn name(&mut self, at: u64, name: &str) -> CheckResult {
        let (form, shape, guard) = if let Some(item) = self.items.get(name) {
            (Form::Item(Arc::clone(&item.binding)), item.shape.clone(), item.guard)
        } else if let Some(variable) = variables::named(name) {
            self.version = self.version.max(variable.added_in);
            (Form::Variable(variable), (variable.shape)(), Guard::of_variable(name))
        } else {
            return error(at, hints::for_name(name, self.stage));
        };

        let mut part = self.build(at, form, Vec::new(), shape, 1);
        part.term.guard = guard;
        Ok(part)
    }

    fn select(&mut self, at: u64, select: &SelectExpr) -> CheckResult {
        let field = select.field.as_str();
        if let Some((record, start)) = record(&select.operand) {
            return self.field(at, start, &record, field);
        }

        let container = self.part(&select.operand)?;
        let shape = match container.shape {
            Shape::Map(_, _, value) => Shape::Text(value),
            Shape::Dynamic(_, bytes) => Shape::json(bytes),
            other => return error(at, format!("a {other} has no field `{field}`")),
        };

        let is_plain = container.term.is_plain;
        let key = self.constant(at, Literal::String(field.into()));
        let mut part = self.build(at, Form::Apply(Function::Index), vec![container, key], shape, 1);
        part.term.is_plain = is_plain;
        Ok(part)
    }

    /// Resolves a field of `record`, whose name begins at the subexpression `start`.
    fn field(&mut self, at: u64, start: u64, record: &str, field: &str) -> CheckResult {
        let name = format!("{record}.{field}");
        let mut part = self.name(start, &name).or_else(|unknown| error(at, unknown.message))?;
        if let Some(stage) = self.stage {
            stage.check_field(record, field).or_else(|message| error(at, message))?;
        }

        part.term.id = at as u32;
        part.steps += 1;
        Ok(part)
    }

    fn has(&mut self, at: u64, argument: &IdedExpr) -> CheckResult {
        let Expr::Select(select) = &argument.expr else {
            return error(argument.id, "invalid argument to has() macro");
        };
        let field = self.select(at, select)?;

        Ok(match field.term.form {
            Form::Variable(variable) if variable.is_optional => {
                self.build(at, Form::IsSet, vec![field], Shape::Bool, 0)
            }
            Form::Variable(_) => {
                Part { steps: field.steps, ..self.constant(at, Literal::Bool(true)) }
            }
            _ => {
                // `has()` scans all member names for other spellings, so charge for that too.
                let steps = field.steps.saturating_add(dynamic::read_cost(&field.shape));
                Part { term: Term { form: Form::Has, ..field.term }, shape: Shape::Bool, steps }
            }
        })
    }

    fn list(&mut self, at: u64, elements: &[IdedExpr]) -> CheckResult {
        let mut parts = Vec::new();
        let mut steps = 1;
        let mut item: Option<Shape> = None;
        for element in elements {
            let part = self.part(element)?;
            check_no_scopes(at, &part)?;
            steps += scan_cost(part.shape.bytes());

            let so_far = item.as_ref().unwrap_or(&part.shape);
            let Some(joined) = join_elements(so_far, &part.shape) else {
                let message = format!("a list of {so_far} cannot contain a {}", part.shape);
                return error(element.id, message);
            };
            item = Some(joined);
            parts.push(part);
        }

        let shape = Shape::List(elements.len() as u64, item.map(Box::new));
        Ok(self.build(at, Form::List, parts, shape, steps))
    }

    fn call(&mut self, at: u64, call: &CallExpr) -> CheckResult {
        let name = call.func_name.as_str();
        match (name, call.target.as_deref(), call.args.as_slice()) {
            (operators::HAS, None, [argument]) => self.has(at, argument),
            (operators::EQUALS | operators::NOT_EQUALS, _, [operand, null] | [null, operand])
                if matches!(null.expr, Expr::Literal(LiteralValue::Null)) =>
            {
                let operand = self.part(operand)?;
                if !operand.shape.is_dynamic() {
                    return error(null.id, NULL_MISUSED);
                }

                let is_null = self.build(at, Form::IsNull, vec![operand], Shape::Bool, 1);
                if name == operators::EQUALS {
                    return Ok(is_null);
                }
                Ok(self.build(at, Form::Apply(Function::Not), vec![is_null], Shape::Bool, 0))
            }
            (_, Some(range), [item, body @ ..]) => match (name, body) {
                ("all", [_]) => self.each(at, Macro::All, range, item, body),
                ("exists", [_]) => self.each(at, Macro::Exists, range, item, body),
                ("exists_one" | "existsOne", [_]) => {
                    self.each(at, Macro::ExistsOne, range, item, body)
                }
                ("map", [_]) => self.each(at, Macro::Map, range, item, body),
                ("map", [_, _]) => self.each(at, Macro::Filter, range, item, body),
                ("filter", [test]) => {
                    self.each(at, Macro::Filter, range, item, &[test.clone(), item.clone()])
                }
                _ => self.apply(at, call),
            },
            _ => self.apply(at, call),
        }
    }

    fn apply(&mut self, at: u64, call: &CallExpr) -> CheckResult {
        let operands = call.target.as_deref().into_iter().chain(&call.args);
        let mut parts: Vec<_> =
            operands.map(|operand| self.part(operand)).collect::<Result<_, _>>()?;
        let Some((_, function)) = Function::all().find(|(name, _)| *name == call.func_name) else {
            return error(at, hints::for_function(&call.func_name));
        };
        if matches!(function, Function::Index | Function::Add | Function::Choice) {
            parts.iter().try_for_each(|part| check_no_scopes(at, part))?;
        }

        let shapes: Vec<_> = parts.iter().map(|part| part.shape.clone()).collect();
        let (shape, steps) = match dynamic::signature(function, &shapes) {
            _ if function == Function::Choice => check_choice(at, &shapes)?,
            Some(signature) if function.allows_style(call.target.is_some()) => signature,
            _ => return error(at, hints::for_operands(function, &shapes)),
        };
        let mut steps = steps.saturating_add(guard_steps(function, &parts));
        check_literals(at, function, &parts)?;
        self.version = self.version.max(function.added_in());

        let form = match (function, parts.as_slice()) {
            (Function::Matches, [text, source]) => {
                let (pattern, class_cost) = self.compile_regex(at, &source.term)?;
                steps = sum([steps, class_cost, pattern.nominal_cost(text.shape.text_bytes())]);
                Form::Matches(pattern)
            }
            // Token rules run without a meter that could stop them early, so assume the worst.
            (Function::Within(_), [text, bound]) if self.stage == Some(Stage::Token) => {
                let bytes = text.shape.bytes().saturating_add(bound.shape.bytes());
                steps = steps.saturating_add(bytes.saturating_mul(DECODED_BYTE_STEPS));
                Form::Apply(function)
            }
            (Function::In, [_, container]) if container.term.is_variable(ARGUMENTS) => {
                parts.reverse();
                Form::Has
            }
            _ => Form::Apply(function),
        };

        let mut part = self.build(at, form, parts, shape, steps);
        urls::normalize(&mut part.term);
        Ok(part)
    }

    /// Compiles the regular expression in a call to `matches`. Also returns the cost of its classes.
    fn compile_regex(&mut self, at: u64, source: &Term) -> Result<(Arc<Pattern>, u64), PartError> {
        let Some(text) = source.string() else {
            return error(at, "the regular expression must be a string literal");
        };
        if text.contains('\u{8}') {
            return error(at, BACKSPACE_IN_PATTERN);
        }

        let translated = re2::translate(text).or_else(|message| error(at, message))?;
        let class_cost = pattern::class_cost(&translated);
        self.check_steps(at, class_cost)?;

        let compiled = Pattern::new(&translated).or_else(|message| error(at, message))?;
        let shared = self.patterns.entry(text.to_owned()).or_insert_with(|| Arc::new(compiled));
        Ok((Arc::clone(shared), class_cost))
    }

    fn check_loop_variable(&self, at: u64, name: &str) -> Result<(), PartError> {
        // The checks in `wildcards` cannot track a scope through nested loops. Call rules may nest
        // loops, because they cannot read scopes.
        if self.stage == Some(Stage::Token) && !self.items.is_empty() {
            return error(
                at,
                "in a token rule, a loop cannot contain another loop; use `in` or `||`",
            );
        }
        if self.items.contains_key(name) {
            return error(at, format!("an outer loop already uses `{name}`; choose another name"));
        }
        if fields_of(name).is_some() || variables::named(name).is_some() {
            return error(at, format!("`{name}` cannot be used as a loop variable"));
        }
        Ok(())
    }

    /// Checks the loop `range.kind(item, body…)`.
    fn each(
        &mut self,
        at: u64,
        kind: Macro,
        range: &IdedExpr,
        item: &IdedExpr,
        body: &[IdedExpr],
    ) -> CheckResult {
        let Expr::Ident(name) = &item.expr else {
            return error(item.id, "argument must be a simple name");
        };
        self.check_loop_variable(at, name)?;

        let range = self.part(range)?;
        let Some((count, shape)) = range.shape.elements() else {
            let message = format!("can only loop over a list or a map, not a {}", range.shape);
            return error(range.term.id.into(), message);
        };
        let list = match (&range.term.form, &range.shape) {
            (Form::Variable(variable), Shape::List(..)) => Some(variable.name),
            _ => None,
        };
        let source = range.term.source().map(|source| source.extended("[]"));
        let binding =
            Arc::new(Binding { name: name.clone(), depth: self.items.len(), list, source });

        let is_over_scopes = range.term.guard == Some(Guard::Scopes);
        let guard = is_over_scopes.then_some(Guard::Scope);
        self.items.insert(name.clone(), Item { binding: Arc::clone(&binding), shape, guard });
        let mut parts: Vec<_> =
            body.iter().map(|expr| self.part(expr)).collect::<Result<_, _>>()?;
        self.items.remove(name);

        let (shape, steps) = check_loop(at, kind, &range, count, &parts)?;
        let guard = (is_over_scopes && shape != Shape::Bool).then_some(Guard::Scopes);
        parts.insert(0, range);
        let Part { term, shape, .. } = self.build(at, Form::Loop(kind, binding), parts, shape, 0);
        Ok(Part { term: Term { guard, ..term }, shape, steps })
    }
}

/// Returns the shape and the total cost of a loop with at most `count` iterations.
fn check_loop(
    at: u64,
    kind: Macro,
    range: &Part,
    count: u64,
    body: &[Part],
) -> Result<(Shape, u64), PartError> {
    // The overhead is that of the macro's expansion in the CEL language definition.
    let (fixed, mut per_item) = match kind {
        Macro::Map => (2, 4),
        Macro::All => (2, 5),
        Macro::Exists | Macro::Filter => (2, 6),
        // Counting scopes also checks each one for a wildcard.
        Macro::ExistsOne => (4, 7 + u64::from(range.term.guard == Some(Guard::Scopes))),
    };

    let (test, collected) = kind.body(body);
    if let Some(Part { shape, steps, .. }) = test {
        if !shape.same_type(&Shape::Bool) {
            return error(at, format!("the loop's test has type {shape}; it must be a bool"));
        }
        per_item = sum([per_item, *steps, dynamic::read_cost(shape)]);
    }

    let mut shape = Shape::Bool;
    if let Some(item) = collected {
        check_no_scopes(at, item)?;
        let appended = Shape::List(1, Some(Box::new(item.shape.clone())));
        per_item =
            sum([per_item, item.steps, scan_cost(item.shape.bytes()), scan_cost(appended.bytes())]);
        shape = Shape::List(count, Some(Box::new(item.shape.clone())));
        check_size(at, &shape)?;
    }
    let steps = sum([range.steps, fixed, count.saturating_mul(per_item), scan_cost(shape.bytes())]);

    // A list built from JSON can have items of very different sizes, so treat it as JSON too.
    if collected.is_some() && range.shape.is_dynamic() {
        shape = Shape::Dynamic(count, shape.text_bytes());
    }
    Ok((shape, steps))
}

fn literal(at: u64, value: &LiteralValue) -> Result<Literal, PartError> {
    match value {
        LiteralValue::Boolean(truth) => Ok(Literal::Bool(*truth.inner())),
        LiteralValue::Int(number) => Ok(Literal::Int(*number.inner())),
        LiteralValue::Double(number) => Ok(Literal::Double(*number.inner())),
        LiteralValue::String(text) => Ok(Literal::String(text.inner().into())),
        LiteralValue::UInt(_) => error(at, "write the number without the `u`"),
        LiteralValue::Bytes(_) => error(at, "write the string without the `b`"),
        LiteralValue::Null => error(at, NULL_MISUSED),
    }
}

/// If `expr` is a record rather than a value, returns its name and the ID of its first word.
fn record(expr: &IdedExpr) -> Option<(String, u64)> {
    let (name, start) = match &expr.expr {
        Expr::Ident(name) => (name.clone(), expr.id),
        Expr::Select(select) if let Expr::Ident(outer) = &select.operand.expr => {
            (format!("{outer}.{}", select.field), select.operand.id)
        }
        _ => return None,
    };
    fields_of(&name).map(|_| (name, start))
}

/// Like [`Shape::join`], but a list may mix integers and doubles, since they compare numerically.
fn join_elements(left: &Shape, right: &Shape) -> Option<Shape> {
    match (left, right) {
        (Shape::Int, Shape::Double) | (Shape::Double, Shape::Int) => Some(Shape::Double),
        _ => left.join(right),
    }
}

/// Returns the cost of the operands' guards. In a comparison, a guard reads the other operand again,
/// and compares each of its strings with each scope.
fn guard_steps(function: Function, operands: &[Part]) -> u64 {
    let pairs = operands.iter().zip(operands.iter().rev());
    sum(pairs.map(|(operand, other)| {
        let items = operand.shape.items();
        if !operand.term.guard.is_some_and(|guard| guard.applies_to(function)) {
            0
        } else if function.is_comparison() {
            items.saturating_mul(other.shape.items()).saturating_add(other.steps)
        } else {
            items.saturating_add(1)
        }
    }))
}

/// Evaluates time zones, places and conversions of literals up front, so that invalid ones are
/// reported when the policy is written.
fn check_literals(at: u64, function: Function, operands: &[Part]) -> Result<(), PartError> {
    if let (Function::Accessor(_), [_, zone]) = (function, operands)
        && zone.term.string().and_then(time::zone).is_none()
    {
        let message = "use a literal time zone, such as \"Europe/Berlin\" or \"+02:00\"";
        return error(zone.term.id.into(), message);
    }

    if let (Function::Within(place), [_, bound]) = (function, operands)
        && let Some(Err(message)) = bound.term.string().map(|text| place.check_bound(text))
    {
        return error(bound.term.id.into(), message);
    }

    if function.is_conversion()
        && let [operand] = operands
        && let Form::Literal(literal) = &operand.term.form
        && functions::call(function, &[&literal.value()], &mut Meter::new(u64::MAX)).is_err()
    {
        let name = function.symbol();
        let expected = functions::expected(function);
        return error(at, format!("this is not a valid {name}: expected {expected}"));
    }
    Ok(())
}

/// Rejects indexing `request.scope` or building another value from it, because the checks in
/// [`super::wildcards`] cannot track scopes through those operations.
fn check_no_scopes(at: u64, operand: &Part) -> Result<(), PartError> {
    let message = "the requester chooses the order of the scopes and may use wildcards, so they can \
                   only be compared, counted or looped over; use `'x' in request.scope`";
    if operand.term.guard == Some(Guard::Scopes) { error(at, message) } else { Ok(()) }
}

fn check_size(at: u64, shape: &Shape) -> Result<(), PartError> {
    let limit = limits::CONDITION_TEXT_MAX_BYTES;
    if shape.bytes() > limit {
        let message =
            format!("can become larger than {limit} bytes; use smaller strings and lists");
        return error(at, message);
    }
    Ok(())
}

fn too_expensive(steps: u64) -> String {
    format!(
        "can take {steps} steps, but the limit is {}; use fewer loops, shorter strings or smaller \
         regular expressions (`.+` and size() instead of `.{{1,99}}`), or split it into several rules",
        limits::CONDITION_STEPS_MAX
    )
}

fn check_choice(at: u64, operands: &[Shape]) -> Result<(Shape, u64), PartError> {
    let [test @ (Shape::Bool | Shape::Dynamic(..)), yes, no] = operands else {
        return error(at, "the value before the `?` must be a bool");
    };
    let Some(shape) = yes.join(no) else {
        let message = format!("both sides of the `:` must have the same type, not {yes} and {no}");
        return error(at, message);
    };

    Ok((shape, 1 + dynamic::read_cost(test)))
}

fn sum(steps: impl IntoIterator<Item = u64>) -> u64 {
    steps.into_iter().fold(0, u64::saturating_add)
}
