//! Recognizes renames. Tools and arguments have no IDs, so a rename is one name going and another
//! one coming.

use authrai_core::protected_resource::{Property, Signature, Tool, Type};

use super::{
    budget::{Budget, OverBudget, VALUE_STEPS},
    resource_changes::ResourceChange,
    wording::{is_part, letters},
};

/// Cost of comparing two names.
const NAME_STEPS: usize = 50;

/// A tool that cannot be called after a change, and the tools that may be it under a new name.
pub struct Succession<'a> {
    pub old: &'a Tool,
    /// Never empty.
    pub successors: Vec<&'a Tool>,
    /// Whether the same change withdraws the tool, and the successors also resemble it. Otherwise,
    /// only one of the two holds.
    pub is_evident: bool,
}

/// Returns the tools that the change may rename.
pub fn of_tools<'a>(
    change: &ResourceChange<'a>,
    budget: &mut Budget,
) -> Result<Vec<Succession<'a>>, OverBudget> {
    let (Some(before), Some(after)) = (change.old, change.new) else { return Ok(Vec::new()) };
    let arrivals: Vec<_> = change.arrivals().collect();
    if arrivals.is_empty() {
        return Ok(Vec::new());
    }

    let mut successions = Vec::new();
    for old in before.tools.iter().flatten() {
        budget.spend(after.tools.as_ref().map_or(0, Vec::len))?;
        if after.callable_tool(&old.name).is_some() {
            continue;
        }

        budget.spend(arrivals.len() * (NAME_STEPS + argument_names(old).count()))?;
        let similar = most_similar(old, &arrivals);
        if !similar.is_empty() {
            successions.push(Succession { old, successors: similar, is_evident: !old.hidden });
        } else if !old.hidden {
            successions.push(Succession { old, successors: arrivals.clone(), is_evident: false });
        }
    }
    Ok(successions)
}

/// Returns the `tools` that have both the arguments of `old` and a similar name or, failing that, either.
fn most_similar<'a>(old: &Tool, tools: &[&'a Tool]) -> Vec<&'a Tool> {
    let name = letters(&old.name);
    let mut both = Vec::new();
    let mut either = Vec::new();
    for &tool in tools {
        let has_similar_name = is_part(&name, &letters(&tool.name));
        let has_same_arguments =
            has_telling_arguments(old) && argument_names(old).eq(argument_names(tool));
        if has_similar_name && has_same_arguments {
            both.push(tool);
        } else if has_similar_name || has_same_arguments {
            either.push(tool);
        }
    }
    if both.is_empty() { either } else { both }
}

/// Whether having the tool's arguments says anything. One that was hidden earlier needs more, or a lone
/// `id` would cast doubt on every later addition.
fn has_telling_arguments(tool: &Tool) -> bool {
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
    let (Some(old), Some(new)) = (&old.signature, &new.signature) else { return Ok(false) };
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
            let (Some(old), Some(new)) = (old.allowed(), new.allowed()) else { return Ok(false) };
            budget.any(old.len(), new.iter().map(|value| !old.contains(value)))
        }
    }
}
