//! A resource whose upstream takes personal API keys, and its gateway.

use axum::{Router, routing::post};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::testkit::{
    browser::Person,
    harness::{Caller, Prepared, text},
    mcp_host::{Host, open_resource, returned},
};

pub const UPSTREAM: &str = "https://mcp.notes.example/mcp";
const RESOURCE: &str = "https://gateway.example/notes";
/// The parameters of an authorization request for the resource.
pub const REQUEST: [(&str, &str); 2] = [("resource", RESOURCE), ("scope", "notes")];

/// Registers the resource, and returns a caller with its gateway secret.
pub async fn gateway(admin: &Caller) -> Caller {
    let path = open_resource(admin, RESOURCE, &["notes"]).await;
    admin
        .patch(&path, &json!({"upstream": {"type": "api_key", "url": UPSTREAM}}))
        .await
        .expect(200);
    gateway_of(admin, &path).await
}

/// Returns a caller with a new gateway secret for the resource at `path`.
pub async fn gateway_of(admin: &Caller, path: &str) -> Caller {
    let created = admin.post(&format!("{path}/gateway-secret"), &json!({})).await;
    admin.with_key(Some(&text(&created.json(), "secret")))
}

/// Has a new person enter `key`, and returns the body with which the gateway asks for it.
pub async fn connect(admin: &Caller, key: &str) -> Value {
    let person = Person::new(admin, "Sam", &["member"]).await;
    let host = Host::register(admin).await;

    let mut form = host.ask(&person.browser, &REQUEST).await;
    form.fields.push(("upstream_key".into(), key.into()));
    let redirect = returned(&form.press(&person.browser, "allow").await);

    let tokens = host.redeem(&redirect["code"], &[]).await.expect(200);
    json!({"token": tokens["access_token"], "upstream_url": UPSTREAM})
}

/// Returns a request for each command on accounts that every node must see.
pub async fn lease_requests(admin: &Caller) -> Vec<Prepared> {
    let route = "/v1/upstream-tokens";
    let gateway = gateway(admin).await;
    let mut rejected = connect(admin, "rejected-key").await;
    let released = gateway.post(route, &rejected).await.expect(200);
    rejected["rejected_generation"] = released["generation"].clone();

    vec![
        ("DisconnectAccount", gateway.request(Method::POST, route).json(&rejected)),
        ("LinkAccount", oauth_callback(admin).await),
    ]
}

/// Has a new person consent to an OAuth upstream, and returns their request for the callback.
async fn oauth_callback(admin: &Caller) -> RequestBuilder {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let issuer = format!("http://{}", listener.local_addr().expect("an address"));
    let router = Router::new().route("/token", post(async || r#"{"access_token": "a"}"#));
    tokio::spawn(axum::serve(listener, router).into_future());

    let resource = "https://gateway.example/oauth";
    let path = open_resource(admin, resource, &["notes"]).await;
    let upstream = json!({
        "type": "oauth", "url": UPSTREAM, "issuer": issuer, "client_id": "client",
        "authorization_endpoint": format!("{issuer}/authorize"),
        "token_endpoint": format!("{issuer}/token"),
    });
    admin.patch(&path, &json!({"upstream": upstream})).await.expect(200);

    let browser = Person::new(admin, "Kim", &["member"]).await.browser;
    let host = Host::register(admin).await;
    let form = host.ask(&browser, &[("resource", resource), ("scope", "notes")]).await;
    let state = &returned(&form.press(&browser, "allow").await)["state"];

    let id = path.trim_start_matches("/v1/resources/");
    browser.request(Method::GET, &format!("/upstreams/{id}/callback?code=code&state={state}"))
}
