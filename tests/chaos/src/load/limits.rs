//! Clients that request more than a throttle or a plan allows: several at once, at all nodes, for
//! one resource until its limit is reached, and then for the next. This module must not know how
//! many requests succeeded.

use std::time::Duration;

use serde_json::json;
use tokio::{task::JoinSet, time::sleep};

use super::{World, pool::Subject};
use crate::{
    client::Extra,
    history::{Bound, Event},
};

/// The owner whose agents are throttled.
pub const THROTTLED: &str = "throttled";
/// The limit on tokens of a throttled agent.
pub const THROTTLE_LIMIT: u64 = 25;
/// The limit on agents in the default plan `free`.
pub const FREE_AGENTS: u64 = 25;
/// The number of clients that use one limit.
const CLIENTS: u32 = 4;
/// The pause between two requests of one client, and between two limits.
const PAUSE_MS: std::ops::Range<u64> = 10..60;
const REST_MS: std::ops::Range<u64> = 3_000..8_000;

/// Reaches the limit of one resource after the other.
pub async fn reach_limits(world: World, bound: Bound, mut rng: fastrand::Rng) {
    for number in 1.. {
        let Some(name) = create_subject(&world, bound, &mut rng).await else { return };
        let subject = Subject { bound, number, name };
        world.pool().subjects.push(subject.clone());
        let mut clients = JoinSet::new();
        for client in 0..CLIENTS {
            clients.spawn(use_up(world.clone(), subject.clone(), client, rng.fork()));
        }
        while clients.join_next().await.is_some() {}
        if world.stopped() {
            return;
        }
        sleep(Duration::from_millis(rng.u64(REST_MS))).await;
    }
}

/// Creates a new limited resource. Returns `None` if the load stops.
async fn create_subject(world: &World, bound: Bound, rng: &mut fastrand::Rng) -> Option<String> {
    match bound {
        Bound::Throttle => {
            let body = json!({"name": "throttled", "owner": THROTTLED});
            world.create(&world.api().api_key, "/agents", &body, rng).await?.text("id")
        }
        Bound::Plan => world.free_organisation("pressed", rng).await,
    }
}

/// Sends requests until the limit refuses one.
async fn use_up(world: World, subject: Subject, client: u32, mut rng: fastrand::Rng) {
    let Subject { bound, number: subject, name } = subject;
    let (key, path, body) = match bound {
        Bound::Throttle => {
            let body = json!({"agent_id": name, "scope": ["a.b"], "ttl": 60});
            (world.api().api_key.clone(), "/tokens", body)
        }
        Bound::Plan => (name, "/agents", json!({"name": "more", "owner": "chaos"})),
    };
    while !world.stopped() {
        let node = world.any_node(&mut rng);
        let written = world.post(&key, node, path, &body, &Extra::default()).await;
        let (outcome, full) = (written.outcome, written.is_full());
        world.recorder().record(Event::Pressed { bound, subject, client, outcome, full });
        if full {
            return;
        }
        sleep(Duration::from_millis(rng.u64(PAUSE_MS))).await;
    }
}
