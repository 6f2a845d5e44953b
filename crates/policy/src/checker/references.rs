//! Checks one rule against the resources.

use authrai_core::{policy::Rule, protected_resource::ProtectedResource, token::ANY_TARGET};

use super::{
    Level, arguments,
    budget::{Budget, OverBudget},
    inventory::Inventory,
    issue::{Cause, Issue},
    outlines::{Outlines, expressions},
    tool_matches::{ToolMatches, is_catch_all},
    tools::ToolNames,
};
use crate::condition::Test;

/// Returns the rule's expressions that can refer to a resource, a tool or an argument. Parsing is
/// slow, so the others are skipped.
pub fn relevant_expressions(rule: &Rule) -> impl Iterator<Item = (&'static str, &str)> {
    let word = if rule.tools.is_some() { "call" } else { "target_service" };
    expressions(rule).filter(move |(_, text)| text.contains(word))
}

/// Appends the rule's issues to `issues`. The rule's [`relevant_expressions`] must already be
/// loaded into `outlines`.
pub fn check<'a>(
    rule: &Rule,
    outlines: &Outlines,
    inventory: &mut Inventory<'a>,
    budget: &mut Budget,
    issues: &mut Vec<Issue<'a>>,
) -> Result<(), OverBudget> {
    for (index, id) in rule.resources.iter().flatten().enumerate() {
        if inventory.state.resources.find(inventory.tenant, *id).is_none() {
            let message = "The rule names a resource that does not exist in this environment. \
                           Remove it from resources, or name another one.";
            let issue = Issue::new(Level::Error, format!("resources[{index}]"), message);
            issues.push(issue.caused_by(Cause::MissingResource(*id)));
        }
    }

    if rule.tools.is_none() {
        return check_targets(rule, outlines, inventory, budget, issues);
    }
    if names_nothing(rule) {
        return Ok(());
    }

    let matched = ToolMatches::of(rule, inventory, budget)?;
    if matched.has_missing_resource && matched.listed.is_empty() {
        return Ok(());
    }
    ToolNames { rule, matched: &matched, inventory, budget, issues }.check_lists()?;

    // The condition is visited first, so the cost can be checked assuming that the condition holds.
    let mut given = None;
    for (field, text) in relevant_expressions(rule) {
        let outline = outlines.get(text, budget)?;
        let mut names = ToolNames { rule, matched: &matched, inventory, budget, issues };
        names.check_expression(field, outline)?;

        if outline.reads_arguments() {
            let expression =
                arguments::Expression { rule, field, outline, given, matched: &matched };
            expression.check(inventory, budget, issues)?;
        }
        given = Some(outline);
    }
    Ok(())
}

/// Whether a call rule names no tool, scope or argument. Such a rule is valid for any tool list.
fn names_nothing(rule: &Rule) -> bool {
    rule.tools.iter().flatten().all(|entry| is_catch_all(entry))
        && rule.except_tools.is_none()
        && rule.scopes.is_none()
        && rule.except_scopes.is_none()
        && relevant_expressions(rule).next().is_none()
}

/// Reports a token rule that uses a resource's name or ID as a target. A token's target is the
/// resource's identifier, so the rule would never match.
fn check_targets<'a>(
    rule: &Rule,
    outlines: &Outlines,
    inventory: &Inventory<'a>,
    budget: &mut Budget,
    issues: &mut Vec<Issue<'a>>,
) -> Result<(), OverBudget> {
    for (index, target) in rule.target_services.iter().flatten().enumerate() {
        if let Some(resource) = named_resource(inventory, target) {
            issues.push(misnamed_target_issue(format!("target_services[{index}]"), resource));
        }
    }

    for (field, text) in relevant_expressions(rule) {
        let tests = outlines.get(text, budget)?.tests_of("request.target_service");
        for matcher in tests.flat_map(Test::matchers) {
            if matcher.is_equality()
                && let Some(resource) = named_resource(inventory, matcher.text)
            {
                issues.push(misnamed_target_issue(field.to_owned(), resource).at(matcher.position));
            }
        }
    }
    Ok(())
}

/// Looks up `target` as a resource's name or ID. Patterns and URLs are never looked up, because
/// they must remain valid targets even if a resource uses one as its name.
fn named_resource<'a>(inventory: &Inventory<'a>, target: &str) -> Option<&'a ProtectedResource> {
    if target == ANY_TARGET || target.contains('*') || target.contains("://") {
        return None;
    }

    let resources = &inventory.state.resources;
    let resource = match target.trim().parse() {
        Ok(id) => resources.find(inventory.tenant, id),
        Err(_) => resources.by_name(inventory.tenant, target.trim()),
    };
    resource.map(AsRef::as_ref)
}

fn misnamed_target_issue(field: String, resource: &ProtectedResource) -> Issue<'static> {
    let ProtectedResource { name, identifier, .. } = resource;
    let message = format!(
        "This refers to the resource {name:?} by its name or ID, but a token's target_service is the \
         identifier, {identifier:?}, so it would never match. Use resources: [{name:?}] instead."
    );
    Issue::new(Level::Error, field, message).caused_by(Cause::ResourceName(resource.id))
}
