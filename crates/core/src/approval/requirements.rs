//! Approval requirements, and progress toward meeting them.

use std::collections::BTreeSet;

use super::{Approval, Requirement, Review, RuleDigests};
use crate::{
    Party, Rejection, Seconds, State,
    id::Tenant,
    policy::{ApprovalRules, Approvers, Effect},
};

/// The combined terms of all rules that require approval of a request.
pub(crate) struct Terms {
    pub(crate) requirements: Vec<Requirement>,
    /// The shortest `approval_ttl`.
    pub(crate) ttl_s: Seconds,
    pub(crate) digests: RuleDigests,
}

impl Terms {
    /// Combines the terms of `rules`.
    ///
    /// # Errors
    ///
    /// [`Rejection::Stale`] if one of them is not an approval rule of `tenant`.
    pub(crate) fn of(
        state: &State,
        tenant: Tenant,
        rules: &ApprovalRules,
    ) -> Result<Self, Rejection> {
        let mut requirements: Vec<Requirement> = Vec::new();
        let mut ttl_s = Seconds::MAX;
        let mut digests = RuleDigests { is_truncated: rules.is_truncated(), ..Default::default() };

        for &place in rules.as_slice() {
            let (rule, digest) = state.policies.rule(tenant, place).ok_or(Rejection::Stale)?;
            let Effect::RequireApproval(effect) = &rule.effect else {
                return Err(Rejection::Stale);
            };

            ttl_s = ttl_s.min(effect.approval_ttl_s);
            digests.rules.insert((place.policy, digest));
            match requirements.iter_mut().find(|existing| existing.approvers == effect.approvers) {
                Some(existing) => existing.rules.push(place),
                None => requirements
                    .push(Requirement { approvers: effect.approvers.clone(), rules: vec![place] }),
            }
        }

        Ok(Self { requirements, ttl_s, digests })
    }
}

impl State {
    /// Whether `rules` are the ones that required `approval`, even if they have been reordered.
    pub fn are_rules_of(&self, approval: &Approval, rules: &ApprovalRules) -> bool {
        let terms = Terms::of(self, approval.tenant, rules);
        terms.is_ok_and(|terms| terms.digests == approval.rule_digests)
    }

    /// Returns the approval's requirements, with its rules at their current positions. Returns
    /// `None` if one of the rules has changed.
    pub fn current_requirements(&self, approval: &Approval) -> Option<Vec<Requirement>> {
        let digests = approval.rule_digests.rules.iter();
        let places: Option<BTreeSet<_>> =
            digests.map(|(policy, digest)| self.policies.place_of(*policy, digest)).collect();
        let terms = Terms::of(self, approval.tenant, &ApprovalRules::of(places?)?).ok()?;
        Some(terms.requirements)
    }
}

/// A requirement, and the reviewers whose approvals count toward it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress<'a> {
    pub requirement: &'a Requirement,
    /// Oldest first. There can be more than the requirement needs.
    pub approved_by: Vec<Party>,
}

impl Progress<'_> {
    /// Returns how many more approvals the requirement needs.
    pub fn missing(&self) -> usize {
        self.requirement.approvers.count().saturating_sub(self.approved_by.len())
    }

    /// Whether the requirement needs no more approvals.
    pub fn is_met(&self) -> bool {
        self.missing() == 0
    }

    /// Describes what is missing, such as "1 more reviewer in dba".
    fn describe_missing(&self) -> String {
        let Approvers::Reviewers(reviewers) = &self.requirement.approvers else {
            return "confirmation by the person the agent acts for".to_owned();
        };

        let missing = self.missing();
        let more = if self.approved_by.is_empty() { "" } else { " more" };
        let plural = if missing == 1 { "" } else { "s" };
        match reviewers.group_names() {
            Some(groups) => format!("{missing}{more} reviewer{plural} in {groups}"),
            None => format!("{missing}{more} reviewer{plural}"),
        }
    }
}

/// Describes every open requirement, such as "confirmation by the person the agent acts for, and 1
/// reviewer in dba". Returns `None` if all are met. The text has no personal data.
pub fn waiting_for(progress: &[Progress<'_>]) -> Option<String> {
    let open = progress.iter().filter(|progress| !progress.is_met());
    let parts: Vec<_> = open.map(Progress::describe_missing).collect();
    (!parts.is_empty()).then(|| parts.join(", and "))
}

impl Approval {
    /// Returns each requirement's progress, counting only `reviews`.
    pub(super) fn progress_with(&self, reviews: &[Review]) -> Vec<Progress<'_>> {
        self.requirements
            .iter()
            .zip(0..)
            .map(|(requirement, index)| {
                let counted = reviews.iter().filter(|review| review.counts_for.contains(&index));
                Progress { requirement, approved_by: counted.map(|review| review.by).collect() }
            })
            .collect()
    }

    /// Whether `reviews` meet every requirement.
    pub(super) fn is_met_by(&self, reviews: &[Review]) -> bool {
        self.progress_with(reviews).iter().all(Progress::is_met)
    }

    /// Whether any requirement sets `allow_local`. With that setting, a person who signed in with a
    /// link counts as independent of whoever issued the link.
    pub fn allows_local(&self) -> bool {
        self.requirements.iter().any(|requirement| {
            matches!(&requirement.approvers, Approvers::Reviewers(rule) if rule.allow_local)
        })
    }
}
