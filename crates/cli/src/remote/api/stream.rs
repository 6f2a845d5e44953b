//! Reads a node's audit stream, one event at a time.

use authrai_text::untrusted::word;
use reqwest::Response;
use serde::Deserialize;
use serde_json::Value;

use super::{client::Client, request::Request};
use crate::{Exit, Failure, http, model};

/// The last message of a stream that failed. It lacks most fields of a [`model::Problem`].
#[derive(Deserialize)]
struct StreamProblem {
    detail: String,
}

/// An open audit stream.
pub struct Stream<'a> {
    client: &'a Client,
    response: Response,
    unread: Vec<u8>,
    /// Names by ID for the most recently read event.
    pub names: Value,
}

impl<'a> Stream<'a> {
    /// Opens the stream, starting after the event whose `seq` is `after`. If `after` is `None`,
    /// only new events are streamed.
    ///
    /// # Errors
    /// If no node responds or the request is rejected.
    pub async fn open(client: &'a Client, after: Option<u64>) -> Result<Self, Failure> {
        let mut request = Request::get("/v1/audit/stream");
        if let Some(seq) = after {
            request.query.push(("after_seq".into(), seq.to_string()));
        }

        let response = client.open(&request).await?;
        Ok(Self { client, response, unread: Vec::new(), names: Value::Null })
    }

    /// Waits for the next event.
    ///
    /// # Errors
    /// If the stream ends.
    pub async fn event(&mut self) -> Result<Value, Failure> {
        loop {
            let message = self.message().await?;
            let Some(Ok(data)) = field(&message, "data:").map(serde_json::from_str) else {
                continue;
            };

            match field(&message, "event:").map(str::trim) {
                Some("names") => self.names = data,
                Some("problem") => {
                    let problem: StreamProblem = model::parse(&data)?;
                    return Err(Failure::new(Exit::Data, word(&problem.detail)));
                }
                _ => return Ok(data),
            }
        }
    }

    /// Reads up to the next blank line.
    async fn message(&mut self) -> Result<String, Failure> {
        loop {
            if let Some(end) = self.unread.windows(2).position(|pair| pair == b"\n\n") {
                let message: Vec<u8> = self.unread.drain(..end + 2).collect();
                return Ok(String::from_utf8_lossy(&message).into_owned());
            }

            let chunk = self
                .response
                .chunk()
                .await
                .map_err(|error| http::no_response(&self.client.url, &error))?;
            let Some(chunk) = chunk else {
                let message = "the node closed the stream: it is shutting down, or the key is no \
                    longer valid";
                return Err(Failure::new(Exit::Unavailable, message));
            };
            self.unread.extend(chunk);
        }
    }
}

/// Returns the value of a server-sent event's field.
fn field<'a>(message: &'a str, prefix: &str) -> Option<&'a str> {
    message.lines().find_map(|line| line.strip_prefix(prefix))
}
