//! The rehearsal's API client. Unlike the load's clients, it needs a definite response from one
//! particular node.

use std::{fmt, io, time::Duration};

use reqwest::{Method, header::RETRY_AFTER};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::{
    cluster::{Cluster, RECOVERY_MAX},
    load::World,
};

const POLL_EVERY: Duration = Duration::from_millis(50);
/// How long [`until`] waits. A light load needs much of this to cause a snapshot.
const WAIT_MAX: Duration = Duration::from_secs(180);

/// Returns an error with the formatted message unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(std::io::Error::other(format!($($message)+)));
        }
    };
}
pub(super) use ensure;

/// Polls until `poll` returns a value.
pub async fn until<T>(
    what: &str,
    mut poll: impl AsyncFnMut() -> io::Result<Option<T>>,
) -> io::Result<T> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        if let Some(value) = poll().await? {
            return Ok(value);
        }
        ensure!(Instant::now() < deadline, "timed out waiting for {what}");
        sleep(POLL_EVERY).await;
    }
}

/// Returns the number at a JSON pointer.
pub fn number(body: &Value, pointer: &str) -> io::Result<u64> {
    let found = body.pointer(pointer).and_then(Value::as_u64);
    found.ok_or_else(|| io::Error::other(format!("{pointer} is missing from {body}")))
}

/// Returns a member's entry in the cluster's status, or null.
pub fn member(status: &Value, id: u64) -> &Value {
    let mut members = status["members"].as_array().into_iter().flatten();
    members.find(|member| member["id"] == id).unwrap_or(&Value::Null)
}

pub fn new_idempotency_key() -> String {
    format!("{:032x}", fastrand::u128(..))
}

/// A key, and the node that it is sent to.
pub struct Session {
    world: World,
    node: u64,
    key: String,
}

impl Session {
    pub fn new(cluster: &Cluster, node: u64, key: &str) -> Self {
        Self { world: cluster.world.clone(), node, key: key.to_owned() }
    }

    pub fn operator(cluster: &Cluster, node: u64) -> Self {
        Self::new(cluster, node, &cluster.world.api().operator_key)
    }

    pub fn with_key(&self, key: &str) -> Self {
        Self { world: self.world.clone(), node: self.node, key: key.to_owned() }
    }

    pub async fn get(&self, path: &str) -> io::Result<Value> {
        self.send(Method::GET, path, None).await?.expect(200)
    }

    pub async fn post(&self, path: &str, body: &Value) -> io::Result<Response> {
        self.send(Method::POST, path, Some(body)).await
    }

    /// Creates an object, and returns one of its string fields.
    pub async fn create(&self, path: &str, body: &Value, field: &str) -> io::Result<String> {
        let created = self.post(path, body).await?.expect(201)?;
        let text = created[field].as_str().map(str::to_owned);
        text.ok_or_else(|| io::Error::other(format!("{field} is missing from {created}")))
    }

    pub async fn newest_event(&self, name: &str) -> io::Result<Value> {
        let path = format!("/audit?event={name}&limit=1");
        until(name, async || Ok(self.get(&path).await?["data"].get(0).cloned())).await
    }

    /// Sends a request, and retries temporary failures for as long as a recovery may take.
    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> io::Result<Response> {
        let deadline = Instant::now() + RECOVERY_MAX;
        let idempotency_key = new_idempotency_key();
        loop {
            match self.send_once(method.clone(), path, body, &idempotency_key).await {
                Ok(response) if !response.is_temporary() => return Ok(response),
                last if Instant::now() > deadline => return last,
                _ => sleep(POLL_EVERY).await,
            }
        }
    }

    pub async fn send_once(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        idempotency_key: &str,
    ) -> io::Result<Response> {
        let request = format!("{method} {path} at node {}", self.node);
        let failed = |error| io::Error::other(format!("{request}: {error:?}"));

        let address = self.world.network().api(self.node);
        let mut builder = self.world.api().request(&self.key, method, address, path);
        if let Some(body) = body {
            builder = builder.json(body).header("Idempotency-Key", idempotency_key);
        }
        let response = builder.send().await.map_err(failed)?;

        let status = response.status().as_u16();
        let header = response.headers().get(RETRY_AFTER);
        let wait_s = header.and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(0);
        let body = response.json().await.map_err(failed)?;
        Ok(Response { request, status, body, retry_after: Duration::from_secs(wait_s) })
    }
}

pub struct Response {
    /// Describes the request, for error messages.
    request: String,
    pub status: u16,
    pub body: Value,
    pub retry_after: Duration,
}

impl Response {
    /// Returns the body if the response has this status.
    pub fn expect(self, status: u16) -> io::Result<Value> {
        ensure!(self.status == status, "expected {status}, but {self}");
        Ok(self.body)
    }

    pub fn expect_problem(&self, code: &str) -> io::Result<()> {
        ensure!(self.body["code"] == code, "expected {code}, but {self}");
        Ok(())
    }

    /// Returns whether the request was rejected because the version has not been raised.
    pub fn needs_raise(&self) -> bool {
        matches!(self.status, 400..500 | 503) && self.body.to_string().contains("raise-version")
    }

    fn is_temporary(&self) -> bool {
        matches!(self.status, 429 | 503) && !self.needs_raise()
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} returned {} {}", self.request, self.status, self.body)
    }
}
