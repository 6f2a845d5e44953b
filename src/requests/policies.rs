//! Requests that create or change policies. New rules are checked before the command is proposed.

use std::sync::Arc;

use super::Requests;
use crate::{
    actors::{CheckError, Completed, RequestContext},
    domain::{
        ApplyPolicies, ChangeOfPolicy, CreatePolicy, DeletePolicy, OrgId, Policy, PolicyChange,
        PolicyId, UpdatePolicy,
    },
    mint,
    policy::{FieldFault, RuleDraft},
};

/// A new policy whose rules are not checked yet.
#[derive(Debug)]
pub struct PolicyDraft {
    /// 1 to 100 characters.
    pub name: String,
    /// Up to 1,000 characters.
    pub description: Option<String>,
    /// 0 to 10,000.
    pub priority: u16,
    /// 1 to 100 rules.
    pub rules: Vec<RuleDraft>,
    /// Whether the rules apply.
    pub is_active: bool,
}

/// Changes to a policy, whose rules are not checked yet. `None` leaves a field as it is, `Some(None)`
/// clears it.
#[derive(Debug)]
pub struct PolicyPatch {
    /// A new name.
    pub name: Option<String>,
    /// A new description.
    pub description: Option<Option<String>>,
    /// A new priority.
    pub priority: Option<u16>,
    /// New rules instead of all old ones.
    pub rules: Option<Vec<RuleDraft>>,
    /// Whether the rules apply.
    pub is_active: Option<bool>,
}

/// One of several changes. A number is the revision that the policy must have.
#[derive(Debug)]
pub enum ChangeDraft {
    /// Creates a policy.
    Create(PolicyDraft),
    /// Changes the fields of a policy.
    Update(PolicyId, Option<u64>, PolicyPatch),
    /// Deletes a policy.
    Delete(PolicyId, Option<u64>),
}

impl Requests {
    /// Creates a policy with a new id.
    ///
    /// # Errors
    ///
    /// [`CheckError::Faults`] with every fault in the rules; otherwise as
    /// [`crate::actors::Proposals::propose`].
    pub async fn create_policy(
        &self,
        context: RequestContext,
        draft: PolicyDraft,
    ) -> Result<Completed<Arc<Policy>>, CheckError> {
        let create = self.check_draft(context.org, draft).await?;
        Ok(self.propose(context, create).await?)
    }

    /// Changes a policy.
    ///
    /// # Errors
    ///
    /// As [`Requests::create_policy`].
    pub async fn update_policy(
        &self,
        context: RequestContext,
        id: PolicyId,
        patch: PolicyPatch,
    ) -> Result<Completed<Arc<Policy>>, CheckError> {
        let update = self.check_patch(context.org, id, patch).await?;
        Ok(self.propose(context, update).await?)
    }

    /// Checks the rules of several changes, and returns the command that makes them.
    ///
    /// # Errors
    ///
    /// [`CheckError::Faults`] with the faults of the first change that has any, named like
    /// `changes[2].policy.rules[0].effect`; [`CheckError::Command`] if too many requests wait.
    pub async fn check_changes(
        &self,
        org: OrgId,
        drafts: Vec<ChangeDraft>,
    ) -> Result<ApplyPolicies, CheckError> {
        let mut changes = Vec::with_capacity(drafts.len());
        for (place, draft) in drafts.into_iter().enumerate() {
            let mut checked = self.check_change(org, draft).await;
            if let Err(CheckError::Faults(faults)) = &mut checked {
                for FieldFault { field, .. } in faults {
                    *field = format!("changes[{place}].policy.{field}");
                }
            }
            changes.push(checked?);
        }
        Ok(ApplyPolicies(changes))
    }

    async fn check_change(
        &self,
        org: OrgId,
        draft: ChangeDraft,
    ) -> Result<PolicyChange, CheckError> {
        let (command, revision) = match draft {
            ChangeDraft::Create(draft) => {
                (ChangeOfPolicy::Create(self.check_draft(org, draft).await?), None)
            }
            ChangeDraft::Update(id, revision, patch) => {
                (ChangeOfPolicy::Update(self.check_patch(org, id, patch).await?), revision)
            }
            ChangeDraft::Delete(id, revision) => {
                (ChangeOfPolicy::Delete(DeletePolicy(id)), revision)
            }
        };
        Ok(PolicyChange { command, revision })
    }

    async fn check_draft(
        &self,
        org: OrgId,
        draft: PolicyDraft,
    ) -> Result<CreatePolicy, CheckError> {
        let PolicyDraft { name, description, priority, rules, is_active } = draft;
        let rules = self.actors.policies.check(org, rules).await?;
        let id = PolicyId::from_ulid(mint::ulid());
        Ok(CreatePolicy { id, name, description, priority, rules, is_active })
    }

    async fn check_patch(
        &self,
        org: OrgId,
        id: PolicyId,
        patch: PolicyPatch,
    ) -> Result<UpdatePolicy, CheckError> {
        let PolicyPatch { name, description, priority, rules, is_active } = patch;
        let rules = match rules {
            Some(rules) => Some(self.actors.policies.check(org, rules).await?),
            None => None,
        };
        Ok(UpdatePolicy { id, name, description, priority, rules, is_active })
    }
}
