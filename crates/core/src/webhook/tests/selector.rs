//! Tests for filters by resource and by approver.

use proptest::{collection::btree_set, option, prelude::*};

use super::*;
use crate::testing::client_samples::res;

fn groups() -> impl Strategy<Value = BTreeSet<String>> {
    btree_set((0..16_u8).prop_map(|number| number.to_string()), 0..=limits::WEBHOOK_GROUPS_MAX)
}

fn resources() -> impl Strategy<Value = BTreeSet<ResourceId>> {
    btree_set((0..4_u128).prop_map(res), 0..3)
}

fn selector() -> impl Strategy<Value = Selector> {
    (option::of(resources()), option::of(groups()), any::<bool>()).prop_map(
        |(resources, approver_groups, include_self_confirmations)| Selector {
            resources,
            approver_groups,
            include_self_confirmations,
        },
    )
}

fn topic() -> impl Strategy<Value = Topic> {
    let deciders = prop_oneof![Just(Deciders::Subject), groups().prop_map(Deciders::Reviewers)];
    (option::of(resources().prop_map(Vec::from_iter)), option::of(deciders))
        .prop_map(|(resources, deciders)| Topic { resources, deciders })
}

proptest! {
    #[test]
    fn merging_past_selectors_loses_no_event_and_stays_bounded(
        first in selector(),
        second in selector(),
        topic in topic(),
    ) {
        let merged = first.union(&second);
        prop_assert!(merged.selects(&topic) || !first.selects(&topic) && !second.selects(&topic));
        prop_assert!(merged.approver_groups.iter().flatten().count() <= limits::WEBHOOK_GROUPS_MAX);
    }
}

#[test]
fn an_event_keeps_the_selector_of_its_time() {
    let mut world = with_webhook();
    let before = world.state.chain_end(ALICE_TENANT) + 1;
    world.events(ALICE, new_agent(9).into());

    let approver_groups = Some(BTreeSet::from(["finance".to_owned()]));
    let narrow =
        UpdateWebhook { approver_groups: Some(approver_groups.clone()), ..update_webhook(1) };
    assert_eq!(world.events(ALICE, narrow.into()), ["webhook.updated"]);

    let webhook = &world.state.webhooks[&wh(1)];
    assert_eq!(webhook.selector_at(before).approver_groups, None);
    assert_eq!(webhook.selector_at(before + 1).approver_groups, approver_groups);
}

#[test]
fn a_selector_names_only_resources_that_exist() {
    let world = with_webhook();
    for resources in [BTreeSet::new(), BTreeSet::from([res(99)])] {
        let selector = Selector { resources: Some(resources.clone()), ..Selector::default() };
        let create = CreateWebhook { selector, ..new_webhook(2) };
        let update = UpdateWebhook { resources: Some(Some(resources)), ..update_webhook(1) };

        for action in [create.into(), update.into()] {
            assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, action))), "resources");
        }
    }
}
