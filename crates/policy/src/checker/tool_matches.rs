//! Finds the resources and tools that a call rule matches.

use std::sync::Arc;

use authrai_core::{
    glob::{Glob, globs},
    policy::Rule,
    protected_resource::{ProtectedResource, Tool},
};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    inventory::{Inventory, Listing},
};

pub struct ToolMatches<'a> {
    pub listed: Vec<Selection<'a>>,
    /// The resources without a tool list.
    pub unlisted: Vec<&'a ProtectedResource>,
    /// Whether the rule names a resource that does not exist.
    pub has_missing_resource: bool,
    /// What each entry in `tools` matches.
    pub entries: Vec<EntryMatch<'a>>,
    /// Whether each entry in `except_tools` exempts a tool.
    pub used_exceptions: Vec<bool>,
    /// A tool that the rule names, but whose scope is not among its `scopes`.
    pub outside_scopes: Option<&'a Tool>,
}

/// The tools of one resource that match the rule's `tools` and `scopes`.
pub struct Selection<'a> {
    pub listing: Arc<Listing<'a>>,
    pub picks: Vec<Pick>,
}

/// A tool that matches the rule's `tools`.
#[derive(Clone, Copy)]
pub struct Pick {
    /// The tool's position in its listing.
    pub position: usize,
    /// Whether the rule lists the tool by name, rather than through a pattern with `*`.
    pub is_named: bool,
    pub is_exempt: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EntryMatch<'a> {
    Nothing,
    /// The entry matches this tool name only if case is ignored.
    OtherCase(&'a str),
    Something,
}

/// A compiled entry of a rule's `tools`. Matching is case-insensitive.
pub struct ToolPattern {
    glob: Glob,
    /// The text before the first `*`.
    prefix: String,
    is_name: bool,
    steps: usize,
}

impl ToolPattern {
    pub fn all_of(rule: &Rule) -> Vec<Self> {
        rule.tools.iter().flatten().map(Self::new).collect()
    }

    fn new(entry: &String) -> Self {
        let lowercase = entry.to_ascii_lowercase();
        Self {
            glob: Glob::new(&lowercase),
            prefix: lowercase.split('*').next().unwrap_or_default().to_owned(),
            is_name: !entry.contains('*'),
            steps: pattern_steps([entry]),
        }
    }

    pub fn matches(&self, lowercase_name: &str) -> bool {
        self.glob.matches(lowercase_name)
    }
}

/// Whether a pattern matches every name.
pub fn is_catch_all(pattern: &str) -> bool {
    !pattern.is_empty() && pattern.bytes().all(|byte| byte == b'*')
}

impl<'a> ToolMatches<'a> {
    pub fn of(
        rule: &Rule,
        inventory: &mut Inventory<'a>,
        budget: &mut Budget,
    ) -> Result<Self, OverBudget> {
        let table = &inventory.state.resources;
        let resources: Vec<_> = match &rule.resources {
            Some(ids) => ids.iter().filter_map(|id| table.find(inventory.tenant, *id)).collect(),
            None => {
                budget.spend(table.count(&inventory.tenant) * VALUE_STEPS)?;
                table.list(&inventory.tenant).collect()
            }
        };

        let patterns = ToolPattern::all_of(rule);
        let mut matched = Self {
            listed: Vec::new(),
            unlisted: Vec::new(),
            has_missing_resource: rule
                .resources
                .as_ref()
                .is_some_and(|ids| ids.len() > resources.len()),
            entries: vec![EntryMatch::Nothing; patterns.len()],
            used_exceptions: vec![false; rule.except_tools.as_ref().map_or(0, Vec::len)],
            outside_scopes: None,
        };

        for resource in resources {
            match inventory.listing(resource, budget)? {
                Some(listing) => matched.select(rule, &patterns, listing, budget)?,
                None => matched.unlisted.push(resource),
            }
        }

        matched.apply_scopes(rule, budget)?;
        matched.apply_exceptions(rule, budget)?;
        Ok(matched)
    }

    fn select(
        &mut self,
        rule: &Rule,
        patterns: &[ToolPattern],
        listing: Arc<Listing<'a>>,
        budget: &mut Budget,
    ) -> Result<(), OverBudget> {
        let mut picks = Vec::new();
        let entries = rule.tools.iter().flatten().zip(&mut self.entries);
        for (pattern, (entry, found)) in patterns.iter().zip(entries) {
            let tools = &listing.tools;
            if pattern.glob.matches_all() {
                budget.spend(2 * VALUE_STEPS + tools.len() * pattern.steps)?;
                let positions = 0..tools.len();
                picks.extend(positions.map(|position| Pick {
                    position,
                    is_named: false,
                    is_exempt: false,
                }));
                if !tools.is_empty() {
                    *found = EntryMatch::Something;
                }
                continue;
            }

            // The tools are sorted, so those that share the pattern's prefix are adjacent.
            let start = tools.partition_point(|listed| listed.lowercase < pattern.prefix);
            let count = tools[start..].partition_point(|listed| {
                listed.lowercase.starts_with(&pattern.prefix)
                    && (!pattern.is_name || listed.lowercase == pattern.prefix)
            });
            budget.spend(2 * VALUE_STEPS + count * pattern.steps)?;

            for (position, listed) in tools.iter().enumerate().skip(start).take(count) {
                if !pattern.matches(&listed.lowercase) {
                    continue;
                }
                picks.push(Pick { position, is_named: pattern.is_name, is_exempt: false });
                if !pattern.is_name || listed.tool.name == *entry {
                    *found = EntryMatch::Something;
                } else if *found == EntryMatch::Nothing {
                    *found = EntryMatch::OtherCase(&listed.tool.name);
                }
            }
        }

        // Keep one pick per tool, preferring the one that selects it by name.
        if patterns.len() > 1 {
            picks.sort_by_key(|pick| (pick.position, !pick.is_named));
            picks.dedup_by_key(|pick| pick.position);
        }
        self.listed.push(Selection { listing, picks });
        Ok(())
    }

    fn apply_scopes(&mut self, rule: &Rule, budget: &mut Budget) -> Result<(), OverBudget> {
        let Some(scopes) = globs(rule.scopes.as_ref()) else { return Ok(()) };
        let steps = pattern_steps(rule.scopes.iter().flatten());

        for Selection { listing, picks } in &mut self.listed {
            budget.spend(picks.len() * steps)?;
            picks.retain(|pick| {
                let tool = listing.tools[pick.position].tool;
                let is_selected = scopes.iter().any(|scope| scope.matches(&tool.scope));
                if pick.is_named && !is_selected {
                    self.outside_scopes.get_or_insert(tool);
                }
                is_selected
            });
        }
        Ok(())
    }

    fn apply_exceptions(&mut self, rule: &Rule, budget: &mut Budget) -> Result<(), OverBudget> {
        let steps = pattern_steps(rule.except_tools.iter().chain(&rule.except_scopes).flatten());
        if steps == 0 {
            return Ok(());
        }

        let names = globs(rule.except_tools.as_ref()).unwrap_or_default();
        let scopes = globs(rule.except_scopes.as_ref()).unwrap_or_default();
        for selection in &mut self.listed {
            budget.spend(selection.picks.len() * steps)?;
            for pick in &mut selection.picks {
                let tool = selection.listing.tools[pick.position].tool;
                pick.is_exempt = scopes.iter().any(|scope| scope.matches(&tool.scope));
                for (name, is_used) in names.iter().zip(&mut self.used_exceptions) {
                    if name.matches(&tool.name) {
                        pick.is_exempt = true;
                        *is_used = true;
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether the rule covers at least one resource, and all its resources exist and list their
    /// tools.
    pub fn is_fully_listed(&self) -> bool {
        !self.listed.is_empty() && self.unlisted.is_empty() && !self.has_missing_resource
    }

    pub fn listed_resources(&self) -> Vec<&'a ProtectedResource> {
        self.listed.iter().map(|selection| selection.listing.resource).collect()
    }

    /// Returns all tools of the rule's resources, whether or not the rule selects them.
    pub fn all_tools(&self) -> impl Iterator<Item = &'a Tool> {
        self.listed.iter().flat_map(|selection| &selection.listing.tools).map(|listed| listed.tool)
    }

    /// Returns the tools that match the rule's `tools`, including exempt and hidden ones.
    pub fn picks(&self) -> impl Iterator<Item = (Pick, &'a Tool)> {
        self.listed.iter().flat_map(|selection| {
            selection.picks.iter().map(|pick| (*pick, selection.listing.tools[pick.position].tool))
        })
    }
}
