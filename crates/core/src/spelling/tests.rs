//! Tests that keys never change, and that decisions use the ones that commands carry.

use std::fmt::Write;

use authrai_codec::Sha256;

use super::{current::*, *};
use crate::{
    Action, Rejection, Version,
    audit::tags::normal_target_tag,
    characters,
    collections::NameIndex,
    protected_resource::{CreateResource, DeleteResource},
    testing::{client_samples::*, people_samples::*, world::*},
    token::{RequestRef, TokenRequest},
};

/// What commit 12a4c1a6 computed. The file's header gives its format.
const CORPUS: &str = include_str!("../../../../tests/vectors/keys.txt");
const BLOCK: u32 = 0x1000;

fn corpus_rows(kind: &str) -> impl Iterator<Item = Vec<&'static str>> {
    let rows = CORPUS.lines().map(|line| line.split('\t').collect::<Vec<_>>());
    rows.filter(move |row| row[0] == kind)
}

/// Compares the corpus's digests for `kind` with the keys that `key_of` gives every code point
/// up to `last`.
fn check_every_code_point(kind: &str, last: char, key_of: impl Fn(char) -> String) {
    let mut starts = (0..=u32::from(last)).step_by(BLOCK as usize);
    for digest in corpus_rows(kind).flat_map(|row| row.into_iter().skip(1)) {
        let start = starts.next().expect("a block per digest");
        let mut keys = String::new();
        for c in (start..start + BLOCK).filter_map(char::from_u32) {
            let _ = writeln!(keys, "{}", key_of(c));
        }

        let found = hex::encode(&Sha256::digest(keys)[..4]);
        assert_eq!(found, digest, "a {kind} has a new key in the block at U+{start:04X}");
    }
    assert_eq!(starts.next(), None, "the corpus ends early");
}

fn target_key(target: &str) -> String {
    legacy::key(Raw::Target(target)).into_owned()
}

#[tier::extended]
#[test]
fn every_code_point_in_a_host_keeps_its_key() {
    check_every_code_point("host", char::MAX, |c| target_key(&format!("HTTPS://a{c}.example")));
}

#[tier::extended]
#[test]
fn every_code_point_in_a_right_to_left_host_keeps_its_key() {
    // Later planes have no such letters.
    check_every_code_point("right-to-left host", '\u{1ffff}', |c| match c {
        // See `authrai_token::target`'s parser.
        '\u{1b3a}' | '\u{1b3c}' | '\u{1b42}' => String::new(),
        _ => target_key(&format!("HTTPS://\u{5d0}{c}\u{5d0}.example")),
    });
}

#[tier::extended]
#[test]
fn every_code_point_in_a_path_keeps_its_key() {
    check_every_code_point("path", char::MAX, |c| target_key(&format!("HTTPS://h/a{c}b")));
}

#[tier::extended]
#[test]
fn every_code_point_in_a_name_keeps_its_key() {
    check_every_code_point("name", char::MAX, |c| {
        // The form of a final sigma depends on the characters around it.
        let name = format!("{c}A{c}Σ{c}");
        let folded = legacy::key(Raw::ResourceName(&name));
        assert_eq!(folded_name(&name), folded);

        let label = c.to_string();
        let user = legacy::key(Raw::UserName(&name));
        let label = legacy::key(Raw::UnitLabel(&label));
        format!("{folded}|{user}|{label}|{}|{}", characters::is_space(c), characters::is_control(c))
    });
}

#[test]
fn urls_that_parsers_disagree_about_keep_their_keys() {
    let rows: Vec<_> = corpus_rows("url").collect();
    assert!(!rows.is_empty());
    for row in rows {
        assert_eq!(target_key(row[1]), row[2], "{}", row[1]);
    }
}

fn upgraded_world() -> World {
    let mut world = World::with_people();
    world.state.version = Version::NEWEST;
    world
}

/// A target whose normal form no parser would compute, as if a node had other tables.
fn carrying(text: &str, normal: &str) -> Target {
    Target::with_key(text, Since::new(MatchKey::new(text, normal)))
}

fn issue(world: &mut World, n: u128, target: Target) {
    let token = world.service_token(n, 1).with(|request| request.target_service = target);
    world.accepts(&by_holder(token));
}

#[test]
fn a_revocation_compares_the_carried_normal_form() {
    let mut world = upgraded_world();
    let key = new_resource(1).key;
    issue(&mut world, 10, carrying("https://alias.example", &key));
    issue(&mut world, 11, carrying("HTTPS://r1.example", "https://other.example"));
    issue(&mut world, 12, "HTTPS://r1.example".into());

    world.events(ALICE, DeleteResource(res(1)).into());
    assert_eq!([10, 11, 12].map(|n| world.is_valid(n)), [false, true, false]);
}

#[test]
fn a_token_that_was_revoked_by_a_url_with_a_caret_stays_revoked() {
    let mut world = World::with_people();
    let url = "https://r2.example/a^b";
    issue(&mut world, 10, "HTTPS://r2.example/a^b".into());
    let create = CreateResource { identifier: url.into(), key: url.into(), ..new_resource(2) };
    world.events(ALICE, create.into());

    assert!(!world.is_valid(10));
}

#[test]
fn an_identifier_keeps_the_key_that_it_was_registered_with() {
    let mut world = upgraded_world();
    let create = CreateResource { key: "https://older.example".into(), ..new_resource(2) };
    let target = Target::from(create.identifier.as_str());
    world.events(ALICE, create.into());

    let target = target.for_log(&world.state, ALICE_TENANT);
    issue(&mut world, 10, target);
    world.events(ALICE, DeleteResource(res(2)).into());
    assert!(!world.is_valid(10));
}

#[test]
fn a_request_enters_the_log_with_its_own_form_or_else_todays() {
    let state = upgraded_world().state;
    for (target_service, normal) in [
        ("HTTPS://Bank.example/".into(), "https://bank.example"),
        (carrying("HTTPS://Bank.example/", "https://older.example"), "https://older.example"),
    ] {
        let request = TokenRequest { target_service, ..new_request(1, 300) };
        let logged = RequestRef::Token(&request).for_log(&state, ALICE_TENANT, false);
        assert_eq!(*logged.to_ref().target_service(), carrying("HTTPS://Bank.example/", normal));
    }
}

#[test]
fn commands_carry_keys_only_once_every_node_reads_them() {
    let mut state = World::with_people().state;
    for (active, needed) in [(2, 1), (3, 3)] {
        state.version = Version(active);
        let target = Target::from("payments").for_log(&state, ALICE_TENANT);
        assert_eq!(crate::codec::version_of(&target), Version(needed));

        for key in [resource_name_key("a", state.version), user_name_key("a", state.version)] {
            assert_eq!(crate::codec::version_of(&key), Version(needed));
        }
    }
}

#[test]
fn a_name_is_a_duplicate_if_its_carried_key_or_its_spelling_is() {
    let named = |n, name: &str, key: &str| -> Action {
        let name_key = Since::new(MatchKey::new(name, key));
        CreateResource { name: name.into(), name_key, ..new_resource(n) }.into()
    };
    let mut world = upgraded_world();
    // As Unicode 17 sees it, where U+A7DD is not yet the capital of U+0277.
    world.events(ALICE, named(2, "\u{a7dd}", "\u{a7dd}"));

    for (name, key, is_duplicate) in [
        ("\u{277}", "\u{277}", false),
        ("\u{a7dd}", "\u{277}", true),
        ("Other", "resource 1", true),
        ("RESOURCE 1", "other", false),
    ] {
        let decided = world.clone().run_as(ALICE, named(3, name, key));
        assert_eq!(matches!(decided, Err(Rejection::Invalid(_))), is_duplicate, "{name}");
    }
    let found = world.state.resources.by_name(ALICE_TENANT, "\u{a7dd}");
    assert_eq!(found.map(|resource| resource.id), Some(res(2)));
}

#[test]
fn names_that_came_to_share_a_key_are_both_found_in_any_order() {
    let names = [("\u{277}", 1), ("\u{a7dd}", 2)];
    let key = "\u{277}";
    for order in [names, [names[1], names[0]]] {
        let mut index = NameIndex::default();
        for (name, id) in order {
            index.insert((), name, key, id);
        }
        assert_eq!(names.map(|(name, _)| index.find((), name, key)), [Some(1), Some(2)]);
        assert_eq!(index.find((), " \u{277}", key), Some(1));

        index.remove((), names[0].0, key, 1);
        assert_eq!(index.find((), names[0].0, key), Some(2));
    }
}

#[test]
fn a_search_by_target_finds_events_with_and_without_a_carried_form() {
    let state = upgraded_world().state;
    for text in [
        "Payments",
        "why?",
        "HTTPS://Bank.example/?key=secret",
        "https://user:secret@Bank.example:443/a/#b",
        "grpc://reader@Bank.example/?a",
        "file:///?a",
        "URN:Example:Files?a",
    ] {
        let legacy = Target::from(text);
        for target in [legacy.for_log(&state, ALICE_TENANT), legacy] {
            assert_eq!(normal_target_tag(&target.recorded().normal()), target_tag(text), "{text}");
        }
    }
}
