//! A client that races the same code or refresh across several nodes.

use std::{collections::HashSet, sync::Arc, time::Duration};

use tokio::{task::JoinSet, time::sleep};

use super::{World, pool::Grant};
use crate::{
    checker::people::RACING_REFRESHES,
    client::{Written, oauth::Host},
    history::{Event, Race},
};

/// The number of nodes that receive the same code.
const NODES: usize = 3;
/// Consents per person, well below the limit at which a new grant evicts an old one.
const CONSENTS: usize = 20;
const PAUSE: Duration = Duration::from_millis(500);

/// Runs the two races in turn until the load stops.
pub async fn race(world: World, mut rng: fastrand::Rng) {
    let Some(host) = world.host(&mut rng).await else { return };
    while let Some(mut person) = world.person(&mut rng).await {
        while person.consents < CONSENTS && !world.stopped() {
            if let Some(code) = world.code(&host, &mut person, &mut rng).await {
                race_code(&world, &host, code, &mut rng).await;
            }
            if let Some(grant) = world.grant(&host, &mut person, &mut rng).await {
                race_refreshes(&world, grant, &mut rng).await;
            }
            sleep(PAUSE).await;
        }
    }
}

async fn race_code(world: &World, host: &Arc<Host>, code: String, rng: &mut fastrand::Rng) {
    let send = |world: World, node| {
        let (host, code) = (Arc::clone(host), code.clone());
        async move {
            let written = world.api().redeem(world.network().api(node), &host, &code).await;
            world.record_unexpected(node, &written);
            written
        }
    };
    concurrently(world, Race::Code, NODES, rng, send).await;
}

async fn race_refreshes(world: &World, grant: Grant, rng: &mut fastrand::Rng) {
    let send = |world: World, node| {
        let grant = grant.clone();
        async move { world.refresh(node, &grant).await.1 }
    };
    concurrently(world, Race::Refresh, RACING_REFRESHES, rng, send).await;
}

/// Sends `count` concurrent requests, spread across the nodes, and records the result.
async fn concurrently<F: Future<Output = Written> + Send + 'static>(
    world: &World,
    race: Race,
    count: usize,
    rng: &mut fastrand::Rng,
    send: impl Fn(World, u64) -> F,
) {
    let mut nodes = world.nodes();
    rng.shuffle(&mut nodes);
    let requests = nodes.into_iter().cycle().take(count).map(|node| send(world.clone(), node));
    let responses = requests.collect::<JoinSet<_>>().join_all().await;
    let has_won = |it: &&Written| it.body["access_token"].is_string();
    let winners = responses.iter().filter(has_won).count();
    let refresh_tokens: HashSet<_> =
        responses.iter().filter_map(|it| it.text("refresh_token")).collect();
    let (at, refresh_tokens) = (world.recorder().now(), refresh_tokens.len());
    world.recorder().record(Event::Raced { at, race, winners, refresh_tokens });
}
