//! The set of rules that require approval of one request.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Policies, RuleRef};
use crate::{
    limits::APPROVAL_RULES_MAX,
    token::{DenialReason, Rejected},
};

/// The rules that require approval of a request, in evaluation order. All their requirements must
/// be met. Never empty, and without duplicates.
///
/// The set holds up to [`APPROVAL_RULES_MAX`] rules. If more rules match, the set is marked as
/// truncated and the request is denied.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct ApprovalRules {
    /// Unused slots repeat the first rule.
    slots: [RuleRef; APPROVAL_RULES_MAX],
    len: u8,
    is_truncated: bool,
}

impl ApprovalRules {
    /// Collects `rules`, or returns `None` if there are none.
    pub fn of(rules: impl IntoIterator<Item = RuleRef>) -> Option<Self> {
        let mut rules = rules.into_iter();
        let mut set = Self::from(rules.next()?);
        for rule in rules {
            set.insert(rule);
        }
        Some(set)
    }

    /// Adds `rule`, unless the set has it already.
    pub fn insert(&mut self, rule: RuleRef) {
        if self.as_slice().contains(&rule) {
            return;
        }

        match self.slots.get_mut(usize::from(self.len)) {
            Some(slot) => {
                *slot = rule;
                self.len += 1;
            }
            None => self.is_truncated = true,
        }
    }

    /// Returns the first rule in evaluation order.
    pub const fn first(&self) -> RuleRef {
        self.slots[0]
    }

    /// Returns the rules in evaluation order.
    pub fn as_slice(&self) -> &[RuleRef] {
        &self.slots[..usize::from(self.len)]
    }

    /// Whether more rules require approval than the set can hold.
    pub const fn is_truncated(&self) -> bool {
        self.is_truncated
    }
}

impl From<RuleRef> for ApprovalRules {
    fn from(rule: RuleRef) -> Self {
        Self { slots: [rule; APPROVAL_RULES_MAX], len: 1, is_truncated: false }
    }
}

impl fmt::Debug for ApprovalRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut list = f.debug_list();
        list.entries(self.as_slice());
        if self.is_truncated { list.finish_non_exhaustive() } else { list.finish() }
    }
}

/// The encoding of [`ApprovalRules`], without its unused slots.
#[derive(Serialize, Deserialize)]
struct Stored {
    rules: Vec<RuleRef>,
    is_truncated: bool,
}

impl From<ApprovalRules> for Stored {
    fn from(set: ApprovalRules) -> Self {
        Self { rules: set.as_slice().to_vec(), is_truncated: set.is_truncated }
    }
}

impl TryFrom<Stored> for ApprovalRules {
    type Error = &'static str;

    fn try_from(Stored { rules, is_truncated }: Stored) -> Result<Self, Self::Error> {
        match Self::of(rules.iter().copied()) {
            Some(set) if set.as_slice() == rules => Ok(Self { is_truncated, ..set }),
            Some(_) | None => Err("approval rules must be distinct, and neither none nor too many"),
        }
    }
}

impl Policies {
    /// Returns a denial reason if a request that matches `rules` can never be approved. This
    /// happens if too many rules match, or if a rule needs confirmation from the person the agent
    /// acts for and there is no such person.
    pub fn unapprovable(&self, rules: &ApprovalRules, has_person: bool) -> Option<DenialReason> {
        if rules.is_truncated() {
            return Some(DenialReason::NotAllowed(Rejected::ApprovalRules));
        }
        if has_person {
            return None;
        }

        let rule = rules.as_slice().iter().find(|rule| self.asks_subject(**rule))?;
        Some(DenialReason::Policy(Some(*rule)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{codec, id::PolicyId};

    fn rules(indexes: impl IntoIterator<Item = usize>) -> Vec<RuleRef> {
        let policy = PolicyId::from_ulid(1);
        indexes.into_iter().map(|index| RuleRef { policy, rule: index as u16 }).collect()
    }

    #[test]
    fn the_set_keeps_order_ignores_repeats_and_remembers_an_overflow() {
        let max = APPROVAL_RULES_MAX;
        for (given, kept, is_truncated) in [
            (rules([2, 0, 2, 1, 0]), rules([2, 0, 1]), false),
            (rules((0..max).chain(0..max)), rules(0..max), false),
            (rules(0..=max), rules(0..max), true),
        ] {
            let set = ApprovalRules::of(given).expect("some rules");

            assert_eq!(set.as_slice(), kept);
            assert_eq!(set.is_truncated(), is_truncated);
            assert_eq!(codec::decode(&codec::encode(&set)).ok(), Some(set));
        }
    }

    #[test]
    fn a_malformed_set_does_not_decode() {
        for rules in [rules([]), rules([1, 1]), rules(0..=APPROVAL_RULES_MAX)] {
            let bytes = codec::encode(&Stored { rules, is_truncated: false });

            assert!(codec::decode::<ApprovalRules>(&bytes).is_err());
        }
    }
}
