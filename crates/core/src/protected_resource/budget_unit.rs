//! The unit in which a budget counts.

use super::Unit;
use crate::{State, glob::Glob, policy::RuleRef};

/// Maximum tools examined. A budget that covers more is shown without a unit.
const TOOLS_EXAMINED_MAX: usize = 2_000;

impl State {
    /// Returns the unit that a throttle counts in, if it can be determined. The throttle's cost
    /// must be a plain argument, such as `call.arguments.body.amount`. If several tools that the
    /// rule covers declare a unit for that argument, they must all declare the same one.
    pub fn budget_unit(&self, at: RuleRef) -> Option<&Unit> {
        let tenant = self.policies.get(&at.policy)?.tenant;
        let rule = self.policies.rule_at(at)?;
        let path = rule.throttle()?.cost.as_deref()?.trim().strip_prefix("call.arguments.")?;
        let included: Vec<_> = rule.tools.iter().flatten().map(|tool| Glob::new(tool)).collect();
        let excluded: Vec<_> =
            rule.except_tools.iter().flatten().map(|tool| Glob::new(tool)).collect();

        let resources = self.resources.list(&tenant).filter(|resource| {
            rule.resources.as_ref().is_none_or(|named| named.contains(&resource.id))
        });
        let mut tools = resources.flat_map(|resource| resource.tools.iter().flatten());

        let mut common_unit = None;
        for tool in tools.by_ref().take(TOOLS_EXAMINED_MAX) {
            let Some(unit) = tool.units.get(path) else { continue };
            let is_covered = included.iter().any(|glob| glob.matches(&tool.name))
                && !excluded.iter().any(|glob| glob.matches(&tool.name));
            if is_covered && *common_unit.get_or_insert(unit) != unit {
                return None;
            }
        }

        let has_unexamined_tools = tools.next().is_some();
        if has_unexamined_tools { None } else { common_unit }
    }
}
