//! Chooses an approval's requirements so that a requester cannot pick weaker ones.
//!
//! An agent controls its request, and therefore which rules match. It could add a scope covered by
//! a lenient rule, or cause an error in such a rule's condition. So the first matching rule is only
//! a candidate. We keep collecting candidates until one definitely covers the whole request, then
//! add the matching rules from other policies at the same priority. The approval must satisfy all
//! of these candidates.

use authrai_core::policy::{ApprovalRules, Approvers, Effect, PolicyDecision, RequireApproval};

use crate::{
    PolicyInput,
    rule::{CompiledRule, Parts},
};

/// The matching approval rules that may apply to part of the request.
pub struct Candidates<'a> {
    input: &'a PolicyInput<'a>,
    wide: Parts,
    rules: Vec<&'a CompiledRule>,
    /// The most recent candidate that definitely covers the whole request.
    certain: Option<&'a CompiledRule>,
    /// Whether a later denial can override the approval. This is the case if the first candidate's
    /// condition could not be evaluated, or if its only approver is the token's subject.
    yields_to_denials: bool,
}

impl<'a> Candidates<'a> {
    pub fn new(input: &'a PolicyInput<'a>) -> Self {
        let wide = Parts::wide_in(input);
        Self { input, wide, rules: Vec::new(), certain: None, yields_to_denials: false }
    }

    /// Adds the next matching rule and its `terms`. Within a policy, a definite match shadows later
    /// rules.
    pub fn add(&mut self, rule: &'a CompiledRule, terms: &RequireApproval, has_failed: bool) {
        if self.certain.is_some_and(|certain| certain.at.policy == rule.at.policy) {
            return;
        }

        if self.rules.is_empty() {
            self.yields_to_denials = has_failed || terms.approvers == Approvers::Subject;
        }
        if !has_failed && rule.names_all(self.input, self.wide) {
            self.certain = Some(rule);
        }
        self.rules.push(rule);
    }

    /// Whether all candidates have been found, so that `next` and later rules can be skipped.
    pub fn is_complete_before(&self, next: &CompiledRule) -> bool {
        self.certain.is_some_and(|certain| {
            next.priority < certain.priority || !matches!(next.effect, Effect::RequireApproval(_))
        })
    }

    /// Whether the approval overrides denials by later rules or the default. Overriding is safe
    /// because reviewers see every requested scope.
    pub fn overrules_denials(&self) -> bool {
        self.certain.is_some() || !self.yields_to_denials
    }

    /// Decides the request. `otherwise` is the decision of the later rules or the default.
    pub fn decide(&self, otherwise: PolicyDecision) -> PolicyDecision {
        if matches!(otherwise, PolicyDecision::Deny(_)) && !self.overrules_denials() {
            return otherwise;
        }
        let Some(rules) = ApprovalRules::of(self.rules.iter().map(|rule| rule.at)) else {
            return otherwise;
        };

        // The person may have allowed some scopes only with approval. Each of those needs an
        // approval rule that covers it, or else approving one scope would unlock another.
        let mut scopes = self.input.origin.on_approval.iter();
        if scopes.all(|scope| self.rules.iter().any(|rule| rule.names_scope(scope, self.wide))) {
            PolicyDecision::RequireApproval(rules)
        } else {
            PolicyDecision::Deny(None)
        }
    }
}
