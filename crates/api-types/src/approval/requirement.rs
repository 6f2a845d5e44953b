//! DTOs for who must approve a request, and why.

use authrai_core::approval::{Approval, Progress, Requirement};
use serde::Serialize;
use utoipa::ToSchema;

use super::Viewer;
use crate::{condition_words::in_words, policy::approvers::Approvers, schema};

/// A rule that requires an approval.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalRule {
    /// The ID of the rule's policy.
    pub policy_id: schema::PolicyId,
    /// The rule's zero-based index in that policy. If the rule has changed, this is the index that
    /// it had when the request was made.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// The policy's name, or null if it was deleted.
    #[schema(required, examples("Refunds"))]
    pub policy_name: Option<String>,
    /// The rule's condition. Null if it has none or has changed, or if you have no permissions and
    /// are not among the requirement's approvers.
    #[schema(required, examples("call.arguments.cents > 10000"))]
    pub condition: Option<String>,
    /// The condition in words, with the tool's units. Null unless it only compares arguments with
    /// literals.
    #[schema(required, examples("cents is above 100.00 EUR"))]
    pub condition_words: Option<String>,
    /// The rule's message. Null if it has none or has changed.
    #[schema(required, examples("Refunds above 100 EUR need approval."))]
    pub message: Option<String>,
}

/// A requirement that an approval must meet. Rules with the same `approvers` share a requirement.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalRequirement {
    /// Who must approve.
    pub approvers: Approvers,
    /// The rules that impose this requirement.
    pub rules: Vec<ApprovalRule>,
    /// The IDs of the API keys and people whose reviews count toward it, oldest first.
    pub approved_by: Vec<schema::PartyId>,
    /// How many more approvals it needs. 0 means that it is met.
    #[schema(maximum = 3)]
    pub missing: u64,
}

/// Describes each requirement of `approval`.
pub(super) fn all(
    viewer: &Viewer<'_>,
    approval: &Approval,
    progress: &[Progress<'_>],
) -> Vec<ApprovalRequirement> {
    // After a policy edit, a stored index may point to a different rule.
    let current = viewer.state.current_requirements(approval).unwrap_or_default();

    let mut requirements = Vec::new();
    for progress in progress {
        let stored = progress.requirement;
        let current = current.iter().find(|current| current.approvers == stored.approvers);
        let approved_by = progress.approved_by.iter();
        requirements.push(ApprovalRequirement {
            approvers: Approvers::from(&stored.approvers),
            rules: rules(viewer, approval, stored, current),
            approved_by: approved_by.map(|party| schema::PartyId(party.to_string())).collect(),
            missing: progress.missing() as u64,
        });
    }
    requirements
}

fn rules(
    viewer: &Viewer<'_>,
    approval: &Approval,
    stored: &Requirement,
    current: Option<&Requirement>,
) -> Vec<ApprovalRule> {
    let policies = &viewer.state.policies;
    let sees_conditions = viewer.sees_conditions(approval, &stored.approvers);
    let resource = approval.resource_in(viewer.state);
    let tool = approval.call.as_ref().and_then(|call| resource?.tool(&call.tool));

    let mut rules = Vec::new();
    for at in &current.unwrap_or(stored).rules {
        let rule = if current.is_some() { policies.rule_at(*at) } else { None };
        let condition = match rule {
            Some(rule) if sees_conditions => rule.condition.as_ref(),
            _ => None,
        };

        rules.push(ApprovalRule {
            policy_id: schema::PolicyId(at.policy.to_string()),
            rule: at.rule,
            policy_name: policies.get(&at.policy).map(|policy| policy.name.clone()),
            condition: condition.cloned(),
            condition_words: condition.and_then(|condition| in_words(condition, tool)),
            message: rule.and_then(|rule| rule.message.clone()),
        });
    }
    rules
}
