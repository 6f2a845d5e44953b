//! The catalog of audit events: each event's name, data shape, sentence and OCSF classification.
//!
//! Event filters, the OpenAPI document (and through it the SDKs, the CLI and the dashboard) and the
//! OCSF export all derive from [`EVENT_TYPES`].

pub mod ocsf;
mod sentence;
pub mod shapes;
mod table;

use std::sync::LazyLock;

pub use sentence::{Sentence, Tone};
pub use table::{EVENT_TYPES, EventType};

/// Returns the entry for an event name.
pub fn event_type(name: &str) -> Option<&'static EventType> {
    EVENT_TYPES.iter().find(|event| event.name == name)
}

/// Returns the names of all audit events, sorted.
pub fn event_names() -> &'static [&'static str] {
    static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let mut names: Vec<_> = EVENT_TYPES.iter().map(|event| event.name).collect();
        names.sort_unstable();
        names
    });
    &NAMES
}

#[cfg(test)]
mod tests;
