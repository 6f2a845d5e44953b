//! Checks a condition or cost against all the tools that its rule covers.
//!
//! If the rule lists a tool by name, that tool must pass every check. If it selects tools with a
//! pattern, each check only has to pass for one of them.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::{
    policy::Rule,
    protected_resource::{ObjectType, Signature, Tool, Type},
};

use super::{
    Level,
    budget::{Budget, OverBudget},
    grouping::{self, Group, Member, Role},
    inventory::Inventory,
    issue::{Cause, Issue},
    tool_matches::{EntryMatch, ToolMatches, is_catch_all},
    tools::explain_missing_list,
    typing::{self, Fix, Outcome, Site, TypeError, TypeErrorKind},
    wording::{Speller, list, quoted_list},
};
use crate::condition::Outline;

/// Cost of type-checking one term for one group of tools, including formatting an error message.
const TERM_STEPS: usize = 40;

/// A rule's condition or cost that reads arguments.
pub struct Expression<'r, 'a> {
    pub rule: &'r Rule,
    pub field: &'static str,
    pub outline: &'r Outline,
    /// For a cost: the rule's condition, which may prove that an argument is present.
    pub given: Option<&'r Outline>,
    pub matched: &'r ToolMatches<'a>,
}

/// The outcomes of one check across all tools.
#[derive(Default)]
struct Tally<'g, 'a> {
    has_pass: bool,
    /// Whether some tool's schema is too loose to decide the check.
    is_undecided: bool,
    /// Keyed by the problem's description.
    errors: BTreeMap<String, SharedError<'g, 'a>>,
}

struct SharedError<'g, 'a> {
    error: TypeError<'a>,
    groups: Vec<&'g Group<'a>>,
}

impl<'a> Expression<'_, 'a> {
    pub fn check(
        &self,
        inventory: &mut Inventory<'a>,
        budget: &mut Budget,
        issues: &mut Vec<Issue<'a>>,
    ) -> Result<(), OverBudget> {
        let throttle = self.rule.throttle().filter(|_| self.field == "cost");
        let cost = throttle.and_then(|throttle| throttle.cost.as_deref());
        let groups =
            grouping::group(self.outline, cost.is_some(), self.matched, inventory, budget)?;
        let mut tallies: BTreeMap<Site, Tally<'_, 'a>> = BTreeMap::new();
        let mut without_schema = Vec::new();

        for group in &groups {
            let given_size = self.given.map_or(0, |condition| condition.size);
            budget.spend(self.outline.size * (TERM_STEPS + given_size))?;
            let tool = group.members[0].tool;
            let typed = typing::check(self.outline, cost, self.given, tool);
            budget.spend(typed.extra_steps)?;

            if typed.reads_arguments && lacks_schema(group) {
                without_schema.push(group);
            }
            for (site, outcome) in typed.outcomes {
                tallies.entry(site).or_default().add(outcome, group);
            }
        }

        let has_hidden_tool = groups.iter().any(|group| group.role == Role::Hidden);
        let mut seen = BTreeSet::new();
        for tally in tallies.values() {
            for shared in tally.errors.values() {
                let verdict = self.assess_error(tally, shared, has_hidden_tool);
                // An expression such as `has(x) && x > 1` uses `x` twice. Report it only once.
                if seen.insert((&shared.error.problem, verdict.level)) {
                    budget.spend(verdict.groups.iter().map(|group| verdict.steps(group)).sum())?;
                    issues.push(self.describe(&shared.error, &verdict, &mut inventory.speller));
                }
            }
        }

        self.report_unchecked(&without_schema, issues);
        Ok(())
    }

    fn assess_error<'g>(
        &self,
        tally: &Tally<'g, 'a>,
        shared: &SharedError<'g, 'a>,
        has_hidden_tool: bool,
    ) -> Verdict<'g, 'a> {
        let kind = shared.error.kind;
        let mut verdict = Verdict {
            level: Level::Warning,
            is_excused: false,
            is_named: false,
            groups: shared.groups.clone(),
        };
        let has_named = shared.groups.iter().any(|group| group.role == Role::Named);

        match kind {
            TypeErrorKind::Optional => {}
            TypeErrorKind::Fails | TypeErrorKind::Absent if has_named => {
                verdict.level = Level::Error;
                verdict.is_named = true;
                verdict.groups.retain(|group| group.role == Role::Named);
            }
            TypeErrorKind::Doubtful if has_named => {}
            _ if tally.has_pass => verdict.level = Level::Note,
            TypeErrorKind::Doubtful => {}
            _ if tally.is_undecided || !self.matched.is_fully_listed() => {}
            // Keep this a warning, so that a tool can be hidden even if a rule still refers to its
            // old schema.
            _ if has_hidden_tool => verdict.is_excused = true,
            TypeErrorKind::Fails | TypeErrorKind::Absent | TypeErrorKind::NotInEnum => {
                verdict.level = Level::Error;
            }
        }

        verdict
    }

    fn describe(
        &self,
        error: &TypeError<'a>,
        verdict: &Verdict<'_, 'a>,
        speller: &mut Speller,
    ) -> Issue<'a> {
        let advice = match (verdict.level, error.kind) {
            (Level::Note, TypeErrorKind::Fails | TypeErrorKind::Doubtful) => {
                let consequence =
                    if self.field == "cost" { "are denied" } else { "match the rule" };
                format!(
                    " Such calls cannot be evaluated, and {consequence}. If that is not intended, \
                     narrow tools, or test with has() first."
                )
            }
            (Level::Note, TypeErrorKind::Absent) => {
                " If such a tool takes the value under another name, test that too.".to_owned()
            }
            (Level::Note, _) => String::new(),
            _ => self.suggest_fix(&error.fix, verdict, speller),
        };

        let message = format!("In {}, {}.{advice}", format_tools(&verdict.groups), error.problem);
        let mut issue = Issue::new(verdict.level, self.field, message).at(error.position);
        issue.is_excused = verdict.is_excused;

        if verdict.is_named {
            let mut tools: Vec<_> = members(&verdict.groups)
                .map(|member| (member.resource.id, member.tool.name.as_str()))
                .collect();
            tools.sort_unstable();
            issue.cause = Cause::Tools(tools);
        }
        issue
    }

    fn suggest_fix(
        &self,
        fix: &Fix<'a>,
        verdict: &Verdict<'_, 'a>,
        speller: &mut Speller,
    ) -> String {
        match fix {
            Fix::Advice(advice) => format!(" {advice}"),
            Fix::Value { given, allowed } => {
                let values: Vec<_> = allowed.iter().map(|json| enum_value(json)).collect();
                let hint = speller.hint(given, values.iter().map(String::as_str));
                let shown = allowed.iter().zip(&values).map(|(json, value)| {
                    if json.starts_with('"') {
                        format!("{value:?}")
                    } else {
                        value.escape_debug().to_string()
                    }
                });
                let values = list(values.len(), shown);
                format!("{hint} Choose from {values}.")
            }
            Fix::Name { given, object, is_top_level } => {
                let mut advice = suggest_name(given, *object, *is_top_level, verdict, speller);
                let is_shared_rule =
                    self.matched.picks().count() > members(&verdict.groups).count();
                if verdict.is_named && is_shared_rule {
                    advice += " If it is meant for another tool, split the rule, or compare \
                               call.tool first.";
                }
                advice
            }
        }
    }

    fn report_unchecked(&self, without_schema: &[&Group<'a>], issues: &mut Vec<Issue<'a>>) {
        if !without_schema.is_empty() {
            let message = format!(
                "The arguments are unchecked for {}, for lack of an input_schema that lists them. Add one \
                 (`authrai resource tools URL` prints it).",
                format_tools(without_schema)
            );
            issues.push(Issue::warning(self.field, message));
        }

        // Only a catch-all needs the warning below. Any other entry in `tools` either has its own
        // warning or refers to a listed tool.
        let entries = self.rule.tools.as_deref().unwrap_or_default();
        let has_catch_all = entries.iter().any(|entry| is_catch_all(entry));
        let has_warning = entries
            .iter()
            .zip(&self.matched.entries)
            .any(|(entry, found)| *found == EntryMatch::Nothing && !is_catch_all(entry));
        if has_catch_all && !has_warning && !self.matched.is_fully_listed() {
            let message =
                format!("The arguments are unchecked, {}", explain_missing_list(self.matched));
            issues.push(Issue::warning(self.field, message));
        }
    }
}

impl<'g, 'a> Tally<'g, 'a> {
    fn add(&mut self, outcome: Outcome<'a>, group: &'g Group<'a>) {
        match outcome {
            Outcome::Pass => self.has_pass = true,
            Outcome::Undecided => self.is_undecided = true,
            Outcome::Error(error) => {
                self.is_undecided |= error.kind == TypeErrorKind::Doubtful;
                if group.role != Role::Hidden {
                    let entry = self.errors.entry(error.problem.clone());
                    let shared = entry.or_insert(SharedError { error, groups: Vec::new() });
                    shared.groups.push(group);
                }
            }
        }
    }
}

/// How serious a type error is, and for which tools.
struct Verdict<'g, 'a> {
    level: Level,
    is_excused: bool,
    /// Whether the level is `Error` because the rule lists the affected tools by name.
    is_named: bool,
    groups: Vec<&'g Group<'a>>,
}

impl Verdict<'_, '_> {
    /// Returns the cost of describing one of the groups.
    fn steps(&self, group: &Group<'_>) -> usize {
        TERM_STEPS + if self.level == Level::Note { 0 } else { group.members.len() }
    }
}

/// Whether the group's tools have no schema to check arguments against. An empty schema usually
/// means that the tool takes no arguments, so it counts as missing only if the rule names the tool.
fn lacks_schema(group: &Group<'_>) -> bool {
    let tool = group.members[0].tool;
    match group.role {
        Role::Named => !declares_arguments(tool),
        Role::Matched => tool.signature.is_none(),
        _ => false,
    }
}

/// Whether the tool has a schema that says which arguments it takes.
pub fn declares_arguments(tool: &Tool) -> bool {
    match tool.signature.as_ref().map(Signature::root) {
        Some(Type::Object(root)) => !root.is_open() || root.properties().next().is_some(),
        other => other.is_some(),
    }
}

fn members<'a>(groups: &[&Group<'a>]) -> impl Iterator<Item = Member<'a>> {
    groups.iter().flat_map(|group| group.members.iter().copied())
}

/// Returns the top-level arguments object of each tool that declares one.
fn roots<'a>(groups: &[&Group<'a>]) -> impl Iterator<Item = ObjectType<'a>> {
    members(groups).filter_map(|member| match member.tool.signature.as_ref()?.root() {
        Type::Object(root) => Some(root),
        _ => None,
    })
}

/// Formats the tools in `groups` for a message, as in `the tool "a" of "Store"`.
fn format_tools(groups: &[&Group<'_>]) -> String {
    let count = groups.iter().map(|group| group.members.len()).sum();
    let names = members(groups)
        .map(|member| format!("{:?} of {:?}", member.tool.name, member.resource.name));
    let plural = if count == 1 { "" } else { "s" };
    format!("the tool{plural} {}", list(count, names))
}

/// Unquotes `json` if it is a string. Any other JSON value is returned unchanged.
fn enum_value(json: &str) -> String {
    serde_json::from_str(json).unwrap_or_else(|_| json.to_owned())
}

/// Suggests a replacement for a name that `object` does not declare.
fn suggest_name(
    given: &str,
    object: ObjectType<'_>,
    is_top_level: bool,
    verdict: &Verdict<'_, '_>,
    speller: &mut Speller,
) -> String {
    let other_tools = if is_top_level { verdict.groups.as_slice() } else { &[] };
    let objects = [object].into_iter().chain(roots(other_tools));
    let hint = speller.hint(given, objects.flat_map(ObjectType::properties).map(|(name, _)| name));
    if !hint.is_empty() {
        return hint;
    }

    match object.properties().count() {
        0 => " Remove it from the rule, or add it to the input_schema.".to_owned(),
        count => {
            let names = quoted_list(count, object.properties().map(|(name, _)| name));
            format!(" Use a declared name, such as {names}, or add it to the input_schema.")
        }
    }
}
