//! Protected resource tests.

use crate::{
    id::*,
    limits,
    protected_resource::*,
    testing::{call_samples::*, client_samples::*, world::*},
    *,
};

const KIND: ResourceKind = ResourceKind::ProtectedResource;

#[test]
fn a_url_is_registered_once_in_a_tenant() {
    let mut world = World::new();
    assert_eq!(world.events(ALICE, new_resource(1).into()), ["resource.created"]);
    assert_eq!(world.events(ALICE, new_resource(1).into()), [""; 0]);
    let same_url = |id| CreateResource { id: res(id), ..new_resource(1) };
    world.rejects("same URL", ALICE, same_url(2).into(), Rejection::Exists(KIND));
    let identifier = new_resource(1).key;
    let same_name = CreateResource { identifier, ..new_resource(2) };
    world.rejects(
        "identifier is the other's key",
        ALICE,
        same_name.into(),
        Rejection::Exists(KIND),
    );
    for (actor, id) in [(ALICE_TEST, 2), (BOB, 3)] {
        world.events(actor, same_url(id).into());
    }
    for name in ["https://R1.example/", "https://r1.example"] {
        let found = world.state.resources.with_identifier(ALICE_TENANT, name).map(|found| found.id);
        assert_eq!(found, Some(res(1)));
    }
    world.events(ALICE, DeleteResource(res(1)).into());
    assert!(world.state.resources.with_identifier(ALICE_TENANT, "https://r1.example").is_none());
    let of_bob = world
        .state
        .resources
        .with_identifier(Tenant::live(OrgId::from_ulid(2)), "https://r1.example");
    assert_eq!(of_bob.map(|found| found.id), Some(res(3)));
}

#[test]
fn invalid_resources_are_rejected() {
    let world = World::new();
    let scope = |name: &str| ResourceScope { name: name.into(), description: None };
    let many = (0..=limits::RESOURCE_SCOPES_MAX).map(|n| scope(&format!("s{n}")));
    let sample = || new_resource(1);
    for (field, new) in [
        ("identifier", CreateResource { identifier: String::new(), ..sample() }),
        ("identifier", CreateResource { key: "x".repeat(201), ..sample() }),
        ("name", CreateResource { name: " ".into(), ..sample() }),
        ("scopes", CreateResource { scopes: Vec::new(), ..sample() }),
        ("scopes", CreateResource { scopes: many.collect(), ..sample() }),
        ("scopes", CreateResource { scopes: vec![scope("db.*")], ..sample() }),
        ("scopes", CreateResource { scopes: vec![scope("a"), scope("a")], ..sample() }),
        ("default_scope", CreateResource { default_scope: Some(vec!["x".into()]), ..sample() }),
        ("documentation", CreateResource { documentation: Some("x".repeat(501)), ..sample() }),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, new.into()))), field);
    }
    let of_bob = CreateResource { agent: Some(agent(3)), ..sample() };
    let unknown = Rejection::NotFound(ResourceKind::Agent);
    world.rejects("another organization's agent", ALICE, of_bob.into(), unknown);
}

#[test]
fn tools_have_unique_names_known_scopes_and_a_bounded_size() {
    let mut world = World::new();
    let tool = || new_tool("refund", "db.read");
    let named = |n: usize| new_tool(&format!("tool-{n}"), "db.read");
    let audited = |audit_arguments| Tool { audit_arguments, ..tool() };
    let longest = vec!["x".repeat(limits::ARGUMENT_NAME_MAX_BYTES); limits::AUDITED_ARGUMENTS_MAX];
    let large = |n| Tool { audit_arguments: longest.clone(), ..named(n) };
    let create = |tools| Action::from(CreateResource { tools: Some(tools), ..new_resource(1) });
    for (field, tools) in [
        ("tools[0].name", vec![new_tool("a b", "db.read")]),
        ("tools[1].name", vec![tool(), tool()]),
        ("tools[0].scope", vec![new_tool("refund", "mail.send")]),
        ("tools[0].summary", vec![Tool { summary: Some("a\nb".into()), ..tool() }]),
        ("tools[0].audit_arguments", vec![audited(vec!["a".into(); 9])]),
        ("tools[0].audit_arguments", vec![audited(vec!["é".repeat(33)])]),
        ("tools", (0..=limits::TOOLS_MAX).map(named).collect()),
        ("tools", (0..limits::TOOLS_MAX).map(large).collect()),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, create(tools)))), field);
    }
    world.events(ALICE, create((0..limits::TOOLS_MAX).map(named).collect()));
    let scopes = Some(vec![ResourceScope { name: "db.write".into(), description: None }]);
    let removal = command(ALICE, UpdateResource { scopes, ..update_resource(1) }.into());
    assert_eq!(invalid_field(world.state.decide(T0, &removal)), "tools[0].scope");
}

#[test]
fn resource_is_found_by_its_agent() {
    let mut world = World::new();
    world.events(ALICE, CreateResource { agent: Some(agent(1)), ..new_resource(1) }.into());
    assert!(world.state.is_service_at(ALICE_TENANT, "https://R1.example/", agent(1)));
    assert!(world.state.is_service(ALICE_TENANT, agent(1)));
    let clear = UpdateResource { agent: Some(None), ..update_resource(1) };
    assert_eq!(world.events(ALICE, clear.into()), ["resource.updated"]);
    assert!(!world.state.is_service(ALICE_TENANT, agent(1)));
    world.rejects("other tenant", BOB, update_resource(1).into(), Rejection::NotFound(KIND));
    world.rejects("other tenant", BOB, DeleteResource(res(1)).into(), Rejection::NotFound(KIND));
}
