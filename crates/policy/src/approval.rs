//! Chooses the terms of an approval, so that no requester can choose weaker ones.
//!
//! An agent writes its request, and so decides which rules match. It could add a scope that a lenient rule names, or
//! make the condition of such a rule fail. So the first matching rule is only a candidate. Later ones join it until
//! one certainly names the whole request, and the other policies of that priority join too. The strictest candidate
//! decides, and if none is at least as strict as all others, the request is denied.

use authrai_core::policy::{Approvers, Effect, PolicyDecision, RequireApproval};

use crate::{
    PolicyInput,
    rule::{CompiledRule, Parts},
};

/// The matching rules that require an approval, and can apply to a part of the request.
pub struct Candidates<'a> {
    input: &'a PolicyInput<'a>,
    wide: Parts,
    rules: Vec<(&'a CompiledRule, &'a RequireApproval)>,
    /// The latest of them that certainly names the whole request.
    certain: Option<&'a CompiledRule>,
    /// Whether the first of them has a condition that failed, or asks only the subject.
    yields_to_denials: bool,
}

impl<'a> Candidates<'a> {
    pub fn new(input: &'a PolicyInput<'a>) -> Self {
        let wide = Parts::wide_in(input);
        Self { input, wide, rules: Vec::new(), certain: None, yields_to_denials: false }
    }

    /// Takes the next matching rule, which has these `terms`. Within one policy, a certain rule hides the later ones.
    pub fn add(&mut self, rule: &'a CompiledRule, terms: &'a RequireApproval, has_failed: bool) {
        if self.certain.is_some_and(|certain| certain.at.policy == rule.at.policy) {
            return;
        }
        if self.rules.is_empty() {
            self.yields_to_denials = has_failed || terms.approvers == Approvers::Subject(());
        }
        if !has_failed && rule.names_all(self.input, self.wide) {
            self.certain = Some(rule);
        }
        self.rules.push((rule, terms));
    }

    /// Returns whether neither `next` nor any rule after it has a say.
    pub fn is_complete_before(&self, next: &CompiledRule) -> bool {
        self.certain.is_some_and(|certain| {
            next.priority < certain.priority || !matches!(next.effect, Effect::RequireApproval(_))
        })
    }

    /// Returns whether the approval also covers what a later rule, or the default, denies. Reviewers see every scope.
    pub fn overrules_denials(&self) -> bool {
        self.certain.is_some() || !self.yields_to_denials
    }

    /// Decides the request. `otherwise` is the decision of the later rules, or the default.
    pub fn decide(&self, otherwise: PolicyDecision) -> PolicyDecision {
        if matches!(otherwise, PolicyDecision::Deny(_)) && !self.overrules_denials() {
            return otherwise;
        }
        let strictest = self.rules.iter().reduce(|best, next| {
            if next.1.satisfies(best.1) && !best.1.satisfies(next.1) { next } else { best }
        });
        let Some((rule, terms)) = strictest else { return otherwise };
        if let Some((unmet, _)) = self.rules.iter().find(|(_, other)| !terms.satisfies(other)) {
            return PolicyDecision::Deny(Some(unmet.at));
        }
        // The approval of one scope must not unlock another that the person has allowed only with an approval.
        let is_named =
            |scope: &String| self.rules.iter().any(|(it, _)| it.names_scope(scope, self.wide));
        match self.input.origin.on_approval.iter().all(is_named) {
            true => PolicyDecision::RequireApproval(rule.at),
            false => PolicyDecision::Deny(Some(rule.at)),
        }
    }
}
