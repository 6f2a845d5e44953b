//! Shared steps for clients that simulate people: register a host, sign in, consent, get tokens.

use std::sync::Arc;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    AGAIN, World,
    pool::{Grant, Token},
};
use crate::{
    client::{
        TTL_S, Written,
        oauth::{Exchange, Host, REDIRECT, claim, path_of},
        pages::Failure,
    },
    history::{Credential, Event, Outcome, Span, VerifyResult},
};

/// The history's agent number for hosts and services, which are never revoked.
const LASTING_AGENT: u32 = u32::MAX;
/// The only scope of the services.
pub const SCOPE: &str = "tools.call";

/// A person who has signed in.
#[derive(Clone)]

pub struct Person {
    pub number: u32,
    pub id: String,
    pub cookie: String,
    /// The number of consents that created a grant, or may have.
    pub consents: usize,
}

impl World {
    /// Registers a service and a host for it. Returns `None` if the load stops first.
    pub(super) async fn host(&self, rng: &mut fastrand::Rng) -> Option<Arc<Host>> {
        let key = &self.api().api_key;
        let body = json!({"name": "service", "owner": "chaos"});
        let service = self.create(key, "/agents", &body, rng).await?;
        let service = service.text("id").zip(service.text("secret_key"))?;
        let body = json!({
            "name": "host", "owner": "chaos", "public_client": true, "redirect_uris": [REDIRECT],
        });
        let client_id = self.create(key, "/agents", &body, rng).await?.text("id")?;
        // Each create waits for every lease, which takes seconds during a fault.
        let mut other_rng = rng.fork();
        let (first, next) =
            tokio::join!(self.resource(&service.0, rng), self.resource(&service.0, &mut other_rng));
        let ((resource, issuer_path), (next_resource, _)) = (first?, next?);
        Some(Arc::new(Host { client_id, issuer_path, resource, next_resource, service }))
    }

    /// Creates a resource and returns its URL and issuer path.
    async fn resource(&self, agent: &str, rng: &mut fastrand::Rng) -> Option<(String, String)> {
        let key = &self.api().api_key;
        while !self.stopped() {
            // An earlier attempt with an unknown outcome may have taken its URL and name.
            let number = self.pool().new_number();
            let url = format!("https://mcp-{number}.chaos.test/mcp");
            let body = json!({
                "identifier": url, "name": format!("Tools {number}"),
                "agent_id": agent, "token_ttl": TTL_S,
                "scopes": [{"name": SCOPE}], "default_scope": [SCOPE], "allowed_people": "everyone",
            });
            let node = self.any_node(rng);
            let made = self.post(key, node, "/resources", &body, &<_>::default()).await;
            let path = format!("/v1/resources/{}/metadata", made.text("id").unwrap_or_default());
            let read = self.api().read(key, self.network().api(node), &path).await;
            let metadata = read.map_or(Value::Null, |(_, body)| body);
            if let Some(issuer) = metadata["authorization_servers"][0].as_str() {
                return Some((url, path_of(issuer)));
            }
            sleep(AGAIN).await;
        }
        None
    }

    /// Creates a local person and signs them in with their link. Returns `None` if the load stops
    /// first.
    pub(super) async fn person(&self, rng: &mut fastrand::Rng) -> Option<Person> {
        let body = json!({"name": "Chaos", "roles": ["member"]});
        loop {
            let made = self.create(&self.api().api_key, "/people", &body, rng).await?;
            let (id, link) = made.text("id").zip(made.text("sign_in_url"))?;
            let node = self.any_node(rng);
            match self.api().sign_in(self.network().api(node), &link).await {
                Ok(cookie) => {
                    return Some(Person {
                        number: self.pool().new_number(),
                        id,
                        cookie,
                        consents: 0,
                    });
                }
                Err(failure) => self.pause_after(node, failure).await,
            }
        }
    }

    /// Gives consent as the person on any node. Returns the authorization code.
    pub(super) async fn code(
        &self,
        host: &Host,
        person: &mut Person,
        rng: &mut fastrand::Rng,
    ) -> Option<String> {
        let node = self.any_node(rng);
        let code = self.api().consent(self.network().api(node), host, &person.cookie).await;
        person.consents += usize::from(!matches!(code, Err(Failure::Refused)));
        match code {
            Ok(code) => Some(code),
            Err(failure) => {
                self.pause_after(node, failure).await;
                None
            }
        }
    }

    pub(super) async fn pause_after(&self, node: u64, failure: Failure) {
        if let Failure::Unexpected(answer) = failure {
            let at = self.recorder().now();
            self.recorder().record(Event::Unclassifiable { at, node, answer });
        }
        sleep(AGAIN).await;
    }

    /// Gives consent as the person and redeems the code as the host. Only rejected requests are
    /// retried, because reusing a code would revoke the grant.
    pub(super) async fn grant(
        &self,
        host: &Arc<Host>,
        person: &mut Person,
        rng: &mut fastrand::Rng,
    ) -> Option<Grant> {
        let from = self.recorder().now();
        let code = self.code(host, person, rng).await?;
        let (node, written) = loop {
            let node = self.any_node(rng);
            let written = self.api().redeem(self.network().api(node), host, &code).await;
            self.record_unexpected(node, &written);
            if written.outcome != Outcome::Refused || is_invalid_grant(&written) || self.stopped() {
                break (node, written);
            }
            sleep(AGAIN).await;
        };
        let id = claim(&written.text("access_token")?, "grant_id")?;
        let (number, refresh_token) = (self.pool().new_number(), written.text("refresh_token")?);
        let grant = Grant { number, id, host: Arc::clone(host), refresh_token };
        self.pool().grants.push(grant.clone());
        let credential = Some((number, Credential::Grant { person: person.number }));
        let span = self.recorder().since(from);
        self.recorder().record(Event::Issued { node, span, outcome: Outcome::Done, credential });
        Some(grant)
    }

    /// Verifies a grant by refreshing it on `node`, and records the result.
    pub async fn refresh(&self, node: u64, grant: &Grant) -> (VerifyResult, Written) {
        let (from, address) = (self.recorder().now(), self.network().api(node));
        let written = self.api().refresh(address, &grant.host, &grant.refresh_token).await;
        let said = match (written.outcome, written.body["error"].as_str()) {
            (Outcome::Done, _) => VerifyResult::Valid,
            (Outcome::Unknown, _) | (_, None) => VerifyResult::Missing,
            (_, Some("invalid_grant")) => VerifyResult::Dead,
            (_, Some("temporarily_unavailable" | "slow_down")) => VerifyResult::Refused,
            _ => VerifyResult::Wrong,
        };
        self.record_verdicts(node, from, vec![grant.number], &[said], written.unexpected.clone());
        (said, written)
    }

    /// Returns a new token for the grant, plus a chain of up to `depth` tokens that the service
    /// derives from it.
    pub(super) async fn chain(&self, grant: &Grant, depth: usize, node: u64) -> Vec<Token> {
        let from = self.recorder().now();
        let (_, written) = self.refresh(node, grant).await;
        let first = self.received(node, self.recorder().since(from), &written, grant.number);
        let mut chain = Vec::from_iter(first);
        for _ in 0..depth {
            let Some(parent) = chain.last() else { break };
            let request = Exchange {
                client: &grant.host.service,
                token: &parent.text,
                may_act: None,
                resource: Some(&grant.host.next_resource),
            };
            let from = self.recorder().now();
            let written = self.api().exchange(self.network().api(node), &request).await;
            self.record_unexpected(node, &written);
            chain.extend(self.received(node, self.recorder().since(from), &written, parent.number));
        }
        chain
    }

    /// Records the token in a response as derived from the credential `parent`.
    fn received(&self, node: u64, span: Span, written: &Written, parent: u32) -> Option<Token> {
        let (text, id) = written.text("access_token").zip(written.text("token_id"))?;
        let token = self.pool().add_token(LASTING_AGENT, id, &text)?;
        let (agent, signed_by) = (token.agent, token.signed_by);
        let credential = Credential::Token { agent, signed_by, parent: Some(parent) };
        let credential = Some((token.number, credential));
        self.recorder().record(Event::Issued { node, span, outcome: Outcome::Done, credential });
        Some(token)
    }
}

fn is_invalid_grant(written: &Written) -> bool {
    written.body["error"] == "invalid_grant"
}
