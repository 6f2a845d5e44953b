//! Tests for domain names, verification, ownership and stale lookups.

use std::sync::Arc;

use crate::{
    dns_domain::*,
    id::*,
    limits,
    reply::*,
    testing::{samples::*, world::*},
    tests::golden::check,
    *,
};

/// Builds the result of lookup `id` for domain `n`, started in the current state.
fn lookup(world: &World, n: u128, id: u8, seen: TxtLookup) -> RecordDomainCheck {
    let domain = &world.state.domains[&dom(n)];
    RecordDomainCheck {
        id: [id; 16],
        domain: domain.id,
        challenge: domain.challenge,
        epoch: domain.epoch,
        seen,
    }
}

/// Returns TXT records that include domain `n`'s.
fn records(world: &World, n: u128) -> TxtLookup {
    TxtLookup::Texts(vec!["v=spf1 -all".into(), world.state.domains[&dom(n)].txt_value()])
}

/// Returns the report of a lookup that finds the record of domain `n`.
fn found(world: &World, n: u128, id: u8) -> Action {
    Action::RecordDomainCheck(lookup(world, n, id, records(world, n)))
}

/// Returns the report of a lookup that does not find the name of domain `n`.
fn missing(world: &World, n: u128, id: u8) -> Action {
    Action::RecordDomainCheck(lookup(world, n, id, TxtLookup::NoName))
}

/// Returns the state in which both Alice and Bob claim `a.example`, as domains 1 and 2.
fn with_domains() -> World {
    let mut world = World::new();
    assert_eq!(world.events(ALICE, new_domain(1, "a.example")), ["domain.created"]);
    assert_eq!(world.events(BOB, new_domain(2, "a.example")), ["domain.created"]);
    world
}

/// Returns organization `n`'s verified domain names.
fn verified(world: &World, n: u128) -> Vec<String> {
    let names = world.state.domains.verified(org(n));
    names.into_iter().flat_map(|names| names.iter()).map(ToString::to_string).collect()
}

#[test]
fn a_lookup_sets_the_status_and_only_a_change_is_audited() {
    for (before, is_found, after, event) in [
        (DomainStatus::Pending, true, DomainStatus::Verified, "domain.verified"),
        (DomainStatus::Pending, false, DomainStatus::Failed, "domain.failed"),
        (DomainStatus::Verified, true, DomainStatus::Verified, "-"),
        (DomainStatus::Verified, false, DomainStatus::Failed, "domain.lost"),
        (DomainStatus::Failed, true, DomainStatus::Verified, "domain.verified"),
        (DomainStatus::Failed, false, DomainStatus::Failed, "-"),
    ] {
        let mut world = with_domains();
        match before {
            DomainStatus::Pending => {}
            DomainStatus::Verified => drop(world.events(ALICE, found(&world, 1, 1))),
            DomainStatus::Failed => drop(world.events(ALICE, missing(&world, 1, 1))),
        }
        let world = &mut world.at(T0 + 7);
        let action = if is_found { found(world, 1, 2) } else { missing(world, 1, 2) };
        assert_eq!(world.events(NODE, action), [event], "{before:?}");
        let domain = &world.state.domains[&dom(1)];
        assert_eq!((domain.status, domain.last_checked_at), (after, Some(T0 + 7)), "{before:?}");
        let expected: &[&str] = if is_found { &["a.example"] } else { &[] };
        assert_eq!(verified(world, 1), expected);
    }
}

#[test]
fn only_the_exact_text_proves_control_of_a_domain() {
    let world = with_domains();
    let domain = &world.state.domains[&dom(1)];
    assert_eq!(domain.txt_name(), "_authrai-challenge.a.example");
    let value = domain.txt_value();
    assert_eq!(value, "authrai-verification=AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE");
    let others = world.state.domains[&dom(2)].txt_value();
    for text in [format!("{value} "), value[1..].to_owned(), value.to_lowercase(), others] {
        let report = lookup(&world, 1, 1, TxtLookup::Texts(vec![text]));
        let mut world = world.clone();
        let events = world.events(ALICE, Action::RecordDomainCheck(report));
        assert_eq!(events, ["domain.failed"]);
    }
}

#[test]
fn superseded_lookup_is_rejected() {
    let mut world = with_domains();
    let slow = lookup(&world, 1, 1, TxtLookup::NoName);
    world.events(ALICE, found(&world, 1, 2));
    let stale = Err(Rejection::DomainCheckStale);
    assert_eq!(world.run_as(ALICE, Action::RecordDomainCheck(slow.clone())), stale);
    assert_eq!(verified(&world, 1), ["a.example"]);

    // A new domain reuses a deleted domain's id.
    world.events(ALICE, DeleteDomain(dom(1)).into());
    let new = CreateDomain { id: dom(1), name: "a.example".into(), challenge: [9; 32] };
    world.events(ALICE, Action::CreateDomain(new));
    assert_eq!(world.run_as(ALICE, Action::RecordDomainCheck(slow)), stale);
}

#[test]
fn retried_command_is_a_no_op_with_the_same_reply() {
    let mut world = with_domains();
    let action = found(&world, 1, 1);
    let first = world.run_as(ALICE, action.clone()).expect("accepted");
    let second = world.run_as(ALICE, action).expect("accepted");
    assert_eq!((first.1.as_slice(), second.1.as_slice()), (&["domain.verified"][..], &[][..]));
    assert_eq!(first.0, second.0);

    let create = new_domain(1, "a.example");
    let (outcome, events) = world.run_as(ALICE, create).expect("accepted");
    assert_eq!((outcome, events), (first.0, vec![]));
    let other = new_domain(1, "b.example");
    assert_eq!(world.run_as(ALICE, other), Err(Rejection::IdTaken(ResourceKind::Domain)));
}

#[test]
fn only_one_organization_can_hold_a_verified_name() {
    let mut world = with_domains();
    world.events(ALICE, found(&world, 1, 1));
    let held = Err(Rejection::DomainHeld);
    assert_eq!(world.run_as(BOB, found(&world, 2, 1)), held);
    assert_eq!((verified(&world, 1), verified(&world, 2)), (vec!["a.example".into()], vec![]));
    world.events(BOB, missing(&world, 2, 1));
    assert_eq!(world.run_as(BOB, found(&world, 2, 2)), held, "after a lookup that failed");

    world.events(ALICE, missing(&world, 1, 2));
    world.events(BOB, found(&world, 2, 3));
    assert_eq!(world.run_as(NODE, found(&world, 1, 3)), held, "a lookup by a node");
    world.events(BOB, DeleteDomain(dom(2)).into());
    assert_eq!(world.events(NODE, found(&world, 1, 4)), ["domain.verified"]);
}

#[test]
fn once_verified_domains_are_looked_up_again_in_the_order_of_their_last_lookup() {
    let mut world = World::new();
    let due = |world: &World, by| -> Vec<DomainId> {
        let all = world.state.domains.to_recheck((0, dom(0)), by);
        all.map(|(_, domain)| domain.id).collect()
    };
    for (n, at) in [(3, T0), (1, T0 + 1), (2, T0 + 2)] {
        world = world.at(at);
        world.events(ALICE, new_domain(n, &format!("{n}.example")));
        world.events(ALICE, missing(&world, n.into(), 1));
        assert_eq!(due(&world, T0 + 9).len(), usize::from(n % 3), "never verified: {n}");
        world.events(ALICE, found(&world, n.into(), 2));
    }
    assert_eq!(due(&world, T0 + 9), [dom(3), dom(1), dom(2)]);
    assert_eq!(due(&world, T0 + 1), [dom(3), dom(1)]);
    let (place, _) = world.state.domains.to_recheck((0, dom(0)), T0).next().expect("due");
    let rest: Vec<_> = world.state.domains.to_recheck(place, T0 + 9).collect();
    assert_eq!(rest.len(), 2, "the domains after a place");

    world = world.at(T0 + 5);
    world.events(NODE, missing(&world, 3, 3));
    assert_eq!(due(&world, T0 + 9), [dom(1), dom(2), dom(3)], "lost domains are looked up too");
    world.events(ALICE, DeleteDomain(dom(1)).into());
    assert_eq!(due(&world, T0 + 9), [dom(2), dom(3)]);
}

#[test]
fn invalid_domain_commands_are_rejected() {
    let mut world = with_domains();
    let create = |name: &str| new_domain(7, name);
    for invalid in [
        "",
        "a",
        "a.",
        ".a",
        "a..b",
        "A.example",
        "é.example",
        "a_b.example",
        "-a.example",
        "a-.example",
        "*.example",
        "a b.example",
        "192.0.2.1",
        "a.1",
        &format!("{}.example", "a".repeat(64)),
        &format!("{}example", "a.".repeat(120)),
    ] {
        let result = world.state.decide(T0, &command(ALICE, create(invalid)));
        assert_eq!(invalid_field(result), "domain", "{invalid}");
    }
    let too_long = TxtLookup::Texts(vec!["x".repeat(limits::DOMAIN_SEEN_MAX_CHARS + 1)]);
    let too_many = TxtLookup::Texts(vec![String::new(); limits::DOMAIN_SEEN_MAX + 1]);
    let with_control = TxtLookup::Texts(vec!["\u{0}".into()]);
    for seen in [too_long, too_many, with_control] {
        let report = Action::RecordDomainCheck(lookup(&world, 1, 1, seen));
        assert_eq!(invalid_field(world.state.decide(T0, &command(NODE, report))), "seen");
    }
    let unknown = Rejection::NotFound(ResourceKind::Domain);
    let lookup_of_bob = Action::RecordDomainCheck(lookup(&world, 2, 1, TxtLookup::NoName));
    world.assert_rejected(vec![
        ("the same name twice", ALICE, create("a.example"), Rejection::DomainListed(dom(1))),
        ("deleting a domain of Bob", ALICE, DeleteDomain(dom(2)).into(), unknown.clone()),
        ("deleting an unknown domain", ALICE, DeleteDomain(dom(9)).into(), unknown.clone()),
        ("a lookup of a domain of Bob", ALICE, lookup_of_bob, unknown),
    ]);
    for n in 0..limits::DOMAINS_PER_ORGANIZATION_MAX - 1 {
        let id = dom(1_000 + n as u128);
        let new = CreateDomain { id, name: format!("{n}.example"), challenge: [1; 32] };
        world.events(ALICE, Action::CreateDomain(new));
    }
    let result = world.run_as(ALICE, create("one-more.example"));
    assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
    world.events(BOB, create("one-more.example"));
}

#[test]
fn events_of_domains_belong_to_the_live_chain_and_show_the_result_of_the_lookup() {
    let mut world = with_domains();
    let report = found(&world, 1, 1);
    let decision = world.state.decide(T0, &command(ALICE, report)).expect("accepted");
    assert_eq!(decision.events[0].chain, ALICE_TENANT);
    let report = missing(&world, 1, 1);
    let decision = world.state.decide(T0, &command(ALICE, report)).expect("accepted");
    assert_eq!(
        data_of(&decision.events[0].fact),
        serde_json::json!({
            "domain_id": dom(1).to_string(),
            "domain": "a.example",
            "status": "failed",
            "seen": ["NXDOMAIN: the name does not exist"],
        })
    );
    world.events(ALICE, DeleteDomain(dom(1)).into());
}

#[test]
fn domain_encodings_are_stable() {
    let record = RecordDomainCheck {
        id: [1; 16],
        domain: dom(2),
        challenge: [3; 32],
        epoch: 4,
        seen: TxtLookup::NoTexts,
    };
    check(&[
        (
            new_domain(1, "a.b"),
            "01780000000000000000000000000000000103612e620101010101010101010101010101010101010101010101010101010101010101",
        ),
        (DeleteDomain(dom(1)).into(), "017900000000000000000000000000000001"),
        (
            Action::RecordDomainCheck(record),
            "017a010101010101010101010101010101010000000000000000000000000000000203030303030303030303030303030303030303030303030303030303030303030402",
        ),
    ]);
    check(&[(
        Outcome::Domain(Arc::new(a_domain())),
        "0123000000000000000000000000000000010000000000000000000000000000000103612e620202020202020202020202020202020202020202020202020202020202020202020101010163010303030303030303030303030303030301040506010700",
    )]);
    check(&[
        (Rejection::NotFound(ResourceKind::Domain), "01020a"),
        (Rejection::DomainListed(dom(1)), "012300000000000000000000000000000001"),
        (Rejection::DomainHeld, "0124"),
        (Rejection::DomainCheckStale, "0125"),
    ]);
    check(&[
        (TxtLookup::Texts(vec!["a".into()]), "0101010161"),
        (TxtLookup::NoTexts, "0102"),
        (TxtLookup::NoName, "0103"),
    ]);
    check(&[
        (DomainStatus::Pending, "0101"),
        (DomainStatus::Verified, "0102"),
        (DomainStatus::Failed, "0103"),
    ]);
}
