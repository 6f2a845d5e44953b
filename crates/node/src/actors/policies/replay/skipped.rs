//! Collects the rules that a replay cannot evaluate.
//!
//! A replay can only claim that nothing would have changed if it evaluated every changed rule. The
//! report lists the rules that were skipped, so that nobody assumes they have no effect.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    policy::{Effect, EvaluationErrorKind, Policy, PolicyDecision, PolicyResult, Rule, RuleRef},
};

/// Why a replay cannot tell what a change to a rule would have done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SkipReason {
    /// A replay does not know how much of a throttle's budget had been spent.
    Throttle,
    /// The outcome of a call depends on an argument that its event does not record.
    UnrecordedArgument,
    /// The outcome of a request depends on a part of its target that events do not record.
    ShortenedTarget,
    /// The rule covers a resource that does not exist yet, or is about to change.
    Resource,
    /// A request needs approval either way, but the approval requirements differ.
    Approvers,
}

/// A rule that the replay could not evaluate.
#[derive(Debug, Clone, Copy)]
pub struct SkippedRule {
    pub reason: SkipReason,
    /// Whether the rule is from the proposed policies rather than the current ones.
    pub is_proposed: bool,
}

/// Tracks which rules differ between the two sides of a replay, and which were skipped.
#[derive(Debug, Default)]
pub struct Skipped {
    /// The rules unique to each side: current, then proposed.
    changed: [BTreeSet<RuleRef>; 2],
    /// The skipped rules. If both sides have one at the same position, the proposed rule wins.
    pub rules: BTreeMap<RuleRef, SkippedRule>,
}

const PROPOSED: usize = 1;

impl Skipped {
    /// Compares the current and the proposed state. `changed_resources` are about to change in ways
    /// that neither state shows.
    pub fn new(
        states: [&State; 2],
        tenant: Tenant,
        changed_resources: &BTreeSet<ResourceId>,
    ) -> Self {
        let mut skipped = Self::default();

        for (side, state) in states.into_iter().enumerate() {
            for policy in state.policies.list(&tenant).filter(|policy| policy.is_active) {
                let other = states[1 - side].policies.get(&policy.id).map(AsRef::as_ref);

                for (rule_ref, rule) in changed_rules(policy, other) {
                    skipped.changed[side].insert(rule_ref);
                    if rule.throttle().is_some() {
                        skipped.add(side, rule_ref, SkipReason::Throttle);
                    } else if covers_changing_resource(rule, state, changed_resources, side) {
                        skipped.add(side, rule_ref, SkipReason::Resource);
                    }
                }
            }
        }
        skipped
    }

    /// Marks `rules` as skipped, but only those that `side` has and the other side lacks.
    pub fn add_changed(&mut self, side: usize, rules: Vec<RuleRef>, reason: SkipReason) {
        for rule_ref in rules {
            if self.changed[side].contains(&rule_ref) {
                self.add(side, rule_ref, reason);
            }
        }
    }

    /// Marks a throttle or an approval requirement as skipped if it applies to a request on only
    /// one side. Such a rule affects the request even if both sides reach the same decision.
    pub fn compare(&mut self, states: [&State; 2], results: &[PolicyResult; 2]) {
        let is_denied =
            results.iter().any(|result| matches!(result.decision, PolicyDecision::Deny(_)));
        let is_held = results
            .iter()
            .all(|result| matches!(result.decision, PolicyDecision::RequireApproval(_)));

        for (side, result) in results.iter().enumerate() {
            let unrecorded = result
                .errors()
                .filter(|error| error.kind == EvaluationErrorKind::NotRecorded)
                .map(|error| error.rule)
                .collect();
            self.add_changed(side, unrecorded, SkipReason::UnrecordedArgument);
            if is_denied {
                continue;
            }

            let others: Vec<&Effect> =
                throttles_and_approvals(states[1 - side], &results[1 - side])
                    .map(|(_, effect)| effect)
                    .collect();
            for (rule_ref, effect) in throttles_and_approvals(states[side], result) {
                match effect {
                    _ if others.contains(&effect) => {}
                    Effect::Throttle(_) => self.add(side, rule_ref, SkipReason::Throttle),
                    Effect::RequireApproval(_) if is_held => {
                        self.add(side, rule_ref, SkipReason::Approvers);
                    }
                    Effect::RequireApproval(_) | Effect::Allow(_) | Effect::Deny => {}
                }
            }
        }
    }

    fn add(&mut self, side: usize, rule_ref: RuleRef, reason: SkipReason) {
        let new = SkippedRule { reason, is_proposed: side == PROPOSED };
        let existing = self.rules.entry(rule_ref).or_insert(new);
        if new.is_proposed && !existing.is_proposed {
            *existing = new;
        }
    }
}

/// Returns `policy`'s rules that are missing, inactive or reprioritized in its `other` version.
fn changed_rules<'a>(policy: &'a Policy, other: Option<&Policy>) -> Vec<(RuleRef, &'a Rule)> {
    let other = other.filter(|other| other.is_active);
    if other == Some(policy) {
        return Vec::new();
    }

    let mut changed = Vec::new();
    for (rule, index) in policy.rules.iter().zip(0..) {
        // Call rules ignore priority.
        let is_kept = other.is_some_and(|other| {
            other.rules.contains(rule)
                && (rule.tools.is_some() || other.priority == policy.priority)
        });
        if !is_kept {
            changed.push((RuleRef { policy: policy.id, rule: index }, rule));
        }
    }
    changed
}

fn covers_changing_resource(
    rule: &Rule,
    state: &State,
    changed_resources: &BTreeSet<ResourceId>,
    side: usize,
) -> bool {
    let Some(resources) = &rule.resources else {
        return rule.tools.is_some() && !changed_resources.is_empty();
    };

    resources.iter().any(|id| {
        changed_resources.contains(id) || (side == PROPOSED && state.resources.get(id).is_none())
    })
}

/// Returns the throttles and approval rules in `result`, with their effects.
fn throttles_and_approvals<'a>(
    state: &'a State,
    result: &'a PolicyResult,
) -> impl Iterator<Item = (RuleRef, &'a Effect)> {
    let approvals = match &result.decision {
        PolicyDecision::RequireApproval(rules) => rules.as_slice(),
        PolicyDecision::Allow(_) | PolicyDecision::Deny(_) => &[],
    };

    let rules = result.throttles.iter().map(|charge| charge.rule).chain(approvals.iter().copied());
    rules.filter_map(|rule_ref| Some((rule_ref, &state.policies.rule_at(rule_ref)?.effect)))
}
