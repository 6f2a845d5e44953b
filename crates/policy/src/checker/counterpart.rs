//! Recognizes the rule that takes over when a tool leaves another one.

use authrai_core::policy::{Effect, Rule};

/// Whether `other` restricts the callers of a tool as much as `rule` does, given that both select it.
pub fn is_as_strict(other: &Rule, rule: &Rule) -> bool {
    // No `..`, so that a new field cannot be overlooked.
    let Rule {
        effect,
        agents,
        owners,
        model_providers,
        model_names,
        frameworks,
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

    let lists = [
        (agents, &rule.agents),
        (owners, &rule.owners),
        (model_providers, &rule.model_providers),
        (model_names, &rule.model_names),
        (frameworks, &rule.frameworks),
        (groups, &rule.groups),
    ];
    (*effect == rule.effect || *effect == Effect::Deny(()))
        && lists.iter().all(|(own, original)| own.is_none() || own == original)
        && (signed.is_none() || *signed == rule.signed)
        && (condition.is_none() || *condition == rule.condition)
}
