//! Checks the upstream's record of the calls that the gateways forwarded: none was sent after its
//! token's revocation, none is forbidden, none arrived twice, and each has an event with its id.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Rule, Verdict, seconds};
use crate::history::{
    Event,
    gateways::{GatewayEvent, Reply, Sent},
};

/// The report labels for what was checked.
pub const FORWARDED: &str = "gateway calls that succeeded";
pub const DENIED: &str = "gateway calls denied by the policy";
pub const AFTER_REVOKE: &str = "gateway calls rejected after a revocation";
pub const STILL_FORWARDING: &str = "gateways that forwarded calls in the last third";

pub(super) fn check(history: &[Event], verdict: &mut Verdict) {
    let (mut calls, mut revoked) = (Vec::new(), HashMap::new());
    let (mut reached, mut archived) = (BTreeMap::new(), HashSet::new());
    for event in history {
        let Event::Gateway { what } = event else { continue };
        match what {
            GatewayEvent::Sent(sent) => calls.push(sent),
            GatewayEvent::Revoked { token, at } => _ = revoked.insert(*token, *at),
            GatewayEvent::Reached { id, times } => _ = reached.insert(id, *times),
            GatewayEvent::Archived { id } => _ = archived.insert(id),
        }
    }
    let mut forwarding = HashSet::new();
    for call in calls {
        let times = reached.remove(&call.id).unwrap_or(0);
        let is_late = revoked.get(&call.token).is_some_and(|at| *at < call.span.from);
        let has_run = times > 0;
        let is_misreported =
            call.reply != Reply::Unknown && has_run != (call.reply == Reply::Forwarded);
        let rules = [
            (Rule::ForwardedAfterRevoke, has_run && is_late),
            (Rule::ForwardedDespitePolicy, has_run && call.is_forbidden),
            (Rule::ForwardedTwice, times > 1),
            (Rule::ForwardedWithoutEvent, has_run && !archived.contains(&call.id)),
            (Rule::UnexpectedResponse, is_misreported),
        ];
        for (rule, _) in rules.into_iter().filter(|(_, is_broken)| *is_broken) {
            verdict.violation(rule, || describe(call, times));
        }
        match call.reply {
            Reply::Forwarded => verdict.count(FORWARDED),
            Reply::Denied if call.is_forbidden => verdict.count(DENIED),
            Reply::InvalidToken if is_late => verdict.count(AFTER_REVOKE),
            _ => {}
        }
        if has_run && call.span.from >= verdict.lasted_ns / 3 * 2 && forwarding.insert(call.gateway)
        {
            verdict.count(STILL_FORWARDING);
        }
    }
    for id in reached.keys() {
        verdict.violation(Rule::UnexpectedResponse, || format!("nobody sent the call {id:?}"));
    }
}

fn describe(Sent { id, gateway, span, token, reply, .. }: &Sent, times: u64) -> String {
    let (from, to) = (seconds(span.from), seconds(span.to));
    format!(
        "the call {id} with the token {token}, sent to gateway {gateway} at {from}, ended as \
         {reply:?} at {to}; arrivals at the upstream: {times}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::tests::{MS, span};

    const ID: &str = "c0ffee";

    /// Returns a call that takes 5 ms. Its token's revocation is acknowledged at 10 ms.
    fn sent(at_ms: u64, reply: Reply) -> Sent {
        let span = span(at_ms, at_ms + 5);
        Sent { id: ID.into(), gateway: 241, span, token: 7, is_forbidden: false, reply }
    }

    /// Checks a run of 12 ms, in which `call` arrives `times` times and the archive has `archived`.
    #[track_caller]
    fn expect(call: Sent, times: u64, archived: &str, rules: &[Rule]) -> Verdict {
        let mut events = vec![
            GatewayEvent::Sent(call),
            GatewayEvent::Revoked { token: 7, at: 10 * MS },
            GatewayEvent::Archived { id: archived.into() },
        ];
        events.extend((times > 0).then(|| GatewayEvent::Reached { id: ID.into(), times }));
        let history: Vec<_> = events.into_iter().map(|what| Event::Gateway { what }).collect();
        let mut verdict = Verdict { lasted_ns: 12 * MS, ..Verdict::default() };
        check(&history, &mut verdict);
        assert_eq!(Vec::from_iter(verdict.violations.keys().copied()), rules);
        assert!(verdict.described.iter().all(|it| it.contains(ID)), "{:?}", verdict.described);
        verdict
    }

    #[test]
    fn a_call_that_is_forwarded_after_its_revocation_is_caught() {
        // Sent before the acknowledgment, although its response came later.
        expect(sent(9, Reply::Forwarded), 1, ID, &[]);
        expect(Sent { token: 8, ..sent(11, Reply::Forwarded) }, 1, ID, &[]);
        assert_eq!(expect(sent(11, Reply::InvalidToken), 0, "", &[]).promises[AFTER_REVOKE], 1);
        expect(sent(11, Reply::Unknown), 1, ID, &[Rule::ForwardedAfterRevoke]);
    }

    #[test]
    fn a_forbidden_call_that_is_forwarded_is_caught() {
        let forbidden = |reply| Sent { is_forbidden: true, ..sent(0, reply) };
        assert_eq!(expect(forbidden(Reply::Denied), 0, "", &[]).promises[DENIED], 1);
        expect(forbidden(Reply::Unknown), 1, ID, &[Rule::ForwardedDespitePolicy]);
    }

    #[test]
    fn a_call_that_is_forwarded_twice_is_caught() {
        assert_eq!(expect(sent(0, Reply::Forwarded), 1, ID, &[]).promises[FORWARDED], 1);
        expect(sent(0, Reply::Forwarded), 2, ID, &[Rule::ForwardedTwice]);
    }

    #[test]
    fn a_forwarded_call_without_its_own_event_is_caught() {
        // The gateway died between the decision and the upstream.
        expect(sent(0, Reply::Unknown), 0, ID, &[]);
        expect(sent(0, Reply::Unknown), 1, "another", &[Rule::ForwardedWithoutEvent]);
    }

    #[test]
    fn a_response_that_contradicts_the_upstream_is_caught() {
        let rules = [Rule::UnexpectedResponse];
        expect(sent(0, Reply::Refused), 1, ID, &rules);
        expect(sent(0, Reply::Forwarded), 0, ID, &rules);
        expect(Sent { id: "another".into(), ..sent(0, Reply::Unknown) }, 1, ID, &rules);
    }

    #[test]
    fn a_gateway_that_stops_forwarding_is_not_counted() {
        let late = |at_ms| expect(sent(at_ms, Reply::Forwarded), 1, ID, &[]).promises;
        assert_eq!((late(7).get(STILL_FORWARDING), late(8)[STILL_FORWARDING]), (None, 1));
    }
}
