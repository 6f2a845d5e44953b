//! Collects findings. Each level has its own limit, so that warnings cannot crowd out errors.

use std::collections::BTreeMap;

use authrai_core::{id::PolicyId, limits, policy::RuleRef};

use super::{Finding, Level, Subject};

#[derive(Default)]
pub struct Report {
    errors: Vec<Finding>,
    others: Vec<Finding>,
    totals: BTreeMap<Level, usize>,
    /// The number of warnings and of notes about each policy.
    per_policy: BTreeMap<(PolicyId, Level), usize>,
    /// The first finding that was dropped because a limit had been reached.
    omitted: Option<Finding>,
}

impl Report {
    pub fn add(&mut self, finding: Finding) {
        let total = self.totals.entry(finding.level).or_default();
        let fits = match (finding.level, finding.subject) {
            (Level::Error, _) => *total < limits::FIELD_ERRORS_MAX,
            (level, Subject::Policy(policy)) => {
                let count = self.per_policy.entry((policy, level)).or_default();
                *count += 1;
                *count <= limits::WARNINGS_MAX && *total < limits::FINDINGS_MAX
            }
            (_, Subject::Resource(_) | Subject::Agent(_)) => *total < limits::FINDINGS_MAX,
        };

        if !fits {
            self.omitted.get_or_insert(finding);
            return;
        }

        *total += 1;
        let list = if finding.level == Level::Error { &mut self.errors } else { &mut self.others };
        list.push(finding);
    }

    /// Adds a warning, unless there is already an error at the same location.
    pub fn add_unless_explained(&mut self, warning: Finding) {
        let is_explained = self.errors.iter().any(|error| {
            error.rule == warning.rule
                && error.field == warning.field
                && error.position == warning.position
        });
        if !is_explained {
            self.add(warning);
        }
    }

    /// Whether there is an error about this rule.
    pub fn rejects(&self, rule: RuleRef) -> bool {
        self.errors.iter().any(|error| error.rule == Some(rule))
    }

    /// Whether the report has overflowed and has no room for more errors, so checking can stop.
    pub fn is_full(&self) -> bool {
        self.omitted.is_some() && self.errors.len() == limits::FIELD_ERRORS_MAX
    }

    /// Returns the findings, sorted by level and then by rule.
    pub fn finish(self) -> Vec<Finding> {
        let mut findings = self.errors;
        findings.extend(self.others);
        findings.sort_by_key(|finding| (finding.level, finding.rule));
        if let Some(first) = self.omitted {
            let message = "There are more findings, starting here. Fix the others to see them.";
            findings.push(Finding { level: Level::Note, message: message.to_owned(), ..first });
        }
        findings
    }
}
