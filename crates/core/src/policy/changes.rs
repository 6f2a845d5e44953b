//! Applies several policy changes atomically.
//!
//! Each change is decided as if it were its own command. Tenant-wide policy limits are checked
//! against the final result, so order does not matter.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::commands::{CreatePolicy, DeletePolicy, UpdatePolicy, check_all_steps, check_count};
use crate::{
    Decide, Decided, Decision, Event, Millis, Rejection, State,
    authority::caller::Caller,
    codec::stored_enum,
    id::{PolicyId, Tenant},
    limits,
    text::invalid,
};

stored_enum! {
    /// A command on one policy.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum PolicyCommand {
        /// Creates the policy.
        1 => Create(CreatePolicy),
        /// Updates the policy.
        2 => Update(UpdatePolicy),
        /// Deletes the policy.
        3 => Delete(DeletePolicy),
    }
}

/// A change and its precondition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyChange {
    /// The command that makes the change.
    pub command: PolicyCommand,
    /// The expected revision. `None` accepts any.
    pub revision: Option<u64>,
}

impl PolicyChange {
    fn id(&self) -> PolicyId {
        match &self.command {
            PolicyCommand::Create(create) => create.id,
            PolicyCommand::Update(update) => update.id,
            PolicyCommand::Delete(DeletePolicy(id)) => *id,
        }
    }

    fn events(&self, state: &State, at: Millis, tenant: Tenant) -> Result<Vec<Event>, Rejection> {
        let current = state.policies.find(tenant, self.id()).map(|policy| policy.revision);
        if self.revision.is_some() && self.revision != current {
            return Err(Rejection::PolicyChanged(self.id()));
        }

        Ok(match &self.command {
            PolicyCommand::Create(create) => create.decide_alone(state, at, tenant)?.events,
            PolicyCommand::Update(update) => update.decide_alone(state, at, tenant)?.events,
            PolicyCommand::Delete(delete) => delete.decide_alone(state, at, tenant)?.events,
        })
    }
}

/// Changes several distinct policies in one log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyPolicies(pub Vec<PolicyChange>);

impl Decide for ApplyPolicies {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let (_, events) = self.preview(state, at, caller.tenant()?)?;
        Ok(Decision::of(events, ()))
    }
}

impl ApplyPolicies {
    /// Returns the state that would result from applying the changes to `tenant`, and the
    /// corresponding events.
    ///
    /// # Errors
    ///
    /// If a change fails (the first failure is returned), or the result exceeds a limit.
    pub fn preview(
        &self,
        state: &State,
        at: Millis,
        tenant: Tenant,
    ) -> Result<(State, Vec<Event>), Rejection> {
        let Self(changes) = self;
        if changes.len() > limits::POLICY_CHANGES_MAX {
            let max = limits::POLICY_CHANGES_MAX;
            return Err(invalid("changes", format!("must have at most {max} items")));
        }

        let mut after = state.clone();
        let mut all_events = Vec::new();
        let mut seen_ids = BTreeSet::new();
        let mut bytes = 0;
        for (index, change) in changes.iter().enumerate() {
            if !seen_ids.insert(change.id()) {
                let message = "names the same policy as an earlier change; combine the two";
                return Err(invalid(&format!("changes[{index}].id"), message));
            }

            let events = change
                .events(state, at, tenant)
                .map_err(|why| prefix_with_change_index(index, why))?;
            for event in &events {
                after.apply(event);
            }
            all_events.extend(events);

            bytes += stored_bytes(state, change.id()).max(stored_bytes(&after, change.id()));
            check_bytes(bytes)?;
        }

        check_count(after.policies.count(&tenant))?;
        check_all_steps(after.policies.steps.get(&tenant))?;
        Ok((after, all_events))
    }
}

/// Returns the policy's encoded size, or 0 if it does not exist.
fn stored_bytes(state: &State, id: PolicyId) -> usize {
    state.policies.get(&id).map_or(0, |policy| policy.stored_bytes())
}

/// Limits the total size of the changed policies, because the work of applying a log entry grows
/// with that size.
fn check_bytes(bytes: usize) -> Result<(), Rejection> {
    let max = limits::POLICY_CHANGES_MAX_BYTES;
    if bytes > max {
        let message = format!(
            "affect more than {max} bytes of stored policies; split the changes across several \
             requests, with deletions last"
        );
        return Err(invalid("changes", message));
    }
    Ok(())
}

/// Prefixes an invalid field's name with the change's index.
fn prefix_with_change_index(index: usize, rejection: Rejection) -> Rejection {
    let Rejection::Invalid((field, message)) = rejection else { return rejection };
    invalid(&format!("changes[{index}].policy.{field}"), message)
}

#[cfg(test)]
mod tests {
    use super::{PolicyCommand::*, *};
    use crate::{
        policy::Effect,
        testing::{samples::*, world::*},
    };

    fn costing(n: u128, steps: u64) -> CreatePolicy {
        let mut policy = new_policy(n, vec![rule(Effect::Deny)]);
        policy.rules.steps = steps;
        policy
    }

    #[test]
    fn the_limits_of_a_tenant_apply_to_the_result_of_all_changes() {
        let max = limits::POLICY_STEPS_PER_TENANT_MAX;
        let mut world = World::new();
        world.events(ALICE, costing(1, max).into());
        let too_expensive = Rejection::PoliciesTooExpensive(max);
        world.rejects("steps", ALICE, apply_policies([Create(costing(2, 1))]), too_expensive);
        let replace = apply_policies([Create(costing(2, max)), Delete(DeletePolicy(pol(1)))]);
        let events = ["policy.created", "policy.deactivated", "policy.deleted"];
        assert_eq!(world.events(ALICE, replace), events);

        let inactive = |n| Create(CreatePolicy { is_active: false, ..costing(n, 1) });
        let full = (10..10 + limits::POLICIES_PER_TENANT_MAX as u128).map(inactive);
        let rejected = world.run_as(ALICE, apply_policies(full.clone()));
        assert!(matches!(rejected, Err(Rejection::TooMany(_))), "{rejected:?}");
        world.events(ALICE, apply_policies(full.skip(1)));
        world.events(ALICE, apply_policies([inactive(3), Delete(DeletePolicy(pol(2)))]));
    }

    #[test]
    fn a_short_command_cannot_make_the_events_of_many_large_policies() {
        let mut world = World::new();
        let owners = Some(vec!["x".repeat(limits::PATTERN_MAX_BYTES); limits::PATTERNS_MAX]);
        let large = crate::policy::Rule { owners, ..rule(Effect::Deny) };
        for n in 0..12 {
            world.events(ALICE, new_policy(n, vec![large.clone(); 4]).into());
        }
        let delete = |count| apply_policies((0..count).map(|n| Delete(DeletePolicy(pol(n)))));
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, delete(12)))), "changes");
        assert_eq!(world.events(ALICE, delete(8)).len(), 16);
    }
}
