//! Checks that an upgrade rehearsal passed every phase, and that one retry was always enough.

use super::{Rule, Verdict};
use crate::history::{
    Event,
    upgrade::{PHASES, UpgradeEvent},
};

pub(super) fn check(history: &[Event], verdict: &mut Verdict) {
    let mut is_rehearsal = false;
    let mut passed = Vec::new();
    for event in history {
        match event {
            Event::Provenance { next_sha256, .. } => is_rehearsal = next_sha256.is_some(),
            Event::Upgrade { what: UpgradeEvent::Passed(phase) } => passed.push(*phase),
            Event::Upgrade { what: UpgradeEvent::Request { failures } } => match failures.len() {
                0 => verdict.count("requests during upgrades that needed no retry"),
                1 => verdict.count("requests during upgrades that needed one retry"),
                _ => verdict.violation(Rule::RetryFailed, || failures.join("; ")),
            },
            _ => {}
        }
    }
    if !is_rehearsal {
        return;
    }

    for (phase, label) in PHASES {
        if passed.contains(&phase) {
            verdict.count(label);
        } else {
            verdict.violation(Rule::UpgradeIncomplete, || label.into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete() -> Vec<UpgradeEvent> {
        PHASES.map(|(phase, _)| UpgradeEvent::Passed(phase)).into()
    }

    fn broken(events: Vec<UpgradeEvent>) -> Vec<Rule> {
        let mut history = vec![Event::Provenance {
            commit: "commit".into(),
            sha256: "old".into(),
            next_sha256: Some("new".into()),
        }];
        history.extend(events.into_iter().map(|what| Event::Upgrade { what }));

        let mut verdict = Verdict::default();
        check(&history, &mut verdict);
        verdict.violations.into_keys().collect()
    }

    #[test]
    fn a_rehearsal_that_misses_a_phase_is_caught() {
        assert_eq!(broken(complete()), []);
        for missing in 0..PHASES.len() {
            let mut events = complete();
            events.remove(missing);
            assert_eq!(broken(events), [Rule::UpgradeIncomplete]);
        }
    }

    #[test]
    fn a_request_whose_retry_also_fails_is_caught() {
        for (times, rules) in [(1, vec![]), (2, vec![Rule::RetryFailed])] {
            let mut events = complete();
            events.push(UpgradeEvent::Request { failures: vec!["503".into(); times] });
            assert_eq!(broken(events), rules);
        }
    }
}
