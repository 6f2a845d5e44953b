//! Clients that call a tool through every gateway while their token is revoked. Their agent stays
//! the same and their tokens expire, so they leave only audit events behind.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use serde_json::json;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use super::{AGAIN, World};
use crate::{
    gateways::{TOKEN_TTL_S, TOOL},
    history::{
        Event,
        gateways::{GatewayEvent, Reply, Sent, Upstream},
    },
};

/// Clients per gateway.
const CLIENTS: usize = 2;
/// How long a revocation waits for the token's first decision. Revoking a token that has never
/// worked proves little.
const FIRST_DECISION_MAX: Duration = Duration::from_secs(10);
/// How long a token is then used before it is revoked.
const USED_MS: std::ops::Range<u64> = 200..2_000;
const PAUSE_MS: std::ops::Range<u64> = 20..200;
/// The policy denies one in this many calls.
const FORBIDDEN_ONE_IN: u8 = 5;

/// Issues, uses and revokes one token after another until the load stops.
pub async fn call(world: World, upstream: Upstream, gateways: Vec<u64>, mut rng: fastrand::Rng) {
    let key = &world.api().api_key;
    let body = json!({"name": "shopper", "owner": "chaos"});
    let Some(agent) = world.create(key, "/agents", &body, &mut rng).await else { return };
    let number = world.pool().new_number();
    let request = json!({
        "agent_id": agent.text("id"), "scope": [TOOL], "target_service": upstream.resource(),
        "ttl": TOKEN_TTL_S,
    });

    // One MCP session must survive every new token, crashed process and killed gateway.
    let mut session = None;
    while let Some(issued) = world.create(key, "/tokens", &request, &mut rng).await {
        let text = issued.text("token").unwrap_or_default();
        if upstream == Upstream::Stdio && session.is_none() {
            session = world.api().open_session(world.network().api(gateways[0]), &text).await;
            sleep(AGAIN).await;
            continue;
        }

        let token = world.pool().new_number();
        let session = session.as_deref();
        let caller = Caller { world: &world, upstream, number, token, text: &text, session };
        let caller_rng = rng.fork();
        let body = json!({"token": text});
        let revocation =
            async { world.create(key, "/tokens/revoke", &body, &mut rng).await.is_some() };
        caller.race(&gateways, revocation, caller_rng).await;
    }
}

/// An agent or a person, with one token.
pub struct Caller<'a> {
    pub world: &'a World,
    pub upstream: Upstream,
    /// See [`Sent::caller`].
    pub number: u32,
    pub token: u32,
    pub text: &'a str,
    /// The MCP session, unless the upstream is an HTTP API.
    pub session: Option<&'a str>,
}

impl Caller<'_> {
    /// Calls through every gateway before, during and right after `revocation`, which returns
    /// whether it was acknowledged.
    pub async fn race(
        &self,
        gateways: &[u64],
        revocation: impl Future<Output = bool>,
        mut rng: fastrand::Rng,
    ) {
        let is_over = AtomicBool::new(false);
        let decided = Notify::new();
        let targets = gateways.repeat(CLIENTS).into_iter();
        let clients = join_all(
            targets.map(|gateway| self.call_until(&is_over, &decided, gateway, rng.fork())),
        );

        let revoke = async {
            let _ = timeout(FIRST_DECISION_MAX, decided.notified()).await;
            sleep(Duration::from_millis(rng.u64(USED_MS))).await;
            let is_acknowledged = Box::pin(revocation).await;
            is_over.store(true, Ordering::Relaxed);

            if is_acknowledged {
                let at = self.world.recorder().now();
                self.record(GatewayEvent::Revoked { token: self.token, at });
                join_all(gateways.iter().map(|gateway| self.send(*gateway, false))).await;
            }
        };
        tokio::join!(clients, revoke);
    }

    async fn call_until(
        &self,
        is_over: &AtomicBool,
        decided: &Notify,
        gateway: u64,
        mut rng: fastrand::Rng,
    ) {
        while !is_over.load(Ordering::Relaxed) {
            let reply = self.send(gateway, rng.u8(..FORBIDDEN_ONE_IN) == 0).await;
            if matches!(reply, Reply::Forwarded | Reply::InvalidToken) {
                decided.notify_one();
            }
            sleep(Duration::from_millis(rng.u64(PAUSE_MS))).await;
        }
    }

    async fn send(&self, gateway: u64, is_forbidden: bool) -> Reply {
        let Self { world, upstream, number: caller, token, text, session } = *self;
        let id = format!("{:016x}", fastrand::u64(..));
        let arguments = json!({"id": id, "forbidden": is_forbidden});
        let recorder = world.recorder();
        let address = world.network().api(gateway);

        let from = recorder.now();
        let reply = match session {
            Some(session) => world.api().call_mcp(address, session, text, &arguments).await,
            None => world.api().call_http(address, upstream, text, &arguments).await,
        };
        let span = recorder.since(from);

        let reply = reply.unwrap_or_else(|answer| {
            recorder.record(Event::Unclassifiable { at: span.to, node: gateway, answer });
            Reply::Unknown
        });
        let sent = Sent { id, gateway, upstream, caller, span, token, is_forbidden, reply };
        self.record(GatewayEvent::Sent(sent));
        reply
    }

    fn record(&self, what: GatewayEvent) {
        self.world.recorder().record(Event::Gateway { what });
    }
}
