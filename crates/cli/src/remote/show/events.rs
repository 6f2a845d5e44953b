//! Audit events as sentences, in a table or one at a time.

use authrai_text::untrusted::word;
use serde_json::Value;

use super::{
    sentence,
    table::{Column, Fit},
    value::Reader,
};
use crate::{
    Failure,
    model::AuditEvent,
    styled::{Look, Text, UNLIMITED},
};

/// The width of most labels. Streamed sentences start at this column.
const LABEL_COLUMNS: usize = 9;

/// Returns the columns for a page of events.
///
/// # Errors
/// If an event is malformed.
pub fn columns(events: &[Value], reader: &Reader<'_>) -> Result<Vec<Column>, Failure> {
    let (labels, sentences): (Vec<_>, Vec<_>) =
        events.iter().map(|event| sentence::of(event, reader)).unzip();
    let events: Vec<_> = events.iter().map(AuditEvent::parse).collect::<Result<_, _>>()?;

    Ok(vec![
        Column::of("seq", Fit::Number, &events, |event| Look::Faint.of(event.base.seq.to_string())),
        Column::of("when", Fit::Whole, &events, |event| reader.text("at", &event.base.at)),
        Column::new("what", Fit::Whole, labels),
        Column::new("", Fit::Wrap, sentences),
        Column::of("event", Fit::Whole, &events, |event| Look::Faint.of(word(&event.name)))
            .optional(),
        Column::of("at", Fit::Whole, &events, |event| Look::Faint.of(word(&event.base.at)))
            .optional(),
    ])
}

/// Formats a streamed event. Times are absolute, because a relative time would go stale while the
/// line stays on screen. On a terminal, today's date is omitted.
pub fn streamed(event: &AuditEvent<'_>, names: &Value, room: usize) -> Vec<Text> {
    let reader = Reader::new(names);
    let at = event.base.at.as_str();
    let at = match (at.get(..10), at.get(11..19)) {
        _ if room == UNLIMITED => at.to_owned(),
        (Some(day), Some(time)) if reader.is_today(day) => format!("{time}Z"),
        (day, _) => day.unwrap_or(at).to_owned(),
    };

    let (label, sentence) = sentence::of(event.json, &reader);
    sentence.behind(Look::Faint.of(at) + "  " + label.padded(LABEL_COLUMNS) + "  ", room)
}
