//! Clients that simulate a person's lifecycle: many consents, delegation chains, one revoked grant,
//! and finally a suspension on one node.

use std::{sync::Arc, time::Duration};

use reqwest::Method;
use serde_json::{Value, json};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    AGAIN, World,
    grants::Person,
    pool::{Grant, Token},
    verifying::BATCH,
};
use crate::{
    client::oauth::Host,
    history::{Event, Outcome, Target},
};

/// The number of consents per person, for each client. A person may have 100 grants; one more would
/// evict one.
pub const GRANTS: [usize; 2] = [100, 3];
/// The number of consents a person gives concurrently, so that few faults occur between the first
/// and the last.
const TABS: usize = 4;
/// The maximum number of tokens derived from a chain's root.
const DEPTH_MAX: usize = 2;
/// The pause between people, per consent. It bounds how many grants the final checks must refresh.
pub const PAUSE: Duration = Duration::from_millis(250);
/// The same in a steady run. People and their tokens outlive it, so there must be few of them.
pub const STEADY_PAUSE: Duration = Duration::from_secs(2);

impl World {
    /// Waits up to a minute for the first hundred grants. Faults can lose so many consents that a
    /// short run would otherwise never suspend a person with nearly the maximum.
    pub async fn await_many_grants(&self) {
        let enough = async {
            while self.pool().grants.len() < GRANTS.iter().sum() {
                sleep(AGAIN).await;
            }
        };
        // The coverage check reports a shortfall.
        let _ = timeout(Duration::from_secs(60), enough).await;
    }
}

/// Repeatedly creates a person who consents `consents` times and is then suspended, until the load
/// stops.
pub async fn come_and_leave(
    world: World,
    consents: usize,
    pause: Duration,
    mut rng: fastrand::Rng,
) {
    let Some(host) = world.host(&mut rng).await else { return };
    while let Some(person) = world.person(&mut rng).await {
        let mut grants = consent(&world, &host, &person, consents, &mut rng).await;

        if let Some(grant) = grants.pop() {
            end(&world, &Revoke::grant(grant.number, &grant.id), &[grant], &mut rng).await;
        }
        end(&world, &Revoke::person(&person), &grants, &mut rng).await;
        for _ in (0..consents).take_while(|_| !world.stopped()) {
            sleep(pause).await;
        }
    }
}

/// Consents `consents` times as the person, and returns the grants that the host received.
async fn consent(
    world: &World,
    host: &Arc<Host>,
    person: &Person,
    consents: usize,
    rng: &mut fastrand::Rng,
) -> Vec<Grant> {
    let mut tabs = JoinSet::new();
    for share in (0..TABS).map(|tab| (consents + tab) / TABS) {
        let (world, host) = (world.clone(), Arc::clone(host));
        let (mut person, mut rng) = (person.clone(), rng.fork());
        tabs.spawn(async move {
            let mut grants = Vec::new();
            while person.consents < share && !world.stopped() {
                grants.extend(world.grant(&host, &mut person, &mut rng).await);
            }
            grants
        });
    }
    tabs.join_all().await.concat()
}

/// A request that revokes grants.
pub struct Revoke {
    target: Target,
    method: Method,
    path: String,
    body: Option<Value>,
}

impl Revoke {
    pub fn person(person: &Person) -> Self {
        Self {
            target: Target::Person(person.number),
            method: Method::PATCH,
            path: format!("/people/{}", person.id),
            body: Some(json!({"status": "suspended"})),
        }
    }

    pub fn grant(number: u32, id: &str) -> Self {
        let path = format!("/grants/{id}");
        Self { target: Target::Credential(number), method: Method::DELETE, path, body: None }
    }
}

/// Builds fresh chains on the grants, revokes them, and probes every node. Older tokens would prove
/// little, because other clients revoke a signing key every few seconds.
async fn end(world: &World, revoke: &Revoke, grants: &[Grant], rng: &mut fastrand::Rng) {
    let tokens = chains(world, grants, rng).await;
    let tokens: Vec<(u32, Arc<str>)> = tokens.into_iter().map(|it| (it.number, it.text)).collect();
    world.pool().add_dead(tokens.iter().cloned());
    if !send(world, revoke, rng).await {
        return;
    }
    tokens.chunks(BATCH).for_each(|batch| world.probe(batch, None));
    for node in world.nodes() {
        let Some(grant) = rng.choice(grants) else { return };
        world.refresh(node, grant).await;
    }
}

/// Concurrently builds a chain for each grant, each on a random node.
async fn chains(world: &World, grants: &[Grant], rng: &mut fastrand::Rng) -> Vec<Token> {
    let mut chains = JoinSet::new();
    for grant in grants {
        let (world, grant) = (world.clone(), grant.clone());
        let (depth, node) = (rng.usize(1..=DEPTH_MAX), world.any_node(rng));
        chains.spawn(async move { world.chain(&grant, depth, node).await });
    }
    chains.join_all().await.concat()
}

/// Retries the revocation on any node until it is acknowledged. Returns false if the load stops
/// first, or if an attempt with an unknown outcome already deleted the grant.
pub async fn send(world: &World, revoke: &Revoke, rng: &mut fastrand::Rng) -> bool {
    let (api, recorder) = (world.api(), world.recorder());
    let Revoke { target, method, path, body } = revoke;
    loop {
        let (node, from) = (world.any_node(rng), recorder.now());
        let address = world.network().api(node);
        let written = api.write(&api.api_key, method.clone(), address, path, body.as_ref()).await;
        let (span, outcome) = (recorder.since(from), written.outcome);
        recorder.record(Event::Revoked { node, span, outcome, target: *target });
        world.record_unexpected(node, &written);
        let cannot_repeat = outcome == Outcome::Unknown && method == Method::DELETE;
        if outcome == Outcome::Done || cannot_repeat || world.stopped() {
            return outcome == Outcome::Done;
        }
        sleep(AGAIN).await;
    }
}
