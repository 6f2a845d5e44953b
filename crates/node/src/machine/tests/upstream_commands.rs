//! Random commands for upstreams and personal accounts.

use authrai_core::{
    Action, Actor, Command, Millis, State,
    grant::Grant,
    testing::{client_samples::*, people_samples::*, upstream_samples::*, world::*},
    token::TokenFingerprint,
    upstream::*,
};
use proptest::{option, prelude::*};

use super::people_commands::{fit_caller, new_number};

pub(super) fn upstreams() -> impl Strategy<Value = Action> {
    let result = prop_oneof![
        any::<Option<u64>>().prop_map(|at| RefreshResult::Refreshed(account_tokens(2, at))),
        any::<u64>().prop_map(RefreshResult::Failed),
    ];
    prop_oneof![
        1 => option::of(Just(GATEWAY_SECRET)).prop_map(set_gateway_secret),
        1 => option::of(Just(an_upstream())).prop_map(|upstream| Action::from(set_upstream(upstream))),
        2 => Just(Action::from(account_consent(0, Some(STATE_HASH)))),
        2 => Just(Action::from(claim_callback(0))),
        2 => Just(Action::from(link_account(0))),
        8 => Just(Action::from(claim_refresh(a_release_request(), 1))),
        3 => result.prop_map(|result| Action::from(FinishRefresh { result, ..finish_refresh(1) })),
        1 => Just(Action::from(disconnect_account(1))),
        12 => Just(Action::from(ReleaseUpstreamToken(a_release_request()))),
    ]
}

fn newest_grant(state: &State) -> Option<&Grant> {
    state.grants.values().rfind(|grant| grant.account.is_some()).map(AsRef::as_ref)
}

fn token_of(state: &State, grant: &Grant) -> Option<TokenFingerprint> {
    let token = state.tokens.iter().find(|token| token.renewed_by() == Some(grant.id))?;
    Some(TokenFingerprint { id: token.live.id, hash: token.hash })
}

/// Returns the next command that a gateway's `action` depends on. Chance would rarely produce all of
/// them in order.
pub(super) fn prerequisite(state: &State, at: Millis, action: &Action) -> Option<Command> {
    if !matches!(action, Action::ClaimRefresh(_) | Action::ReleaseUpstreamToken(_)) {
        return None;
    }

    let Some(resource) = state.resources.get(&res(8)) else {
        return Some(command(ALICE, upstream_resource().into()));
    };
    if resource.gateway_secret.is_none() {
        return Some(command(ALICE, set_gateway_secret(Some(GATEWAY_SECRET))));
    }

    let now = at.max(state.clock);
    let Some(grant) = newest_grant(state).filter(|grant| state.is_live(grant, now)) else {
        let mut consent =
            command(Actor::Person(usr(0)), account_consent(new_number(state), None).into());
        fit_caller(state, &mut consent);
        return Some(consent);
    };

    let world = World { state: state.clone() }.at(now);
    let number = u128::from_be_bytes(grant.id.0);
    (grant.generation == 0).then(|| by_holder(world.account_token(number, number)))
}

/// Points the command at the newest account.
pub(super) fn fit_to_state(state: &State, action: &mut Action) {
    let Some(newest) = newest_grant(state) else { return };
    match action {
        Action::ClaimCallback(ClaimCallback { grant, .. })
        | Action::LinkAccount(LinkAccount { grant, .. })
        | Action::FinishRefresh(FinishRefresh { grant, .. })
        | Action::DisconnectAccount(DisconnectAccount { grant, .. }) => *grant = newest.id,
        Action::ClaimRefresh(ClaimRefresh { request, .. })
        | Action::ReleaseUpstreamToken(ReleaseUpstreamToken(request)) => {
            request.token = token_of(state, newest).unwrap_or(request.token);
        }
        _ => {}
    }
}
