//! A mock browser with a cookie jar, and local people who sign in with it.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use reqwest::{Client, Method, RequestBuilder, header::HeaderName, redirect};
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestResponse, client_builder, text};

/// A browser that visits one node. It stores cookies and does not follow redirects. Clones share
/// the cookie jar.
#[derive(Clone)]
pub struct Browser {
    pub client: Client,
    /// The URL of the node.
    pub url: String,
    cookies: Arc<Mutex<BTreeMap<String, String>>>,
}

impl Browser {
    /// Returns a browser that has signed in with the key of `caller`.
    pub async fn with_key_of(caller: &Caller) -> Self {
        let browser = Self::new(&caller.url);
        let start = browser.request(Method::POST, "/v1/session");
        browser.send(start.bearer_auth(caller.key.as_deref().expect("a key"))).await.expect(200);
        browser
    }

    /// Returns a browser without cookies for the node at `url`.
    pub fn new(url: &str) -> Self {
        let client = client_builder().redirect(redirect::Policy::none());
        Self { client: client.build().expect("a client"), url: url.into(), cookies: Arc::default() }
    }

    /// Returns the same browser pointed at another node, as if behind a load balancer.
    pub fn at(&self, url: &str) -> Self {
        Self { url: url.into(), ..self.clone() }
    }

    /// Returns a separate browser with copies of the cookies, as a thief would have.
    pub fn copy(&self) -> Self {
        let cookies = self.cookies.lock().clone();
        Self { cookies: Arc::new(Mutex::new(cookies)), ..self.clone() }
    }

    /// Returns the value of the `Cookie` header.
    pub fn cookies(&self) -> String {
        let jar = self.cookies.lock();
        jar.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("; ")
    }

    /// Returns an API client that sends the current cookies and acts in `environment`.
    pub fn caller(&self, environment: &str) -> Caller {
        let cookies = self.cookies();
        let headers = [
            ("cookie", cookies.as_str()),
            ("authrai-session", "1"),
            ("authrai-environment", environment),
        ];
        let headers = headers.map(|(name, value)| {
            (name.parse::<HeaderName>().expect("a name"), value.parse().expect("a value"))
        });
        let client = client_builder().default_headers(headers.into_iter().collect());
        Caller { client: client.build().expect("a client"), url: self.url.clone(), key: None }
    }

    /// Starts building a request with the cookies. `target` is a path on the node or an absolute
    /// URL.
    pub fn request(&self, method: Method, target: &str) -> RequestBuilder {
        let base = if target.starts_with('/') { self.url.as_str() } else { "" };
        let request = self.client.request(method, format!("{base}{target}"));
        match self.cookies() {
            none if none.is_empty() => request,
            cookies => request.header("cookie", cookies),
        }
    }

    /// Sends a request and stores any cookies the response sets.
    pub async fn send(&self, request: RequestBuilder) -> TestResponse {
        let response = TestResponse::to(request).await.expect("a response");
        let mut jar = self.cookies.lock();
        for line in response.headers.get_all("set-cookie") {
            let pair = line.to_str().expect("ASCII").split(';').next();
            match pair.and_then(|pair| pair.split_once('=')).expect("a cookie") {
                (name, "") => jar.remove(name),
                (name, value) => jar.insert(name.into(), value.into()),
            };
        }
        response
    }

    pub async fn get(&self, target: &str) -> TestResponse {
        self.send(self.request(Method::GET, target)).await
    }

    /// Posts a form, as one of the node's pages would.
    pub async fn post_form(&self, target: &str, fields: &[(&str, &str)]) -> TestResponse {
        self.send(self.form(target, fields)).await
    }

    /// Returns the request that posts a form.
    pub fn form(&self, target: &str, fields: &[(&str, &str)]) -> RequestBuilder {
        let body =
            url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let request = self.request(Method::POST, target).header("origin", &self.url);
        request.header("content-type", "application/x-www-form-urlencoded").body(body)
    }

    /// Calls the API in the live environment, as the dashboard does.
    pub async fn api(&self, method: Method, path: &str, body: Option<&Value>) -> TestResponse {
        self.api_with(method, path, body, &[]).await
    }

    /// Like [`Self::api`], with extra headers.
    pub async fn api_with(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        headers: &[(&str, &str)],
    ) -> TestResponse {
        let mut request = self.request(method, path).header("authrai-session", "1");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.send(match body {
            Some(body) => request.json(body),
            None => request,
        })
        .await
    }

    pub async fn post(&self, path: &str, body: &Value) -> TestResponse {
        self.api(Method::POST, path, Some(body)).await
    }

    pub async fn patch(&self, path: &str, body: &Value) -> TestResponse {
        self.api(Method::PATCH, path, Some(body)).await
    }

    pub async fn delete(&self, path: &str) -> TestResponse {
        self.api(Method::DELETE, path, None).await
    }

    /// Submits the form on a sign-in link's page.
    pub async fn open_link(&self, sign_in_url: &str) -> TestResponse {
        self.send(self.link_form(sign_in_url)).await
    }

    /// Returns the request that submits a sign-in link's form.
    pub fn link_form(&self, sign_in_url: &str) -> RequestBuilder {
        let (_, secret) = sign_in_url.split_once('#').expect("a fragment");
        self.form("/sign-in/link", &[("secret", secret)])
    }
}

/// A local person who is signed in.
#[derive(Clone)]
pub struct Person {
    pub id: String,
    /// The organization id.
    pub org: String,
    pub browser: Browser,
}

impl Person {
    /// Creates a person with these roles, and signs them in. `admin` has every permission.
    pub async fn new(admin: &Caller, name: &str, roles: &[&str]) -> Self {
        let email = format!("{}@example.com", name.to_lowercase().replace(' ', "."));
        let body = json!({"name": name, "email": email, "roles": roles});
        let made = admin.post("/v1/people", &body).await.expect(201);
        let browser = signed_in(&admin.url, &made).await;
        Self { id: text(&made, "id"), org: text(&made, "organization_id"), browser }
    }

    /// Returns the path of the person in the API.
    pub fn path(&self) -> String {
        format!("/v1/people/{}", self.id)
    }

    /// Signs the person in with a new link, in a new browser.
    pub async fn another_browser(&self, admin: &Caller) -> Browser {
        let path = format!("{}/sign-in-link", self.path());
        signed_in(&admin.url, &admin.send(Method::POST, &path, None).await.expect(201)).await
    }
}

async fn signed_in(url: &str, with_link: &Value) -> Browser {
    let browser = Browser::new(url);
    let response = browser.open_link(&text(with_link, "sign_in_url")).await;
    assert_eq!(response.status, 303, "{}", response.text);
    browser
}
