//! Requests that create or change policies. New rules are checked before the command is proposed.

use std::sync::Arc;

use authrai_core::{
    id::{OrgId, PolicyId},
    limits,
    policy::{
        ApplyPolicies, ChangeOfPolicy, CreatePolicy, DeletePolicy, Policy, PolicyChange,
        UpdatePolicy,
    },
};
use authrai_policy::{Effort, FieldFault, RuleDraft};

use super::Requests;
use crate::{
    actors::{CheckError, Completed, RequestContext},
    sys::mint,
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
    pub name: Option<String>,
    pub description: Option<Option<String>>,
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
        let effort = Effort::of(&draft.rules);
        let create = self.actors.policies.check(context.org, effort, move || draft.check()).await?;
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
        let effort = Effort::of(patch.rules.iter().flatten());
        let update =
            self.actors.policies.check(context.org, effort, move || patch.check(id)).await?;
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
        for batch in batches(drafts) {
            let (effort, first) =
                (Effort::of(batch.iter().flat_map(ChangeDraft::rules)), changes.len());
            let check = move || -> Checked<Vec<_>> {
                batch.into_iter().zip(first..).map(|(draft, place)| draft.check(place)).collect()
            };
            changes.extend(self.actors.policies.check(org, effort, check).await?);
        }
        Ok(ApplyPolicies(changes))
    }
}

/// Divides changes into batches with no more rules than one policy can have, so that a batch occupies a
/// thread no longer than that policy.
fn batches(drafts: Vec<ChangeDraft>) -> Vec<Vec<ChangeDraft>> {
    let (mut batches, mut rules) = (Vec::<Vec<_>>::new(), 0);
    for draft in drafts {
        rules += draft.rules().len();
        match batches.last_mut() {
            Some(batch) if rules <= limits::RULES_MAX => batch.push(draft),
            _ => {
                rules = draft.rules().len();
                batches.push(vec![draft]);
            }
        }
    }
    batches
}

/// A command with checked rules, or every fault in them.
type Checked<T> = Result<T, Vec<FieldFault>>;

impl PolicyDraft {
    fn check(self) -> Checked<CreatePolicy> {
        let Self { name, description, priority, rules, is_active } = self;
        let (id, rules) = (PolicyId::from_ulid(mint::ulid()), authrai_policy::check(&rules)?);
        Ok(CreatePolicy { id, name, description, priority, rules, is_active })
    }
}

impl PolicyPatch {
    fn check(self, id: PolicyId) -> Checked<UpdatePolicy> {
        let Self { name, description, priority, rules, is_active } = self;
        let rules = rules.as_deref().map(authrai_policy::check).transpose()?;
        Ok(UpdatePolicy { id, name, description, priority, rules, is_active })
    }
}

impl ChangeDraft {
    fn rules(&self) -> &[RuleDraft] {
        match self {
            Self::Create(draft) => &draft.rules,
            Self::Update(.., patch) => patch.rules.as_deref().unwrap_or_default(),
            Self::Delete(..) => &[],
        }
    }

    /// Checks the change at this place of its request.
    fn check(self, place: usize) -> Checked<PolicyChange> {
        let (command, revision) = match self {
            Self::Create(draft) => (draft.check().map(ChangeOfPolicy::Create), None),
            Self::Update(id, revision, patch) => {
                (patch.check(id).map(ChangeOfPolicy::Update), revision)
            }
            Self::Delete(id, revision) => (Ok(ChangeOfPolicy::Delete(DeletePolicy(id))), revision),
        };
        let with_place = |FieldFault { field, message }| FieldFault {
            field: format!("changes[{place}].policy.{field}"),
            message,
        };
        let command =
            command.map_err(|faults| faults.into_iter().map(with_place).collect::<Vec<_>>())?;
        Ok(PolicyChange { command, revision })
    }
}
