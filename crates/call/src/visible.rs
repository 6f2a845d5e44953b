//! A call's arguments, as policy conditions see them.
//!
//! For a live call, all arguments are known. When a call is replayed from the audit log, only the
//! recorded arguments are known, and conditions must be able to tell an unrecorded value from an
//! absent one.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value;

/// Arguments within these limits stay parsed while the call waits for a decision. Larger ones are
/// kept as text, because a tree of small objects takes about a hundred times the memory of its
/// JSON.
const PARSED_VALUES_MAX: usize = 512;
const PARSED_MAX_BYTES: usize = 16 * 1024;

/// A JSON value of which parts may be unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Visible {
    /// Nothing is known about the value.
    #[default]
    NotRecorded,
    Whole(Value),
    /// A large value, which is reparsed on demand.
    Unparsed {
        json: Arc<str>,
        /// The number of values in `json`, at any depth.
        values: usize,
    },
    /// An object of which only these members are known, such as the arguments in an audit event.
    SomeMembers(BTreeMap<String, Visible>),
}

impl Visible {
    /// Keeps the parsed `json` if it is small. `values` is the number of values in it.
    pub(crate) fn of(json: &Arc<str>, parsed: Option<Value>, values: usize) -> Self {
        let is_small = values <= PARSED_VALUES_MAX && json.len() <= PARSED_MAX_BYTES;
        match parsed {
            Some(arguments) if is_small => Self::Whole(arguments),
            _ => Self::Unparsed { json: Arc::clone(json), values },
        }
    }
}
