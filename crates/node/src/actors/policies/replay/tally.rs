//! Counts replayed requests and groups those whose outcome changes, in bounded memory.

use std::collections::BTreeMap;

use authrai_core::{Millis, id::AgentId, token::Request};

use super::{
    comparison::{Compared, Decision, Outcome},
    past::Ineligible,
};
use crate::limits::{REPLAY_GROUP_MAX_EXAMPLES, REPLAY_GROUP_TEXTS_MAX_BYTES, REPLAY_MAX_GROUPS};

/// Request counts for a replay.
#[derive(Debug, Default)]
pub struct Tally {
    /// Requests evaluated under both sets of policies.
    pub examined: u64,
    /// Examined requests whose outcome could depend on a part of the target that was not recorded.
    pub uncertain: u64,
    /// Calls whose outcome depends on an argument that was not recorded. They are not examined.
    pub unjudged: u64,
    /// Changed requests that would now be allowed.
    pub allowed: u64,
    /// Changed requests that would now be denied.
    pub denied: u64,
    /// Changed requests that would now require approval.
    pub need_approval: u64,
    /// Changed requests that get a token either way, but with different scopes.
    pub other_scopes: u64,
    /// Requests skipped because the agent is no longer active.
    pub agent_inactive: u64,
    /// Requests skipped because the agent is no longer allowed to make them.
    pub agent_restricted: u64,
    /// Requests skipped because the person is no longer active.
    pub person_inactive: u64,
    /// Denials whose requests were not recorded.
    pub summarized: u64,
    /// The first groups encountered, up to the limit.
    pub groups: BTreeMap<Change, Group>,
    text_bytes: usize,
}

/// The key by which changed requests are grouped.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    /// The requesting agent.
    pub agent: AgentId,
    /// The requested scopes, sorted.
    pub scope: Vec<String>,
    /// The tool, if the requests have a call.
    pub tool: Option<String>,
    /// The outcomes under the current and proposed policies.
    pub outcomes: [Outcome; 2],
}

/// The requests that share one [`Change`].
#[derive(Debug, Default)]
pub struct Group {
    /// The number of requests.
    pub requests: u64,
    /// How many of them are uncertain.
    pub uncertain: u64,
    /// The most recent requests.
    pub examples: Vec<Example>,
}

/// A sample request from the audit log.
#[derive(Debug)]
pub struct Example {
    /// The event's sequence number.
    pub seq: u64,
    /// The event's timestamp.
    pub at: Millis,
    /// The number of identical requests that it represents.
    pub count: u64,
    /// What was requested.
    pub request: Request,
}

impl Tally {
    /// Returns the number of requests whose outcome changes.
    pub fn changed(&self) -> u64 {
        self.allowed + self.denied + self.need_approval + self.other_scopes
    }

    pub(super) fn pass_over(&mut self, reason: Ineligible, count: u64) {
        match reason {
            Ineligible::AgentInactive => self.agent_inactive += count,
            Ineligible::AgentRestricted => self.agent_restricted += count,
            Ineligible::PersonInactive => self.person_inactive += count,
            Ineligible::Unjudged => self.unjudged += count,
        }
    }

    pub(super) fn add(&mut self, example: Example, Compared { outcomes, is_uncertain }: Compared) {
        self.examined += example.count;
        if is_uncertain {
            self.uncertain += example.count;
        }

        let [current, proposed] = &outcomes;
        if current.decision != proposed.decision {
            match proposed.decision {
                Decision::Allow => self.allowed += example.count,
                Decision::Deny => self.denied += example.count,
                Decision::RequireApproval => self.need_approval += example.count,
            }
        } else if current.withheld != proposed.withheld {
            self.other_scopes += example.count;
        } else {
            return;
        }

        let request = example.request.to_ref();
        let mut scope = request.scope().to_vec();
        scope.sort_unstable();
        let tool = request.call().map(|call| call.tool.clone());
        let change = Change { agent: request.agent(), scope, tool, outcomes };
        self.group(change, example, is_uncertain);
    }

    /// Adds a request to its group. Once the limits are reached, no new groups are created, but
    /// existing groups keep counting. Every group's count is therefore exact.
    fn group(&mut self, change: Change, example: Example, is_uncertain: bool) {
        let has_room = self.text_bytes < REPLAY_GROUP_TEXTS_MAX_BYTES;
        if !self.groups.contains_key(&change) {
            if !has_room || self.groups.len() == REPLAY_MAX_GROUPS {
                return;
            }
            let withheld = change.outcomes.iter().flat_map(|outcome| &outcome.withheld);
            let texts = change.scope.iter().chain(withheld).chain(&change.tool);
            self.text_bytes += texts.map(String::len).sum::<usize>();
        }

        let group = self.groups.entry(change).or_default();
        group.requests += example.count;
        if is_uncertain {
            group.uncertain += example.count;
        }

        if has_room && group.examples.len() < REPLAY_GROUP_MAX_EXAMPLES {
            let request = example.request.to_ref();
            self.text_bytes +=
                request.target_service().len() + request.intent().map_or(0, str::len);
            group.examples.push(example);
        }
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::{limits, testing::world::new_request, token::TokenRequest};

    use super::*;

    #[test]
    fn requests_past_the_group_limit_are_counted_and_groups_stay_exact() {
        for scope_bytes in [4, limits::SCOPES_MAX * limits::SCOPE_MAX_BYTES] {
            let mut tally = Tally::default();
            for number in (0..600).chain(0..600) {
                let scope = vec![format!("{number:0scope_bytes$}")];
                let request = TokenRequest { scope, ..new_request(1, 300) }.into();
                let outcomes = [Decision::Allow, Decision::Deny].map(|decision| Outcome {
                    decision,
                    rule: None,
                    withheld: Vec::new(),
                });
                let compared = Compared { outcomes, is_uncertain: false };
                tally.add(Example { seq: 1, at: 0, count: 1, request }, compared);
            }
            let room = REPLAY_MAX_GROUPS.min(REPLAY_GROUP_TEXTS_MAX_BYTES / scope_bytes);
            assert_eq!((tally.changed(), tally.groups.len()), (1200, room));
            assert!(tally.groups.values().all(|group| group.requests == 2));
        }
    }
}
