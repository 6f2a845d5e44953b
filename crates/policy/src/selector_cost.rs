//! The cost of matching a rule's lists against a request.

use authrai_core::{limits, policy::Rule};

/// How many tool patterns can be matched in one step. Each piece between two stars counts as one
/// more pattern.
const TOOL_SEARCHES_PER_STEP: u64 = 4;

/// Returns the worst-case cost of `rule` without its expressions.
///
/// Each piece between two stars requires a search and costs as much as a star-free pattern. Scope
/// patterns repeat this for every requested scope, and a person's groups are charged the same way.
pub fn selector_steps(rule: &Rule) -> u64 {
    let Rule { scopes, groups, resources, .. } = rule;

    let plain_lists = rule.plain_patterns().into_iter();
    let plain: u64 = plain_lists.map(|list| count_searches(list.as_deref(), 1)).sum();
    let scopes = count_searches(scopes.as_deref(), limits::SCOPE_SEARCHES);
    let groups = count_searches(groups.as_deref(), limits::SCOPE_SEARCHES)
        * limits::GROUPS_PER_PERSON_MAX.div_ceil(limits::SCOPES_MAX) as u64;

    let resources = resources.as_ref().map_or(0, Vec::len) as u64;
    limits::RULE_STEPS + (plain + scopes + groups) * limits::PATTERN_STEPS + resources
}

/// Returns the worst-case cost of matching a tool name against the rule's `tools`.
pub fn tool_steps(rule: &Rule) -> u64 {
    count_searches(rule.tools.as_deref(), 1).div_ceil(TOOL_SEARCHES_PER_STEP)
}

fn count_searches(patterns: Option<&[String]>, per_star: u64) -> u64 {
    patterns
        .into_iter()
        .flatten()
        .map(|pattern| {
            let inner_pieces = pattern.matches('*').count().saturating_sub(1) as u64;
            1 + per_star * inner_pieces
        })
        .sum()
}
