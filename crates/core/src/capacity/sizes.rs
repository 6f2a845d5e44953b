//! Limits the size of serialized events and stored records.
//!
//! This check runs after every decision, because exceeding a limit while applying a log entry would
//! halt every node. It is only a safety net: the limits on a command's inputs should already keep
//! its records small enough, and a test checks the largest form of each command.

use super::stored::Size;
use crate::{Event, Rejection, State, limits, text::invalid};

/// Worst-case JSON expansion of one stored byte: `\u001f`.
const ESCAPED_MAX_BYTES: usize = 6;

/// An upper bound on the rest of an event: field names and envelope.
const FRAME_MAX_BYTES: usize = 64 * 1024;

/// Checks the size of everything `events` add to `state`, and returns whether the state grows.
///
/// # Errors
///
/// [`Rejection::Invalid`], naming the field that makes a record or event too large.
pub(crate) fn check(state: &State, events: &[Event]) -> Result<bool, Rejection> {
    let mut grows = false;
    for event in events {
        if let Some(size) = event.fact.stored(state) {
            check_one(&size, event)?;
            grows |= size.grows;
        }
    }
    Ok(grows)
}

fn check_one(size: &Size, event: &Event) -> Result<(), Rejection> {
    if size.bytes > limits::ITEM_MAX_BYTES {
        return Err(too_large(size, size.bytes, limits::ITEM_MAX_BYTES));
    }

    let at_most = ESCAPED_MAX_BYTES * size.bytes + FRAME_MAX_BYTES;
    // Compare with half the limit, because an update event also contains the old record.
    if at_most <= limits::EVENT_MAX_BYTES / 2 || event.fact.name().is_none() {
        return Ok(());
    }

    // The event might be too large, so measure its serialized form.
    match event.fact.data().len().saturating_add(FRAME_MAX_BYTES) {
        0..=limits::EVENT_MAX_BYTES => Ok(()),
        bytes => Err(too_large(size, bytes, limits::EVENT_MAX_BYTES)),
    }
}

fn too_large(size: &Size, bytes: usize, max: usize) -> Rejection {
    let message = format!("would be {bytes} bytes when stored, but the limit is {max}");
    invalid(size.field, message)
}
