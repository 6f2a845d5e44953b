//! Clients that call a tool through every gateway while their token is revoked. Their agent stays
//! the same and their tokens expire, so they leave only audit events behind.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::World;
use crate::{
    gateways::{TOOL, resource},
    history::{
        Event,
        gateways::{GatewayEvent, Reply, Sent},
    },
};

/// Clients per gateway.
const CLIENTS: usize = 2;
/// Long enough that a token is revoked before it expires, even during a fault.
const TTL_S: u64 = 300;
/// How long a token is used before it is revoked.
const USED_MS: std::ops::Range<u64> = 200..2_000;
const PAUSE_MS: std::ops::Range<u64> = 20..200;
/// The policy denies one in this many calls.
const FORBIDDEN_ONE_IN: u8 = 5;

/// Issues, uses and revokes one token after another until the load stops.
pub async fn call(world: World, gateways: Vec<u64>, mut rng: fastrand::Rng) {
    let (key, body) = (&world.api().api_key, json!({"name": "shopper", "owner": "chaos"}));
    let Some(agent) = world.create(key, "/agents", &body, &mut rng).await else { return };
    let request = json!({
        "agent_id": agent.text("id"), "scope": [TOOL], "target_service": resource(), "ttl": TTL_S,
    });
    while let Some(issued) = world.create(key, "/tokens", &request, &mut rng).await {
        let (token, text) = (world.pool().new_number(), issued.text("token").unwrap_or_default());
        let caller = Caller { world: &world, token, text, is_over: AtomicBool::new(false) };
        let targets = gateways.repeat(CLIENTS).into_iter();
        let clients: Vec<_> = targets.map(|it| caller.call_until_over(it, rng.fork())).collect();
        tokio::join!(join_all(clients), caller.revoke(&gateways, &mut rng));
    }
}

struct Caller<'a> {
    world: &'a World,
    token: u32,
    text: String,
    is_over: AtomicBool,
}

impl Caller<'_> {
    async fn call_until_over(&self, gateway: u64, mut rng: fastrand::Rng) {
        while !self.is_over.load(Ordering::Relaxed) {
            self.send(gateway, rng.u8(..FORBIDDEN_ONE_IN) == 0).await;
            sleep(Duration::from_millis(rng.u64(PAUSE_MS))).await;
        }
    }

    /// Revokes the token after a while, and at once uses it on every gateway.
    async fn revoke(&self, gateways: &[u64], rng: &mut fastrand::Rng) {
        sleep(Duration::from_millis(rng.u64(USED_MS))).await;
        let (world, body) = (self.world, json!({"token": self.text}));
        let revoked = world.create(&world.api().api_key, "/tokens/revoke", &body, rng).await;
        self.is_over.store(true, Ordering::Relaxed);
        if revoked.is_some() {
            self.record(GatewayEvent::Revoked { token: self.token, at: world.recorder().now() });
            join_all(gateways.iter().map(|gateway| self.send(*gateway, false))).await;
        }
    }

    async fn send(&self, gateway: u64, is_forbidden: bool) {
        let id = format!("{:016x}", fastrand::u64(..));
        let body = json!({"id": id, "forbidden": is_forbidden});
        let (recorder, address) = (self.world.recorder(), self.world.network().api(gateway));
        let from = recorder.now();
        let reply = self.world.api().call_tool(address, &self.text, &body).await;
        let (span, token) = (recorder.since(from), self.token);
        let reply = reply.unwrap_or_else(|answer| {
            recorder.record(Event::Unclassifiable { at: span.to, node: gateway, answer });
            Reply::Unknown
        });
        self.record(GatewayEvent::Sent(Sent { id, gateway, span, token, is_forbidden, reply }));
    }

    fn record(&self, what: GatewayEvent) {
        self.world.recorder().record(Event::Gateway { what });
    }
}
