//! The DTO for one row of a call's arguments.

use authrai_node::call_layout::{self, ArgumentKind};
use serde::Serialize;
use utoipa::ToSchema;

/// One argument value, formatted for display. Show `path` and `text` verbatim and left to right,
/// preserving whitespace.
#[derive(Debug, Serialize, ToSchema)]
pub struct Argument {
    /// The value's path. A name that is not plain ASCII is quoted, as in `headers["a.b"]`.
    #[schema(examples("items[2].sku"))]
    pub path: String,
    /// The whole value. A string is quoted if it could be mistaken for another value. Invisible
    /// characters, padding and look-alike letters in Latin words are escaped as in JSON.
    #[schema(examples("14900"))]
    pub text: String,
    /// The number with the unit that its tool declares, or null.
    #[schema(required, examples("149.00 EUR"))]
    pub amount: Option<String>,
    /// Whether to show the value as a block, with its size. Only then can `text` have line breaks.
    pub long: bool,
    /// The number of lines in the value.
    pub lines: u64,
    /// The number of characters in the value, before escaping.
    pub characters: u64,
    /// Whether this is the declared default of an argument that the call omits. Rules assume it, but
    /// the call is not changed. `items[].count` stands for every item that omits it.
    pub assumed: bool,
    /// Whether `path` is a label rather than an argument. The label `order in PATH` shows a nested
    /// object's original member order, if its rows were reordered. The label `the whole call` shows
    /// the full JSON of a call with more than 500 values, since only the first few get rows.
    pub note: bool,
}

impl From<call_layout::Argument> for Argument {
    fn from(argument: call_layout::Argument) -> Self {
        Self {
            long: argument.is_long(),
            path: argument.path,
            text: argument.text,
            amount: argument.amount,
            lines: argument.lines as u64,
            characters: argument.characters as u64,
            assumed: argument.kind == ArgumentKind::Assumed,
            note: argument.kind == ArgumentKind::Note,
        }
    }
}
