//! Checks races on codes and refreshes, and measures the coverage of grant revocation.
//!
//! A grant is treated like any other credential, and is the parent of its tokens. The common rules
//! therefore already catch a token or grant that works after revocation, and a refresh that logs a
//! person out.

use std::collections::HashMap;

use super::{Issued, Rule, Verdict, seconds};
use crate::history::{Credential, Event, Outcome, Race, Target};

/// Report labels.
pub const CODES: &str = "codes that one of three nodes accepted";
pub const REFRESHES: &str = "races of eight refreshes that all succeeded";
pub const ENDED_WITH_PERSON: &str = "tokens that ended only with their person";
pub const ENDED_WITH_GRANT: &str = "tokens that ended only with their grant";
pub const LARGE_SUSPENSIONS: &str = "suspensions of a person with 90 to 100 grants";

/// The number of refreshes in a race.
pub const RACING_REFRESHES: usize = 8;
/// A person has at most 100 grants, and some codes are lost to faults.
const LARGE: usize = 90;

pub(super) fn check(history: &[Event], known: &HashMap<u32, Issued>, verdict: &mut Verdict) {
    races(history, verdict);
    ends(history, known, verdict);
}

fn races(history: &[Event], verdict: &mut Verdict) {
    for event in history {
        let &Event::Raced { at, race, winners, refresh_tokens } = event else { continue };
        let what = || format!("{winners} requests won the race {race:?} at {}", seconds(at));
        match (race, winners) {
            (Race::Code, 1) => verdict.count(CODES),
            (Race::Code, 2..) => verdict.violation(Rule::UsedTwice, what),
            (Race::Refresh, _) if refresh_tokens > 1 => verdict.violation(Rule::RefreshSplit, what),
            (Race::Refresh, RACING_REFRESHES) => verdict.count(REFRESHES),
            _ => {}
        }
    }
}

/// Counts the tokens that were still live when their grant was revoked, and the people with many
/// grants.
fn ends(history: &[Event], known: &HashMap<u32, Issued>, verdict: &mut Verdict) {
    let suspended: HashMap<u32, u64> = history
        .iter()
        .filter_map(|event| match *event {
            Event::Revoked { span, outcome: Outcome::Done, target: Target::Person(it), .. } => {
                Some((it, span.to))
            }
            _ => None,
        })
        .collect();
    let mut grants: HashMap<u32, usize> = HashMap::new();
    for one in known.values().filter(|one| one.certain < u64::MAX) {
        let first = root(known, one);
        let Credential::Grant { person } = first.credential else { continue };
        let with_person = suspended.get(&person) == Some(&first.certain);
        if one.credential == first.credential {
            *grants.entry(person).or_default() += usize::from(with_person);
        } else if one.possible == first.possible {
            verdict.count(if with_person { ENDED_WITH_PERSON } else { ENDED_WITH_GRANT });
        }
    }
    grants.values().filter(|it| **it >= LARGE).for_each(|_| verdict.count(LARGE_SUSPENSIONS));
}

/// Returns the root of the delegation chain of `one`.
fn root<'a>(known: &'a HashMap<u32, Issued>, one: &'a Issued) -> &'a Issued {
    match one.credential {
        Credential::Token { parent: Some(parent), .. } => {
            known.get(&parent).map_or(one, |parent| root(known, parent))
        }
        _ => one,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{checker, history::Span};

    const GRANT: Credential = Credential::Grant { person: 9 };

    const fn at(from: u64) -> Span {
        Span { from, to: from + 1 }
    }

    const fn issued(number: u32, credential: Credential) -> Event {
        let credential = Some((number, credential));
        Event::Issued { node: 1, span: at(0), outcome: Outcome::Done, credential }
    }

    /// Checks a verdict at `time` for a grant (0) or its derived tokens (1, 2). `target` is revoked
    /// at 10.
    fn verdict(target: Target, number: u32, time: u64, said: &str) -> Verdict {
        let token = |parent| Credential::Token { agent: 0, signed_by: 0, parent: Some(parent) };
        checker::check(&[
            issued(0, GRANT),
            issued(1, token(0)),
            issued(2, token(1)),
            Event::Revoked { node: 1, span: at(10), outcome: Outcome::Done, target },
            Event::Verified {
                node: 2,
                span: at(time),
                credentials: vec![number],
                said: said.into(),
            },
        ])
    }

    #[test]
    fn a_grant_and_its_tokens_work_exactly_until_it_or_its_person_is_revoked() {
        for (target, label) in
            [(Target::Person(9), ENDED_WITH_PERSON), (Target::Credential(0), ENDED_WITH_GRANT)]
        {
            for number in 0..3 {
                let breaks = |time, said, rule| {
                    verdict(target, number, time, said).violations.contains_key(&rule)
                };
                assert!(
                    breaks(20, "v", Rule::ValidAfterRevoke) && breaks(5, "d", Rule::LiveRejected)
                );
                assert!(
                    !breaks(5, "v", Rule::ValidAfterRevoke) && !breaks(20, "d", Rule::LiveRejected)
                );
            }
            assert_eq!(verdict(target, 0, 20, "d").promises[label], 2);
        }
    }

    #[test]
    fn a_race_has_one_winner_or_one_refresh_token() {
        for (race, winners, refresh_tokens, broken) in [
            (Race::Code, 0, 0, None),
            (Race::Code, 1, 1, None),
            (Race::Code, 2, 1, Some(Rule::UsedTwice)),
            (Race::Refresh, 8, 1, None),
            (Race::Refresh, 8, 2, Some(Rule::RefreshSplit)),
        ] {
            let mut verdict = Verdict::default();
            races(&[Event::Raced { at: 0, race, winners, refresh_tokens }], &mut verdict);
            assert_eq!(verdict.violations.into_keys().next(), broken, "{race:?} {winners}");
        }
    }
}
