//! Groups a rule's tools so that an expression is checked once per group, not once per tool.

use std::collections::{BTreeMap, BTreeSet};

use authrai_core::protected_resource::{ProtectedResource, Tool};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS},
    inventory::{Inventory, ListedTool, ROOT},
    tool_matches::ToolMatches,
    wording::fold_name,
};
use crate::condition::{Matcher, Outline};

#[derive(Clone, Copy)]
pub struct Member<'a> {
    pub resource: &'a ProtectedResource,
    pub tool: &'a Tool,
}

/// How a rule selects a tool, which determines the arguments that the tool must declare.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The rule names the tool, so the tool must declare every argument that the rule reads.
    Named,
    /// A pattern matches the tool. Each argument only has to be declared by one matching tool.
    Matched,
    /// The tool is hidden, so missing arguments are not reported for it.
    Hidden,
}

/// Tools that an expression cannot tell apart. Never empty.
pub struct Group<'a> {
    pub role: Role,
    pub members: Vec<Member<'a>>,
}

/// Divides tools into numbered parts by partition refinement. Two tools end up in the same part if
/// every [`Distinction`] applies to both or to neither.
#[derive(Default)]
struct Partition {
    parts: BTreeMap<(usize, Distinction), usize>,
    /// Caches the latest split, since neighboring tools are usually alike.
    latest: Option<((usize, Distinction), usize)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Distinction {
    DeclaresClass(usize),
    PassesTest(usize),
    HasUnit,
    IsNamed,
    IsHidden,
}

impl Partition {
    /// Returns the subpart of `part` whose tools have `distinction`. All tools start in part 0.
    fn split(&mut self, part: usize, distinction: Distinction) -> usize {
        let key = (part, distinction);
        if let Some((latest, split)) = self.latest
            && latest == key
        {
            return split;
        }

        let next = self.parts.len() + 1;
        let split = *self.parts.entry(key).or_insert(next);
        self.latest = Some((key, split));
        split
    }
}

/// Groups the tools that match the rule's `tools`. Exempt tools are skipped unless they are hidden.
pub fn group<'a>(
    outline: &Outline,
    is_cost: bool,
    matched: &ToolMatches<'a>,
    inventory: &mut Inventory<'a>,
    budget: &mut Budget,
) -> Result<Vec<Group<'a>>, OverBudget> {
    let names = mentioned_names(outline);
    let tests: Vec<_> = outline.tests_of("call.tool").collect();
    // The unit of this argument matters if the expression is a cost.
    let argument = outline.root.argument().filter(|_| is_cost);
    let matchers = tests.iter().flat_map(|test| test.matchers());
    let steps_per_tool = 1 + matchers.map(Matcher::steps).sum::<usize>();

    let mut partition = Partition::default();
    let mut groups: Vec<Option<Group<'a>>> = Vec::new();
    for selection in matched.listed.iter().filter(|selection| !selection.picks.is_empty()) {
        let listing = &selection.listing;
        let index = inventory.arguments(listing, budget)?;
        budget.spend(names.len() * VALUE_STEPS + listing.tools.len() / VALUE_STEPS)?;

        let mut parts = vec![None; listing.tools.len()];
        for pick in &selection.picks {
            parts[pick.position] = Some(0);
        }
        for declarations in names.iter().filter_map(|name| index.get(name)) {
            budget.spend(declarations.len())?;
            for &(position, class) in declarations {
                if let Some(part) = &mut parts[position] {
                    *part = partition.split(*part, Distinction::DeclaresClass(class));
                }
            }
        }

        budget.spend(selection.picks.len() * steps_per_tool)?;
        for pick in &selection.picks {
            let ListedTool { tool, is_hidden, .. } = listing.tools[pick.position];
            let mut part = parts[pick.position].unwrap_or_default();
            let role = if is_hidden {
                part = partition.split(part, Distinction::IsHidden);
                Role::Hidden
            } else if pick.is_exempt {
                continue;
            } else if pick.is_named {
                part = partition.split(part, Distinction::IsNamed);
                Role::Named
            } else {
                Role::Matched
            };

            if argument.as_ref().is_some_and(|path| tool.units.contains_key(path)) {
                part = partition.split(part, Distinction::HasUnit);
            }
            for (number, test) in tests.iter().enumerate() {
                if test.holds_for(&tool.name) {
                    part = partition.split(part, Distinction::PassesTest(number));
                }
            }

            if groups.len() <= part {
                groups.resize_with(part + 1, || None);
            }
            let group = groups[part].get_or_insert_with(|| Group { role, members: Vec::new() });
            group.members.push(Member { resource: listing.resource, tool });
        }
    }

    Ok(groups.into_iter().flatten().collect())
}

/// Returns the folded names of all the members that an expression reads or tests.
fn mentioned_names(outline: &Outline) -> BTreeSet<String> {
    let members = outline.terms().filter_map(|term| term.member().or_else(|| term.tested_member()));
    members.map(|(_, name)| name).chain([ROOT]).map(fold_name).collect()
}
