//! Applies the denials among the token rules to calls, so that they act on existing tokens too.
//!
//! A call is denied if a request for its scopes would be, for any agent in its delegation chain.
//! Only a `deny` rule counts, never the default decision. The request that produced a token is gone,
//! so an earlier rule outranks the denial if it *may* have granted the token. That is tested with
//! the token's own scopes too, because an approval of one scope grants the others along with it.

use std::sync::Arc;

use authrai_core::{
    Gate,
    agent::Agent,
    policy::{Approvers, Effect},
    token::{ANY_TARGET, TokenAccess},
};

use crate::{
    Failure, PolicyInput, RequestOrigin, Session,
    matching::{Match, Selected, match_selected, select},
    rule::{CompiledRule, Parts},
};

/// The token rules that can deny a call, and those that can outrank them.
#[derive(Debug, Default)]
pub struct Denials {
    /// In evaluation order.
    rules: Vec<Arc<CompiledRule>>,
    /// The indexes of the denials among them.
    denials: Vec<usize>,
}

impl Denials {
    /// Selects from the token rules, which must be in evaluation order.
    pub fn new(token_rules: &[Arc<CompiledRule>]) -> Self {
        let is_relevant = |rule: &&Arc<CompiledRule>| match rule.effect {
            Effect::Deny => rule.denies_calls,
            Effect::Allow(_) | Effect::RequireApproval(_) => true,
            Effect::Throttle(_) => false,
        };
        let rules: Vec<_> = token_rules.iter().filter(is_relevant).cloned().collect();
        let denials = (0..rules.len()).filter(|index| rules[*index].denies_calls).collect();
        Self { rules, denials }
    }

    /// Returns the token rule that denies the call in `input`, if any.
    pub fn find(&self, input: &PolicyInput<'_>, session: &mut Session) -> Option<Match<'_>> {
        let call = input.call?;
        if self.denials.is_empty() || !Gate::TokenRulesDenyCalls.is_open(input.version) {
            return None;
        }

        let bearer = recheck_of(input, input.agent, input.origin);
        if let Some(denial) = self.find_for(&bearer, call.access, session) {
            return Some(denial);
        }

        if call.ancestors.is_empty() {
            return None;
        }

        let target = call.access.map_or(input.target_service, |access| &access.target_service);
        // The earliest token in the chain that is valid at the call's target.
        let mut entry = (input.agent, input.origin.clone(), call.access);
        for (depth, token) in call.ancestors.iter().enumerate().rev() {
            let origin = input.origin.of_ancestor(&call.ancestors[..depth], input.person.is_some());
            let request = recheck_of(input, &token.agent, &origin);
            let access = token.access.as_deref();

            let denial = if access.is_none_or(|held| held.includes_target(target)) {
                let denial = self.find_for(&request, access, session);
                entry = (&token.agent, origin, access);
                denial
            } else {
                let (agent, origin, access) = &entry;
                let exchange = as_issued(&recheck_of(input, agent, origin), *access);
                self.find_across_targets(&request, &exchange, session)
            };
            if denial.is_some() {
                return denial;
            }
        }
        None
    }

    /// Returns the denial of an agent whose own token has the call's target.
    fn find_for(
        &self,
        request: &PolicyInput<'_>,
        access: Option<&TokenAccess>,
        session: &mut Session,
    ) -> Option<Match<'_>> {
        let (_, denial) = self.denial_of(request, session)?;
        self.denial_of(&as_issued(request, access), session).map(|_| denial)
    }

    /// Returns the denial of an agent whose token is for another resource. No rule had to grant it
    /// the call's scopes, so the rule that allowed the later `exchange` can outrank the denial.
    fn find_across_targets(
        &self,
        request: &PolicyInput<'_>,
        exchange: &PolicyInput<'_>,
        session: &mut Session,
    ) -> Option<Match<'_>> {
        let (index, denial) = self.denial_of(request, session)?;
        (!self.may_grant_before(index, exchange, session)).then_some(denial)
    }

    /// Returns the first denial that matches `request` and its index, unless it is outranked. Most
    /// calls match none, and so never evaluate the other rules.
    fn denial_of(
        &self,
        request: &PolicyInput<'_>,
        session: &mut Session,
    ) -> Option<(usize, Match<'_>)> {
        let (index, denial) = self.denials.iter().find_map(|index| {
            let matched = evaluate(&self.rules[*index], request, session)?;
            (!is_unknown(&matched)).then_some((*index, matched))
        })?;
        (!self.may_grant_before(index, request, session)).then_some((index, denial))
    }

    /// Whether one of the rules before `index` may have granted `request`.
    fn may_grant_before(
        &self,
        index: usize,
        request: &PolicyInput<'_>,
        session: &mut Session,
    ) -> bool {
        let grants = self.rules[..index].iter().filter(|rule| !rule.denies_calls);
        grants.filter_map(|rule| evaluate(rule, request, session)).any(|matched| {
            (matched.failure.is_none() || is_unknown(&matched))
                && !yields_to_denials(matched.rule, request)
        })
    }
}

/// Returns the token request by `agent` for the scopes of the call in `input`.
fn recheck_of<'a>(
    input: &PolicyInput<'a>,
    agent: &'a Agent,
    origin: &'a RequestOrigin,
) -> PolicyInput<'a> {
    // No `max_ttl` rules out a lifetime of zero.
    PolicyInput { agent, origin, ttl_s: 0, call: None, is_recheck: true, ..*input }
}

/// Replaces the scopes and the target of `request` with those of a token, if they are known.
fn as_issued<'a>(request: &PolicyInput<'a>, access: Option<&'a TokenAccess>) -> PolicyInput<'a> {
    let Some(access) = access else { return *request };

    let request = PolicyInput { scope: &access.scope, ..*request };
    if &*access.target_service == ANY_TARGET {
        return PolicyInput { target_service: ANY_TARGET, resource: None, ..request };
    }
    request
}

/// Evaluates one rule. Also returns `None` if the attempt in `session` is abandoned.
fn evaluate<'a>(
    rule: &'a CompiledRule,
    request: &PolicyInput<'_>,
    session: &mut Session,
) -> Option<Match<'a>> {
    session.meter.charge_attempt(rule.selector_steps).ok()?;
    let selected = select(rule, request, session)?;
    // A look-alike never got a token from this rule, whatever its condition may have been.
    if selected == Selected::ByLikeness && !rule.denies_calls {
        return None;
    }

    // A token rule has its own step limit, so that large arguments cannot make it fail.
    session.meter.charge_attempt(rule.when.steps()).ok()?;
    match_selected(rule, selected, request, &mut Session::default())
}

/// Whether the match depends on a part of the token request.
fn is_unknown(matched: &Match<'_>) -> bool {
    matched.failure.as_ref().is_some_and(Failure::is_unrecorded)
}

/// Whether the rule asks only the person, who must exist, and cannot lift the denial of another scope.
fn yields_to_denials(rule: &CompiledRule, request: &PolicyInput<'_>) -> bool {
    let Effect::RequireApproval(terms) = &rule.effect else { return false };
    terms.approvers == Approvers::Subject
        && (request.person.is_none() || !rule.names_all(request, Parts::wide_in(request)))
}
