//! Compares the strictness of two rules, for when a tool stops matching one and starts matching the
//! other.

use authrai_core::policy::{Effect, Rule};

/// Whether `other` is at least as strict as `rule` for a tool that both select.
pub fn is_as_strict(other: &Rule, rule: &Rule) -> bool {
    // Destructure without `..`, so that adding a field to `Rule` forces an update here.
    let Rule {
        effect,
        agents,
        owners,
        groups,
        signed,
        condition,
        tools: _,
        except_tools: _,
        except_scopes: _,
        resources: _,
        scopes: _,
        target_services: _,
        message: _,
    } = other;

    let lists = [(agents, &rule.agents), (owners, &rule.owners), (groups, &rule.groups)];

    (*effect == rule.effect || *effect == Effect::Deny(()))
        && lists.iter().all(|(list, original)| list.is_none() || list == original)
        && (signed.is_none() || *signed == rule.signed)
        && (condition.is_none() || *condition == rule.condition)
}
