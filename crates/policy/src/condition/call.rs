//! The operators and functions allowed in conditions, with their operand types, result types and
//! costs.
//!
//! All others are rejected.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc};

use authrai_core::limits;
use cel::common::ast::operators as op;
use regex_automata::{
    meta::{self, Regex},
    nfa::thompson::{self, WhichCaptures},
};
use regex_syntax::ast::{
    self, Ast, ClassSet, ClassSetBinaryOp, ClassSetItem, Visitor, parse::Parser,
};

use super::shape::Shape;

/// Compiled regular expressions, keyed by source.
pub type Patterns = BTreeMap<String, Arc<Pattern>>;

/// The name of the function that takes a regular expression.
pub const MATCHES: &str = "matches";

/// Bytes an operation reads per step.
const BYTES_PER_STEP: u64 = 64;
/// Minimum steps per byte read by a regular expression.
const REGEX_MIN_STEPS_PER_BYTE: u64 = 2;
/// Automaton states visited per step for each byte.
const REGEX_STATES_PER_STEP: u64 = 16;
/// Maximum length of a formatted number. A double can have about 330 digits.
const NUMBER_TEXT_BYTES: u64 = 400;

/// An operation's result shape, and its worst-case cost without that of evaluating its operands.
pub type Signature = (Shape, u64);

/// Returns the cost of reading or copying `bytes` bytes, in steps.
pub fn scan_cost(bytes: u64) -> u64 {
    1 + bytes / BYTES_PER_STEP
}

/// Returns the cost of compiling an expression's case-insensitive character classes, in steps.
pub fn class_cost(text: &str) -> u64 {
    let Ok(parsed) = Parser::new().parse(text) else { return 0 };
    let Ok(folds) = ast::visit(&parsed, ClassCounter::default());
    limits::FOLDED_CLASS_STEPS.saturating_mul(folds)
}

/// Counts the large character classes the compiler must case-fold. If any part of an expression is
/// case-insensitive, all of it is treated that way.
#[derive(Default)]
struct ClassCounter {
    ignores_case: bool,
    classes: u64,
}

impl Visitor for ClassCounter {
    type Output = u64;
    type Err = Infallible;

    fn finish(self) -> Result<u64, Infallible> {
        Ok(if self.ignores_case { self.classes } else { 0 })
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), Infallible> {
        let flags = match part {
            Ast::Flags(set) => Some(&set.flags),
            Ast::Group(group) => group.flags(),
            _ => None,
        };
        self.ignores_case |=
            flags.and_then(|flags| flags.flag_state(ast::Flag::CaseInsensitive)).is_some();

        let needs_folding = match part {
            // Ignore the outermost class's negation, since the compiler folds case before negating.
            Ast::ClassBracketed(class) => !is_ascii_set(&class.kind),
            _ => matches!(part, Ast::ClassUnicode(_)),
        };
        self.classes += u64::from(needs_folding);
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        let folds = matches!(item, ClassSetItem::Unicode(_) | ClassSetItem::Bracketed(_));
        self.classes += u64::from(folds && !is_ascii_item(item));
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ClassSetBinaryOp) -> Result<(), Infallible> {
        self.classes += 1;
        Ok(())
    }
}

/// Whether the set has only ASCII characters, like `\s` or `[a-z]`, and so takes no time to fold.
fn is_ascii_set(set: &ClassSet) -> bool {
    matches!(set, ClassSet::Item(item) if is_ascii_item(item))
}

fn is_ascii_item(item: &ClassSetItem) -> bool {
    match item {
        ClassSetItem::Empty(_) => true,
        ClassSetItem::Literal(literal) => literal.c.is_ascii(),
        ClassSetItem::Range(range) => range.end.c.is_ascii(),
        ClassSetItem::Ascii(class) => !class.negated,
        ClassSetItem::Bracketed(class) => !class.negated && is_ascii_set(&class.kind),
        ClassSetItem::Union(union) => union.items.iter().all(is_ascii_item),
        ClassSetItem::Unicode(_) | ClassSetItem::Perl(_) => false,
    }
}

/// A compiled regular expression.
#[derive(Debug)]
pub struct Pattern {
    pub regex: Regex,
    /// The number of states in its automaton.
    states: u64,
}

impl Pattern {
    /// Compiles `text`, or says why it cannot be used.
    pub fn new(text: &str) -> Result<Self, String> {
        let regex = regex(text)?;

        let config =
            thompson::Config::new().nfa_size_limit(Some(limits::CONDITION_REGEX_MAX_BYTES));
        let automaton = thompson::NFA::compiler()
            .configure(config)
            .build(text)
            .map_err(|error| regex_error(error.size_limit()))?;
        Ok(Self { regex, states: automaton.states().len() as u64 })
    }

    /// Returns the cost of searching `bytes` bytes, in steps. The engine visits each state at most
    /// once per byte (Thompson, 1968).
    pub fn search_cost(&self, bytes: u64) -> u64 {
        let per_byte = self.states.div_ceil(REGEX_STATES_PER_STEP).max(REGEX_MIN_STEPS_PER_BYTE);
        (bytes + 1).saturating_mul(per_byte)
    }

    /// Like [`Self::search_cost`], plus one step per automaton state for the memory it occupies.
    pub fn nominal_cost(&self, bytes: u64) -> u64 {
        self.search_cost(bytes).saturating_add(self.states)
    }
}

fn regex_error(size_limit: Option<usize>) -> String {
    match size_limit {
        Some(_) => "this regular expression is too large; use smaller repetition counts".to_owned(),
        None => "this is not a valid regular expression".to_owned(),
    }
}

/// Compiles a regular expression within the size limit, using only NFA engines. The DFA engines are
/// faster on long strings, but their tables take a lot of memory even for a short expression.
pub fn regex(text: &str) -> Result<Regex, String> {
    let config = meta::Config::new()
        .nfa_size_limit(Some(limits::CONDITION_REGEX_MAX_BYTES))
        .which_captures(WhichCaptures::Implicit)
        .hybrid(false)
        .dfa(false)
        .onepass(false);
    meta::Builder::new()
        .configure(config)
        .build(text)
        .map_err(|error| regex_error(error.size_limit()))
}

/// Returns the signature of an operator. `name` is the parser's name for it.
pub fn operator(name: &str, operands: &[Shape]) -> Option<Signature> {
    match operands {
        [operand] => unary(name, operand),
        [left, right] => binary(name, left, right),
        _ => None,
    }
}

fn unary(name: &str, operand: &Shape) -> Option<Signature> {
    match (name, operand) {
        (op::LOGICAL_NOT | op::NOT_STRICTLY_FALSE, Shape::Bool) => Some((Shape::Bool, 1)),
        (op::NEGATE, Shape::Int | Shape::Double) => Some((operand.clone(), 1)),
        _ => None,
    }
}

fn binary(name: &str, left: &Shape, right: &Shape) -> Option<Signature> {
    let bytes = left.bytes().saturating_add(right.bytes());
    match name {
        op::LOGICAL_AND | op::LOGICAL_OR => {
            matches!((left, right), (Shape::Bool, Shape::Bool)).then_some((Shape::Bool, 1))
        }
        op::EQUALS | op::NOT_EQUALS => {
            left.same_type(right).then_some((Shape::Bool, scan_cost(bytes)))
        }
        op::LESS | op::LESS_EQUALS | op::GREATER | op::GREATER_EQUALS => {
            let ordered = !matches!(left, Shape::List(..) | Shape::Map(..));
            (ordered && left.same_type(right)).then_some((Shape::Bool, scan_cost(bytes)))
        }
        op::IN => membership_cost(left, right).map(|steps| (Shape::Bool, steps)),
        op::INDEX => index(left, right).map(|shape| (shape, scan_cost(bytes))),
        op::ADD => add(left, right).map(|shape| (shape, scan_cost(bytes))),
        op::SUBSTRACT => subtract(left, right).map(|shape| (shape, 1)),
        op::MULTIPLY | op::DIVIDE => match (left, right) {
            (Shape::Int, Shape::Int) | (Shape::Double, Shape::Double) => Some((left.clone(), 1)),
            _ => None,
        },
        op::MODULO => matches!((left, right), (Shape::Int, Shape::Int)).then_some((Shape::Int, 1)),
        _ => None,
    }
}

fn membership_cost(item: &Shape, container: &Shape) -> Option<u64> {
    match container {
        Shape::List(len, Some(element)) if item.same_type(element) => {
            let comparison = scan_cost(item.bytes().min(element.bytes()));
            Some(len.saturating_mul(comparison))
        }
        Shape::List(_, None) => Some(1),
        Shape::Map(..) if matches!(item, Shape::Text(_)) => Some(scan_cost(item.bytes())),
        _ => None,
    }
}

fn index(container: &Shape, key: &Shape) -> Option<Shape> {
    match (container, key) {
        (Shape::List(_, Some(item)), Shape::Int) => Some((**item).clone()),
        (Shape::Map(_, _, value), Shape::Text(_)) => Some(Shape::Text(*value)),
        (Shape::Dynamic(_, bytes), Shape::Int | Shape::Text(_) | Shape::Dynamic(..)) => {
            Some(Shape::json(*bytes))
        }
        _ => None,
    }
}

fn add(left: &Shape, right: &Shape) -> Option<Shape> {
    match (left, right) {
        (Shape::Int, Shape::Int) | (Shape::Double, Shape::Double) => Some(left.clone()),
        (Shape::Text(a), Shape::Text(b)) => Some(Shape::Text(a.saturating_add(*b))),
        (Shape::List(a, _), Shape::List(b, _)) => match left.join(right)? {
            Shape::List(_, item) => Some(Shape::List(a.saturating_add(*b), item)),
            _ => None,
        },
        (Shape::Timestamp, Shape::Duration) | (Shape::Duration, Shape::Timestamp) => {
            Some(Shape::Timestamp)
        }
        (Shape::Duration, Shape::Duration) => Some(Shape::Duration),
        _ => None,
    }
}

fn subtract(left: &Shape, right: &Shape) -> Option<Shape> {
    match (left, right) {
        (Shape::Int, Shape::Int) | (Shape::Double, Shape::Double) => Some(left.clone()),
        (Shape::Timestamp, Shape::Timestamp) | (Shape::Duration, Shape::Duration) => {
            Some(Shape::Duration)
        }
        (Shape::Timestamp, Shape::Duration) => Some(Shape::Timestamp),
        _ => None,
    }
}

/// All functions except time accessors.
pub const FUNCTIONS: [&str; 10] = [
    "size",
    "contains",
    "startsWith",
    "endsWith",
    MATCHES,
    "int",
    "double",
    "string",
    "timestamp",
    "duration",
];

/// Timestamp accessors.
pub const DATE_ACCESSORS: [&str; 6] =
    ["getFullYear", "getMonth", "getDate", "getDayOfMonth", "getDayOfWeek", "getDayOfYear"];

/// Accessors for both timestamps and durations.
pub const CLOCK_ACCESSORS: [&str; 4] = ["getHours", "getMinutes", "getSeconds", "getMilliseconds"];

/// Macros, which the parser expands, so they never appear as function calls.
pub const MACROS: [&str; 6] = ["has", "all", "exists", "exists_one", "map", "filter"];

/// Returns whether a function with this name exists.
pub fn is_function(name: &str) -> bool {
    FUNCTIONS.contains(&name) || is_accessor(name)
}

/// Whether the function is a time accessor, and so accepts a time zone.
pub fn is_accessor(name: &str) -> bool {
    CLOCK_ACCESSORS.contains(&name) || DATE_ACCESSORS.contains(&name)
}

/// Returns the signature of a function called as `name(arguments)`.
pub fn function(name: &str, arguments: &[Shape]) -> Option<Signature> {
    match (name, arguments) {
        ("size", [operand]) => size(operand),
        (MATCHES, [text, pattern]) => member(MATCHES, text, std::slice::from_ref(pattern)),
        ("int", [Shape::Int | Shape::Double | Shape::Timestamp]) => Some((Shape::Int, 1)),
        ("int", [Shape::Text(bytes)]) => Some((Shape::Int, scan_cost(*bytes))),
        ("double", [Shape::Int | Shape::Double]) => Some((Shape::Double, 1)),
        ("double", [Shape::Text(bytes)]) => Some((Shape::Double, scan_cost(*bytes))),
        ("string", [Shape::Text(bytes)]) => Some((Shape::Text(*bytes), scan_cost(*bytes))),
        (
            "string",
            [Shape::Bool | Shape::Int | Shape::Double | Shape::Timestamp | Shape::Duration],
        ) => Some((Shape::Text(NUMBER_TEXT_BYTES), scan_cost(NUMBER_TEXT_BYTES))),
        ("timestamp", [Shape::Timestamp | Shape::Int]) => Some((Shape::Timestamp, 1)),
        ("timestamp", [Shape::Text(bytes)]) => Some((Shape::Timestamp, scan_cost(*bytes))),
        ("duration", [Shape::Duration]) => Some((Shape::Duration, 1)),
        ("duration", [Shape::Text(bytes)]) => Some((Shape::Duration, scan_cost(*bytes))),
        _ => None,
    }
}

fn size(operand: &Shape) -> Option<Signature> {
    match operand {
        Shape::Text(bytes) => Some((Shape::Int, scan_cost(*bytes))),
        Shape::List(..) | Shape::Map(..) => Some((Shape::Int, 1)),
        _ => None,
    }
}

/// Returns the signature of a method called as `target.name(arguments)`.
pub fn member(name: &str, target: &Shape, arguments: &[Shape]) -> Option<Signature> {
    match (name, target, arguments) {
        ("size", operand, []) => size(operand),
        ("contains" | "startsWith" | "endsWith", Shape::Text(text), [Shape::Text(part)]) => {
            Some((Shape::Bool, scan_cost(text.saturating_add(*part))))
        }
        // The cost of matching depends on the expression: see [`Pattern::search_cost`].
        (MATCHES, Shape::Text(_), [Shape::Text(_)]) => Some((Shape::Bool, 1)),
        (_, Shape::Timestamp, [] | [Shape::Text(_)]) if is_accessor(name) => Some((Shape::Int, 2)),
        (_, Shape::Duration, []) if CLOCK_ACCESSORS.contains(&name) => Some((Shape::Int, 1)),
        _ => None,
    }
}
