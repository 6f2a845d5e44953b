//! Reads and formats a stored call's arguments, and the defaults of those that it omits.

use authrai_core::{
    call::Call,
    protected_resource::{PATH_SEPARATOR, Tool, argument_at},
};
use authrai_json::verbatim::Verbatim;
use authrai_text::untrusted::{quoted, word};
use serde::de::IgnoredAny;
use serde_json::Value;

/// The declared defaults of the arguments that a call omits, by path. `items[].count` means that
/// at least one item omits `count`.
pub(crate) struct Defaults<'a>(Vec<(String, Verbatim<'a>)>);

impl<'a> Defaults<'a> {
    pub(crate) fn new(tool: &'a Tool, call: &Call) -> Self {
        let mut defaults = Vec::new();
        if let Some(signature) = &tool.signature
            && let Some(json) = &call.arguments
            && let Ok(arguments) = serde_json::from_str::<Value>(json)
        {
            for default in signature.assumed_defaults(&arguments) {
                if let Some(value) = Verbatim::parse(default.value) {
                    defaults.push((default.path, value));
                }
            }
        }
        Self(defaults)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &Verbatim<'a>)> {
        self.0.iter().map(|(path, value)| (path.as_str(), value))
    }

    /// Returns the default value at `path`, which may be nested inside a default object.
    pub(crate) fn at(&self, path: &str) -> Option<&Verbatim<'a>> {
        self.iter().find_map(|(prefix, value)| match path.strip_prefix(prefix)? {
            "" => Some(value),
            rest => argument_at(value, rest.strip_prefix(PATH_SEPARATOR)?),
        })
    }
}

/// Returns the arguments that an approval stores for `call`, or `null` if it has none.
pub fn parse_arguments(call: &Call) -> Verbatim<'_> {
    call.arguments.as_deref().and_then(Verbatim::parse).unwrap_or(Verbatim::Null)
}

/// Formats a string argument on one line, in quotes if it could be mistaken for another value.
pub fn string_argument(text: &str) -> String {
    let is_ambiguous = text.is_empty() || serde_json::from_str::<IgnoredAny>(text).is_ok();
    if is_ambiguous { quoted(text) } else { word(text) }
}
