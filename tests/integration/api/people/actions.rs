//! Fixtures for tests in which an agent requests its own tokens.

use serde_json::{Value, json};

use crate::{
    api::tokens::oauth,
    testkit::harness::{Caller, text},
};

/// Returns `object` with more fields.
pub fn with(object: &Value, more: &Value) -> Value {
    let members =
        [object, more].into_iter().flat_map(|it| it.as_object().expect("an object").clone());
    Value::Object(members.collect())
}

/// An agent that requests its own tokens with its secret.
pub struct Bot {
    http: Caller,
    pub id: String,
    pub secret: String,
}

impl Bot {
    pub async fn new(creator: &Caller, name: &str) -> Self {
        let body = json!({"name": name, "owner": "support", "allowed_scope": ["*"]});
        let made = creator.post("/v1/agents", &body).await.expect(201);
        Self {
            http: creator.with_key(None),
            id: text(&made, "id"),
            secret: text(&made, "secret_key"),
        }
    }

    /// Returns the token endpoint's response body.
    async fn send(&self, form: &[(&str, &str)]) -> Value {
        oauth::post(&self.http, "/oauth/token", form, Some((&self.id, &self.secret))).await.json()
    }

    pub async fn ask(&self, more: &[(&str, &str)]) -> Value {
        self.send(&[&[("grant_type", "client_credentials"), ("scope", "refund")], more].concat())
            .await
    }

    pub async fn exchange(&self, token: &str, more: &[(&str, &str)]) -> Value {
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token", token),
        ];
        self.send(&[&form, more].concat()).await
    }
}
