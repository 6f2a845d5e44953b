//! Checks that disk and memory usage level off under a steady load.
//!
//! The first third of a run is a warm-up. The other two are compared by their medians, because
//! single measurements vary with snapshots and restarts.

use super::{Rule, Verdict};
use crate::history::{Event, Footprint, gateways::FIRST_GATEWAY};

/// The tolerated growth is the larger of these. People, agents and approvals outlive a run, and add
/// a few megabytes however small the rest is.
pub const GROWTH_MAX_PERCENT: u64 = 15;
pub const GROWTH_MAX_MB: u64 = 5;
pub const MEGABYTE: u64 = 1_000_000;

/// A measured quantity.
pub struct Series {
    pub name: &'static str,
    of_gateways: bool,
    bytes: fn(Footprint) -> u64,
}

pub const SERIES: [Series; 5] = [
    Series { name: "disk", of_gateways: false, bytes: |it| it.disk_bytes },
    Series { name: "journal", of_gateways: false, bytes: |it| it.journal_bytes },
    Series { name: "memory", of_gateways: false, bytes: |it| it.memory_bytes },
    Series { name: "gateway disk", of_gateways: true, bytes: |it| it.disk_bytes },
    Series { name: "gateway memory", of_gateways: true, bytes: |it| it.memory_bytes },
];

impl Series {
    /// Returns the time and value of the measurement, if `event` is one of this series.
    pub fn sample(&self, event: &Event) -> Option<(u64, u64)> {
        let Event::Measured { at, node, footprint } = *event else { return None };
        // Only the first gateway is never killed, so the others would hide a leak.
        let is_wanted = if self.of_gateways { node == FIRST_GATEWAY } else { node < FIRST_GATEWAY };
        is_wanted.then(|| (at, (self.bytes)(footprint)))
    }

    /// Returns the medians of the run's second and last third.
    pub fn medians(&self, history: &[Event], lasted_ns: u64) -> Option<[u64; 2]> {
        let median = |third| {
            let samples = history.iter().filter_map(|event| self.sample(event));
            let samples = samples.filter(|(at, _)| at / (lasted_ns / 3 + 1) == third);
            let mut values: Vec<u64> = samples.map(|(_, bytes)| bytes).collect();
            values.sort_unstable();
            values.get(values.len() / 2).copied()
        };
        Some([median(1)?, median(2)?])
    }
}

/// Returns whether usage must level off in this run.
pub fn is_required(history: &[Event]) -> bool {
    matches!(history.first(), Some(Event::Begun { levels_off: true, .. }))
}

fn tolerance(bytes: u64) -> u64 {
    (bytes * GROWTH_MAX_PERCENT / 100).max(GROWTH_MAX_MB * MEGABYTE)
}

pub(super) fn check(history: &[Event], verdict: &mut Verdict) {
    if !is_required(history) {
        return;
    }
    for series @ Series { name, of_gateways, .. } in &SERIES {
        match series.medians(history, verdict.lasted_ns) {
            None if *of_gateways && verdict.gateways == 0 => {}
            None => verdict.violation(Rule::NotChecked, || format!("{name} was not measured")),
            Some([before, after]) if after <= before + tolerance(before) => {}
            Some([before, after]) => verdict.violation(Rule::KeptGrowing, || {
                format!("the median of {name} grew from {before} to {after} bytes")
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a run that measures node 1 and the first gateway nine times, and returns the broken
    /// rules. `process` has the given memory usage in MB, and everything else is constant.
    fn broken(levels_off: bool, process: u64, memory: &[u64]) -> Vec<Rule> {
        let mut history = vec![Event::Begun {
            seed: 1,
            lease_ms: 2_000,
            again: String::new(),
            every_kind: true,
            skipped: Vec::new(),
            steady: true,
            gateways: 1,
            levels_off,
        }];
        for (at, megabytes) in (0..).step_by(10).zip(memory) {
            history.extend([1, FIRST_GATEWAY].map(|node| {
                let memory_bytes = MEGABYTE * if node == process { *megabytes } else { 100 };
                let footprint = Footprint { disk_bytes: 9, journal_bytes: 0, memory_bytes };
                Event::Measured { at: at + 5, node, footprint }
            }));
        }
        let mut verdict = Verdict { lasted_ns: 90, gateways: 1, ..Verdict::default() };
        check(&history, &mut verdict);
        verdict.violations.into_keys().collect()
    }

    #[test]
    fn growth_after_the_warm_up_is_caught_but_a_spike_is_not() {
        let growing = [1, 9, 50, 100, 100, 100, 100, 116, 116];
        for process in [1, FIRST_GATEWAY] {
            assert_eq!(broken(true, process, &[1, 9, 50, 100, 100, 100, 115, 900, 115]), []);
            assert_eq!(broken(true, process, &growing), [Rule::KeptGrowing]);
            assert_eq!(broken(false, process, &growing), []);
        }
        assert_eq!(broken(true, 1, &[1, 1, 1, 2, 2, 2, 7, 7, 7]), []);
        assert_eq!(broken(true, 1, &[1, 1, 1, 2, 2, 2, 8, 8, 8]), [Rule::KeptGrowing]);
        assert_eq!(broken(true, 1, &growing[..6]), [Rule::NotChecked]);
    }
}
