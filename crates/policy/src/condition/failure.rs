//! Why a condition could not be evaluated.
//!
//! A [`Cause`] has no room for a value, and a [`Source`] holds only the condition's own text. So a
//! message cannot repeat anything that a caller sent.

use authrai_core::{
    limits,
    person::UnknownGroups,
    policy::{EvaluationError, EvaluationErrorKind as Kind, RuleRef},
};

use super::{
    program::{Node, Source},
    value::Value,
};

/// The most bytes of a path that a message shows, so that the cause always fits after two of them.
const PATH_SHOWN_MAX_BYTES: usize = 120;

/// What went wrong in one operation. Strings are type names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Missing,
    Null,
    ContainsNull,
    Spelling,
    /// `call.tool` is compared with a name that differs only by case.
    ToolCase,
    Expected {
        wanted: &'static str,
        found: &'static str,
    },
    /// A function does not accept an operand of this type.
    Operand(&'static str),
    /// A function does not accept operands of these two types.
    Operands(&'static str, &'static str),
    DifferentNames,
    /// An overflow, a division by zero or a failed conversion.
    NoResult,
    CostOutOfRange,
    ConditionLimit,
    CallLimit,
    Wildcard,
    /// The requested scopes cover a list without being equal to it.
    CoversList,
    UnknownGroups(UnknownGroups),
    NotRecorded,
    Internal,
}

/// A cause and its place. A loop can absorb thousands of them, so only the last step formats one.
#[derive(Debug, Clone, Copy)]
pub struct Fault<'a> {
    pub cause: Cause,
    node: &'a Node,
}

/// Why an expression could not be evaluated. See [`EvaluationError`] for the fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub kind: Kind,
    pub argument: Option<String>,
    pub detail: String,
}

impl Cause {
    pub(super) const fn at(self, node: &Node) -> Fault<'_> {
        Fault { cause: self, node }
    }

    pub(super) const fn expected(wanted: &'static str, found: &Value<'_>) -> Self {
        Self::Expected { wanted, found: found.type_name() }
    }

    pub(super) const fn mismatch(left: &Value<'_>, right: &Value<'_>) -> Self {
        Self::Operands(left.type_name(), right.type_name())
    }

    pub(super) const fn is_limit(self) -> bool {
        matches!(self, Self::ConditionLimit | Self::CallLimit)
    }

    const fn kind(self) -> Kind {
        match self {
            Self::Missing => Kind::Missing,
            Self::Null | Self::ContainsNull => Kind::Null,
            Self::Spelling | Self::ToolCase => Kind::Spelling,
            Self::Expected { .. }
            | Self::Operand(_)
            | Self::Operands(..)
            | Self::DifferentNames => Kind::WrongType,
            Self::NoResult | Self::CostOutOfRange => Kind::InvalidValue,
            Self::ConditionLimit | Self::CallLimit => Kind::Limit,
            Self::Wildcard | Self::CoversList => Kind::Wildcard,
            Self::UnknownGroups(_) => Kind::UnknownGroups,
            Self::NotRecorded => Kind::NotRecorded,
            Self::Internal => Kind::Internal,
        }
    }

    /// Returns a clause about `subject`, the value to which `function` was applied.
    fn describe(self, subject: &str, function: &str) -> String {
        const NULL_TESTS: &str = "which only `== null` and `!= null` can test";

        match self {
            Self::Missing => format!("{subject} is missing"),
            Self::Null => format!("{subject} is null, {NULL_TESTS}"),
            Self::ContainsNull => format!("{subject} contains a null, {NULL_TESTS}"),
            Self::Spelling => format!(
                "{subject} is ambiguous, because the call has a name that differs only by case, \
                 `_` or `-`"
            ),
            Self::ToolCase => format!("{subject} matches only in another case"),
            Self::Expected { wanted, found } => format!("{subject} is {found}, not {wanted}"),
            Self::Operand(found) => {
                format!("{subject} has the wrong type: `{function}` cannot be applied to {found}")
            }
            Self::Operands(left, right) => format!(
                "{subject} has the wrong type: `{function}` cannot be applied to {left} and {right}"
            ),
            Self::DifferentNames => {
                format!("{subject} cannot be compared, because the objects have different names")
            }
            Self::NoResult => format!("{subject} has a value for which `{function}` has no result"),
            Self::CostOutOfRange => format!("{subject} is negative or too large for a cost"),
            Self::ConditionLimit => format!(
                "{subject} is too large to evaluate within the limit of {} steps per condition",
                limits::CONDITION_RUN_STEPS_MAX
            ),
            Self::CallLimit => format!(
                "{subject} cannot be evaluated within the limit of {} steps for all rules of one \
                 call, because the arguments are too large",
                limits::CALL_RUN_STEPS_MAX
            ),
            Self::Wildcard => format!(
                "{subject} has a wildcard that may include what the condition tests for; request \
                 something narrower"
            ),
            Self::CoversList => format!(
                "{subject} includes all the scopes the condition lists, but does not equal that \
                 list; request exactly those scopes"
            ),
            Self::UnknownGroups(why) => {
                format!("the person's groups are unknown because {}", why.as_str())
            }
            Self::NotRecorded => format!("{subject} was not recorded"),
            Self::Internal => "this node cannot run the expression; save the rule again".to_owned(),
        }
    }
}

impl Fault<'_> {
    /// Chooses between this fault and an `earlier` one. An unrecorded value wins, because the real
    /// value might have absorbed the other fault.
    pub fn after(self, earlier: Option<Self>) -> Self {
        earlier.filter(|_| self.cause != Cause::NotRecorded).unwrap_or(self)
    }
}

impl From<Fault<'_>> for Failure {
    fn from(Fault { cause, node }: Fault<'_>) -> Self {
        // These causes are about the node's own value, and the others about its operands.
        let is_about_result = matches!(cause, Cause::Expected { .. } | Cause::CostOutOfRange);
        let sources = if is_about_result {
            node.source().into_iter().collect()
        } else {
            node.operand_sources()
        };

        let names: Vec<String> = sources.iter().take(2).map(name_of).collect();
        let subject =
            if names.is_empty() { "the expression".to_owned() } else { names.join(" or ") };
        let function = match node {
            Node::Unary(function, _) | Node::Binary(function, _) => function.symbol(),
            _ => "",
        };

        Self {
            kind: cause.kind(),
            argument: sources.first().and_then(Source::argument).map(shortened),
            detail: cause.describe(&subject, function),
        }
    }
}

impl Failure {
    /// Returns the failure of an expression that did not compile, or that panicked.
    pub(crate) fn internal() -> Self {
        Self::without_source(Cause::Internal)
    }

    pub(crate) fn unknown_groups(why: UnknownGroups) -> Self {
        Self::without_source(Cause::UnknownGroups(why))
    }

    fn without_source(cause: Cause) -> Self {
        Self { kind: cause.kind(), argument: None, detail: cause.describe("", "") }
    }

    /// Whether the result depends on an argument that the audit log did not record.
    pub fn is_blind(&self) -> bool {
        self.kind == Kind::NotRecorded
    }

    /// Attributes the failure to `rule`.
    pub fn of_rule(&self, rule: RuleRef) -> EvaluationError {
        let Self { kind, argument, detail } = self.clone();
        EvaluationError { rule, kind, argument, detail }
    }
}

fn name_of(source: &Source) -> String {
    let path = shortened(&source.path);
    if source.is_derived { format!("a value computed from {path}") } else { path }
}

fn shortened(path: &str) -> String {
    if path.len() <= PATH_SHOWN_MAX_BYTES {
        return path.to_owned();
    }
    format!("{}…", &path[..path.floor_char_boundary(PATH_SHOWN_MAX_BYTES)])
}
