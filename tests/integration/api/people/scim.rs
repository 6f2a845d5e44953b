//! SCIM offboarding, with requests modeled on Entra's and Okta's.

use authrai_core::Permission;
use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use crate::testkit::harness::{
    Caller, Prepared, TestNode, TestResponse, assert_fields, text, until_true,
};

const USER: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

/// An identity provider's SCIM client.
pub struct Scim {
    caller: Caller,
    /// The path at which an administrator manages the secret.
    secret_path: String,
}

impl Scim {
    /// Creates a new SCIM secret for the provider with this id.
    pub async fn of(admin: &Caller, provider: &str) -> Self {
        let secret_path = format!("/v1/identity-providers/{provider}/scim-secret");
        let made = admin.send(Method::POST, &secret_path, None).await.expect(201);
        let path = format!("/scim/v2/{provider}");
        assert!(text(&made, "scim_url").ends_with(&path), "{made}");
        let (url, key) = (format!("{}{path}", admin.url), Some(text(&made, "secret")));
        Self { caller: Caller { url, key, ..admin.clone() }, secret_path }
    }

    /// Like [`Self::of`], for a new provider that nobody signs in with.
    pub async fn new(admin: &Caller, name: &str) -> Self {
        let new = json!({"name": name, "issuer": format!("https://{name}.example")});
        let provider = admin.post("/v1/identity-providers", &new).await.expect(201);
        Self::of(admin, &text(&provider, "id")).await
    }

    fn request(&self, method: Method, path: &str, body: &Value) -> RequestBuilder {
        let request = self.caller.request(method, path).body(body.to_string());
        request.header("content-type", "application/scim+json; charset=utf-8")
    }

    pub async fn send(&self, method: Method, path: &str, body: &Value) -> TestResponse {
        TestResponse::to(self.request(method, path, body)).await.expect("a response")
    }

    /// Creates a user for the person with this subject, and returns its path.
    pub async fn create(&self, subject: &str) -> String {
        let user = json!({"userName": format!("{subject}@acme.example"), "externalId": subject});
        format!(
            "/Users/{}",
            text(&self.send(Method::POST, "/Users", &user).await.expect(201), "id")
        )
    }

    pub async fn patch(&self, path: &str, operations: Value) -> TestResponse {
        self.send(Method::PATCH, path, &patch(operations)).await
    }

    /// Sets `active` as Okta does.
    pub async fn set_active(&self, path: &str, active: bool) {
        assert_eq!(self.patch(path, activation(active)).await.expect(200)["active"], active);
    }

    pub async fn delete(&self, path: &str) -> TestResponse {
        self.caller.delete(path).await
    }

    async fn get(&self, path: &str) -> Value {
        let response = self.caller.get(path).await;
        assert_eq!(response.header("content-type"), Some("application/scim+json"));
        assert_eq!(response.header("cache-control"), Some("no-store"));
        response.expect(200)
    }

    /// Returns the `userName` of each user that a query finds.
    async fn names(&self, query: &str) -> Vec<String> {
        let list = self.get(&format!("/Users?{query}")).await;
        list["Resources"].as_array().expect("users").iter().map(|it| text(it, "userName")).collect()
    }
}

fn patch(operations: Value) -> Value {
    let schemas = json!(["urn:ietf:params:scim:api:messages:2.0:PatchOp"]);
    Value::from_iter([("schemas", schemas), ("Operations", operations)])
}

fn activation(active: bool) -> Value {
    json!([{"op": "replace", "value": {"active": active}}])
}

#[track_caller]
pub fn expect_error(response: &TestResponse, status: u16, kind: Option<&str>) {
    let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
    let expected = json!({"schemas": schemas, "status": status.to_string(), "scimType": kind});
    assert_fields(&response.expect(status), expected);
    assert_eq!(response.header("content-type"), Some("application/scim+json"));
}

/// Returns the requests that must wait for every lease. Two of them are retries after a lost
/// response.
pub async fn lease_requests(api: &Caller) -> Vec<Prepared> {
    let (scim, other) = (Scim::new(api, "scim").await, Scim::new(api, "replaced").await);
    let (inactive, deleted) = (scim.create("inactive").await, scim.create("deleted").await);
    scim.set_active(&inactive, false).await;
    assert_eq!(scim.delete(&deleted).await.status, 204);
    vec![
        ("SetScimSecret", api.request(Method::POST, &other.secret_path)),
        ("PutScimUser", scim.request(Method::POST, "/Users", &json!({"userName": "new"}))),
        ("EndScimUser", scim.request(Method::PATCH, &inactive, &patch(activation(false)))),
        (
            "EndScimSubject",
            scim.request(
                Method::PUT,
                "/Users/unknown",
                &json!({"externalId": "x", "active": false}),
            ),
        ),
        ("EndScimUser", scim.caller.request(Method::DELETE, &deleted)),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn entra_and_okta_requests_succeed() {
    let node = TestNode::start().await;
    entra(&Scim::new(&node.api, "entra").await).await;
    okta(&Scim::new(&node.api, "okta").await).await;
    let log = node.api.get("/v1/audit/export").await.text.to_lowercase();
    assert!(log.contains("scim_user.deleted") && log.contains("\"identity_provider\""), "{log}");
    for personal in ["lovelace", "acme.example", "4f1c-object", "00u-grace", "hunter2"] {
        assert!(!log.contains(personal), "{personal}");
    }
    node.stop().await;
}

async fn entra(scim: &Scim) {
    let probe = scim.get("/Users?aadOptscim062020&filter=userName+eq+%22a-random-guid%22").await;
    assert_fields(&probe, json!({"totalResults": 0, "Resources": [], "startIndex": 1}));
    let new = json!({
        "schemas": [USER, ENTERPRISE], "externalId": "4f1c-object", "userName": "Ada@acme.example",
        "active": true, "meta": {"resourceType": "User"}, "roles": [],
        "name": {"familyName": "Byron", "givenName": "Ada"}, ENTERPRISE: {"department": "Maths"},
    });
    let created = scim.send(Method::POST, "/Users", &new).await;
    let user = created.expect(201);
    let path = format!("/Users/{}", text(&user, "id"));
    assert_eq!(created.header("location"), user["meta"]["location"].as_str());
    assert_eq!(scim.get(&path).await, user);
    expect_error(&scim.send(Method::POST, "/Users", &new).await, 409, Some("uniqueness"));
    for (filter, found) in [
        ("userName eq \"ADA@ACME.EXAMPLE\"", 1),
        ("externalId eq \"4f1c-object\"", 1),
        ("externalId eq \"4F1C-OBJECT\"", 0),
    ] {
        assert_eq!(scim.names(&format!("filter={filter}")).await.len(), found, "{filter}");
    }
    let operations = json!([
        {"op": "Add", "path": "emails[type eq \"work\"].value", "value": "ada@acme.example"},
        {"op": "Replace", "path": "name.familyName", "value": "Lovelace"},
        {"op": "Add", "path": format!("{ENTERPRISE}:manager"), "value": "somebody"},
        {"op": "Replace", "path": "userName", "value": "lovelace@acme.example"},
        {"op": "Replace", "path": "active", "value": "False"},
    ]);
    let expected = json!({
        "userName": "lovelace@acme.example", "active": false,
        "name": {"familyName": "Lovelace", "givenName": "Ada"},
        "emails": [{"type": "work", "value": "ada@acme.example"}],
    });
    assert_fields(&scim.patch(&path, operations).await.expect(200), expected);
    assert!(scim.names("filter=userName eq \"ada@acme.example\"").await.is_empty());
    assert_eq!(scim.delete(&path).await.status, 204);
    for response in [scim.caller.get(&path).await, scim.delete(&path).await] {
        expect_error(&response, 404, None);
    }
    assert!(scim.names("").await.is_empty());
}

async fn okta(scim: &Scim) {
    assert_eq!(scim.get("/Users?startIndex=1&count=2").await["totalResults"], 0);
    let mut user = json!({
        "schemas": [USER], "userName": "grace@acme.example", "externalId": "00u-grace",
        "emails": [{"primary": true, "value": "grace@acme.example", "type": "work"}],
        "displayName": "Grace", "locale": "en-US", "groups": [], "password": "hunter2", "active": true,
    });
    let created = scim.send(Method::POST, "/Users", &user).await;
    assert!(!created.text.contains("hunter2"));
    let path = format!("/Users/{}", text(&created.expect(201), "id"));
    user["displayName"] = json!("Admiral");
    assert_eq!(scim.send(Method::PUT, &path, &user).await.expect(200)["displayName"], "Admiral");
    scim.set_active(&path, false).await;
    scim.set_active(&path, true).await;
    user["active"] = json!(false);
    assert_eq!(scim.send(Method::PUT, &path, &user).await.expect(200)["active"], false);

    join_all(["b", "c"].map(|subject| scim.create(subject))).await;
    let mut names = scim.names("startIndex=1&count=2").await;
    names.extend(scim.names("startIndex=3&count=2").await);
    names.sort();
    assert_eq!(names, ["b@acme.example", "c@acme.example", "grace@acme.example"]);
    assert_fields(&scim.get("/Users?count=0").await, json!({"totalResults": 3, "itemsPerPage": 0}));
}

#[tokio::test(flavor = "multi_thread")]
async fn harmless_requests_succeed_in_every_dialect() {
    let node = TestNode::start().await;
    let scim = Scim::new(&node.api, "acme").await;
    for path in [
        "/Groups?count=100",
        "/Groups?filter=displayName eq \"a\"",
        "/users/",
        "//Users?count=&filter=",
    ] {
        assert_fields(&scim.get(path).await, json!({"totalResults": 0, "Resources": []}));
    }
    for path in
        ["", "/", "/ServiceProviderConfigs", &format!("/Schemas/{}", USER.replace(':', "%3A"))]
    {
        scim.get(path).await;
    }
    expect_error(
        &scim.send(Method::POST, "/Groups", &json!({"displayName": "a"})).await,
        400,
        Some("mutability"),
    );
    scim.create("other").await;
    let emails =
        json!(["old@acme.example", {"type": "work", "value": "a@acme.example", "primary": ""}]);
    let user =
        json!({"userName": "ada", "externalId": 7, "name": "Ada", "active": 1, "emails": emails});
    let id = text(&scim.send(Method::POST, "/Users/", &user).await.expect(201), "id");
    for (filter, found) in [
        ("emails[type eq \"work\"].value eq \"A@acme.example\"", 1),
        ("emails[type eq \"work\"].value eq \"old@acme.example\"", 0),
        ("emails.value eq \"old@acme.example\" or userName sw \"oth\"", 2),
        ("emails eq \"a@acme.example\"", 1),
        ("(externalId eq \"7\") and active eq true", 1),
        ("userName eq \"ada\" and not (name pr)", 0),
        ("meta.lastModified gt \"2020-01-01T00:00:00.000Z\"", 2),
        (&format!("id eq \"{id}\""), 1),
        (&format!("id eq \"{id}\" and manager eq \"x\""), 0),
    ] {
        assert_eq!(scim.names(&format!("filter={filter}")).await.len(), found, "{filter}");
    }
    let path = format!("/Users/{id}/");
    for operations in [
        json!([]),
        json!([{"op": "replace", "path": "title"}]),
        json!({"op": "add", "path": "emails[type eq \"home\" and primary eq true].value", "value": "h"}),
    ] {
        scim.patch(&path, operations).await.expect(200);
    }
    let bare =
        scim.caller.with_key(None).request(Method::PATCH, &path).json(&json!({"active": false}));
    let bare = bare.header("authorization", scim.caller.key.as_deref().expect("a secret"));
    assert_eq!(TestResponse::to(bare).await.expect("a response").expect(200)["active"], false);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deactivation_is_never_lost_and_nothing_else_undoes_it() {
    let node = TestNode::start().await;
    let scim = Scim::new(&node.api, "acme").await;
    let (path, _) = (scim.create("ada").await, scim.create("taken").await);
    let off = json!({"op": "replace", "path": "active", "value": false});
    let long = json!({"op": "add", "path": "displayName", "value": "x".repeat(5_000)});
    let taken = json!({"userName": "TAKEN@acme.example", "active": false});
    for (method, body, status, kind) in [
        (Method::PATCH, patch(json!([{"op": "move"}, off])), 400, "invalidSyntax"),
        (Method::PATCH, patch(json!([off, long])), 400, "invalidValue"),
        (Method::PUT, json!({"active": false}), 400, "invalidValue"),
        (Method::PUT, taken, 409, "uniqueness"),
    ] {
        scim.set_active(&path, true).await;
        expect_error(&scim.send(method, &path, &body).await, status, Some(kind));
        assert_eq!(scim.get(&path).await["active"], false, "{body}");
    }
    let renamed = scim.send(Method::PUT, &path, &json!({"userName": "ada"})).await;
    assert_eq!(renamed.expect(200)["active"], false);

    // Each change that races with the deactivation starts from an active user.
    scim.set_active(&path, true).await;
    let add = |n: u8| json!([{"op": "add", "path": "emails", "value": [{"value": n.to_string()}]}]);
    let changes = join_all((0..5).map(|n| scim.patch(&path, add(n))));
    let (responses, ()) = tokio::join!(changes, scim.set_active(&path, false));
    responses.iter().for_each(|response| drop(response.expect(200)));
    let user = scim.get(&path).await;
    assert_eq!(
        (&user["active"], user["emails"].as_array().map(Vec::len)),
        (&json!(false), Some(5))
    );

    // The plan's rate limit is exhausted, but deactivations have their own.
    node.api.put("/v1/billing/plan", &json!({"plan": "free"})).await.expect(200);
    let rejected = async || scim.patch(&path, add(0)).await.status == 429;
    until_true("the rate is used up", async || {
        join_all((0..20).map(|_| rejected())).await.contains(&true)
    })
    .await;
    scim.set_active(&path, false).await;
    assert_eq!(scim.delete(&path).await.status, 204);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_authorizes_only_one_providers_users() {
    let node = TestNode::start_with(&[("rate_limits.oauth_per_address", "20")]).await;
    let api = &node.api;
    let (scim, other) = (Scim::new(api, "one").await, Scim::new(api, "other").await);
    let path = scim.create("ada").await;
    for key in [None, api.key.as_deref(), other.caller.key.as_deref()] {
        expect_error(&scim.caller.with_key(key).delete(&path).await, 401, None);
    }
    api.with_key(scim.caller.key.as_deref()).get("/v1/people").await.expect(401);
    for response in [other.caller.get(&path).await, other.delete(&path).await] {
        expect_error(&response, 404, None);
    }
    other.create("ada").await;
    let keys = format!("/v1/organizations/{}/api-keys", node.tenant("stranger", "live").await.0);
    let all = Permission::ALL.map(Permission::as_str).to_vec();
    let all = json!({"name": "all", "environment": "live", "permissions": all});
    let stranger = api.with_key(node.operator.post(&keys, &all).await.expect(201)["key"].as_str());
    let limited = node.key("live", &["people:write", "identity_providers:read"]).await;
    for (caller, status) in [(&stranger, 404), (&limited, 403)] {
        caller.send(Method::POST, &scim.secret_path, None).await.expect(status);
        caller.delete(&scim.secret_path).await.expect(status);
    }

    let huge = json!({"userName": "b", "title": "x".repeat(200_000)});
    expect_error(&scim.send(Method::POST, "/Users", &huge).await, 413, None);
    expect_error(&scim.caller.get("/Users?filter=title pr").await, 400, Some("invalidFilter"));
    expect_error(&scim.delete("/Schemas").await, 405, None);

    let replaced = api.send(Method::POST, &scim.secret_path, None).await.expect(201);
    let new = scim.caller.with_key(replaced["secret"].as_str());
    expect_error(&scim.caller.get(&path).await, 401, None);
    let rejected = async || scim.caller.get(&path).await.status == 429;
    until_true("the failures are limited", async || {
        join_all((0..30).map(|_| rejected())).await.contains(&true)
    })
    .await;
    assert_eq!(new.get(&path).await.expect(200)["active"], true);
    api.delete(&scim.secret_path).await.expect(200);
    assert!(matches!(new.get(&path).await.status.as_u16(), 401 | 429));
    node.stop().await;
}
