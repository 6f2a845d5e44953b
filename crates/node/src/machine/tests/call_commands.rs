//! Random calls at both entry points. They use few arguments and attempts, so that they repeat.

use std::sync::Arc;

use authrai_core::{
    call::*,
    policy::*,
    protected_resource::UpdateResource,
    testing::{call_samples::*, client_samples::*, people_samples::*, samples::*, world::*},
    token::*,
    *,
};
use proptest::{option, prelude::*, sample::subsequence};
use serde_json::json;

use super::{commands::decision, people_commands::choose};

fn refunds() -> impl Strategy<Value = Arc<Call>> {
    (0u8..2, any::<u8>(), proptest::bool::weighted(0.9)).prop_map(|(cents, salt, is_whole)| {
        let call = refund(json!({ "cents": cents, "share": 0.5 }), salt);
        Arc::new(call.for_log(&["share"], authrai_core::Version::FIRST, is_whole))
    })
}

/// Returns what a request costs in every throttle.
pub(super) fn cost_of(request: RequestRef<'_>) -> u64 {
    request.call().map_or(1, |call| u64::from(call.salt[0] % 3))
}

pub(super) fn calls() -> impl Strategy<Value = Action> {
    let request = || (100u128..1_000, refunds(), decision(), option::weighted(0.2, 0u128..12));
    let caller = (0u128..256, 0u8..8, proptest::bool::weighted(0.1));
    let tools = vec![new_tool("refund", "db.read"), new_tool("other", "db.write")];
    prop_oneof![
        12 => (request(), caller).prop_map(|(request, (bearer, attempt, writes))| {
            let (n, call, decision, approval) = request;
            let new = new_call(n, 1, bearer).with(|it| {
                (it.call, it.approval) = (call, approval.map(apr));
                it.attempt = hash(attempt);
                it.scope.extend(writes.then(|| "db.write".to_owned()));
            });
            DecideCall { evaluation: evaluation(1, S0, decision), ..new }.into()
        }),
        5 => (request(), any::<bool>()).prop_map(|((n, _, decision, approval), collects)| {
            let token = new_token(n, 1, S0, 60).with(|it| {
                (it.scope, it.target_service) = (texts(&["db.read"]), SERVICE.into());
                it.approval = approval.or(collects.then_some(n)).map(apr);
            });
            if token.request.approval.is_some() || decision == PolicyDecision::Allow(None) {
                return token.into();
            }
            DenyToken { request: token.request, ..deny_token(n, 1, evaluation(1, S0, decision)) }.into()
        }),
        1 => (request(), 0u128..256, proptest::sample::select(Rejected::ALL.to_vec())).prop_map(
            |((n, call, decision, _), bearer, part)| {
                let new = new_call(n, 1, bearer).with(|request| {
                    request.call = call;
                    request.rejected = Since::new(Some(part));
                });
                DecideCall { evaluation: evaluation(1, S0, decision), ..new }.into()
            }
        ),
        1 => proptest::collection::vec(0u64..12, 1..4).prop_map(|seqs| new_results(seqs).into()),
        1 => option::of(subsequence(tools, 1..=2))
            .prop_map(|tools| UpdateResource { tools: Some(tools), ..update_resource(1) }.into()),
    ]
}

/// Points a call at an existing token for one target, valid or not, and at an existing approval.
pub(super) fn fit_call(state: &State, request: &mut CallRequest) {
    let existing =
        |id: id::ApprovalId| choose(state.approvals.values(), id.0).map_or(id, |it| it.id);
    request.approval = request.approval.map(existing);
    let tokens = state.tokens.iter().filter_map(|it| Some((it.live, it.access.as_ref()?)));
    let specific = tokens.filter(|(_, access)| *access.target_service != *ANY_TARGET);
    let Some((live, access)) = choose(specific, request.bearer.0) else {
        return;
    };
    request.bearer = live.id;
    request.agent = live.agent;
    request.target_service = access.target_service.clone();
}
