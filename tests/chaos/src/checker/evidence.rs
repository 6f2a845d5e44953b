//! Measures how hard a run tested revocation. Most verdicts say nothing about it, because their
//! token was never revoked.

use std::collections::{HashMap, HashSet};

use super::{Issued, Verdict, answers};
use crate::history::{Credential, Event, Outcome, VerifyResult};

/// The report label for verdicts on a token that some node had reported valid, requested after its
/// revocation was acknowledged. Tokens in the history never expire, so only the revocation could
/// make these verdicts correct.
pub const AT_RISK: &str = "verifications that could have gone wrong";
/// Those requested while a lease from before the acknowledgment could still be running.
pub const AT_RISK_WITHIN_LEASE: &str = "verifications that could have gone wrong, within a lease";
/// The report labels for acknowledged revocations in each third of the run.
pub const REVOCATIONS: [&str; 3] = [
    "revocations in the run's 1st third",
    "revocations in the run's 2nd third",
    "revocations in the run's 3rd third",
];

pub(super) fn count(
    history: &[Event],
    known: &HashMap<u32, Issued>,
    lease_ns: u64,
    verdict: &mut Verdict,
) {
    let mut seen_valid = HashSet::new();
    for (_, span, number, said) in answers(history) {
        let Some(issued) = known.get(&number) else { continue };
        let is_token = matches!(issued.credential, Credential::Token { .. });
        let has_verdict = matches!(said, VerifyResult::Valid | VerifyResult::Dead);

        if is_token && has_verdict && issued.certain < span.from && seen_valid.contains(&number) {
            verdict.count(AT_RISK);
            if span.from - issued.certain <= lease_ns {
                verdict.count(AT_RISK_WITHIN_LEASE);
            }
        }
        if said == VerifyResult::Valid {
            seen_valid.insert(number);
        }
    }

    let third_ns = verdict.lasted_ns / 3 + 1;
    for event in history {
        if let Event::Revoked { span, outcome: Outcome::Done, .. } = event
            && let Some(label) = REVOCATIONS.get((span.to / third_ns) as usize)
        {
            verdict.count(label);
        }
    }
}
