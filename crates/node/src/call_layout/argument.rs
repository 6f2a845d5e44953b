//! One row of a call's layout.

use authrai_core::protected_resource::Unit;
use authrai_json::verbatim::Verbatim;
use authrai_text::untrusted::line;

use super::text;
use crate::limits;

/// One row of the layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Argument {
    /// The argument's escaped path, such as `items[2].sku`.
    pub path: String,
    /// The whole value, escaped. Only long text has line breaks.
    pub text: String,
    /// A number with its unit, such as `149.00 EUR`.
    pub amount: Option<String>,
    /// The size of the value before it was escaped.
    pub lines: usize,
    pub characters: usize,
    pub kind: ArgumentKind,
}

/// Where a row comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArgumentKind {
    Sent,
    /// A declared default that the call omits.
    Assumed,
    /// A remark about the call, such as the order of an object's members. Its path is a label that
    /// cannot collide with an argument's path.
    Note,
}

impl Argument {
    pub(super) fn new(path: String, value: &Verbatim<'_>, unit: Option<&Unit>) -> Self {
        let amount = match (unit, value) {
            (Some(unit), Verbatim::Number(literal)) => Some(line(&unit.format(literal))),
            _ => None,
        };
        let (lines, characters) = match value {
            Verbatim::String(text) => (text.split('\n').count(), text.chars().count()),
            other => (1, other.to_string().chars().count()),
        };

        Self { path, text: text::value(value), amount, lines, characters, kind: ArgumentKind::Sent }
    }

    /// Whether the row needs a block of its own.
    pub fn is_long(&self) -> bool {
        [&self.path, &self.text].into_iter().chain(&self.amount).any(|part| {
            part.contains('\n') || part.chars().nth(limits::ARGUMENT_LINE_MAX_CHARS).is_some()
        })
    }

    /// Returns the number of characters shown.
    pub(super) fn width(&self) -> usize {
        let parts = [&self.path, &self.text].into_iter().chain(&self.amount);
        parts.map(|part| part.chars().count()).sum()
    }

    /// Estimates the number of lines shown.
    pub(super) fn height(&self) -> usize {
        self.width().div_ceil(limits::ARGUMENT_LINE_MAX_CHARS) + self.text.matches('\n').count()
    }
}
