//! Tests that the cost of a small change does not grow with the size of the changed record.

use super::*;

/// Returns the policy with the most patterns: 30,912 of one byte each.
pub(super) fn policy_with_most_patterns(n: u128) -> CreatePolicy {
    let list = Some(vec!["a".to_owned(); limits::PATTERNS_MAX]);
    let rule = Rule {
        scopes: list.clone(),
        agents: list.clone(),
        owners: list.clone(),
        target_services: list.clone(),
        tools: list.clone(),
        except_tools: list.clone(),
        groups: list,
        ..rule(Effect::Deny)
    };
    new_policy(n, vec![rule; 69])
}

/// Returns the state of [`small`] with policy, agent and webhook 1 of the maximum size.
pub(super) fn with_large_items() -> World {
    let mut world = small();
    world.events(ALICE, DeletePolicy(pol(1)).into());
    world.events(ALICE, Action::CreatePolicy(policy_with_most_patterns(1)));
    let entry = |n: usize| {
        let width = limits::METADATA_KEY_MAX_CHARS;
        let key = format!("{n:0>width$}");
        (key, Some("\u{10ffff}".repeat(limits::METADATA_VALUE_MAX_CHARS)))
    };
    let entries = (0..limits::METADATA_ENTRIES_MAX).map(entry);
    let metadata = Some(Some(entries.chain([("team".to_owned(), None)]).collect()));
    world.events(ALICE, Action::UpdateAgent(UpdateAgent { metadata, ..update_agent(1) }));
    add_current_approval(&mut world);
    let mut webhook = Webhook::clone(&world.state.webhooks[&wh(1)]);
    let names = || event_names().iter().map(|name| (*name).to_owned()).collect();
    webhook.events = Arc::new(names());
    let selector = Arc::clone(&webhook.selector);
    let past = |through| PastFilter {
        events: Arc::new(names()),
        selector: Arc::clone(&selector),
        through,
    };
    webhook.past = (0..limits::WEBHOOK_PAST_FILTERS_MAX as u64).map(past).collect();
    world.state.webhooks.insert(Arc::new(webhook));
    world
}

/// Returns changes of a few bytes for each kind of record that can be large.
fn small_changes() -> Vec<(Actor, Action)> {
    let name = Some("q".to_owned());
    let description = Some(Some("d".into()));
    let secret = SealedSecret { version: 2, sealed: vec![1; 72] };
    vec![
        (ALICE, Action::UpdatePolicy(UpdatePolicy { name: name.clone(), ..update_policy(1) })),
        (ALICE, Action::UpdatePolicy(UpdatePolicy { is_active: Some(false), ..update_policy(1) })),
        (ALICE, Action::UpdateAgent(UpdateAgent { framework: Some(name), ..update_agent(1) })),
        (ALICE, Action::UpdateAgent(UpdateAgent { paused: Some(true), ..update_agent(1) })),
        (
            ALICE,
            Action::RotateAgentKey(RotateAgentKey {
                id: agent(1),
                public_key: [9; 32],
                secret_hash: [9; 32],
            }),
        ),
        (ALICE, RevokeAgentTokens(agent(1)).into()),
        (Actor::ApiKey(key(5)), Approve::new(apr(1)).into()),
        (ALICE, Action::UpdateWebhook(UpdateWebhook { description, ..update_webhook(1) })),
        (ALICE, Action::UpdateWebhook(UpdateWebhook { enabled: Some(false), ..update_webhook(1) })),
        (ALICE, Action::RotateWebhookSecret(RotateWebhookSecret { id: wh(1), secret, grace_s: 0 })),
    ]
}

/// The time limit for a small change, as a multiple of the median command. Updating a webhook
/// computes its encoded length, which can include a thousand event names.
const SMALL_CHANGE_MAX: u32 = 40;

#[tier::nightly]
#[test]
fn the_cost_of_a_small_change_of_a_large_record_is_limited() {
    let (median, large) = (median_time(&small()), with_large_items());
    for (actor, action) in small_changes() {
        let time = time(&large, &command(actor, action.clone()));
        let most = median * SMALL_CHANGE_MAX;
        assert!(
            time <= most,
            "{time:?}, more than {SMALL_CHANGE_MAX} times {median:?}: {action:?}"
        );
    }
}
