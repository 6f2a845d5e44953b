//! The HTTP client of the commands: which node, with which key, and how a refusal is reported.

use std::time::Duration;

use clap::{ArgMatches, parser::ValueSource};
use reqwest::{Certificate, Response, redirect::Policy};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;

use super::{contexts::Contexts, render, request::Request};
use crate::cli::{Exit, Failure};

/// Longer than a node takes for any change.
const TIMEOUT: Duration = Duration::from_secs(40);
/// The longest pause in an answer, while the node waits for its disk or for the leader.
const PAUSE_MAX: Duration = Duration::from_secs(90);
/// The variable with the file of additional certificates.
pub const CA_FILE: &str = "AUTHRAI_CA_FILE";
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
        Ok(Self { http: http_client(&url, ca_file)?, url, key })
    }

    /// Sends a request, and returns a successful response with its unread body.
    ///
    /// # Errors
    /// If the node does not answer, or refuses.
    pub async fn open(&self, request: &Request) -> Result<Response, Failure> {
        let url = format!("{}{}", self.url, request.path);
        let mut sent = self.http.request(request.method.clone(), &url).query(&request.query);
        sent = sent.bearer_auth(self.key.expose_secret());
        if let Some(body) = &request.body {
            sent = sent.json(body);
        }
        let answer = sent.send().await.map_err(|error| Failure::no_answer(&url, &error))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        let problem: Value = answer.json().await.unwrap_or_default();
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
            answer.json().await.map_err(|error| Failure::no_answer(&self.url, &error))
        };
        tokio::time::timeout(TIMEOUT, work).await.unwrap_or_else(|_| {
            let message = format!("{} did not answer within {TIMEOUT:?}", self.url);
            Err(Failure::new(Exit::Unavailable, message))
        })
    }
}

/// Returns an HTTP client for `url` that also trusts the certificates in `ca_file`.
///
/// # Errors
/// If the URL has no scheme, or the CA file cannot be read.
pub fn http_client(url: &str, ca_file: Option<&str>) -> Result<reqwest::Client, Failure> {
    if !url.starts_with("http://") && !url.starts_with("https://") {
        // To add http:// could send the key over a network in plain text.
        let message = format!("the URL {url} must begin with http:// or https://");
        return Err(Failure::new(Exit::Usage, message));
    }
    // Following a redirect could send a secret to another server.
    let mut http = reqwest::Client::builder().read_timeout(PAUSE_MAX).redirect(Policy::none());
    if let Some(path) = ca_file {
        let pem = std::fs::read(path);
        let pem = pem.map_err(|error| crate::cli::output::unreadable(&path, &error))?;
        let certificates = Certificate::from_pem_bundle(&pem).map_err(|error| {
            Failure::new(Exit::Data, format!("{path} contains no certificate: {error}"))
        })?;
        http = http.tls_certs_merge(certificates);
    }
    http.build().map_err(|error| Failure::no_answer(url, &error))
}

/// Returns the sentence for a refusal, with the fields that cause it.
fn refusal(problem: &Value, status: u16) -> String {
    let Some(detail) = problem["detail"].as_str() else {
        return format!("the node answered {status}");
    };
    let mut message = detail.to_owned();
    for error in problem["errors"].as_array().into_iter().flatten() {
        let [field, fault] = ["field", "message"].map(|name| render::text(&error[name]));
        message += &format!("\n  {field}: {fault}");
    }
    message
}
