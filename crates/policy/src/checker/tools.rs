//! Checks the tool names in a call rule: in `tools`, in its exceptions, and in its condition.

use authrai_core::{glob::Glob, policy::Rule};

use super::{
    Level,
    budget::{Budget, OverBudget, pattern_steps},
    inventory::Inventory,
    issue::Issue,
    tool_matches::{EntryMatch, ToolMatches, is_catch_all},
    wording::{format_resources, quoted_list},
};
use crate::condition::{Matcher, Outline, Test};

/// Checks the tool names in one rule.
pub struct ToolNames<'r, 'a> {
    pub rule: &'r Rule,
    pub matched: &'r ToolMatches<'a>,
    pub inventory: &'r mut Inventory<'a>,
    pub budget: &'r mut Budget,
    pub issues: &'r mut Vec<Issue<'a>>,
}

impl ToolNames<'_, '_> {
    pub fn check_lists(&mut self) -> Result<(), OverBudget> {
        self.check_tools();
        self.check_scopes();
        self.check_except_tools();
        self.check_except_scopes()?;
        self.check_exemptions()
    }

    fn check_tools(&mut self) {
        let matched = self.matched;
        let entries = self.rule.tools.as_deref().unwrap_or_default();
        let matches_nothing = !entries.iter().any(|entry| is_catch_all(entry))
            && matched.entries.iter().all(|found| *found == EntryMatch::Nothing);

        for (index, (entry, found)) in entries.iter().zip(&matched.entries).enumerate() {
            let field = format!("tools[{index}]");
            match found {
                EntryMatch::Nothing if !is_catch_all(entry) => {
                    let is_error = matches_nothing || !entry.contains('*');
                    let issue = self.unmatched_tool_issue(field, entry, is_error);
                    self.issues.push(issue);
                }
                EntryMatch::OtherCase(name) => {
                    let message = format!(
                        "{entry:?} matches the tool {name:?} only because tools ignores case, \
                         unlike except_tools and conditions. Write {name:?}."
                    );
                    self.issues.push(Issue::warning(field, message));
                }
                EntryMatch::Nothing | EntryMatch::Something => {}
            }
        }

        // Warn about missing tool lists only if the rule has `resources`. Otherwise, assume that a
        // tool name refers to the resource that lists it.
        let is_reported = matched.entries.contains(&EntryMatch::Nothing);
        let names_tools = entries.iter().any(|entry| !is_catch_all(entry));
        if self.rule.resources.is_some()
            && !matched.unlisted.is_empty()
            && !is_reported
            && names_tools
        {
            let message =
                format!("The rule's tools are partly unchecked, {}", explain_missing_list(matched));
            self.issues.push(Issue::warning("tools", message));
        }
    }

    /// Builds the issue for a name or pattern that matches no listed tool. If some resource has no
    /// tool list, the tool may exist there, so only an obvious typo is an error.
    fn unmatched_tool_issue(
        &mut self,
        field: String,
        entry: &str,
        is_error: bool,
    ) -> Issue<'static> {
        let matched = self.matched;
        let names = matched.all_tools().map(|tool| tool.name.as_str());
        let mut hint = self.inventory.speller.hint(entry, names);
        if entry.contains(".*") {
            hint =
                format!(" It is not a regular expression; write {:?}.", entry.replace(".*", "*"));
        }

        if !matched.is_fully_listed() {
            if is_error && self.is_mistyped(entry) {
                let message = format!(
                    "No resource lists the tool {entry:?}.{hint} If it belongs to a resource \
                     without a tool list, name that one in resources."
                );
                return Issue::new(Level::Error, field, message);
            }

            let message =
                format!("The tool {entry:?} is unchecked, {}{hint}", explain_missing_list(matched));
            return Issue::warning(field, message);
        }

        let resources = format_resources(&matched.listed_resources());
        let fix = if hint.is_empty() { self.fix_without_hint(entry) } else { hint };
        let level = if is_error { Level::Error } else { Level::Warning };
        Issue::new(level, field, format!("{entry:?} matches no tool of {resources}.{fix}"))
    }

    /// Whether the entry is probably a typo, rather than a tool of a resource without a tool list.
    fn is_mistyped(&mut self, entry: &str) -> bool {
        let names = self.matched.all_tools().map(|tool| tool.name.as_str());
        self.rule.resources.is_none() && self.inventory.speller.correct_typo(entry, names).is_some()
    }

    fn fix_without_hint(&mut self, entry: &str) -> String {
        let Inventory { state, tenant, speller, .. } = self.inventory;
        for resource in state.resources.list(tenant) {
            if !speller.can_search(1 + resource.tools.as_ref().map_or(0, Vec::len)) {
                break;
            }
            if resource.tool(entry).is_some() {
                return format!(" Add {:?}, which lists it, to resources.", resource.name);
            }
        }

        let count = self.matched.listed.iter().map(|selection| selection.listing.tools.len()).sum();
        if count == 0 {
            return " Add the tool to the resource first.".to_owned();
        }

        let names = quoted_list(count, self.matched.all_tools().map(|tool| tool.name.as_str()));
        format!(" Choose from {names}, or add the tool to its resource first.")
    }

    fn check_scopes(&mut self) {
        let matched = self.matched;
        let is_empty = matched.is_fully_listed()
            && matched.picks().next().is_none()
            && !matched.entries.contains(&EntryMatch::Nothing);

        let message = match matched.outside_scopes {
            Some(tool) => format!(
                "The rule skips the tool {:?}, whose scope is {:?}. Add that, or omit scopes.",
                tool.name, tool.scope
            ),
            None if is_empty && self.rule.scopes.is_some() => {
                "None of the rule's tools has one of these scopes. Correct or omit them.".to_owned()
            }
            None => return,
        };
        self.issues.push(Issue::warning("scopes", message));
    }

    fn check_except_tools(&mut self) {
        let matched = self.matched;
        let entries = self.rule.except_tools.iter().flatten().zip(&matched.used_exceptions);
        for (index, (entry, is_used)) in entries.enumerate() {
            if *is_used || is_catch_all(entry) {
                continue;
            }

            let names = matched.picks().map(|(_, tool)| tool.name.as_str());
            let hint = self.inventory.speller.hint(entry, names);
            let message = if matched.is_fully_listed() {
                format!(
                    "{entry:?} exempts none of the tools that the rule selects.{hint} Correct or \
                     remove it; exceptions are case-sensitive."
                )
            } else {
                format!(
                    "The exception {entry:?} is unchecked, {}{hint}",
                    explain_missing_list(matched)
                )
            };
            self.issues.push(Issue::warning(format!("except_tools[{index}]"), message));
        }
    }

    fn check_except_scopes(&mut self) -> Result<(), OverBudget> {
        let matched = self.matched;
        for (index, entry) in self.rule.except_scopes.iter().flatten().enumerate() {
            let glob = Glob::new(entry);
            let results = scopes(matched).map(|scope| glob.matches(scope));
            if self.budget.any(pattern_steps([entry]), results)? {
                continue;
            }

            let message = if matched.listed.is_empty() {
                format!(
                    "{entry:?} can only exempt listed tools, and is unchecked {}",
                    explain_missing_list(matched)
                )
            } else {
                let resources = format_resources(&matched.listed_resources());
                let hint = self.inventory.speller.hint(entry, scopes(matched));
                format!("{entry:?} matches no scope of {resources}.{hint} Correct or remove it.")
            };
            self.issues.push(Issue::warning(format!("except_scopes[{index}]"), message));
        }
        Ok(())
    }

    /// Reports exceptions that leave nothing for the rule to match.
    fn check_exemptions(&mut self) -> Result<(), OverBudget> {
        let matched = self.matched;
        let tools = self.rule.tools.as_deref().unwrap_or_default();
        let names = self.rule.except_tools.as_deref().unwrap_or_default();
        let exempt_scopes = self.rule.except_scopes.as_deref().unwrap_or_default();
        let field = if names.is_empty() { "except_scopes" } else { "except_tools" };

        let name_globs: Vec<_> = names.iter().map(|name| Glob::new(name)).collect();
        self.budget.spend(tools.len() * pattern_steps(names))?;
        let is_canceled =
            tools.iter().all(|entry| name_globs.iter().any(|name| name.matches(entry)));
        let exempts_all_listed =
            matched.picks().next().is_some() && matched.picks().all(|(pick, _)| pick.is_exempt);
        if !is_canceled && !exempts_all_listed {
            return Ok(());
        }

        // An allowlist may exempt every current tool, and still restrict future ones.
        let scope_globs: Vec<_> = exempt_scopes.iter().map(|scope| Glob::new(scope)).collect();
        let unexempt =
            scopes(matched).map(|scope| !scope_globs.iter().any(|glob| glob.matches(scope)));
        let can_match_new_tool = !is_canceled
            && tools.iter().any(|entry| entry.contains('*'))
            && self.budget.any(1 + pattern_steps(exempt_scopes), unexempt)?;

        let issue = if can_match_new_tool {
            let message = "The exceptions exempt every listed tool, so the rule only applies to \
                           tools that are added or reclassified.";
            Issue::new(Level::Note, field, message)
        } else {
            let message = "The exceptions exempt every tool that the rule selects, so it does not \
                           match any of them. Narrow the exceptions, or remove the rule.";
            Issue::warning(field, message)
        };
        self.issues.push(issue);
        Ok(())
    }

    /// Checks the names that a condition or cost compares with `call.tool`.
    pub fn check_expression(&mut self, field: &str, outline: &Outline) -> Result<(), OverBudget> {
        for matcher in outline.tests_of("call.tool").flat_map(Test::matchers) {
            if let Some(issue) = self.check_matcher(field, matcher)? {
                self.issues.push(issue.at(matcher.position));
            }
        }
        Ok(())
    }

    fn check_matcher(
        &mut self,
        field: &str,
        matcher: Matcher<'_>,
    ) -> Result<Option<Issue<'static>>, OverBudget> {
        let matched = self.matched;
        let selected = matched.picks().map(|(_, tool)| matcher.matches(&tool.name));
        if self.budget.any(matcher.steps(), selected)? {
            return Ok(None);
        }

        let text = matcher.text;
        let listed = matched.all_tools().map(|tool| matcher.matches(&tool.name));
        if self.budget.any(matcher.steps(), listed)? {
            let message = format!(
                "{text:?} only matches tools that the rule does not select. Add them to tools, or \
                 remove the comparison."
            );
            return Ok(Some(Issue::warning(field, message)));
        }

        let is_name = matcher.is_equality();
        let mut issue = self.unmatched_tool_issue(field.to_owned(), text, is_name);
        if is_name && text.contains('*') {
            issue.message += " Here, * is not a wildcard; use startsWith or endsWith.";
        }
        Ok(Some(issue))
    }
}

/// Returns the scopes of the resources that list their tools.
fn scopes<'a>(matched: &ToolMatches<'a>) -> impl Iterator<Item = &'a str> {
    let resources = matched.listed.iter().map(|selection| selection.listing.resource);
    resources.flat_map(|resource| &resource.scopes).map(|scope| scope.name.as_str())
}

/// Returns the "because …" clause and the fix for a warning about a missing tool list.
pub fn explain_missing_list(matched: &ToolMatches<'_>) -> String {
    if matched.unlisted.is_empty() {
        return "because the rule covers no registered resource that lists it. Register the \
                resource with its tools."
            .to_owned();
    }

    let resources = format_resources(&matched.unlisted);
    let narrow = if matched.listed.is_empty() { "" } else { ", or narrow the rule's resources" };
    format!(
        "because there is no tool list for {resources}. Add one (`authrai resource tools URL` \
         prints it){narrow}."
    )
}
