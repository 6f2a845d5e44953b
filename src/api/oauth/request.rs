//! A request to an authorization server: its form, and the parts of HTTP that matter.

use axum::http::{Extensions, HeaderMap};

use super::{error::invalid_request, server::Server};
use crate::{
    api::{app::App, client::Client, problem::Problem},
    limits,
    oauth::Form,
};

/// A request to an authorization server.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The node.
    pub app: &'a App,
    /// The authorization server.
    pub server: &'a Server,
    /// The headers.
    pub headers: &'a HeaderMap,
    /// The extensions, from which the address of the client follows.
    pub extensions: &'a Extensions,
    /// The parameters.
    pub form: &'a Form,
}

impl Request<'_> {
    /// Returns the client whose shares of this node's capacity the request uses.
    pub fn client(&self) -> Client {
        Client::anonymous(self.extensions)
    }

    /// Checks a signature when it is the turn of this client.
    pub async fn in_turn<T>(&self, check: impl FnOnce() -> T) -> Result<T, Problem> {
        self.app.signature_checks.run(self.client(), check).await
    }
}

/// Returns the parameters in a form body.
pub fn read_form(body: &[u8]) -> Result<Form, Problem> {
    if body.len() > limits::FORM_MAX_BYTES {
        return Err(invalid_request(format!(
            "The form has more than {} bytes.",
            limits::FORM_MAX_BYTES
        )));
    }
    Form::read(body).map_err(|name| match name.as_str() {
        "resource" => Problem::invalid_field("resource", "can name only one service"),
        // Any other text can be a secret in the wrong place.
        _ if name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_') => {
            invalid_request(format!("{name} occurs more than once."))
        }
        _ => invalid_request("A parameter occurs more than once."),
    })
}
