//! Records a denial as a new event, in an existing series, or in its agent's summary.
//!
//! The caller gets the same response in all three cases, and every denial is counted.

use std::sync::Arc;

use authrai_codec::Sha256;
use serde_json::{Value, json};

use super::{Denial, DenialSeries, TokenEvent, denial_budget};
use crate::{Event, Millis, Since, State, audited::object, codec};

/// Returns the event that records `denial`. It must be the first audited event of its command.
pub(super) fn record(state: &State, denial: Denial) -> TokenEvent {
    let at = denial.at;
    let denial = Arc::new(denial);
    let is_affordable = denial_budget::is_affordable(state, &denial);
    let new = series_of(&denial, state.chain_end(denial.tenant).saturating_add(1));

    let open = &state.denials.series;
    let series = match open.get(&(new.tenant, new.key)) {
        // Adding to an unflushed count causes no extra event, so it needs no budget.
        Some(series) if is_affordable || series.count > 0 => series.with_one_more_denial(at),
        None if is_affordable && new.is_of_calls => {
            return TokenEvent::CallDenied(denial, Arc::new(new));
        }
        None if is_affordable => return TokenEvent::Denied(denial, Arc::new(new)),
        Some(_) | None => {
            let summary = summary_for(&new);
            open.get(&(summary.tenant, summary.key))
                .map_or(&summary, Arc::as_ref)
                .with_one_more_denial(at)
        }
    };
    TokenEvent::DenialCounted(denial, Arc::new(series))
}

fn series_of(denial: &Denial, seq: u64) -> DenialSeries {
    let Denial { tenant, agent, caller, at, .. } = *denial;
    let policy = denial.reason.rule().map(|rule| rule.policy);
    let data = String::from_utf8(denial.shared_data().into_json()).expect("JSON is UTF-8");
    let provenance = &denial.provenance;
    let identity =
        (agent, caller, policy, provenance.delegation_chain.grant(), &provenance.workload, &data);

    DenialSeries {
        tenant,
        key: Sha256::digest(codec::encode(&identity)),
        agent,
        person: provenance.person(),
        policy,
        is_of_calls: provenance.bearer().is_some(),
        data: data.into(),
        target_key: denial.target_service.recorded().into_key(),
        first_seq: Some(seq),
        opened_at: at,
        count: 0,
        first_at: at,
        last_at: at,
    }
}

/// Returns an empty summary for the agent of `series`. The summary contains nothing that the
/// requester controls.
fn summary_for(series: &DenialSeries) -> DenialSeries {
    let mut data = object(json!({
        "reason": "summarized", "subject": series.agent.to_string(), "scope": [], "target_service": "",
        "rule": null,
    }));
    if !series.is_of_calls {
        data.extend(object(
            json!({ "ttl": 0, "intent": null, "client_auth": "", "grant_type": null }),
        ));
    }

    let key = Sha256::digest(codec::encode(&(series.agent, series.is_of_calls)));
    let data = Value::Object(data).to_string().into();
    DenialSeries {
        key,
        policy: None,
        data,
        target_key: Since::default(),
        first_seq: None,
        ..*series
    }
}

impl State {
    /// Returns the events that flush due counts and remove idle series.
    pub(crate) fn due_denial_series(&self, at: Millis) -> impl Iterator<Item = Event> {
        let open = &self.denials.series;
        open.expired(at).filter_map(|key| open.get(key)).map(|series| {
            let event = match series.count {
                0 => TokenEvent::SeriesForgotten(series.tenant, series.key),
                1.. if series.is_of_calls => TokenEvent::CallDenialsCoalesced(Arc::clone(series)),
                1.. => TokenEvent::DenialsCoalesced(Arc::clone(series)),
            };
            Event::new(series.tenant, event)
        })
    }
}
