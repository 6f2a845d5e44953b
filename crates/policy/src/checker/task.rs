//! One rule to check, and how its issues become findings.

use authrai_core::policy::{Effect, Policy, Rule, RuleRef, path_in_words, rule_number};

use super::{Finding, Level, Subject, issue::Issue};

/// Why a rule is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// The change adds, edits or activates the rule.
    Written,
    /// The rule was already active, and a change to its resources may break it.
    Threatened,
    /// The rule was already active, and the change cannot break it.
    Unaffected,
    /// The rule is part of a configuration that is checked as a whole.
    Stored,
    /// The rule's findings are only displayed, and reject nothing.
    Shown,
    Inactive,
}

#[derive(Clone, Copy)]
pub struct Task<'p> {
    pub policy: &'p Policy,
    pub at: RuleRef,
    pub rule: &'p Rule,
    pub duty: Duty,
}

impl<'p> Task<'p> {
    /// Returns a task for each of a policy's rules. `duty` applies if the policy is active.
    pub fn all_of(policy: &'p Policy, duty: Duty) -> impl Iterator<Item = Self> {
        let duty = if policy.is_active { duty } else { Duty::Inactive };
        (0..=u16::MAX).zip(policy.rules.iter()).map(move |(index, rule)| Self {
            policy,
            at: RuleRef { policy: policy.id, rule: index },
            rule,
            duty,
        })
    }

    /// Whether the rule's errors reject the configuration.
    pub const fn is_binding(&self) -> bool {
        matches!(self.duty, Duty::Written | Duty::Threatened | Duty::Stored)
    }

    /// Turns an issue into a finding, whose level depends on why the rule is checked.
    pub fn classify(&self, mut issue: Issue<'_>) -> Finding {
        let would_reject = issue.level == Level::Error || issue.is_excused;
        match self.duty {
            Duty::Written if would_reject => issue.level = Level::Error,
            Duty::Inactive if would_reject => {
                issue.level = Level::Warning;
                issue.message += " The policy cannot be activated until this is fixed.";
            }
            Duty::Threatened | Duty::Unaffected if issue.level == Level::Error => {
                issue.level = Level::Warning;
                issue.message += " This error is older than the change.";
            }
            _ => {}
        }

        self.finding(issue)
    }

    pub fn finding(&self, issue: Issue<'_>) -> Finding {
        Finding {
            level: issue.level,
            subject: Subject::Policy(self.policy.id),
            rule: Some(self.at),
            field: self.path(&issue.field),
            position: issue.position,
            message: issue.message,
        }
    }

    /// Returns the path of one of the rule's fields within its policy.
    pub fn path(&self, field: &str) -> String {
        let dot = if field.is_empty() { "" } else { "." };
        format!("rules[{}]{dot}{field}", self.at.rule)
    }

    /// Describes the rule, for use in a message about another object.
    pub fn describe(&self) -> String {
        let number = rule_number(self.at.rule);
        format!(
            "rule {number} ({}) of the policy {:?}",
            self.rule.effect.as_str(),
            self.policy.name
        )
    }

    /// Describes one of the rule's fields, for use in a message about another object.
    pub fn describe_field(&self, field: &str) -> String {
        format!("{} of the policy {:?}", path_in_words(&self.path(field)), self.policy.name)
    }

    /// Reports that the rule's references could not be checked. This fails closed, except for an
    /// unconditional `deny`, which may be needed in an emergency.
    pub fn over_budget(&self) -> Finding {
        let is_emergency = self.rule.effect == Effect::Deny && self.rule.condition.is_none();
        let level = if self.is_binding() && !is_emergency { Level::Error } else { Level::Warning };
        let message = "This rule could not be checked, because there is too much to compare at \
                       once. Give call rules `resources`, name their tools instead of using \
                       patterns, or change fewer policies and resources at a time.";
        self.finding(Issue::new(level, "", message))
    }
}
