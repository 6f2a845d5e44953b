//! The HTTP client of the commands: which node, with which key, and how a refusal is reported.

use std::time::Duration;

use clap::{ArgMatches, parser::ValueSource};
use reqwest::Response;
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;

use super::{contexts::Contexts, render, request::Request};
use crate::{
    cli::{Exit, Failure, http},
    untrusted,
};

/// Longer than a node takes for any change.
const TIMEOUT: Duration = Duration::from_secs(40);
/// The node of `authrai dev`.
const DEFAULT_URL: &str = "http://127.0.0.1:8080";

/// Calls the API of one node with one key.
pub struct Client {
    http: reqwest::Client,
    /// Without a slash at the end.
    pub url: String,
    key: SecretString,
}

impl Client {
    /// Creates a client from the flags, the environment and the current context, in this order. A
    /// context that a flag names takes precedence over the environment.
    ///
    /// # Errors
    /// If there is no key, or the CA file cannot be read.
    pub fn new(flags: &ArgMatches, by_operator: bool) -> Result<Self, Failure> {
        let contexts = Contexts::load()?;
        let named = flags.get_one::<String>("context");
        let context = contexts.find(named)?;
        let is_in_environment = flags.value_source("url") == Some(ValueSource::EnvVariable);
        let url = flags.get_one::<String>("url").filter(|_| named.is_none() || !is_in_environment);
        let url = url.cloned().or_else(|| context.map(|it| it.url.clone()));
        let url = url.unwrap_or(DEFAULT_URL.into());
        let variable = if by_operator { "AUTHRAI_OPERATOR_KEY" } else { "AUTHRAI_KEY" };
        let from_context = || {
            // A key belongs to the node of its context.
            let context = context.filter(|it| it.url == url.trim_end_matches('/'))?;
            context.key_for(by_operator).map(SecretString::from)
        };
        let from_environment = || std::env::var(variable).ok().map(SecretString::from);
        let key = match named {
            Some(_) => from_context().or_else(from_environment),
            None => from_environment().or_else(from_context),
        };
        let key = key.ok_or_else(|| {
            let message =
                format!("there is no key for {url}. Run `authrai login {url}`, or set {variable}");
            Failure::new(Exit::Usage, message)
        })?;
        let ca_file = flags.get_one::<String>("ca-file").cloned();
        let ca_file = ca_file.or_else(|| context.and_then(|it| it.ca_file.clone()));
        Self::with(&url, key, ca_file.as_deref())
    }

    /// Creates a client for `url`.
    ///
    /// # Errors
    /// If the URL has no scheme, or the CA file cannot be read.
    pub fn with(url: &str, key: SecretString, ca_file: Option<&str>) -> Result<Self, Failure> {
        let url = url.trim_end_matches('/').to_owned();
        if url.contains(['?', '#', '@']) || url.ends_with("/v1") {
            let message =
                "the URL of a node has no user, query or fragment, and does not end in /v1";
            return Err(Failure::new(Exit::Usage, message));
        }
        Ok(Self { http: http::client(&url, ca_file)?, url, key })
    }

    /// Sends a request, and returns a successful response with its unread body.
    ///
    /// # Errors
    /// If the node does not answer, or refuses.
    pub async fn open(&self, request: &Request) -> Result<Response, Failure> {
        let url = format!("{}{}", self.url, request.path);
        let mut sent = self.http.request(request.method.clone(), &url).query(&request.query);
        // A key from a file or a mounted secret often ends with a line break.
        sent = sent.bearer_auth(self.key.expose_secret().trim());
        if let Some(body) = &request.body {
            sent = sent.json(body);
        }
        let answer = sent.send().await.map_err(|error| http::no_answer(&url, &error))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        let problem = http::json_of(&url, answer).await?;
        let exit = if status.is_server_error() { Exit::Unavailable } else { Exit::Negative };
        Err(Failure::new(exit, refusal(&problem, status.as_u16())))
    }

    /// Sends a request, and returns the JSON body of a successful response.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub async fn send(&self, request: &Request) -> Result<Value, Failure> {
        let work = async {
            let answer = self.open(request).await?;
            http::json_of(&self.url, answer).await
        };
        tokio::time::timeout(TIMEOUT, work).await.unwrap_or_else(|_| {
            let message = format!("{} did not answer within {TIMEOUT:?}", self.url);
            Err(Failure::new(Exit::Unavailable, message))
        })
    }

    /// Returns a page of a list, and makes `request` that for the next page, or `None` after the last
    /// one. A walk misses no item that stays in the list meanwhile.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub async fn next_page(&self, request: &mut Option<Request>) -> Result<Option<Value>, Failure> {
        let Some(mut this) = request.take() else { return Ok(None) };
        let page = self.send(&this).await?;
        if !page["next_starting_after"].is_null() {
            this.query.retain(|(name, _)| name != "starting_after" && name != "offset");
            this.query.push(("starting_after".into(), render::text(&page["next_starting_after"])));
            *request = Some(this);
        }
        Ok(Some(page))
    }

    /// Returns the items on all pages of a list.
    ///
    /// # Errors
    /// As [`Client::open`].
    pub async fn all(&self, request: Request) -> Result<Vec<Value>, Failure> {
        let (mut request, mut items) = (Some(request.or_query("limit", "100")), Vec::new());
        while let Some(page) = self.next_page(&mut request).await? {
            items.extend(page["data"].as_array().into_iter().flatten().cloned());
        }
        Ok(items)
    }
}

/// Returns the sentence for a refusal, with the fields that cause it.
fn refusal(problem: &Value, status: u16) -> String {
    let Some(detail) = problem["detail"].as_str() else {
        return format!("the node answered {status}");
    };
    let mut message = untrusted::line(detail);
    for error in problem["errors"].as_array().into_iter().flatten() {
        let [field, fault] = ["field", "message"].map(|name| render::text(&error[name]));
        message += &format!("\n  {field}: {fault}");
    }
    message
}
