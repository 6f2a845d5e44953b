//! People who link a personal account, and call a tool with it while the account is disconnected or
//! they are suspended. Each grant links a new account.

use super::{
    World,
    gateways::Caller,
    grants::Person,
    people::{self, Revoke},
};
use crate::{
    client::oauth::{Host, claim},
    gateways::token_endpoint,
    history::gateways::Upstream,
};

/// One in this many accounts ends with its person's suspension.
const SUSPENDED_ONE_IN: u8 = 8;

/// Links, uses and revokes one account after another until the load stops.
pub async fn call(world: World, gateways: Vec<u64>, voters: usize, mut rng: fastrand::Rng) {
    let upstream = Upstream::Accounts;
    let Some(host) = world.host(&mut rng).await else { return };
    let host = Host { resource: upstream.resource(), ..Host::clone(&host) };

    while let Some(person) = world.person(&mut rng).await {
        let mut is_suspended = false;
        while !is_suspended && !world.stopped() {
            let number = world.pool().new_number();
            let voter = world.node(rng.usize(..voters));
            let Some(text) = link(&world, voter, &host, &person, number).await else { continue };

            is_suspended = rng.u8(..SUSPENDED_ONE_IN) == 0;
            let revoke = if is_suspended {
                Revoke::person(&person)
            } else {
                Revoke::grant(number, &claim(&text, "grant_id").unwrap_or_default())
            };

            let caller = Caller {
                world: &world,
                upstream,
                number,
                token: number,
                text: &text,
                session: None,
            };
            let caller_rng = rng.fork();
            caller.race(&gateways, people::send(&world, &revoke, &mut rng), caller_rng).await;
        }
    }
}

/// Has the person consent and sign in to `account`, and returns the host's token.
async fn link(
    world: &World,
    node: u64,
    host: &Host,
    person: &Person,
    account: u32,
) -> Option<String> {
    let address = world.network().api(node);
    let upstream_code = token_endpoint::code(account);
    let code = match world.api().link_account(address, host, &person.cookie, &upstream_code).await {
        Ok(code) => code,
        Err(failure) => {
            world.pause_after(node, failure).await;
            return None;
        }
    };

    let redeemed = world.api().redeem(address, host, &code).await;
    world.record_unexpected(node, &redeemed);
    redeemed.text("access_token")
}
