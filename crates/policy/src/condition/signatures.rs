//! The operators and functions allowed in conditions, with their operand types, result types and
//! costs.
//!
//! All others are rejected.

use authrai_core::{Gate, Version};
use cel::common::ast::operators as op;

use super::{
    meter::{BUILT_ITEM_STEPS, copy_cost, place_cost, scan_cost},
    places::Place,
    shape::{NOMINAL_LOOP_ITEMS, Shape},
};

/// Maximum length of a formatted number. A double can have about 330 digits.
const NUMBER_TEXT_BYTES: u64 = 400;

/// An operation's result shape, and its worst-case cost without that of evaluating its operands.
pub type Signature = (Shape, u64);

/// An operator or function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    Not,
    And,
    Or,
    /// `test ? yes : no`.
    Choice,
    /// `container[key]` or `container.key`.
    Index,
    Equals,
    NotEquals,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Negate,
    Size,
    Contains,
    StartsWith,
    EndsWith,
    Matches,
    /// `isUnder`, `hasHost` or `hasDomain`.
    Within(Place),
    LowerAscii,
    Trim,
    Split,
    Int,
    Double,
    String,
    Timestamp,
    Duration,
    /// A time accessor, such as `getHours`.
    Accessor(&'static str),
    /// `/` in a cost. See [`super::rounding`].
    DivideAwayFromZero,
    /// `int` in a cost.
    IntAwayFromZero,
    /// `startsWith('https://host/')` on the target, which also matches `https://host`.
    HasOrigin,
}

/// The operators, by the parser's names.
const OPERATORS: [(&str, Function); 18] = [
    (op::LOGICAL_NOT, Function::Not),
    (op::LOGICAL_AND, Function::And),
    (op::LOGICAL_OR, Function::Or),
    (op::CONDITIONAL, Function::Choice),
    (op::INDEX, Function::Index),
    (op::EQUALS, Function::Equals),
    (op::NOT_EQUALS, Function::NotEquals),
    (op::LESS, Function::Less),
    (op::LESS_EQUALS, Function::LessOrEqual),
    (op::GREATER, Function::Greater),
    (op::GREATER_EQUALS, Function::GreaterOrEqual),
    (op::IN, Function::In),
    (op::ADD, Function::Add),
    (op::SUBSTRACT, Function::Subtract),
    (op::MULTIPLY, Function::Multiply),
    (op::DIVIDE, Function::Divide),
    (op::MODULO, Function::Remainder),
    (op::NEGATE, Function::Negate),
];

/// All functions except time accessors.
pub const FUNCTIONS: [(&str, Function); 16] = [
    ("size", Function::Size),
    ("contains", Function::Contains),
    ("startsWith", Function::StartsWith),
    ("endsWith", Function::EndsWith),
    ("matches", Function::Matches),
    ("isUnder", Function::Within(Place::Folder)),
    ("hasHost", Function::Within(Place::Host)),
    ("hasDomain", Function::Within(Place::Domain)),
    ("lowerAscii", Function::LowerAscii),
    ("trim", Function::Trim),
    ("split", Function::Split),
    ("int", Function::Int),
    ("double", Function::Double),
    ("string", Function::String),
    ("timestamp", Function::Timestamp),
    ("duration", Function::Duration),
];

/// Timestamp accessors.
pub const DATE_ACCESSORS: [&str; 6] =
    ["getFullYear", "getMonth", "getDate", "getDayOfMonth", "getDayOfWeek", "getDayOfYear"];

/// Accessors for both timestamps and durations.
pub const CLOCK_ACCESSORS: [&str; 4] = ["getHours", "getMinutes", "getSeconds", "getMilliseconds"];

/// Macros, whose arguments are not evaluated before the call.
pub const MACROS: [&str; 6] = ["has", "all", "exists", "exists_one", "map", "filter"];

impl Function {
    /// Returns every function that a condition can name, with the parser's name for it.
    pub(super) fn all() -> impl Iterator<Item = (&'static str, Self)> {
        let accessors = DATE_ACCESSORS.into_iter().chain(CLOCK_ACCESSORS);
        OPERATORS
            .into_iter()
            .chain(FUNCTIONS)
            .chain(accessors.map(|name| (name, Self::Accessor(name))))
    }

    /// Returns the parser's name for what the condition's author wrote.
    pub(super) fn name(self) -> &'static str {
        let written = match self {
            Self::Accessor(name) => return name,
            Self::DivideAwayFromZero => Self::Divide,
            Self::IntAwayFromZero => Self::Int,
            Self::HasOrigin => Self::StartsWith,
            other => other,
        };
        OPERATORS
            .iter()
            .chain(&FUNCTIONS)
            .find(|(_, function)| *function == written)
            .map_or("", |(name, _)| name)
    }

    /// Returns the name to show in a message.
    pub fn symbol(self) -> &'static str {
        self.name().trim_matches(['_', '@'])
    }

    pub const fn is_equality(self) -> bool {
        matches!(self, Self::Equals | Self::NotEquals | Self::In)
    }

    /// Whether the function looks for its second operand in a string.
    pub const fn is_search(self) -> bool {
        matches!(
            self,
            Self::Contains | Self::StartsWith | Self::EndsWith | Self::Matches | Self::HasOrigin
        )
    }

    pub const fn is_comparison(self) -> bool {
        self.is_equality() || self.is_search()
    }

    pub(super) const fn is_conversion(self) -> bool {
        matches!(self, Self::Int | Self::Double | Self::String | Self::Timestamp | Self::Duration)
    }

    /// Returns the version that must be active before a policy can use the function.
    pub(super) const fn added_in(self) -> Version {
        match self {
            Self::Within(_) | Self::LowerAscii | Self::Trim | Self::Split => {
                Gate::TextFunctions.since()
            }
            _ => Version::FIRST,
        }
    }

    /// Whether the function can be written as `a.f(b)` if `is_method`, or else as `f(a, b)`.
    pub(super) const fn allows_style(self, is_method: bool) -> bool {
        match self {
            Self::Size | Self::Matches => true,
            Self::Contains
            | Self::StartsWith
            | Self::EndsWith
            | Self::Within(_)
            | Self::LowerAscii
            | Self::Trim
            | Self::Split
            | Self::Accessor(_) => is_method,
            _ => !is_method,
        }
    }

    /// Whether a comparison without a regular expression finds `part` in `text`.
    pub fn finds(self, text: &str, part: &str) -> bool {
        match self {
            Self::Contains => text.contains(part),
            Self::StartsWith => text.starts_with(part),
            Self::EndsWith => text.ends_with(part),
            Self::HasOrigin => text.starts_with(part) || part.strip_suffix('/') == Some(text),
            _ => text == part,
        }
    }

    /// Returns the result and cost, or `None` if the function does not accept these operands.
    pub(super) fn signature(self, operands: &[Shape]) -> Option<Signature> {
        match operands {
            [operand] => unary(self, operand),
            [left, right] => binary(self, left, right),
            _ => None,
        }
    }
}

fn unary(function: Function, operand: &Shape) -> Option<Signature> {
    use Shape::{Bool, Double, Duration, Int, List, Map, Text, Timestamp};

    let result = match (function, operand) {
        (Function::Not, Bool) | (Function::Negate, Int | Double) | (Function::String, Text(_)) => {
            operand.clone()
        }
        (Function::Size, Text(_) | List(..) | Map(..))
        | (Function::Int, Int | Double | Timestamp | Text(_)) => Int,
        (Function::Double, Int | Double | Text(_)) => Double,
        (Function::Timestamp, Timestamp | Int | Text(_)) => Timestamp,
        (Function::Duration, Duration | Text(_)) => Duration,
        (Function::Accessor(name), Duration) if CLOCK_ACCESSORS.contains(&name) => Int,
        (Function::Accessor(_), Timestamp) => return Some((Int, 2)),
        (Function::LowerAscii | Function::Trim, Text(bytes)) => {
            return Some((operand.clone(), copy_cost(*bytes)));
        }
        (Function::String, Bool | Int | Double | Timestamp | Duration) => {
            return Some((Text(NUMBER_TEXT_BYTES), scan_cost(NUMBER_TEXT_BYTES)));
        }
        _ => return None,
    };
    let steps = if let Text(bytes) = operand { scan_cost(*bytes) } else { 1 };
    Some((result, steps))
}

fn binary(function: Function, left: &Shape, right: &Shape) -> Option<Signature> {
    use Function::{Add, Divide, Greater, GreaterOrEqual, Less, LessOrEqual, Multiply, Subtract};
    use Shape::{Bool, Double, Duration, Int, List, Map, Text, Timestamp};

    let result = match (function, left, right) {
        (Function::And | Function::Or, Bool, Bool)
        | (Function::Contains | Function::StartsWith | Function::EndsWith, Text(_), Text(_)) => {
            Bool
        }
        (Function::Equals | Function::NotEquals, ..) if left.same_type(right) => Bool,
        (Less | LessOrEqual | Greater | GreaterOrEqual, ..)
            if left.same_type(right) && !matches!(left, List(..) | Map(..)) =>
        {
            Bool
        }
        (Add | Subtract | Multiply | Divide | Function::Remainder, Int, Int) => Int,
        (Add | Subtract | Multiply | Divide, Double, Double) => Double,
        (Add | Subtract, Timestamp, Duration) | (Add, Duration, Timestamp) => Timestamp,
        (Add | Subtract, Duration, Duration) | (Subtract, Timestamp, Timestamp) => Duration,
        (Add, Text(a), Text(b)) => Text(a.saturating_add(*b)),
        (Add, List(a, _), List(b, _)) if let Some(List(_, item)) = left.join(right) => {
            List(a.saturating_add(*b), item)
        }
        (Function::Index, ..) => index(left, right)?,
        (Function::In, ..) => return Some((Bool, membership_cost(left, right)?)),
        (Function::Within(_), Text(a), Text(b)) => {
            return Some((Bool, place_cost(a.saturating_add(*b))));
        }
        // As with JSON, assume a nominal number of equally long pieces.
        (Function::Split, Text(a), Text(b)) => {
            let pieces = NOMINAL_LOOP_ITEMS.min(a.saturating_add(1));
            let steps = copy_cost(a.saturating_add(*b)) + pieces * BUILT_ITEM_STEPS;
            return Some((Shape::texts(pieces as usize, a.div_ceil(pieces)), steps));
        }
        // The cost of matching depends on the expression: see `Pattern::search_cost`.
        (Function::Matches, Text(_), Text(_)) => return Some((Bool, 1)),
        (Function::Accessor(_), Timestamp, Text(_)) => return Some((Int, 2)),
        _ => return None,
    };
    Some((result, scan_cost(left.bytes().saturating_add(right.bytes()))))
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
