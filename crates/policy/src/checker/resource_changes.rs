//! Diffs the resources before and after a change, and finds the rules that may be affected.

use std::{collections::BTreeMap, sync::Arc};

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    policy::Rule,
    protected_resource::{ProtectedResource, Tool},
};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS, pattern_steps},
    outlines::mentions,
    tool_matches::ToolPattern,
};

/// The strongest effect that a change can have on a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    None,
    /// The change may alter the rule's warnings, but cannot introduce an error.
    Harmless,
    MayBreak,
}

/// A resource that is created, updated or deleted.
pub struct ResourceChange<'a> {
    pub id: ResourceId,
    pub old: Option<&'a ProtectedResource>,
    pub new: Option<&'a ProtectedResource>,
    /// The tools that are added, removed or changed in a way that matters to rules.
    pub tools: Vec<ToolChange<'a>>,
}

pub struct ToolChange<'a> {
    pub lowercase: String,
    pub old: Option<&'a Tool>,
    pub new: Option<&'a Tool>,
}

impl<'a> ResourceChange<'a> {
    pub fn all(before: &'a State, after: &'a State, tenant: Tenant) -> Vec<Self> {
        let mut changes = Vec::new();
        for new in after.resources.list(&tenant) {
            let old = before.resources.get(&new.id);
            if old.is_none_or(|old| !Arc::ptr_eq(old, new)) {
                changes.push(Self::new(new.id, old.map(AsRef::as_ref), Some(new)));
            }
        }

        let deleted =
            before.resources.list(&tenant).filter(|old| !after.resources.contains(&old.id));
        changes.extend(deleted.map(|old| Self::new(old.id, Some(old), None)));
        changes
    }

    fn new(
        id: ResourceId,
        old: Option<&'a ProtectedResource>,
        new: Option<&'a ProtectedResource>,
    ) -> Self {
        let mut removed: BTreeMap<_, _> = tools_of(old).map(|tool| (&tool.name, tool)).collect();
        let mut tools = Vec::new();
        for tool in tools_of(new) {
            let earlier = removed.remove(&tool.name);
            if earlier.is_none_or(|earlier| !is_alike(earlier, tool)) {
                let lowercase = tool.name.to_ascii_lowercase();
                tools.push(ToolChange { lowercase, old: earlier, new: Some(tool) });
            }
        }

        for (name, tool) in removed {
            tools.push(ToolChange {
                lowercase: name.to_ascii_lowercase(),
                old: Some(tool),
                new: None,
            });
        }

        Self { id, old, new, tools }
    }

    /// Returns the resource's latest name.
    pub fn name(&self) -> &'a str {
        self.new.or(self.old).map_or("", |resource| &resource.name)
    }

    /// Whether the change cannot introduce an error in any rule.
    pub fn is_harmless(&self) -> bool {
        !self.has_new_name()
            && !self.changes_listing()
            && self.tools.iter().all(ToolChange::is_withheld)
    }

    fn has_new_name(&self) -> bool {
        self.new.is_some_and(|new| self.old.is_none_or(|old| old.name != new.name))
    }

    /// Whether the resource appears, disappears, or gains or loses its tool list.
    fn changes_listing(&self) -> bool {
        self.old.map(|old| old.tools.is_some()) != self.new.map(|new| new.tools.is_some())
    }

    /// Returns the strongest impact that this change can have on `rule`.
    pub fn impact_on(&self, rule: &Rule, budget: &mut Budget) -> Result<Impact, OverBudget> {
        let is_named = rule.resources.as_ref().is_some_and(|ids| ids.contains(&self.id));
        if rule.tools.is_none() {
            let has_targets = rule.target_services.is_some() || mentions(rule, "target_service");
            let may_break = is_named && self.new.is_none() || has_targets && self.has_new_name();
            return Ok(if may_break { Impact::MayBreak } else { Impact::None });
        }

        if rule.resources.is_some() && !is_named {
            return Ok(Impact::None);
        }
        if self.changes_listing() {
            return Ok(Impact::MayBreak);
        }

        let steps_per_tool = pattern_steps(rule.tools.iter().flatten());
        budget.spend((VALUE_STEPS + self.tools.len()) * steps_per_tool)?;

        // A condition can compare `call.tool` with a tool that the rule does not select, so in that
        // case every changed tool matters.
        if self.tools.is_empty() || mentions(rule, "tool") {
            return Ok(strongest_impact(self.tools.iter()));
        }

        let patterns = ToolPattern::all_of(rule);
        let selected = self
            .tools
            .iter()
            .filter(|tool| patterns.iter().any(|pattern| pattern.matches(&tool.lowercase)));
        Ok(strongest_impact(selected))
    }
}

impl ToolChange<'_> {
    /// Whether the tool is now hidden. Hiding a tool breaks no rule, because the tool's name stays
    /// valid and its arguments are no longer checked.
    fn is_withheld(&self) -> bool {
        self.new.is_some_and(|tool| tool.hidden)
    }
}

fn strongest_impact<'c, 'a: 'c>(tools: impl Iterator<Item = &'c ToolChange<'a>>) -> Impact {
    let mut impact = Impact::None;
    for tool in tools {
        if !tool.is_withheld() {
            return Impact::MayBreak;
        }
        impact = Impact::Harmless;
    }
    impact
}

pub fn tools_of(resource: Option<&ProtectedResource>) -> impl Iterator<Item = &Tool> {
    resource.into_iter().flat_map(|resource| resource.tools.iter().flatten())
}

fn is_alike(old: &Tool, new: &Tool) -> bool {
    old.scope == new.scope
        && old.hidden == new.hidden
        && old.signature == new.signature
        && old.units == new.units
}
