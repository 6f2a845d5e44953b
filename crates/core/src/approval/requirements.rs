//! Approval requirements, and progress toward meeting them.

use std::collections::BTreeSet;

use authrai_codec::Sha256;

use super::{Approval, Requirement, Review};
use crate::{
    Hash, Party, Rejection, Seconds, State, codec,
    id::Tenant,
    policy::{ApprovalRules, Approvers, Effect},
};

/// The combined terms of all rules that require approval of a request.
pub(crate) struct Terms {
    pub(crate) requirements: Vec<Requirement>,
    /// The shortest `approval_ttl`.
    pub(crate) ttl_s: Seconds,
    /// Identifies the set of rules by policy and content. Reordering the rules does not change the
    /// digest.
    pub(crate) digest: Hash,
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
        let mut contents = BTreeSet::new();

        for &place in rules.as_slice() {
            let (rule, digest) = state.policies.rule(tenant, place).ok_or(Rejection::Stale(()))?;
            let Effect::RequireApproval(effect) = &rule.effect else {
                return Err(Rejection::Stale(()));
            };

            ttl_s = ttl_s.min(effect.approval_ttl_s);
            contents.insert((place.policy, digest));
            match requirements.iter_mut().find(|existing| existing.approvers == effect.approvers) {
                Some(existing) => existing.rules.push(place),
                None => requirements
                    .push(Requirement { approvers: effect.approvers.clone(), rules: vec![place] }),
            }
        }

        let digest = Sha256::digest(codec::encode(&(contents, rules.is_truncated())));
        Ok(Self { requirements, ttl_s, digest })
    }
}

impl State {
    /// Returns the requirements of `rules` if they are the same rules that required `approval`,
    /// even if they have since been reordered.
    pub fn requirements_under(
        &self,
        approval: &Approval,
        rules: &ApprovalRules,
    ) -> Option<Vec<Requirement>> {
        let terms = Terms::of(self, approval.tenant, rules).ok()?;
        (terms.digest == approval.rules_digest).then_some(terms.requirements)
    }

    /// Returns the approval's requirements if its rules are still at their recorded positions.
    pub fn unmoved_requirements(&self, approval: &Approval) -> Option<Vec<Requirement>> {
        let places = approval.requirements.iter().flat_map(|requirement| &requirement.rules);
        self.requirements_under(approval, &ApprovalRules::of(places.copied())?)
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
