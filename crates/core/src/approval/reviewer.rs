//! Previews whether a caller's review would count, and for which requirements.

use super::{
    Approval, Approve,
    commands::{find, review},
};
use crate::{
    Action, Actor, Credential, Millis, Permission, Rejection, State,
    authority::caller::{self, Caller},
    id::ApprovalId,
    policy::Approvers,
};

/// An API key or person who is looking at approvals.
pub struct Reviewer<'a> {
    state: &'a State,
    at: Millis,
    /// The caller, or why they cannot send [`Approve`] at all.
    caller: Result<Caller<'a>, Rejection>,
}

impl<'a> Reviewer<'a> {
    /// Admits `actor` as [`State::decide`] would for [`Approve`].
    pub fn new(
        state: &'a State,
        at: Millis,
        actor: Actor,
        credential: Option<&Credential>,
    ) -> Self {
        let callers = Action::from(Approve::new(ApprovalId([0; 16]))).rules().callers;
        let caller = caller::admit(state, at, actor, credential, callers)
            .and_then(|caller| caller.check_quarantine(state, at).map(|()| caller));
        Self { state, at, caller }
    }

    /// Whether approving would add a review. It would not if the caller has approved already, or
    /// the request needs no more reviews.
    ///
    /// # Errors
    ///
    /// The rejection that [`Approve`] would get.
    pub fn would_count(&self, approval: &Approval) -> Result<bool, Rejection> {
        let caller = self.caller.clone()?;
        let (approval, by) = find(self.state, caller, approval.id)?;
        Ok(review(self.state, self.at, approval, caller, by, None)?.is_some())
    }

    /// Whether the caller is one of `approvers`. This does not check that the caller is independent
    /// of the requesters and the other reviewers.
    pub fn is_among(&self, approval: &Approval, approvers: &Approvers) -> bool {
        let Ok(caller) = self.caller else { return false };

        match approvers {
            Approvers::Subject => caller.party().is_some_and(|by| approval.is_on_behalf_of(by)),
            Approvers::Reviewers(rule) => {
                let person =
                    caller.session().and_then(|session| self.state.people.get(&session.person));
                let has_permission = caller.has(Permission::ApprovalsWrite);
                self.state.eligibility(rule, person.map(AsRef::as_ref), has_permission).is_ok()
            }
        }
    }
}
