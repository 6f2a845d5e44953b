//! Checks a condition's syntax tree: names, operand types, depth, loops, size and cost.
//!
//! A single pass computes each subexpression's [`Shape`] and worst-case cost in steps, based on the
//! API's limits on agents and requests. Loops are bounded by their list's length, so the
//! total cost is known before evaluation.

use std::sync::Arc;

use authrai_core::limits;
use cel::{
    ExecutionError, Value,
    common::ast::{
        CallExpr, ComprehensionExpr, Expr, IdedExpr, ListExpr, LiteralValue, SelectExpr, operators,
    },
};

use super::{
    call::{self, Pattern, Patterns},
    dynamic,
    fields::{DELEGATION, DELEGATION_FIELDS, Stage, fields_of, names, record},
    functions::{self, FUNCTIONS},
    hints,
    lower::compared_with_null,
    re2,
    rewrite::rewrite,
    shape::Shape,
    wildcards,
};

const BACKSPACE_IN_PATTERN: &str = "`\\b` in an ordinary string is a backspace, not a word boundary. \
                                    Use a raw string, as in r'\\bdrop\\b'";
const NULL_MISUSED: &str = "null is not supported here: only a call's argument can be compared with \
                            it, using `== null` or `!= null`. A missing field is \"\"";

/// An error in a subexpression.
#[derive(Debug)]
pub struct PartError {
    /// The subexpression's id.
    pub at: u64,
    /// What is wrong and how to fix it.
    pub message: String,
}

/// Returns the error message for excessive nesting.
pub fn too_deep() -> String {
    format!("is nested too deeply; the limit is {} levels", limits::CONDITION_DEPTH_MAX)
}

/// A subexpression's shape and worst-case cost in steps.
struct Part {
    shape: Shape,
    steps: u64,
}

type CheckResult = Result<Part, PartError>;

fn error<T>(at: u64, message: impl Into<String>) -> Result<T, PartError> {
    Err(PartError { at, message: message.into() })
}

/// Checks one syntax tree.
struct Checker {
    /// The enclosing loops' variables, innermost last.
    variables: Vec<(String, Shape)>,
    /// The enclosing loop's variable, if it iterates over scopes.
    scope_item: Option<String>,
    patterns: Patterns,
    stage: Stage,
    /// The maximum allowed cost of any subexpression.
    steps_max: u64,
}

/// The result of checking a tree.
pub struct Checked {
    /// Its regular expressions.
    pub patterns: Patterns,
    /// Its worst-case cost.
    pub steps: u64,
}

/// Checks a tree, rejecting subexpressions that cost more than `steps_max`.
pub fn check(tree: &IdedExpr, stage: Stage, steps_max: u64) -> Result<Checked, PartError> {
    let mut checker = Checker {
        variables: Vec::new(),
        scope_item: None,
        patterns: Patterns::new(),
        stage,
        steps_max,
    };
    let Part { shape, steps } = checker.part(tree, 1)?;
    let (wanted, rule) = match stage {
        Stage::Token | Stage::Call => (Shape::Bool, "a condition must be a bool"),
        Stage::Cost => (Shape::Int, "a cost must be an int"),
    };
    if !shape.same_type(&wanted) {
        return error(tree.id, format!("has type {shape}; {rule}"));
    }
    // Each distinct regular expression is compiled once, however often it occurs.
    let kept = limits::REGEX_STEPS.saturating_mul(checker.patterns.len() as u64);
    let steps = steps.saturating_add(kept).saturating_add(dynamic::read_cost(&shape));
    if steps > steps_max {
        return error(tree.id, too_expensive(steps));
    }
    Ok(Checked { patterns: checker.patterns, steps })
}

impl Checker {
    fn part(&mut self, part: &IdedExpr, depth: usize) -> CheckResult {
        if depth > limits::CONDITION_DEPTH_MAX {
            return error(part.id, too_deep());
        }
        let known = match &part.expr {
            Expr::Literal(literal) => Self::literal(part.id, literal),
            Expr::Ident(name) => self.name(part.id, name),
            Expr::Select(select) => self.select(part.id, select, depth),
            Expr::List(list) => self.list(part.id, list, depth),
            Expr::Call(call) => self.call(part, call, depth),
            Expr::Comprehension(of) => self.comprehension(part.id, of, depth),
            Expr::Map(_) => error(
                part.id,
                "map literals are not supported; compare members, or test size(x) == 0",
            ),
            Expr::Struct(_) => error(part.id, "message literals are not supported"),
            Expr::Unspecified => error(part.id, "is not a CEL expression"),
        }?;
        if known.steps > self.steps_max {
            return error(part.id, too_expensive(known.steps));
        }
        // Reading a field creates no new value, so the size limit does not apply.
        let is_field = matches!(part.expr, Expr::Select(_));
        if !is_field && known.shape.bytes() > limits::CONDITION_TEXT_MAX_BYTES {
            return error(
                part.id,
                format!(
                    "can become larger than {} bytes; use smaller strings and lists",
                    limits::CONDITION_TEXT_MAX_BYTES
                ),
            );
        }
        Ok(known)
    }

    fn literal(at: u64, literal: &LiteralValue) -> CheckResult {
        let shape = match literal {
            LiteralValue::Boolean(_) => Shape::Bool,
            LiteralValue::Int(_) => Shape::Int,
            LiteralValue::Double(_) => Shape::Double,
            LiteralValue::String(text) => Shape::Text(text.inner().len() as u64),
            LiteralValue::UInt(_) => return error(at, "write the number without the `u`"),
            LiteralValue::Bytes(_) => return error(at, "write the string without the `b`"),
            LiteralValue::Null => {
                return error(at, NULL_MISUSED);
            }
        };
        Ok(Part { shape, steps: 1 })
    }

    fn name(&self, at: u64, name: &str) -> CheckResult {
        if let Some((_, shape)) = self.variables.iter().rev().find(|(known, _)| known == name) {
            return Ok(Part { shape: shape.clone(), steps: 1 });
        }
        if name == "now" {
            return Ok(Part { shape: Shape::Timestamp, steps: 1 });
        }
        match fields_of(name) {
            Some(fields) => error(
                at,
                format!("`{name}` is not a value; use one of its fields: {}", names(name, fields)),
            ),
            None => {
                error(at, format!("unknown name `{name}`; {}", hints::for_name(name, self.stage)))
            }
        }
    }

    fn select(&mut self, at: u64, select: &SelectExpr, depth: usize) -> CheckResult {
        let field = &select.field;
        let test = |shape: Shape| if select.test { Shape::Bool } else { shape };
        if let Some((name, fields)) = record(&select.operand.expr)
            && !self.variables.iter().any(|(known, _)| *known == name)
        {
            if name == "request" && field == DELEGATION {
                let names = names(DELEGATION, DELEGATION_FIELDS);
                let message =
                    format!("`{name}.{field}` is not a value; use one of its fields: {names}");
                return error(at, message);
            }
            let Some((_, shape)) = fields.iter().find(|(known, _)| known == field) else {
                return error(
                    at,
                    format!("`{name}` has no field `{field}`; it has {}", names(&name, fields)),
                );
            };
            self.stage.check_field(&name, field).map_err(|message| PartError { at, message })?;
            return Ok(Part { shape: test(shape()), steps: 2 });
        }
        let operand = self.part(&select.operand, depth + 1)?;
        match operand.shape {
            Shape::Map(_, _, value) => {
                Ok(Part { shape: test(Shape::Text(value)), steps: operand.steps + 2 })
            }
            Shape::Dynamic(_, bytes) => {
                // A test compares the name with all others, ignoring case.
                let scan = if select.test { dynamic::read_cost(&operand.shape) } else { 0 };
                Ok(Part { shape: test(Shape::json(bytes)), steps: operand.steps + 2 + scan })
            }
            other => error(at, format!("a {other} has no field `{field}`")),
        }
    }

    fn list(&mut self, at: u64, list: &ListExpr, depth: usize) -> CheckResult {
        if !list.optional_indices.is_empty() {
            return error(at, "optional elements are not supported");
        }
        check_no_scopes(at, &list.elements)?;
        let mut steps = 1;
        let mut item: Option<Shape> = None;
        for element in &list.elements {
            let known = self.part(element, depth + 1)?;
            steps += known.steps + call::scan_cost(known.shape.bytes());
            let so_far = item.as_ref().unwrap_or(&known.shape);
            // Integers and fractions compare numerically.
            let numbers = [so_far, &known.shape].map(|it| matches!(it, Shape::Int | Shape::Double));
            let mixed = (numbers == [true; 2]).then_some(Shape::Double);
            let Some(joined) = so_far.join(&known.shape).or(mixed) else {
                let message = format!("a list of {so_far} cannot contain a {}", known.shape);
                return error(element.id, message);
            };
            item = Some(joined);
        }
        let shape = Shape::List(list.elements.len() as u64, item.map(Box::new));
        Ok(Part { shape, steps })
    }

    fn call(&mut self, part: &IdedExpr, call: &CallExpr, depth: usize) -> CheckResult {
        if let Some(operand) = compared_with_null(call) {
            return self.null_test(call, operand, depth);
        }
        if matches!(&*call.func_name, operators::INDEX | operators::ADD | operators::CONDITIONAL) {
            check_no_scopes(part.id, &call.args)?;
        }
        let mut parts = Vec::with_capacity(call.args.len() + 1);
        for operand in call.target.as_deref().into_iter().chain(&call.args) {
            let known = self.part(operand, depth + 1)?;
            parts.push((known.shape, known.steps));
        }
        let checks = wildcards::steps(call, &parts, self.scope_item.as_deref());
        let steps = parts.iter().fold(checks, |sum, (_, steps)| sum.saturating_add(*steps));
        let operands = Vec::from_iter(parts.into_iter().map(|(shape, _)| shape));
        if call.func_name == operators::CONDITIONAL {
            return alternative(part.id, &operands, steps);
        }
        let name = call.func_name.as_str();
        let of_known = |operands: &[Shape]| match (&call.target, operands) {
            (Some(_), [target, arguments @ ..]) => call::member(name, target, arguments),
            (_, operands) => {
                call::operator(name, operands).or_else(|| call::function(name, operands))
            }
        };
        // Loop items are assumed to share the JSON's bytes evenly, but an indexed element could
        // hold all of them.
        let signature = match operands.first() {
            Some(Shape::Dynamic(..)) if name == operators::INDEX => of_known(&operands),
            _ => dynamic::signature(&operands, of_known),
        };
        let Some((shape, own)) = signature else {
            return error(part.id, no_such_call(call, &operands));
        };
        let match_cost = self.literal_arguments(part, call, &operands)?;
        Ok(Part { shape, steps: steps.saturating_add(own).saturating_add(match_cost) })
    }

    fn null_test(&mut self, call: &CallExpr, operand: &IdedExpr, depth: usize) -> CheckResult {
        let Part { shape, steps } = self.part(operand, depth + 1)?;
        if shape.is_dynamic() {
            return Ok(Part { shape: Shape::Bool, steps: steps + 1 });
        }

        let null = call.args.iter().find(|other| other.id != operand.id).unwrap_or(operand);
        error(null.id, NULL_MISUSED)
    }

    /// Evaluates literal arguments (regular expressions, times, time zones) up front, so that
    /// invalid ones are reported when the policy is written. Returns the match cost for a regular
    /// expression, or 0 for any other call.
    fn literal_arguments(
        &mut self,
        part: &IdedExpr,
        call: &CallExpr,
        operands: &[Shape],
    ) -> Result<u64, PartError> {
        let name = call.func_name.as_str();
        if name == call::MATCHES {
            let Some(IdedExpr { expr: Expr::Literal(LiteralValue::String(text)), .. }) =
                call.args.last()
            else {
                return error(part.id, "the regular expression must be a string literal");
            };
            if text.inner().contains('\u{8}') {
                return error(part.id, BACKSPACE_IN_PATTERN);
            }

            let at_call = |message| PartError { at: part.id, message };
            let pattern = re2::translate(text.inner()).map_err(at_call)?;
            let class_cost = call::class_cost(&pattern);
            if class_cost > self.steps_max {
                return error(part.id, too_expensive(class_cost));
            }
            let compiled = Pattern::new(&pattern).map_err(at_call)?;
            let bytes = operands.first().map_or(0, Shape::text_bytes);
            let steps = compiled.nominal_cost(bytes).saturating_add(class_cost);

            self.patterns.insert(text.inner().to_owned(), Arc::new(compiled));
            return Ok(steps);
        } else if call::is_accessor(name) && !call.args.is_empty() {
            let zone_is_known = matches!(
            &call.args[0].expr,
            Expr::Literal(LiteralValue::String(zone)) if functions::is_time_zone(zone.inner())
            ) && Value::resolve(&at_the_epoch(call), &FUNCTIONS).is_ok();
            if !zone_is_known {
                return error(
                    call.args[0].id,
                    "use a literal time zone, such as \"Europe/Berlin\" or \"+02:00\"",
                );
            }
        } else if call.target.is_none()
            && call::is_function(name)
            && call.args.iter().all(|argument| matches!(argument.expr, Expr::Literal(_)))
            && let Some(why) = failure(part.clone())
        {
            return error(part.id, format!("this is not a valid {name}: {why}"));
        }
        Ok(0)
    }

    fn comprehension(&mut self, at: u64, of: &ComprehensionExpr, depth: usize) -> CheckResult {
        // The checks in `wildcards` follow a scope through only one loop. Calls have no scopes.
        if self.stage == Stage::Token && !self.variables.is_empty() {
            return error(
                at,
                "in a token rule, a loop cannot contain another loop; use `in` or `||`",
            );
        }
        if self.variables.iter().any(|(name, _)| *name == of.iter_var) {
            return error(
                at,
                format!("an outer loop already uses `{}`; choose another name", of.iter_var),
            );
        }
        if fields_of(&of.iter_var).is_some() || of.iter_var == "now" || of.iter_var2.is_some() {
            return error(at, format!("`{}` cannot be used as a loop variable", of.iter_var));
        }
        let range = self.part(&of.iter_range, depth + 1)?;
        let Some((count, item)) = range.shape.elements() else {
            return error(
                of.iter_range.id,
                format!("can only loop over a list or a map, not a {}", range.shape),
            );
        };
        let start = self.part(&of.accu_init, depth + 1)?;
        self.scope_item = wildcards::is_scope_list(&of.iter_range).then(|| of.iter_var.clone());
        self.variables.push((of.accu_var.clone(), start.shape));
        self.variables.push((of.iter_var.clone(), item));
        let body = self.loop_body(of, count, depth);
        self.variables.truncate(self.variables.len().saturating_sub(2));
        self.scope_item = None;
        let body = body?;
        let check = if wildcards::counts_scopes(of) { count } else { 0 };
        let steps =
            [start.steps, body.steps, check].into_iter().fold(range.steps, u64::saturating_add);
        // A list built from JSON can have items of very different sizes, so treat it as JSON too.
        let shape = match body.shape {
            list @ Shape::List(..) if range.shape.is_dynamic() => {
                Shape::Dynamic(count, list.text_bytes())
            }
            known => known,
        };
        Ok(Part { shape, steps })
    }

    /// Checks the body and result of a loop with at most `count` iterations. The loop variables
    /// must already be in scope.
    fn loop_body(&mut self, of: &ComprehensionExpr, count: u64, depth: usize) -> CheckResult {
        let condition = self.part(&of.loop_cond, depth)?;
        // The parser generated this node, so it does not count as a nesting level.
        let step = self.part(&of.loop_step, depth)?;
        let accumulated = match step.shape {
            Shape::List(_, item) => Shape::List(count, item),
            other => other,
        };
        let index = self.variables.len().saturating_sub(2);
        if let Some(accumulator) = self.variables.get_mut(index) {
            accumulator.1 = accumulated;
        }
        let result = self.part(&of.result, depth)?;
        let each = condition.steps.saturating_add(step.steps).saturating_add(1);
        let steps = count
            .saturating_mul(each)
            .saturating_add(result.steps)
            .saturating_add(call::scan_cost(result.shape.bytes()));
        Ok(Part { shape: result.shape, steps })
    }
}

/// Rejects the requested scopes as an operand that is indexed or passed on. The checks in
/// [`wildcards`] could not follow them.
fn check_no_scopes(at: u64, operands: &[IdedExpr]) -> Result<(), PartError> {
    let message = "the requester chooses the order of the scopes and may use wildcards, so they can \
                   only be compared, counted or looped over; use `'x' in request.scope`";
    if operands.iter().any(wildcards::is_scope_list) { error(at, message) } else { Ok(()) }
}

/// Evaluates a constant call and returns its error, if any.
fn failure(mut call: IdedExpr) -> Option<String> {
    rewrite(&mut call);
    Some(match Value::resolve(&call, &FUNCTIONS).err()? {
        ExecutionError::FunctionError { message, .. } => message,
        other => other.to_string(),
    })
}

fn too_expensive(steps: u64) -> String {
    format!(
        "can take {steps} steps, but the limit is {}; use fewer loops, shorter strings or smaller \
         regular expressions (`.+` and size() instead of `.{{1,99}}`), or split it into several rules",
        limits::CONDITION_STEPS_MAX
    )
}

fn alternative(at: u64, operands: &[Shape], steps: u64) -> CheckResult {
    let [test @ (Shape::Bool | Shape::Dynamic(..)), yes, no] = operands else {
        return error(at, "the value before the `?` must be a bool");
    };
    match yes.join(no) {
        Some(shape) => {
            Ok(Part { shape, steps: steps.saturating_add(1 + dynamic::read_cost(test)) })
        }
        None => {
            error(at, format!("both sides of the `:` must have the same type, not {yes} and {no}"))
        }
    }
}

/// Returns the same call with the Unix epoch as its target.
fn at_the_epoch(call: &CallExpr) -> IdedExpr {
    let zero = IdedExpr { id: 0, expr: Expr::Literal(LiteralValue::Int(0.into())) };
    let epoch = CallExpr { func_name: "timestamp".to_owned(), target: None, args: vec![zero] };
    let target = Some(Box::new(IdedExpr { id: 0, expr: Expr::Call(epoch) }));
    IdedExpr { id: 0, expr: Expr::Call(CallExpr { target, ..call.clone() }) }
}

fn no_such_call(call: &CallExpr, operands: &[Shape]) -> String {
    let shapes: Vec<String> = operands.iter().map(ToString::to_string).collect();
    let name = call.func_name.trim_matches(['_', '@']).replace("_?_:_", "?:");
    if name.starts_with(|c: char| c.is_ascii_alphabetic()) && name != "in" {
        if call::is_function(&name) {
            return format!("`{name}` does not accept {}", shapes.join(" and "));
        }
        if let Some(hint) = hints::for_function(&name) {
            return format!("unknown function `{name}`; {hint}");
        }
        return format!(
            "unknown function `{name}`; available: {}, the get… time accessors, {}",
            call::FUNCTIONS.join(", "),
            call::MACROS.join(", ")
        );
    }

    let lists_values =
        matches!(operands, [Shape::Bool, Shape::Text(_) | Shape::Int]) && name == "||";
    let hint =
        if lists_values { "; to compare with several values, write x in [a, b]" } else { "" };
    format!("`{name}` cannot be applied to {}{hint}", shapes.join(" and "))
}
