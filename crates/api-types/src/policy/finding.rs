//! Formats the checker's findings for responses.

use authrai_api_base::problem::FieldError;
use authrai_core::{
    Action, State,
    id::PolicyId,
    policy::{path_in_words, rule_number},
};
use authrai_policy::{Finding, Subject};
use authrai_text::untrusted::quoted;

/// The caller that findings are formatted for.
pub struct Reader<'a> {
    pub state: &'a State,
    pub can_read_policies: bool,
}

impl Reader<'_> {
    /// Formats a finding for display next to the field it concerns.
    pub fn at_field(&self, finding: &Finding) -> String {
        match (finding.subject, finding.rule) {
            (Subject::Agent(_), Some(at)) => {
                format!(
                    "Policy {}, rule {}: {}",
                    self.policy(at.policy),
                    rule_number(at.rule),
                    finding.message
                )
            }
            (Subject::Policy(_) | Subject::Resource(_) | Subject::Agent(_), _) => {
                with_position(finding)
            }
        }
    }

    /// Formats a finding for display outside its policy, so the message names the policy.
    pub fn elsewhere(&self, finding: &Finding) -> String {
        let Subject::Policy(id) = finding.subject else { return self.at_field(finding) };

        let field = path_in_words(&finding.field);
        if self.can_read_policies {
            format!("Policy {}, {field}: {}", self.policy(id), with_position(finding))
        } else {
            format!("Policy {id} is affected in {field}. Ask someone with policies:read.")
        }
    }

    /// Converts a finding into a field error for the request whose `action` would cause it.
    pub fn error_of_write(&self, finding: &Finding, action: &Action) -> FieldError {
        let is_about_another_object = matches!(finding.subject, Subject::Policy(_))
            && !matches!(action, Action::CreatePolicy(_) | Action::UpdatePolicy(_));
        if is_about_another_object {
            field_error("tools".to_owned(), &self.elsewhere(finding))
        } else {
            field_error(finding.field.clone(), &self.at_field(finding))
        }
    }

    fn policy(&self, id: PolicyId) -> String {
        match self.state.policies.get(&id) {
            Some(policy) if self.can_read_policies => quoted(&policy.name),
            _ => id.to_string(),
        }
    }
}

/// Returns the finding's message, with its position in a condition if it has one.
pub fn with_position(finding: &Finding) -> String {
    match finding.position {
        Some((line, column)) => format!("At line {line}, column {column}: {}", finding.message),
        None => finding.message.clone(),
    }
}

/// Builds a field error that reads "`field` is not valid. `sentences`".
pub fn field_error(field: String, sentences: &str) -> FieldError {
    FieldError { field, message: format!("is not valid. {}", sentences.trim_end_matches('.')) }
}
