//! Measures how fast each chain grows on disk, and when retention makes it level off.
//!
//! Rates are derived from event timestamps. So they are available right after startup, and are
//! unaffected by transient files such as snapshots and the replicated log.

use std::sync::Arc;

use authrai_cluster::Journal;
use authrai_core::{Millis, State, id::Tenant};
use authrai_sys::clock::now_ms;

use super::{
    query::{first_seq_at, time_of},
    source::{AuditError, Chain, EventReader},
};
use crate::{
    host::forecast::Growth,
    limits::{
        AUDIT_EVENT_SUMMARY_BYTES, AUDIT_EVENT_USUAL_BYTES, AUDIT_GROWTH_PERIOD_MAX_S,
        AUDIT_GROWTH_PERIOD_MIN_S, AUDIT_GROWTH_SAMPLE_MIN_EVENTS, AUDIT_PRUNING_OVERDUE_S,
    },
};

/// Returns the current growth of every chain in `state`, or `None` if the node has no events yet or
/// cannot read one. Blocks, and reads O(log n) events per chain.
pub fn growths(journal: &Journal, state: &State) -> Option<Vec<Growth>> {
    let records = Arc::new(journal.clone());
    let now = now_ms().max(state.clock);
    let system_chain = Chain::new(records.clone(), state, Tenant::SYSTEM);
    let period_s = period_s(&system_chain, now).ok()?;
    let event_bytes = event_bytes(journal.disk_usage());

    let mut growths = Vec::new();
    for &tenant in state.chains.keys() {
        let chain = Chain::new(records.clone(), state, tenant);
        growths.push(growth(&chain, state, now, period_s, event_bytes).ok()?);
    }
    Some(growths)
}

/// Returns the mean disk space per event, measured on journal segments with this many `events` and
/// `bytes`.
fn event_bytes((events, bytes): (u64, u64)) -> u64 {
    let is_measurable = events >= AUDIT_GROWTH_SAMPLE_MIN_EVENTS;
    let in_journal = if is_measurable { bytes.div_ceil(events) } else { AUDIT_EVENT_USUAL_BYTES };
    in_journal + AUDIT_EVENT_SUMMARY_BYTES
}

/// Returns the period over which rates are measured: a day, unless the cluster is younger.
fn period_s(system: &Chain, now: Millis) -> Result<u64, AuditError> {
    if system.state.pruned.seq > 0 {
        return Ok(AUDIT_GROWTH_PERIOD_MAX_S);
    }

    // Find the first event with a nonzero timestamp, since bootstrap events have none.
    let first = first_seq_at(system, 1)?;
    Ok(age_s(system, first, now)?.clamp(AUDIT_GROWTH_PERIOD_MIN_S, AUDIT_GROWTH_PERIOD_MAX_S))
}

/// Returns one chain's growth. With a retention period, the chain levels off once it holds one
/// period's worth of events, unless the archive or a webhook blocks pruning.
fn growth(
    chain: &Chain,
    state: &State,
    now: Millis,
    period_s: u64,
    event_bytes: u64,
) -> Result<Growth, AuditError> {
    let retention_s = state.retention(chain.tenant.org).seconds();
    // Look back no further than the retention period, since older events may have been pruned.
    let period_s = retention_s.map_or(period_s, |retention_s| retention_s.clamp(1, period_s));
    let head = chain.state.head.seq;
    let recent = head + 1 - first_seq_at(chain, now.saturating_sub(period_s * 1_000))?;
    let events_per_s = recent as f64 / period_s as f64;

    // Find the oldest event that the archive or a webhook still needs. If it is long overdue,
    // pruning is blocked and the chain keeps growing.
    let needed = state.prunable_seq(chain.tenant).max(chain.state.pruned.seq) + 1;
    let needed_age_s = if needed <= head { age_s(chain, needed, now)? } else { 0 };
    let lasts_s = match retention_s {
        Some(retention_s)
            if needed_age_s <= retention_s.saturating_add(AUDIT_PRUNING_OVERDUE_S) =>
        {
            let retained = head - chain.state.pruned.seq;
            (retention_s as f64 - retained as f64 / events_per_s).max(0.0)
        }
        Some(_) | None => f64::INFINITY,
    };

    Ok(Growth { bytes_per_s: events_per_s * event_bytes as f64, lasts_s })
}

fn age_s(chain: &Chain, seq: u64, now: Millis) -> Result<u64, AuditError> {
    let at = time_of(&mut EventReader::new(chain.clone()), seq)?;
    Ok(now.saturating_sub(at) / 1_000)
}

#[cfg(test)]
mod tests {
    use authrai_core::audit::Retention;

    use super::*;
    use crate::audit::tests::sample::{self, Memory};

    const FOR_EVER: f64 = f64::INFINITY;

    /// Measures a chain that received one event per second for 600 seconds, then was idle for
    /// `idle_s`.
    fn measured(state: &State, idle_s: u64) -> (f64, f64) {
        let chain = Chain::new(Arc::new(Memory::sample(600)), state, Tenant::SYSTEM);
        let now = sample::at_ms(600 + idle_s) + 1;
        let growth = growth(&chain, state, now, period_s(&chain, now).unwrap(), 100).unwrap();
        (growth.bytes_per_s.round(), growth.lasts_s.round())
    }

    fn kept_for(seconds: u64, pruned: u64) -> State {
        let mut state = sample::state(pruned, 600);
        state.audit.retention = Retention::Seconds(seconds);
        state
    }

    #[test]
    fn the_rate_is_that_of_the_last_day_or_of_the_life_of_a_younger_cluster() {
        let state = sample::state(0, 600);
        assert_eq!(measured(&state, 0), (100.0, FOR_EVER));
        assert_eq!(measured(&state, 5_400), (10.0, FOR_EVER));
        assert_eq!(measured(&state, AUDIT_GROWTH_PERIOD_MAX_S), (0.0, FOR_EVER));
    }

    #[test]
    fn the_size_of_an_event_is_measured_once_the_journal_has_enough() {
        let in_journal = |usage| event_bytes(usage) - AUDIT_EVENT_SUMMARY_BYTES;
        assert_eq!(in_journal((0, 0)), AUDIT_EVENT_USUAL_BYTES);
        assert_eq!(in_journal((10, 9_000)), AUDIT_EVENT_USUAL_BYTES);
        assert_eq!(in_journal((10_000, 9_000_000)), 900);
    }

    #[test]
    fn a_chain_grows_until_it_holds_the_events_of_its_retention() {
        assert_eq!(measured(&kept_for(1_000, 0), 0), (100.0, 400.0));
        assert_eq!(measured(&kept_for(200, 400), 0), (100.0, 0.0));
        assert_eq!(measured(&kept_for(200, 100), 0), (100.0, 0.0), "pruning can be late");
    }

    #[test]
    fn a_chain_does_not_level_off_while_its_archive_is_far_behind() {
        let mut state = kept_for(200, 100);
        state.audit.archive_url = Some("s3://bucket".into());
        assert_eq!(measured(&state, 0).1, 0.0);
        assert_eq!(measured(&state, AUDIT_PRUNING_OVERDUE_S).1, FOR_EVER);
        state.chain_mut(Tenant::SYSTEM).archived = 600;
        assert_eq!(measured(&state, AUDIT_PRUNING_OVERDUE_S).1, 0.0);
    }
}
