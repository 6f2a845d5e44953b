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
    call::{self, Pattern, Patterns, Signature},
    dynamic,
    fields::{DELEGATION, DELEGATION_FIELDS, Stage, fields_of, names, record},
    functions::{self, FUNCTIONS},
    hints,
    lower::{compared_with_null, string_literal},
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

    let (expected, rule) = match stage {
        Stage::Token | Stage::Call => (Shape::Bool, "a condition must be a bool"),
        Stage::Cost => (Shape::Int, "a cost must be an int"),
    };
    if !shape.same_type(&expected) {
        return error(tree.id, format!("has type {shape}; {rule}"));
    }

    // Each distinct regular expression is compiled once, however often it occurs.
    let regex_steps = limits::REGEX_STEPS.saturating_mul(checker.patterns.len() as u64);
    let steps = steps.saturating_add(regex_steps).saturating_add(dynamic::read_cost(&shape));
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

        let checked = match &part.expr {
            Expr::Literal(literal) => Self::literal(part.id, literal),
            Expr::Ident(name) => self.name(part.id, name),
            Expr::Select(select) => self.select(part.id, select, depth),
            Expr::List(list) => self.list(part.id, list, depth),
            Expr::Call(call) => self.call(part, call, depth),
            Expr::Comprehension(comprehension) => self.comprehension(part.id, comprehension, depth),
            Expr::Map(_) => error(
                part.id,
                "map literals are not supported; compare members, or test size(x) == 0",
            ),
            Expr::Struct(_) => error(part.id, "message literals are not supported"),
            Expr::Unspecified => error(part.id, "is not a CEL expression"),
        }?;

        if checked.steps > self.steps_max {
            return error(part.id, too_expensive(checked.steps));
        }

        // Reading a field creates no new value, so the size limit does not apply.
        let is_field = matches!(part.expr, Expr::Select(_));
        if !is_field && checked.shape.bytes() > limits::CONDITION_TEXT_MAX_BYTES {
            return error(
                part.id,
                format!(
                    "can become larger than {} bytes; use smaller strings and lists",
                    limits::CONDITION_TEXT_MAX_BYTES
                ),
            );
        }

        Ok(checked)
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
        if let Some((_, shape)) = self.variables.iter().rev().find(|(variable, _)| variable == name)
        {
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
        if let Some((name, fields)) = record(&select.operand.expr)
            && !self.variables.iter().any(|(variable, _)| *variable == name)
        {
            if name == "request" && field == DELEGATION {
                let names = names(DELEGATION, DELEGATION_FIELDS);
                let message =
                    format!("`{name}.{field}` is not a value; use one of its fields: {names}");
                return error(at, message);
            }

            let Some((_, shape)) = fields.iter().find(|(declared, _)| declared == field) else {
                return error(
                    at,
                    format!("`{name}` has no field `{field}`; it has {}", names(&name, fields)),
                );
            };
            self.stage.check_field(&name, field).map_err(|message| PartError { at, message })?;
            return Ok(Part { shape: selection_shape(select, shape()), steps: 2 });
        }

        let operand = self.part(&select.operand, depth + 1)?;
        match operand.shape {
            Shape::Map(_, _, value) => {
                let shape = selection_shape(select, Shape::Text(value));
                Ok(Part { shape, steps: operand.steps + 2 })
            }
            Shape::Dynamic(_, bytes) => {
                // `has()` scans all member names for other spellings, so charge for that too.
                let scan = if select.test { dynamic::read_cost(&operand.shape) } else { 0 };
                let shape = selection_shape(select, Shape::json(bytes));
                Ok(Part { shape, steps: operand.steps + 2 + scan })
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
            let checked = self.part(element, depth + 1)?;
            steps += checked.steps + call::scan_cost(checked.shape.bytes());

            let so_far = item.as_ref().unwrap_or(&checked.shape);
            let Some(joined) = join_elements(so_far, &checked.shape) else {
                let message = format!("a list of {so_far} cannot contain a {}", checked.shape);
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
            let checked = self.part(operand, depth + 1)?;
            parts.push((checked.shape, checked.steps));
        }

        let guard_steps = wildcards::steps(call, &parts, self.scope_item.as_deref());
        let steps = parts.iter().fold(guard_steps, |sum, (_, steps)| sum.saturating_add(*steps));
        let operands: Vec<_> = parts.into_iter().map(|(shape, _)| shape).collect();
        if call.func_name == operators::CONDITIONAL {
            return check_conditional(part.id, &operands, steps);
        }

        let Some((shape, call_steps)) = signature(call, &operands) else {
            return error(part.id, no_such_call(call, &operands));
        };
        let match_cost = self.literal_arguments(part, call, &operands)?;
        Ok(Part { shape, steps: steps.saturating_add(call_steps).saturating_add(match_cost) })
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
            return self.compile_regex(part.id, call, operands);
        }

        if call::is_accessor(name)
            && let Some(zone) = call.args.first()
        {
            check_time_zone(call, zone)?;
        } else if call.target.is_none()
            && call::is_function(name)
            && call.args.iter().all(|argument| matches!(argument.expr, Expr::Literal(_)))
            && let Some(reason) = constant_call_error(part.clone())
        {
            return error(part.id, format!("this is not a valid {name}: {reason}"));
        }
        Ok(0)
    }

    /// Compiles and keeps the regular expression in a call to `matches`. Returns the match cost.
    fn compile_regex(
        &mut self,
        at: u64,
        call: &CallExpr,
        operands: &[Shape],
    ) -> Result<u64, PartError> {
        let Some(text) = call.args.last().and_then(string_literal) else {
            return error(at, "the regular expression must be a string literal");
        };
        if text.contains('\u{8}') {
            return error(at, BACKSPACE_IN_PATTERN);
        }

        let pattern = re2::translate(text).map_err(|message| PartError { at, message })?;
        let class_cost = call::class_cost(&pattern);
        if class_cost > self.steps_max {
            return error(at, too_expensive(class_cost));
        }

        let compiled = Pattern::new(&pattern).map_err(|message| PartError { at, message })?;
        let bytes = operands.first().map_or(0, Shape::text_bytes);
        let steps = compiled.nominal_cost(bytes).saturating_add(class_cost);

        self.patterns.insert(text.to_owned(), Arc::new(compiled));
        Ok(steps)
    }

    fn check_loop_variable(&self, at: u64, expr: &ComprehensionExpr) -> Result<(), PartError> {
        // The checks in `wildcards` cannot track a scope through nested loops. Call rules may nest
        // loops, because they cannot read scopes.
        if self.stage == Stage::Token && !self.variables.is_empty() {
            return error(
                at,
                "in a token rule, a loop cannot contain another loop; use `in` or `||`",
            );
        }
        if self.variables.iter().any(|(name, _)| *name == expr.iter_var) {
            return error(
                at,
                format!("an outer loop already uses `{}`; choose another name", expr.iter_var),
            );
        }
        if fields_of(&expr.iter_var).is_some() || expr.iter_var == "now" || expr.iter_var2.is_some()
        {
            return error(at, format!("`{}` cannot be used as a loop variable", expr.iter_var));
        }
        Ok(())
    }

    fn comprehension(&mut self, at: u64, expr: &ComprehensionExpr, depth: usize) -> CheckResult {
        self.check_loop_variable(at, expr)?;

        let range = self.part(&expr.iter_range, depth + 1)?;
        let Some((count, item)) = range.shape.elements() else {
            return error(
                expr.iter_range.id,
                format!("can only loop over a list or a map, not a {}", range.shape),
            );
        };

        let start = self.part(&expr.accu_init, depth + 1)?;
        self.scope_item = wildcards::is_scope_list(&expr.iter_range).then(|| expr.iter_var.clone());
        self.variables.push((expr.accu_var.clone(), start.shape));
        self.variables.push((expr.iter_var.clone(), item));
        let body = self.loop_body(expr, count, depth);
        self.variables.truncate(self.variables.len().saturating_sub(2));
        self.scope_item = None;
        let body = body?;

        let guard_steps = if wildcards::counts_scopes(expr) { count } else { 0 };
        let steps = range
            .steps
            .saturating_add(start.steps)
            .saturating_add(body.steps)
            .saturating_add(guard_steps);

        // A list built from JSON can have items of very different sizes, so treat it as JSON too.
        let shape = match body.shape {
            list @ Shape::List(..) if range.shape.is_dynamic() => {
                Shape::Dynamic(count, list.text_bytes())
            }
            other => other,
        };
        Ok(Part { shape, steps })
    }

    /// Checks the body and result of a loop with at most `count` iterations. The loop variables
    /// must already be in scope.
    fn loop_body(&mut self, expr: &ComprehensionExpr, count: u64, depth: usize) -> CheckResult {
        let condition = self.part(&expr.loop_cond, depth)?;
        // The parser generated this node, so it does not count as a nesting level.
        let step = self.part(&expr.loop_step, depth)?;
        let accumulated = match step.shape {
            Shape::List(_, item) => Shape::List(count, item),
            other => other,
        };

        let index = self.variables.len().saturating_sub(2);
        if let Some((_, accumulator)) = self.variables.get_mut(index) {
            *accumulator = accumulated;
        }
        let result = self.part(&expr.result, depth)?;

        let per_iteration = condition.steps.saturating_add(step.steps).saturating_add(1);
        let steps = count
            .saturating_mul(per_iteration)
            .saturating_add(result.steps)
            .saturating_add(call::scan_cost(result.shape.bytes()));
        Ok(Part { shape: result.shape, steps })
    }
}

/// Returns the shape of `select`, which is a bool for a `has()` test and `field` otherwise.
fn selection_shape(select: &SelectExpr, field: Shape) -> Shape {
    if select.test { Shape::Bool } else { field }
}

/// Like [`Shape::join`], but a list may mix integers and doubles, since they compare numerically.
fn join_elements(left: &Shape, right: &Shape) -> Option<Shape> {
    match (left, right) {
        (Shape::Int, Shape::Double) | (Shape::Double, Shape::Int) => Some(Shape::Double),
        _ => left.join(right),
    }
}

/// Returns the result and cost of `call`, or `None` if it does not accept these operands.
fn signature(call: &CallExpr, operands: &[Shape]) -> Option<Signature> {
    // Bypass `dynamic::signature` when indexing JSON. It assumes that all items are the same size,
    // but the indexed item could be as large as the whole value.
    if call.func_name == operators::INDEX && operands.first().is_some_and(Shape::is_dynamic) {
        return static_signature(call, operands);
    }
    dynamic::signature(operands, |operands| static_signature(call, operands))
}

fn static_signature(call: &CallExpr, operands: &[Shape]) -> Option<Signature> {
    let name = call.func_name.as_str();
    match operands {
        [target, arguments @ ..] if call.target.is_some() => call::member(name, target, arguments),
        _ => call::operator(name, operands).or_else(|| call::function(name, operands)),
    }
}

/// Requires the argument of a time accessor to be a valid, literal time zone.
fn check_time_zone(accessor: &CallExpr, zone: &IdedExpr) -> Result<(), PartError> {
    let is_valid = string_literal(zone).is_some_and(functions::is_time_zone)
        && Value::resolve(&at_the_epoch(accessor), &FUNCTIONS).is_ok();
    if !is_valid {
        return error(zone.id, "use a literal time zone, such as \"Europe/Berlin\" or \"+02:00\"");
    }
    Ok(())
}

/// Rejects indexing `request.scope` or building another value from it, because the checks in
/// [`wildcards`] cannot track scopes through those operations.
fn check_no_scopes(at: u64, operands: &[IdedExpr]) -> Result<(), PartError> {
    let message = "the requester chooses the order of the scopes and may use wildcards, so they can \
                   only be compared, counted or looped over; use `'x' in request.scope`";
    if operands.iter().any(wildcards::is_scope_list) { error(at, message) } else { Ok(()) }
}

/// Evaluates a constant call and returns its error, if any.
fn constant_call_error(mut call: IdedExpr) -> Option<String> {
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

fn check_conditional(at: u64, operands: &[Shape], steps: u64) -> CheckResult {
    let [test @ (Shape::Bool | Shape::Dynamic(..)), yes, no] = operands else {
        return error(at, "the value before the `?` must be a bool");
    };
    let Some(shape) = yes.join(no) else {
        let message = format!("both sides of the `:` must have the same type, not {yes} and {no}");
        return error(at, message);
    };

    Ok(Part { shape, steps: steps.saturating_add(1 + dynamic::read_cost(test)) })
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
