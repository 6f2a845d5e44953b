//! Table-driven tests of requests in the RFC, Entra and Okta dialects.

use authrai_core::{
    id::{OrgId, ProviderId, ScimUserId},
    scim_user::{ScimKey, ScimStatus, ScimUser},
};
use serde_json::{Value, json};

use super::{Changes, Search, Selection, Stored, User, schema::USER};
use crate::limits::{EMAILS_MAX, PAGE_USERS_MAX};

fn record(stored: Stored) -> ScimUser {
    ScimUser {
        id: ScimUserId::from_ulid(1),
        org: OrgId::from_ulid(1),
        provider: ProviderId::from_ulid(1),
        user_name: stored.user_name,
        user_name_key: Default::default(),
        external_id: stored.external_id,
        link: None,
        has_reactivated: false,
        status: if stored.active { ScimStatus::Active } else { ScimStatus::Inactive },
        attributes: stored.attributes,
        version: 1,
        created_at: 0,
        updated_at: 0,
    }
}

fn work() -> Value {
    json!({"type": "work", "value": "ada@acme.example", "primary": true})
}

fn ada(active: bool) -> ScimUser {
    let name = json!({"givenName": "Ada", "familyName": "Byron"});
    let body = json!({
        "userName": "ada", "externalId": "a1", "active": active, "name": name, "emails": [work()],
    });
    record(User::default().changed(&Changes::of_user(&body)).unwrap())
}

fn patch(operations: Value) -> Changes {
    Changes::of_patch(&Value::from_iter([("Operations", operations)]))
}

fn after(old: &ScimUser, changes: &Changes) -> Result<ScimUser, &'static str> {
    User::from(old).changed(changes).map(record).map_err(|error| error.kind)
}

#[test]
fn every_dialect_deactivates_despite_an_invalid_operation() {
    for operation in [
        json!({"op": "replace", "path": "active", "value": false}),
        json!({"op": "Replace", "path": "active", "value": "False"}),
        json!({"OP": "Add", "Path": "ACTIVE", "Value": "false"}),
        json!({"op": "replace", "path": format!("{USER}:active"), "value": false}),
        json!({"op": "replace", "value": {"active": false}}),
        json!({"op": "replace", "path": "active", "value": 0}),
        json!({"op": "Replace", "path": "active", "value": [{"$ref": null, "value": "False"}]}),
        json!({"op": "replace", "path": null, "value": {"Active": false, "active": true}}),
        json!({"op": "replace", "value": {USER: {"active": false}}}),
        json!({"op": "replace", "value": {format!("{USER}:active"): "False"}}),
    ] {
        let alone = patch(json!([operation]));
        assert!(alone.deactivates(), "{operation}");
        assert_eq!(after(&ada(true), &alone), Ok(ada(false)), "{operation}");
        let beside = patch(json!([{"op": "move"}, 7, operation]));
        assert!(beside.deactivates(), "{operation}");
        assert_eq!(after(&ada(true), &beside), Err("invalidSyntax"));
    }
    assert!(Changes::of_user(&json!({"active": false, "emails": 7})).deactivates());
}

#[test]
fn only_the_value_of_active_changes_access() {
    for changes in [
        Changes::of_user(&json!({"userName": "ada"})),
        Changes::of_user(&json!({"userName": "ada", "active": null})),
        patch(json!([{"op": "replace", "path": "displayName", "value": "false"}])),
        patch(json!([{"op": "remove", "path": "active", "value": false}])),
        patch(json!([{"op": "add", "path": "urn:example:User:active", "value": false}])),
        patch(json!([{"op": "add", "value": {"urn:example:User": {"active": true}}}])),
    ] {
        assert!(!changes.deactivates(), "{changes:?}");
        for old in [ada(true), ada(false)] {
            assert_eq!(after(&old, &changes).unwrap().status, old.status, "{changes:?}");
        }
    }
}

#[test]
fn a_user_keeps_only_the_attributes_of_the_schema() {
    let body = json!({
        "id": "x", "meta": {"created": 1}, "USERNAME": "ada", "password": "hunter2", "externalId": "",
        "name": {"GivenName": "Ada", "pet": "Puff"}, "emails": [], "groups": [{"value": "g"}],
        "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User": {"department": "Maths"},
    });
    let attributes = r#"{"name":{"givenName":"Ada"}}"#.to_owned();
    let expected = Stored { user_name: "ada".into(), external_id: None, active: true, attributes };
    assert_eq!(User::default().changed(&Changes::of_user(&body)), Ok(expected));
}

#[test]
fn a_patch_changes_the_place_that_its_path_names() {
    let home = json!({"type": "home", "value": "h"});
    let (given, family) = (json!({"givenName": "Ada"}), json!({"familyName": "King"}));
    let king = json!({"givenName": "Ada", "familyName": "King"});
    let changed = json!([{"type": "work", "value": "w", "primary": true}]);
    let first = json!({"value": "p", "primary": true});
    let second = json!({"type": "work", "value": "ada@acme.example", "primary": false});
    let null = || Value::Null;
    let many: Vec<_> = (0..=EMAILS_MAX).map(|n| json!({"value": n.to_string()})).collect();
    for (op, path, value, attribute, expected) in [
        ("Replace", "name.familyName", json!("King"), "name", king.clone()),
        ("replace", "name", family, "name", king.clone()),
        ("replace", "", json!({"name.familyName": "King"}), "name", king),
        ("remove", "NAME.FAMILYNAME", null(), "name", given),
        ("remove", "name", null(), "name", null()),
        ("remove", "active", null(), "active", null()),
        ("add", "externalId", json!("a2"), "externalId", json!("a2")),
        ("add", "password", json!("hunter2"), "password", null()),
        ("add", "addresses[type eq \"work\"].locality", json!("x"), "addresses", null()),
        ("Replace", "emails[type eq \"Work\"].value", json!("w"), "emails", changed.clone()),
        ("replace", "emails[primary eq true]", json!({"value": "w"}), "emails", changed),
        ("Add", "emails[type eq \"home\"].value", json!("h"), "emails", json!([work(), home])),
        ("add", "emails", json!([work(), home]), "emails", json!([work(), home])),
        ("add", "emails", first.clone(), "emails", json!([second, first])),
        ("replace", "emails", json!([home]), "emails", json!([home])),
        ("remove", "emails[type eq \"home\"].value", null(), "emails", json!([work()])),
        ("remove", "emails[type eq \"work\"]", null(), "emails", null()),
        ("replace", "emails", json!(many), "emails", json!(many[..EMAILS_MAX])),
        ("remove", "emails", null(), "emails", null()),
    ] {
        let user = after(&ada(true), &patch(json!([{"op": op, "path": path, "value": value}])));
        assert_eq!(User::show(&user.unwrap(), "")[attribute], expected, "{op} {path}");
    }
}

#[test]
fn invalid_write_reports_its_error_type() {
    for (operation, expected) in [
        (json!({"op": "copy", "path": "active", "value": true}), "invalidSyntax"),
        (json!({"op": "remove"}), "noTarget"),
        (json!({"op": "remove", "path": "userName"}), "mutability"),
        (json!({"op": "add", "path": "active"}), "invalidValue"),
        (json!({"op": "add", "path": "active", "value": "no"}), "invalidValue"),
        (json!({"op": "add", "path": "name", "value": true}), "invalidValue"),
        (json!({"op": "add", "path": "emails", "value": 7}), "invalidValue"),
        (json!({"op": "add", "value": false}), "invalidValue"),
        (json!({"op": "add", "path": 7, "value": 7}), "invalidPath"),
        (json!({"op": "add", "path": "active.value", "value": false}), "invalidPath"),
        (json!({"op": "add", "path": "emails[type eq \"work\"", "value": "x"}), "invalidPath"),
        (
            json!({"op": "add", "path": "emails[type is \"w\"].value", "value": "x"}),
            "invalidFilter",
        ),
    ] {
        assert_eq!(after(&ada(true), &patch(json!([operation]))), Err(expected), "{operation}");
    }
    assert_eq!(after(&ada(true), &Changes::of_patch(&json!({}))), Err("invalidSyntax"));
    assert_eq!(after(&ada(true), &Changes::of_user(&json!([]))), Err("invalidSyntax"));
    assert_eq!(after(&ada(true), &Changes::of_user(&json!({}))), Err("invalidValue"));
}

#[test]
fn a_filter_compares_the_user_name_in_any_case_or_the_exact_external_id() {
    let name = |text| Ok(Some(ScimKey::UserName(text)));
    let external = |text| Ok(Some(ScimKey::ExternalId(text)));
    for (filter, expected) in [
        ("userName eq \"Ada@Acme.example\"", name("Ada@Acme.example")),
        ("  USERNAME  EQ  \"a \\\"b\\\" or c\" ", name("a \"b\" or c")),
        (&format!("{USER}:userName eq \"ada\""), name("ada")),
        ("externalId eq \"A1\"", external("A1")),
        ("externalid eq A1", external("A1")),
        ("userName eq \"a\" or userName eq \"b\"", Ok(None)),
        ("userName sw \"a\"", Ok(None)),
        ("title eq \"a\"", Err("invalidFilter")),
        ("userName eq", Err("invalidFilter")),
        ("", Ok(None)),
        (&"(".repeat(4_000), Err("invalidFilter")),
    ] {
        let search = Search::read(&json!({ "filter": filter }));
        let key = search.as_ref().map(Search::key);
        assert_eq!(key.map_err(|error| error.kind), expected, "{filter}");
    }
}

#[test]
fn pages_start_at_one_and_have_a_maximum_size() {
    for (parameters, expected) in [
        (json!({"aadOptscim062020": ""}), Ok((0, PAGE_USERS_MAX))),
        (json!({"startIndex": "3", "count": "2"}), Ok((2, 2))),
        (json!({"startIndex": -1, "count": -1}), Ok((0, 0))),
        (json!({"startindex": 0, "count": 1_000_000}), Ok((0, PAGE_USERS_MAX))),
        (json!({"count": "many"}), Err("invalidValue")),
    ] {
        let page = Search::read(&parameters).map(|search| (search.offset, search.count));
        assert_eq!(page.map_err(|error| error.kind), expected, "{parameters}");
    }
}

#[test]
fn response_has_the_selected_attributes_and_always_its_id() {
    let user = json!({"id": "1", "userName": "ada", "emails": [work()]});
    let addresses = json!([{"value": "ada@acme.example"}]);
    for (parameters, expected) in [
        (json!({}), user.clone()),
        (json!({"attributes": format!("{USER}:USERNAME")}), json!({"id": "1", "userName": "ada"})),
        (json!({"attributes": "emails.value, title"}), json!({"id": "1", "emails": addresses})),
        (json!({"excludedAttributes": ["id", "emails", "userName"]}), json!({"id": "1"})),
    ] {
        assert_eq!(Selection::read(&parameters).of(user.clone()), expected, "{parameters}");
    }
}
