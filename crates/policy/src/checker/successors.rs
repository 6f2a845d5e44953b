//! Recognizes renames. Tools and arguments have no IDs, so a rename looks like a removal and an
//! addition.

use std::collections::HashMap;

use authrai_core::protected_resource::{Property, Signature, Tool, Type};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS},
    resource_changes::ResourceChange,
    wording::{fold_name, is_part},
};

/// Cost of comparing two names.
const NAME_STEPS: usize = 50;

/// A tool that cannot be called after a change, and the tools it may have been renamed to.
pub struct Succession<'a> {
    pub old: &'a Tool,
    /// Never empty.
    pub successors: Vec<&'a Tool>,
    /// Whether the successors resemble the old tool. If not, the only sign of a rename is that they
    /// appear while the old tool is gone.
    pub are_similar: bool,
}

impl Succession<'_> {
    /// Whether this is clearly a rename: the same change withdraws the old tool and makes a similar
    /// one callable.
    pub fn is_evident(&self) -> bool {
        self.are_similar && !self.old.hidden && self.successors.iter().any(|new| !new.hidden)
    }
}

/// A tool that is removed or hidden at one resource, and added under the same name at another.
pub struct Move<'r, 'a> {
    pub destination: &'r ResourceChange<'a>,
    pub old: &'a Tool,
    pub new: &'a Tool,
}

/// The tools added or unhidden across all resources, keyed by folded name (see [`fold_name`]).
pub struct Arrivals<'r, 'a> {
    by_name: HashMap<String, Vec<(&'r ResourceChange<'a>, &'a Tool)>>,
}

impl<'r, 'a> Arrivals<'r, 'a> {
    pub fn at(resources: &'r [ResourceChange<'a>]) -> Self {
        let mut by_name: HashMap<_, Vec<_>> = HashMap::new();
        for resource in resources {
            for tool in resource.arrivals() {
                by_name.entry(fold_name(&tool.name)).or_default().push((resource, tool));
            }
        }
        Self { by_name }
    }

    /// Returns the tools that move from `source` to another resource.
    pub fn moves_from(
        &self,
        source: &ResourceChange<'a>,
        budget: &mut Budget,
    ) -> Result<Vec<Move<'r, 'a>>, OverBudget> {
        let mut moves = Vec::new();
        for old in source.withdrawals() {
            let Some(arrivals) = self.by_name.get(&fold_name(&old.name)) else { continue };
            for &(destination, new) in arrivals {
                budget.spend(NAME_STEPS)?;
                if destination.id != source.id {
                    moves.push(Move { destination, old, new });
                }
            }
        }
        Ok(moves)
    }
}

/// Returns the tools that the change may rename.
pub fn of_tools<'a>(
    change: &ResourceChange<'a>,
    budget: &mut Budget,
) -> Result<Vec<Succession<'a>>, OverBudget> {
    let Some(before) = change.old else { return Ok(Vec::new()) };
    let Some(after) = change.new else { return Ok(Vec::new()) };
    let arrivals: Vec<_> = change.arrivals().collect();
    if arrivals.is_empty() {
        return Ok(Vec::new());
    }

    let callable: Vec<_> = arrivals.iter().copied().filter(|tool| !tool.hidden).collect();
    let mut successions = Vec::new();
    for old in before.tools.iter().flatten() {
        budget.spend(after.tools.as_ref().map_or(0, Vec::len))?;
        if after.callable_tool(&old.name).is_some() {
            continue;
        }

        budget.spend(arrivals.len() * (NAME_STEPS + argument_names(old).count()))?;
        let similar = most_similar(old, if old.hidden { &callable } else { &arrivals });
        if !similar.is_empty() {
            successions.push(Succession { old, successors: similar, are_similar: true });
            continue;
        }

        // A tool without a signature counts as removed, because `gateway pin` keeps only the name
        // of a tool that the server has dropped.
        let is_removed = after.tool(&old.name).is_none_or(|kept| kept.signature.is_none());
        let successors = match (old.hidden, is_removed) {
            (false, true) => arrivals.clone(),
            (false, false) | (true, true) => callable.clone(),
            (true, false) => continue,
        };
        if !successors.is_empty() {
            successions.push(Succession { old, successors, are_similar: false });
        }
    }

    Ok(successions)
}

/// Returns the `tools` that resemble `old` in both name and arguments or, failing that, in either.
fn most_similar<'a>(old: &Tool, tools: &[&'a Tool]) -> Vec<&'a Tool> {
    let name = fold_name(&old.name);
    let mut both = Vec::new();
    let mut either = Vec::new();
    for &tool in tools {
        let has_similar_name = is_part(&name, &fold_name(&tool.name));
        let has_same_arguments =
            has_distinctive_arguments(old) && argument_names(old).eq(argument_names(tool));
        if has_similar_name && has_same_arguments {
            both.push(tool);
        } else if has_similar_name || has_same_arguments {
            either.push(tool);
        }
    }

    if both.is_empty() { either } else { both }
}

/// Whether another tool with the same arguments is likely to be this one under a new name.
///
/// A tool that is already hidden must have at least two arguments. Otherwise, a hidden tool that
/// takes only `id` would resemble every such tool that is added later.
fn has_distinctive_arguments(tool: &Tool) -> bool {
    let count = argument_names(tool).count();
    if tool.hidden { count > 1 } else { count > 0 || tool.signature.is_none() }
}

fn argument_names(tool: &Tool) -> impl Iterator<Item = &str> {
    let root = match tool.signature.as_ref().map(Signature::root) {
        Some(Type::Object(root)) => Some(root),
        Some(_) | None => None,
    };
    root.into_iter().flat_map(|root| root.properties().map(|(name, _)| name))
}

/// Whether `new` declares a name or an enum value, at any depth, that `old` does not.
pub fn has_new_argument(old: &Tool, new: &Tool, budget: &mut Budget) -> Result<bool, OverBudget> {
    let Some(old) = &old.signature else { return Ok(false) };
    let Some(new) = &new.signature else { return Ok(false) };
    declares_more(old.arguments(), new.arguments(), budget)
}

fn declares_more(
    old: Property<'_>,
    new: Property<'_>,
    budget: &mut Budget,
) -> Result<bool, OverBudget> {
    budget.spend(VALUE_STEPS)?;

    match (old.ty(), new.ty()) {
        (Type::Object(old), Type::Object(new)) => {
            for (name, property) in new.properties() {
                let Some(earlier) = old.get(name) else { return Ok(true) };
                if declares_more(earlier, property, budget)? {
                    return Ok(true);
                }
            }
            Ok(false)
        }
        (_, Type::Object(new)) => Ok(new.properties().next().is_some()),
        (_, Type::Array(new)) => declares_more(old.item(), new.item(), budget),
        _ => {
            let Some(old) = old.allowed() else { return Ok(false) };
            let Some(new) = new.allowed() else { return Ok(false) };
            budget.any(old.len(), new.iter().map(|value| !old.contains(value)))
        }
    }
}
