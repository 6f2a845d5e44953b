//! Messages for Slack and Microsoft Teams.
//!
//! Agents choose much of the text, so all text goes into elements that the service does not parse
//! as markup. Anything that looks like a mention or a link is also broken up. The only markup is
//! the links that AuthRAI builds itself.

mod entry;
mod payload;
mod rejection;

use std::collections::BTreeMap;

use authrai_core::{
    id::Environment,
    webhook::{APPROVAL_REQUESTED, Webhook, WebhookFormat},
};
use authrai_text::units::counted;

pub use entry::Entry;
pub use rejection::explain_rejection;

use self::entry::Link;
use crate::limits::{CHAT_ENTRIES_MAX, CHAT_LINES_MAX};

/// Returns the body of one message with all `entries`. If there are more than [`CHAT_ENTRIES_MAX`],
/// approval requests take priority, and the entries that do not fit are summarized as counts.
pub fn message(webhook: &Webhook, public_url: &str, mut entries: Vec<Entry>) -> Vec<u8> {
    let is_test = webhook.tenant.environment == Environment::Test;
    if entries.len() > CHAT_ENTRIES_MAX {
        entries.sort_by_key(|entry| entry.event != APPROVAL_REQUESTED);
        let rest = entries.split_off(CHAT_ENTRIES_MAX);
        entries.push(summarize_remainder(&rest, public_url, is_test));
    }

    let detailed = entries.iter().filter(|entry| !entry.details.is_empty()).count();
    let details_max = (CHAT_LINES_MAX - entries.len()) / detailed.max(1);
    for entry in &mut entries {
        entry.details.truncate(details_max);
        if is_test {
            entry.text.insert_str(0, "Test mode: ");
        }
    }

    let payload = match webhook.format {
        WebhookFormat::Teams => payload::teams(&entries),
        WebhookFormat::Slack | WebhookFormat::Standard => payload::slack(&entries),
    };
    payload.to_string().into_bytes()
}

/// Summarizes `rest` as counts per event name, with a link to the dashboard.
fn summarize_remainder(rest: &[Entry], public_url: &str, is_test: bool) -> Entry {
    let mut counts = BTreeMap::<&str, usize>::new();
    for entry in rest {
        *counts.entry(&entry.event).or_default() += 1;
    }

    let (label, page) = if counts.contains_key(APPROVAL_REQUESTED) {
        ("Open the approval queue", "approvals")
    } else {
        ("Open the audit log", "audit")
    };
    let counts: Vec<_> = counts.iter().map(|(name, count)| format!("{count} {name}")).collect();
    let query = if is_test { "?env=test" } else { "" };

    Entry {
        text: format!("And {}: {}", counted(rest.len(), "more event"), counts.join(", ")),
        link: Some(Link { label, url: format!("{public_url}/dashboard/{page}{query}") }),
        ..Entry::default()
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::testing::{
        samples::new_webhook,
        world::{ALICE, World},
    };
    use serde_json::Value;

    use super::*;

    #[test]
    fn the_largest_message_fits_both_services() {
        let mut world = World::new();
        world.events(ALICE, new_webhook(1).into());
        let webhook = world.state.webhooks.get(&new_webhook(1).id).expect("created");
        for (text, count) in [("\"", 1), ("\"", 200), ("<", 1), ("<", 200), ("é", 200)] {
            let line = text.repeat(5_000);
            let link = Some(Link { label: "Review", url: format!("https://{}", "a".repeat(200)) });
            let entry =
                Entry { text: line.clone(), details: vec![line; 15], link, ..Entry::default() };
            let body = |format| {
                let webhook = Webhook { format, ..Webhook::clone(webhook) };
                message(&webhook, "https://a.example", vec![entry.clone(); count])
            };
            assert!(body(WebhookFormat::Teams).len() < 28_000, "{text} {count}");
            let slack: Value = serde_json::from_slice(&body(WebhookFormat::Slack)).expect("JSON");
            assert!(slack["text"].as_str().expect("text").len() <= 4_000);
            let blocks = slack["blocks"].as_array().expect("blocks");
            assert!(blocks.len() <= 50);
            assert!(
                blocks.iter().all(|it| it["text"]["text"].as_str().unwrap_or("").len() <= 3_000)
            );
        }
    }
}
