//! Drives this SDK for the conformance scenarios that every AuthRAI SDK must pass.
//!
//! Reads and writes one JSON object per line. `tests/e2e/programs/sdk_driver.py` defines the
//! protocol.

use authrai_client::{Agent, Caller, Error, ErrorKind, Options, Request, Transport, Verifier};
use futures_util::future::try_join_all;
use serde_json::{Value, json};

struct Driver {
    service: String,
    agent: Agent,
    verifier: Verifier,
    api: Transport,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let service = std::env::var("SERVICE")?;
    let (agent, verifier) = (Agent::from_env()?, Verifier::from_env(&service)?);
    let driver = Driver { service, agent, verifier, api: Transport::from_env(Options::default())? };
    for line in std::io::stdin().lines() {
        let response = match driver.run(&serde_json::from_str(&line?)?).await {
            Ok(value) => json!({"ok": value}),
            Err(error) => json!({
                "error": format!("{:?}", error.kind()),
                "approval_id": error.approval().map(|approval| &approval.id),
                "message": error.to_string(),
            }),
        };
        println!("{response}");
    }
    Ok(())
}

impl Driver {
    async fn run(&self, command: &Value) -> Result<Value, Error> {
        let [token, scope] = ["token", "scope"].map(|name| text(&command[name]));
        match text(&command["do"]) {
            "token" => {
                let callers = (0..command["callers"].as_u64().unwrap_or(1)).map(|_| async {
                    let request = self.agent.token(scope).resource(&self.service);
                    Ok(request.wait(command["wait"] != false).await?.expose().to_owned())
                });
                try_join_all(callers).await.map(Value::from)
            }
            "verify" => {
                let tokens = command["tokens"].as_array().into_iter().flatten();
                let verify = async |token| verdict(self.verifier.verify(text(token), scope).await);
                try_join_all(tokens.map(verify)).await.map(Value::from)
            }
            "revoke" => self.agent.revoke(token).await.map(|()| Value::Null),
            "create_agent" => self.create_agent(&command["name"]).await,
            other => panic!("unknown command {other}"),
        }
    }

    async fn create_agent(&self, name: &Value) -> Result<Value, Error> {
        let key = std::env::var("AUTHRAI_KEY").unwrap_or_default();
        let create = Request::post("/v1/agents", &json!({"name": name, "owner": "scenarios"}));
        let created = self.api.call(create.key(&key)).await?;
        let read = Request::new(http::Method::GET, format!("/v1/agents/{}", text(&created["id"])));
        Ok(self.api.call(read.key(&key)).await?["id"].take())
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn verdict(result: Result<Caller, Error>) -> Result<Value, Error> {
    match result {
        Ok(_) => Ok("valid".into()),
        Err(error) => match error.kind() {
            ErrorKind::InvalidToken | ErrorKind::InsufficientScope => Ok(error.code().into()),
            _ => Err(error),
        },
    }
}
