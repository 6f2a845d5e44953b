//! Clients that verify credentials.

use std::time::Duration;

use tokio::time::sleep;

use super::World;
use crate::history::Event;

/// The batch size, which is the API's maximum.
pub const BATCH: usize = 100;
const PAUSE: Duration = Duration::from_millis(25);
/// The values of `max_staleness`. Some run out during a fault, and one outlasts every fault.
const STALENESSES_S: [u64; 4] = [1, 2, 3, 60];

/// Verifies at one node until the load stops: batches, single tokens with and without
/// `max_staleness`, and sometimes an API key.
pub async fn verify(world: World, place: usize, mut rng: fastrand::Rng) {
    while !world.stopped() {
        let node = world.node(place);
        match rng.u8(0..12) {
            0 => {
                let key = rng.choice(world.pool().keys.iter()).cloned();
                if let Some(key) = key {
                    world.verify_key(node, key.number, &key.text).await;
                }
            }
            1..4 => {
                let one = world.pool().sample(1, &mut rng);
                world.verify(node, &one).await;
            }
            4..6 => verify_stale(&world, node, &mut rng).await,
            _ => {
                let batch = world.pool().sample(BATCH, &mut rng);
                world.verify(node, &batch).await;
            }
        }
        sleep(PAUSE).await;
    }
}

/// Verifies one token with `max_staleness`, and records the result.
async fn verify_stale(world: &World, node: u64, rng: &mut fastrand::Rng) {
    let Some((credential, token)) = world.pool().sample(1, rng).pop() else { return };
    let max_staleness_s = STALENESSES_S[rng.usize(..STALENESSES_S.len())];
    let (address, from) = (world.network().api(node), world.recorder().now());
    let (said, stale_s, unexpected) =
        world.api().verify_stale(address, &token, max_staleness_s).await;
    let Some(stale_s) = stale_s else {
        return world.record_verdicts(node, from, vec![credential], &[said], unexpected);
    };
    let (span, said) = (world.recorder().since(from), said.letter());
    world.recorder().record(Event::VerifiedStale {
        node,
        span,
        credential,
        said,
        max_staleness_s,
        stale_s,
    });
}
