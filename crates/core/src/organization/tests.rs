//! Organization tests.

use serde_json::json;

use crate::{
    billing::*,
    id::*,
    organization::*,
    testing::{samples::*, world::*},
    *,
};

#[test]
fn retried_commands_neither_create_nor_change_an_organization() {
    let mut world = World::new();
    assert_eq!(
        world.events(OPERATOR, Action::CreateOrganization(new_org(5))),
        ["organization.created"]
    );
    assert!(world.events(OPERATOR, Action::CreateOrganization(new_org(5))).is_empty());
    let same = update_org(5, Some("Org 5"));
    assert!(world.events(OPERATOR, same).is_empty());
    let mut world = world.at(T0 + 1);
    let change = update_org(5, Some("New"));
    assert_eq!(world.events(OPERATOR, change), ["organization.updated"]);
    let updated = &world.state.organizations[&org(5)];
    assert_eq!(updated.name, "New");
    assert_eq!((updated.created_at, updated.updated_at), (T0, T0 + 1));
    // The retry is still recognized after the organization has been updated.
    assert!(world.events(OPERATOR, Action::CreateOrganization(new_org(5))).is_empty());
}

#[test]
fn invalid_organization_commands_are_rejected() {
    let world = World::new();
    let taken = Rejection::IdTaken(ResourceKind::Organization);
    let renamed = CreateOrganization { name: "Other".into(), ..new_org(1) };
    let system = CreateOrganization { id: OrgId::SYSTEM, ..new_org(1) };
    let unknown = Rejection::NotFound(ResourceKind::Organization);
    world.assert_rejected(vec![
        ("same id, another name", OPERATOR, Action::CreateOrganization(renamed), taken.clone()),
        ("the id of the cluster", OPERATOR, Action::CreateOrganization(system), taken),
        ("updating an unknown organization", OPERATOR, update_org(99, None), unknown),
    ]);
    let nameless =
        Action::CreateOrganization(CreateOrganization { name: " ".into(), ..new_org(8) });
    for action in [nameless, update_org(1, Some("a\0"))] {
        let result = world.state.decide(T0, &command(OPERATOR, action));
        assert_eq!(invalid_field(result), "name");
    }
}

#[test]
fn organizations_are_listed_newest_first() {
    let world = World::new();
    let (page, total) = world.state.organizations.page(&[()], collections::Span::new(0, 1)).ids();
    assert_eq!((page[0], page.len(), total), (org(2), 1, 2));
    assert_eq!(
        world.state.organizations.page(&[()], collections::Span::new(1, 10)).ids().0[0],
        org(1)
    );
    assert!(
        world.state.organizations.page(&[()], collections::Span::new(2, 10)).ids().0.is_empty()
    );
}

#[test]
fn each_change_of_the_status_has_its_event() {
    let mut world = World::new();
    for (suspended, expected) in [
        (false, vec![]),
        (true, vec!["organization.suspended"]),
        (true, vec![]),
        (false, vec!["organization.activated"]),
    ] {
        assert_eq!(world.events(OPERATOR, restrict_org(1, Some(suspended))), expected);
    }
    assert_eq!(world.state.organizations.status(org(1)), OrganizationStatus::Active);
}

#[test]
fn other_changes_keep_the_status_of_an_organization() {
    let mut world = World::new();
    world.events(OPERATOR, restrict_org(1, Some(true)));
    world.events(OPERATOR, update_org(1, Some("New")));
    world.events(OPERATOR, ChangePlan { org: org(1), plan: "small".into() }.into());
    let statuses = [1, 2].map(|n| world.state.organizations.status(org(n)));
    assert_eq!(statuses, [OrganizationStatus::Suspended, OrganizationStatus::Active]);
}

#[test]
fn organization_updates_are_atomic() {
    let mut world = World::new();
    let change = |plan: &str| {
        let (name, plan) = (Some("New".into()), Some(plan.into()));
        Action::from(UpdateOrganization { id: org(1), name, suspended: Some(true), plan })
    };
    assert_eq!(invalid_field(world.state.decide(T0, &command(OPERATOR, change("gold")))), "plan");
    let events = ["organization.updated", "organization.suspended", "billing.plan_downgraded"];
    assert_eq!(world.events(OPERATOR, change("small")), events);
    let changed = &world.state.organizations[&org(1)];
    let expected = ("New", OrganizationStatus::Suspended, "small");
    assert_eq!((changed.name.as_str(), changed.status, changed.plan.as_str()), expected);
}

#[test]
fn settings_belong_to_one_environment_and_their_event_shows_the_change() {
    let mut world = World::new();
    let change = UpdateSettings { verify_requires_target: Some(false), ..deny_by_default() };
    let decision =
        world.state.decide(T0, &command(ALICE, change.clone().into())).expect("accepted");
    let data = data_of(&decision.events[0].fact);
    let changes = json!({"default_effect": {"from": "allow", "to": "deny"}});
    assert_eq!(data, json!({"environment": "live", "changes": changes}));
    assert_eq!(world.events(ALICE, change.clone().into()), ["settings.updated"]);
    assert_eq!(world.events(ALICE, change.into()), [""; 0]);
    let effects = org(1).tenants().map(|it| world.state.organizations.settings(it).default_effect);
    assert_eq!(effects, [DefaultEffect::Deny, DefaultEffect::Allow]);
}

#[test]
fn command_that_lifts_a_restriction_is_never_retried() {
    let strict = deny_by_default;
    for (action, expected) in [
        (restrict_org(1, Some(true)), RetryEffect::Harmless),
        (restrict_org(1, Some(false)), RetryEffect::RestoresAccess),
        (strict().into(), RetryEffect::Harmless),
        (
            UpdateSettings { dynamic_registration: Some(true), ..strict() }.into(),
            RetryEffect::RestoresAccess,
        ),
        (UpdateSettings { documents: Some(None), ..strict() }.into(), RetryEffect::RestoresAccess),
        (
            UpdateSettings { default_effect: Some(DefaultEffect::Allow), ..strict() }.into(),
            RetryEffect::RestoresAccess,
        ),
        (
            UpdateSettings { verify_requires_target: Some(false), ..strict() }.into(),
            RetryEffect::RestoresAccess,
        ),
        (
            UpdateSettings { registered_resources_only: Some(false), ..strict() }.into(),
            RetryEffect::RestoresAccess,
        ),
    ] {
        let command = command(OPERATOR, action);
        assert_eq!(command.repeat(), expected, "{command:?}");
    }
}

#[test]
fn a_deleted_organization_keeps_its_record_and_loses_its_webhooks_domains_and_access() {
    let mut world = World::new();
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    world.events(ALICE, new_domain(1, "acme.example"));
    let delete = || Action::from(DeleteOrganization(org(1)));
    let events = ["webhook.deleted", "domain.deleted", "organization.deleted"];
    assert_eq!(world.events(OPERATOR, delete()), events);
    assert_eq!(world.events(OPERATOR, delete()), [""; 0]);
    assert!(world.state.webhooks.is_empty() && world.state.domains.is_empty());
    assert!(world.state.organizations.contains(&org(1)));
    for action in [
        restrict_org(1, Some(false)),
        update_org(1, Some("New")),
        ChangePlan { org: org(1), plan: "small".into() }.into(),
        new_key(9, 1, Environment::Live).into(),
    ] {
        let result = world.state.decide(T0, &command(OPERATOR, action));
        assert_eq!(result.unwrap_err(), Rejection::OrganizationDeleted);
    }
    let result = world.state.decide(T0, &command(ALICE, Action::CreateAgent(new_agent(9))));
    assert_eq!(result.unwrap_err(), Rejection::CallerUnknown);
}
