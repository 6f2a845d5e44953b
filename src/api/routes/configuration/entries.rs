//! Packs changes into log entries, so that stopping after any of them is safe.
//!
//! One entry is atomic. If the changes need more, each entry leaves the environment with a subset of
//! the old access or of the new: removals only take away, one entry switches from old to new, and
//! additions only complete the new.

use std::collections::BTreeSet;

use authrai_core::{
    change_set::{ApplyChanges, Change, Draft, Precondition},
    codec,
    id::Tenant,
    limits,
    withdrawal::ObjectKey,
};
use authrai_http::problem::{ApiResult, Problem};

/// When a change can be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// Only takes access away.
    Removal,
    /// Changes one agent. It must be part of the switch, if there is one: an agent with its new owner
    /// could gain access under the old policies, and the other way round.
    Agent,
    /// May both grant and restrict, for any agent.
    Switch,
    /// Grants only what the new configuration does.
    Addition,
}

/// A change and its cost.
pub(super) struct Step {
    pub(super) phase: Phase,
    pub(super) change: Change,
    /// The size of its audit data.
    pub(super) bytes: usize,
}

impl Step {
    /// Bounds both the step's audit data and its decoded size.
    fn weight(&self) -> usize {
        self.bytes + 2 * codec::encoded_len(&self.change)
    }
}

/// Returns the entries for `steps`, which were rehearsed in this order, starting from `draft`.
pub(super) fn pack(
    mut draft: Draft,
    tenant: Tenant,
    steps: Vec<Step>,
    overwrite: &BTreeSet<ObjectKey>,
) -> ApiResult<Vec<ApplyChanges>> {
    let mut entries: Vec<ApplyChanges> = Vec::new();
    for changes in split(steps)? {
        for change in entries.last().iter().flat_map(|it| &it.changes) {
            draft.rehearse(tenant, &change.to_action())?;
        }
        entries.push(ApplyChanges {
            precondition: Precondition::of(&draft.state, tenant, &changes),
            changes,
            overwrite: overwrite.iter().copied().collect(),
        });
    }
    Ok(entries)
}

fn split(steps: Vec<Step>) -> ApiResult<Vec<Vec<Change>>> {
    if steps.len() <= limits::CHANGES_MAX
        && steps.iter().map(Step::weight).sum::<usize>() <= limits::PROPOSED_MAX_BYTES
    {
        let changes = Vec::from_iter(steps.into_iter().map(|it| it.change));
        return Ok(Vec::from_iter(Some(changes).filter(|it| !it.is_empty())));
    }
    let (removals, rest): (Vec<_>, Vec<_>) =
        steps.into_iter().partition(|it| it.phase == Phase::Removal);
    let (additions, middle): (Vec<_>, Vec<_>) =
        rest.into_iter().partition(|it| it.phase == Phase::Addition);
    let middle = match middle.iter().any(|it| it.phase == Phase::Switch) {
        true => vec![whole(middle)?],
        false => chunks(middle),
    };
    Ok([chunks(removals), middle, chunks(additions)].concat())
}

fn chunks(steps: Vec<Step>) -> Vec<Vec<Change>> {
    let (mut all, mut weight) = (Vec::<Vec<_>>::new(), 0);
    for step in steps {
        weight += step.weight();
        // This pauses the agent that the previous step creates, which must never be active.
        let is_attached =
            matches!((step.phase, &step.change), (Phase::Addition, Change::UpdateAgent(_)));
        let fits =
            |count: usize| count + 1 < limits::CHANGES_MAX && weight <= limits::PROPOSED_MAX_BYTES;
        match all.last_mut() {
            Some(last) if is_attached || fits(last.len()) => last.push(step.change),
            _ => {
                weight = step.weight();
                all.push(vec![step.change]);
            }
        }
    }
    all
}

fn whole(steps: Vec<Step>) -> ApiResult<Vec<Change>> {
    let bytes: usize = steps.iter().map(|it| it.bytes).sum();
    let changes: Vec<_> = steps.into_iter().map(|it| it.change).collect();
    let fits = changes.len() <= limits::CHANGES_MAX
        && bytes <= limits::CHANGES_MAX_BYTES
        && codec::decode_proposed::<Vec<Change>>(&codec::encode(&changes)).is_ok();
    let message = "changes too much at once. Changes to settings, resources, policies, trusted issuers and \
                   existing agents take effect together, which is limited to 1,000 objects and 1 MiB. Apply the \
                   agents separately, or fewer changes at a time";
    if fits { Ok(changes) } else { Err(Problem::invalid_field("configuration", message)) }
}

#[cfg(test)]
mod tests {
    use authrai_core::{agent::RevokeAgent, id::AgentId};

    use super::{Phase::*, *};

    /// Returns the phases in each entry, with their counts.
    fn packed(steps: &[(Phase, usize)]) -> ApiResult<Vec<Vec<(Phase, usize)>>> {
        let all = [Removal, Agent, Switch, Addition];
        let marker = |phase| Change::RevokeAgent(RevokeAgent(AgentId::from_ulid(phase as u128)));
        let steps = steps.iter().flat_map(|&(phase, count)| {
            (0..count).map(move |_| Step { phase, change: marker(phase), bytes: 1 })
        });
        let counted = |entry: Vec<Change>| {
            let counts =
                all.map(|phase| (phase, entry.iter().filter(|it| **it == marker(phase)).count()));
            counts.into_iter().filter(|(_, count)| *count > 0).collect()
        };
        Ok(split(steps.collect())?.into_iter().map(counted).collect())
    }

    #[test]
    fn the_switch_is_one_entry_between_removals_and_additions() {
        assert_eq!(packed(&[]), Ok(vec![]));
        assert_eq!(packed(&[(Addition, 998), (Removal, 1), (Switch, 1)]).map(|it| it.len()), Ok(1));
        assert_eq!(
            packed(&[(Addition, 1_001), (Agent, 999), (Removal, 2), (Switch, 1)]),
            Ok(vec![
                vec![(Removal, 2)],
                vec![(Agent, 999), (Switch, 1)],
                vec![(Addition, 999)],
                vec![(Addition, 2)]
            ])
        );
        assert_eq!(packed(&[(Agent, 1_001)]).map(|it| it.len()), Ok(2));
        assert!(packed(&[(Agent, 1_000), (Switch, 1)]).is_err());
    }
}
