//! Recovers a rule as it was when it decided a call.
//!
//! Events refer to a rule by position, and the policy may have changed since. The next event that
//! updates or deletes the policy's rules records their old version. That event is newer than the
//! call, so it is retained for at least as long as the call.

use std::collections::BTreeMap;

use authrai_core::{
    Millis,
    audit::tags::{about_tags, name_tag},
    id::PolicyId,
    policy::{Policies, rule_data},
    rfc3339,
};
use serde::Deserialize;
use serde_json::Value;

use super::event::CallEvent;
use crate::{
    audit::{
        query::first_seq_at,
        selection::{Key, Selection, Step},
        source::{AuditError, Chain, EventReader},
    },
    limits::AUDIT_SCAN_MAX_RECORDS,
};

/// The parts of a rule that explain its decisions.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct RuleText {
    pub effect: String,
    pub message: Option<String>,
    pub condition: Option<String>,
    /// A budget's name.
    pub name: Option<String>,
    pub cost: Option<String>,
    pub limit: Option<u64>,
}

/// The rule that decided a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecidingRule {
    /// `None` if unknown: the rule changed between coalesced denials, or the policy's history is
    /// damaged or too long to search.
    pub text: Option<RuleText>,
    /// Whether the policy still has this rule at the same position.
    pub is_current: bool,
    /// The policy's name, if it was deleted.
    pub deleted_policy: Option<String>,
}

/// A policy's rules before an event replaced or deleted them.
struct Replaced {
    rules: Vec<Value>,
    at: Millis,
}

#[derive(Deserialize)]
struct PolicyEvent {
    at: String,
    data: PolicyData,
}

/// The data of `policy.updated` or `policy.deleted`.
#[derive(Deserialize)]
struct PolicyData {
    name: String,
    rules: Option<Vec<Value>>,
    #[serde(default)]
    changes: Changes,
}

#[derive(Default, Deserialize)]
struct Changes {
    rules: Option<RulesChange>,
}

#[derive(Deserialize)]
struct RulesChange {
    from: Vec<Value>,
}

/// Searches policies' histories for one request.
pub(super) struct RuleHistory {
    reader: EventReader,
    policies: Policies,
    /// The policy events read so far, by position. The value is `None` if the event did not change
    /// the rules.
    read: BTreeMap<u64, Option<Replaced>>,
    deleted_names: BTreeMap<PolicyId, Option<String>>,
    /// The remaining record budget, which also bounds the size of `read`.
    budget: u64,
}

impl RuleHistory {
    /// `policies` must be from the same view as `chain`.
    pub fn new(chain: Chain, policies: Policies) -> Self {
        Self {
            reader: EventReader::new(chain),
            policies,
            read: BTreeMap::new(),
            deleted_names: BTreeMap::new(),
            budget: AUDIT_SCAN_MAX_RECORDS,
        }
    }

    /// Returns the rule that `event` names, if any.
    pub fn rule_of(&mut self, event: &CallEvent) -> Result<Option<DecidingRule>, AuditError> {
        let Some(id) = event.policy else { return Ok(None) };
        let Some(index) = event.data.rule.map(usize::from) else { return Ok(None) };
        let policy = self.policies.get(&id).cloned();
        let current = policy.as_ref().and_then(|policy| policy.rules.get(index)).map(rule_data);

        let first_at = event.data.first_at.unwrap_or(event.at);
        let original = if policy.as_ref().is_some_and(|policy| policy.updated_at < first_at) {
            current.clone()
        } else {
            self.search(event, id, index, current.as_ref())?
        };

        Ok(Some(DecidingRule {
            is_current: original.is_some() && original == current,
            text: original.and_then(|rule| serde_json::from_value(rule).ok()),
            deleted_policy: if policy.is_none() { self.deleted_name(id)? } else { None },
        }))
    }

    /// Returns the rule at `index`, if it is known to be the same for all of `event`'s calls.
    fn search(
        &mut self,
        event: &CallEvent,
        policy: PolicyId,
        index: usize,
        current: Option<&Value>,
    ) -> Result<Option<Value>, AuditError> {
        let after = match event.data.first_at {
            Some(first_at) => first_seq_at(&self.reader.chain, first_at)? - 1,
            None => event.seq,
        };
        let mut changes =
            self.select_events(policy, &["policy.updated", "policy.deleted"], after)?;

        // Collect every version of the rule that may have applied to one of the calls.
        let mut versions = Vec::new();
        loop {
            let seq = match changes.next(&mut self.budget)? {
                Step::At(seq) if self.budget > 0 => seq,
                Step::At(_) | Step::Paused(_) => return Ok(None),
                Step::End => {
                    versions.push((self.reader.chain.state.head.seq, current.cloned()));
                    break;
                }
            };
            let Some(replaced) = self.replaced_at(seq)? else { continue };
            versions.push((seq, replaced.rules.get(index).cloned()));
            if event.data.last_at.is_none_or(|last_at| last_at < replaced.at) {
                break;
            }
        }

        let Some((through, rule)) = versions.pop() else { return Ok(None) };
        let is_intact = self.reader.chain.check_intact(after, through).is_ok();
        let is_same = versions.iter().all(|(_, earlier)| *earlier == rule);
        Ok(if is_intact && is_same { rule } else { None })
    }

    fn replaced_at(&mut self, seq: u64) -> Result<Option<&Replaced>, AuditError> {
        if !self.read.contains_key(&seq) {
            let PolicyEvent { at, data } = self.event_at(seq)?;
            let at = rfc3339::parse_ms(&at)
                .ok_or_else(|| self.reader.chain.damaged(seq, "it has no timestamp"))?;
            let rules = data.changes.rules.map(|change| change.from).or(data.rules);
            self.read.insert(seq, rules.map(|rules| Replaced { rules, at }));
        }
        Ok(self.read.get(&seq).and_then(Option::as_ref))
    }

    fn deleted_name(&mut self, policy: PolicyId) -> Result<Option<String>, AuditError> {
        if let Some(name) = self.deleted_names.get(&policy) {
            return Ok(name.clone());
        }

        let first = self.reader.chain.state.pruned.seq;
        let name =
            match self.select_events(policy, &["policy.deleted"], first)?.next(&mut self.budget)? {
                Step::At(seq) if self.budget > 0 => Some(self.event_at(seq)?.data.name),
                Step::At(_) | Step::Paused(_) | Step::End => None,
            };
        self.deleted_names.insert(policy, name.clone());
        Ok(name)
    }

    /// Selects the policy's events with these names after position `after`, oldest first.
    fn select_events(
        &self,
        policy: PolicyId,
        names: &[&str],
        after: u64,
    ) -> Result<Selection, AuditError> {
        let named = names.iter().map(|name| Key::Tag(name_tag(name))).collect();
        let about = about_tags(&policy.to_string()).into_iter().map(Key::Tag).collect();
        let chain = self.reader.chain.clone();
        let head = chain.state.head.seq;
        Selection::new(chain, vec![named, about], after, head)
    }

    fn event_at(&mut self, seq: u64) -> Result<PolicyEvent, AuditError> {
        let before = self.reader.records_read;
        let entry = self.reader.entry(seq)?;
        self.budget = self.budget.saturating_sub(self.reader.records_read - before);

        serde_json::from_str(&entry.text)
            .map_err(|error| self.reader.chain.damaged(seq, error.to_string()))
    }
}
