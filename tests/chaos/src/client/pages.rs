//! Simulates a person using a node's web pages to sign in with a link and give consent.

use std::net::SocketAddr;

use reqwest::{
    RequestBuilder, Response, StatusCode, Url,
    header::{COOKIE, LOCATION, SET_COOKIE},
};

use super::{
    Api, READ_MAX, WRITE_MAX,
    oauth::{CHALLENGE, Host, REDIRECT, encoded},
};

/// Why a page request failed.
#[derive(Debug)]
pub enum Failure {
    /// Nothing was written.
    Refused,
    /// The write may have happened.
    Unknown,
    /// A response that violates the API contract.
    Unexpected(String),
}

impl Api {
    /// Submits the form on a sign-in link's page. Returns the session cookie.
    pub async fn sign_in(&self, node: SocketAddr, link: &str) -> Result<String, Failure> {
        let link = Url::parse(link).map_err(|error| Failure::Unexpected(error.to_string()))?;
        let form = [("secret", link.fragment().unwrap_or_default())];
        let response =
            expect(self.post_form(node, "/sign-in/link", &form), StatusCode::SEE_OTHER).await?;
        let cookie = response.headers().get(SET_COOKIE).and_then(|it| it.to_str().ok());
        let cookie = cookie.and_then(|it| it.split(';').next()).map(str::to_owned);
        cookie.ok_or_else(|| Failure::Unexpected("a sign-in without a cookie".into()))
    }

    /// Opens the consent page and accepts its defaults. Returns the authorization code.
    pub async fn consent(
        &self,
        node: SocketAddr,
        host: &Host,
        cookie: &str,
    ) -> Result<String, Failure> {
        parameter(&self.allow(node, host, cookie).await?, "code")
    }

    /// Like [`Self::consent`], for a resource with personal accounts. The person returns from the
    /// upstream's sign-in with `upstream_code`.
    pub async fn link_account(
        &self,
        node: SocketAddr,
        host: &Host,
        cookie: &str,
        upstream_code: &str,
    ) -> Result<String, Failure> {
        let to_upstream = self.allow(node, host, cookie).await?;
        let callback = Url::parse(&parameter(&to_upstream, "redirect_uri")?)
            .map_err(|error| Failure::Unexpected(error.to_string()))?;
        let state = parameter(&to_upstream, "state")?;

        let query = encoded(&[("code", upstream_code), ("state", &state)]);
        let request = self.client.get(format!("http://{node}{}?{query}", callback.path()));
        let response = request.header(COOKIE, cookie).timeout(WRITE_MAX).send().await;
        let response = response.map_err(|_| Failure::Unknown)?;

        // A node that is out of file descriptors cannot reach the token endpoint.
        if response.status() == StatusCode::BAD_GATEWAY {
            return Err(Failure::Unknown);
        }
        parameter(&check_status(response, StatusCode::SEE_OTHER)?, "code")
    }

    /// Submits the consent page, and returns the redirect.
    async fn allow(
        &self,
        node: SocketAddr,
        host: &Host,
        cookie: &str,
    ) -> Result<Response, Failure> {
        let query = encoded(&[
            ("response_type", "code"),
            ("client_id", &host.client_id),
            ("redirect_uri", REDIRECT),
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
            ("resource", &host.resource),
        ]);
        let path = format!("{}/oauth/authorize?{query}", host.issuer_path);
        let open = self.client.get(format!("http://{node}{path}")).timeout(READ_MAX);
        let page = match expect(open.header(COOKIE, cookie), StatusCode::OK).await {
            Err(Failure::Unknown) => return Err(Failure::Refused),
            page => page?.text().await.map_err(|_| Failure::Refused)?,
        };
        let mut form = inputs(&page);
        form.push(("decision", "allow"));
        let allow = self.post_form(node, &path, &form).header(COOKIE, cookie);
        expect(allow, StatusCode::SEE_OTHER).await
    }
}

async fn expect(request: RequestBuilder, wanted: StatusCode) -> Result<Response, Failure> {
    let response = match request.send().await {
        Err(error) if error.is_connect() => return Err(Failure::Refused),
        response => response.map_err(|_| Failure::Unknown)?,
    };
    check_status(response, wanted)
}

fn check_status(response: Response, wanted: StatusCode) -> Result<Response, Failure> {
    match response.status() {
        status if status == wanted => Ok(response),
        StatusCode::TOO_MANY_REQUESTS => Err(Failure::Refused),
        StatusCode::SERVICE_UNAVAILABLE => Err(Failure::Unknown),
        status => Err(Failure::Unexpected(format!("{}: {status}", response.url().path()))),
    }
}

/// Returns the names and values of a page's inputs. Assumes that none is HTML-escaped.
fn inputs(page: &str) -> Vec<(&str, &str)> {
    let tags = page.split("<input").skip(1).filter_map(|rest| rest.split('>').next());
    tags.filter_map(|tag| attribute(tag, "name").zip(attribute(tag, "value"))).collect()
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    tag.split_once(&format!(" {name}=\""))?.1.split('"').next()
}

/// Returns a query parameter of a redirect's target.
fn parameter(redirect: &Response, name: &str) -> Result<String, Failure> {
    let location = redirect.headers().get(LOCATION);
    let missing = || Failure::Unexpected(format!("the redirect to {location:?} has no {name}"));

    let url = location.and_then(|location| Url::parse(location.to_str().ok()?).ok());
    let url = url.ok_or_else(missing)?;
    let (_, value) = url.query_pairs().find(|(key, _)| key == name).ok_or_else(missing)?;
    Ok(value.into_owned())
}
