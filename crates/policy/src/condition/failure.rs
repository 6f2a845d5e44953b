//! Why a condition could not be evaluated.
//!
//! A [`Cause`] has no room for a value, and a [`Source`] holds only the condition's own text. So a
//! message cannot repeat anything that a caller sent.

use authrai_core::{
    person::UnknownGroups,
    policy::{EvaluationError, EvaluationErrorKind as Kind, RuleRef},
};

use super::{
    cause::Cause,
    program::{Node, Source},
};

/// The most bytes of a path that a message shows, so that the cause always fits after two of them.
const PATH_SHOWN_MAX_BYTES: usize = 120;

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
