//! Checks that a run was thorough enough: a run without some fault, or with few requests, proves
//! nothing.

use crate::{
    checker::{
        STALE_ANSWERS, Verdict,
        people::{
            CODES, ENDED_WITH_GRANT, ENDED_WITH_PERSON, LARGE_SUSPENSIONS, REFRESHES, SINGLE_USES,
        },
        promises::{PLANS, THROTTLES},
    },
    fault::Kind,
};

const VERIFIED_PER_SECOND_MIN: u64 = 100;
/// The minimum number of checks of each promise.
const PROMISES: [(&str, u64); 12] = [
    ("answers to an idempotency key", 1),
    ("reads no older than the client's own write", 1),
    (THROTTLES, 2),
    (PLANS, 2),
    ("audit events on pages during the run", 1),
    ("events delivered to a webhook", 1),
    ("requests of the hostile tenant", 1),
    (ENDED_WITH_PERSON, 1),
    (ENDED_WITH_GRANT, 1),
    (CODES, 1),
    (SINGLE_USES, 1),
    (REFRESHES, 1),
];

/// Returns the missing parts of a run, for the report.
pub fn gaps(verdict: &Verdict) -> Vec<String> {
    let mut gaps = Vec::new();
    let seconds = verdict.lasted_ns / 1_000_000_000;
    if verdict.verified.done < seconds * VERIFIED_PER_SECOND_MIN {
        gaps.push("Too few verifications were answered.".into());
    }
    if verdict.acknowledged_writes() == 0 || verdict.certainly_dead == 0 {
        gaps.push("Nothing was written or revoked.".into());
    }
    if verdict.derived_dead == 0 {
        gaps.push("No token from which another one derives was revoked.".into());
    }
    for (promise, least) in PROMISES {
        let times = verdict.promises.get(promise).copied().unwrap_or(0);
        if times < least {
            gaps.push(format!("{promise}: {times}, but at least {least} are necessary."));
        }
    }
    let missing = Kind::all().filter(|kind| !verdict.faults.contains_key(kind.name()));
    if verdict.every_kind {
        // With skewed clocks, a node is always cut off for longer than a lease.
        if !verdict.promises.contains_key(STALE_ANSWERS) {
            gaps.push("No node gave a stale answer.".into());
        }
        if !verdict.promises.contains_key(LARGE_SUSPENSIONS) {
            gaps.push("No person with about 100 grants was suspended.".into());
        }
        gaps.extend(missing.map(|kind| format!("No fault of the kind {}.", kind.name())));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::Count;

    /// Returns the result of a sufficient run of ten seconds.
    fn sufficient() -> Verdict {
        let some = Count { done: 10_000, refused: 0, unknown: 0 };
        Verdict {
            verified: some,
            issues: some,
            certainly_dead: 1,
            derived_dead: 1,
            lasted_ns: 10_000_000_000,
            every_kind: true,
            faults: Kind::all().map(|kind| (kind.name().into(), 1)).collect(),
            promises: PROMISES
                .into_iter()
                .chain([(STALE_ANSWERS, 1), (LARGE_SUSPENSIONS, 1)])
                .collect(),
            ..Verdict::default()
        }
    }

    #[test]
    fn a_run_without_some_kind_of_fault_proves_nothing_unless_requested() {
        assert_eq!(gaps(&sufficient()), [""; 0]);
        for kind in Kind::all() {
            let mut verdict = sufficient();
            verdict.faults.remove(kind.name());
            assert_eq!(gaps(&verdict).len(), 1, "{kind:?}");
            verdict.every_kind = false;
            assert_eq!(gaps(&verdict), [""; 0]);
        }
    }

    #[test]
    fn a_run_with_too_few_checks_proves_nothing() {
        for (promise, least) in PROMISES {
            let mut verdict = sufficient();
            verdict.promises.insert(promise, least - 1);
            assert_eq!(gaps(&verdict).len(), 1, "{promise}");
        }
        for promise in [STALE_ANSWERS, LARGE_SUSPENSIONS] {
            let mut verdict = sufficient();
            verdict.promises.remove(promise);
            assert_eq!(gaps(&verdict).len(), 1, "{promise}");
        }
        let mut idle = sufficient();
        (idle.verified.done, idle.certainly_dead) = (999, 0);
        assert_eq!(gaps(&idle).len(), 2);
    }
}
