//! The event names an endpoint can subscribe to.

use std::collections::BTreeSet;

use super::{CHECKPOINT_NAME, EVERY_EVENT};
use crate::{event_names, limits};

/// Returns every name an endpoint can subscribe to.
pub fn choices() -> impl Iterator<Item = &'static str> {
    [EVERY_EVENT, CHECKPOINT_NAME].into_iter().chain(event_names().iter().copied())
}

/// Whether `names` is a non-empty, bounded set that does not combine [`EVERY_EVENT`] with
/// individual events.
///
/// Only the API checks names against [`choices`]. Those grow with each release, so replicas would
/// disagree.
pub fn is_valid_filter(names: &BTreeSet<String>) -> bool {
    if !(1..=limits::WEBHOOK_EVENTS_MAX).contains(&names.len()) {
        return false;
    }

    let is_all = names.contains(EVERY_EVENT);
    let mut events = names.iter().filter(|name| *name != EVERY_EVENT && *name != CHECKPOINT_NAME);
    events.all(|name| !is_all && is_well_formed(name))
}

fn is_well_formed(name: &str) -> bool {
    name.len() <= limits::EVENT_NAME_MAX_BYTES
        && name.contains('.')
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_may_name_every_event_and_one_of_a_later_release() {
        let names = event_names().iter().chain(&["team.created"]);
        assert!(is_valid_filter(&names.map(ToString::to_string).collect()));
    }
}
