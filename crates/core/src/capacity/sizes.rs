//! Limits the size of each event's text, and of each record that the state keeps.
//!
//! The check follows every decision, so that applying a log entry never exceeds a limit, which
//! would stop every node. Inputs are limited one by one, so only a change of those limits can make
//! a command fail here; a test compares the largest form of each command with the limits. This
//! module must not know journals or snapshots.

use super::stored::Size;
use crate::{Event, Refusal, State, limits, text::invalid};

/// The most bytes that one byte of a stored text becomes in an event: `\u001f`.
const ESCAPED_MAX_BYTES: usize = 6;

/// An upper bound for the rest of an event: the names of its members, and its envelope.
const FRAME_MAX_BYTES: usize = 64 * 1024;

/// Checks the size of all that `events` add to `state`, and returns whether the state grows.
///
/// # Errors
///
/// [`Refusal::Invalid`] names the field that makes a record or an event too large.
pub(crate) fn check(state: &State, events: &[Event]) -> Result<bool, Refusal> {
    let mut grows = false;
    for event in events {
        if let Some(size) = event.fact.stored(state) {
            check_one(&size, event)?;
            grows |= size.grows;
        }
    }
    Ok(grows)
}

fn check_one(size: &Size, event: &Event) -> Result<(), Refusal> {
    if size.bytes > limits::ITEM_MAX_BYTES {
        return Err(too_large(size, size.bytes, limits::ITEM_MAX_BYTES));
    }
    let at_most = ESCAPED_MAX_BYTES * size.bytes + FRAME_MAX_BYTES;
    // The other half is for the old record in the event of a change.
    if at_most <= limits::EVENT_MAX_BYTES / 2 || event.fact.name().is_none() {
        return Ok(());
    }
    // The event can be too large, which depends on the length of its text.
    match event.fact.data().get().len().saturating_add(FRAME_MAX_BYTES) {
        0..=limits::EVENT_MAX_BYTES => Ok(()),
        bytes => Err(too_large(size, bytes, limits::EVENT_MAX_BYTES)),
    }
}

fn too_large(size: &Size, bytes: usize, most: usize) -> Refusal {
    let message = format!("would have {bytes} bytes once recorded; at most {most} fit");
    invalid(size.field, message)
}
