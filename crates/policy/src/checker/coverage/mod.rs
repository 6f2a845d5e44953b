//! The coverage rule: one write cannot both take something out of a restricting rule and add
//! something outside it.
//!
//! A rule covers the agents and callable tools that it selects, each tool with the declarations
//! that the rule reads. Unless the write edits the rule, losing a member while a new or changed one
//! of that kind lies outside is an error. A rename over several writes passes, so [`summary`] shows
//! each plan's losses and additions to its reviewer.

mod members;
mod reading;
mod rules;
mod summary;

use authrai_core::{State, id::AgentId};
use authrai_text::units::{counted, number};

pub use self::summary::describe_coverage;
use self::{
    members::{Kind, Member, MemberChange},
    rules::{History, Membership, Selector},
};
use super::{
    Checker, Finding, Level,
    budget::{Budget, OverBudget},
    report::Report,
    resource_changes::ResourceChange,
    task::Task,
};

/// Reports one error per rule that something escapes, and an error if the check cannot finish.
pub fn check(
    before: &State,
    resources: &[ResourceChange<'_>],
    agents: &[AgentId],
    checker: &mut Checker<'_>,
    report: &mut Report,
) {
    let Checker { inventory, outlines, budget, .. } = checker;

    for (kind, changes) in [
        (Kind::Resource, members::changed_resources(resources)),
        (Kind::Scope, members::changed_scopes(resources)),
        (Kind::Tool, members::changed_tools(resources)),
        (Kind::Agent, members::changed_agents(before, inventory.state, agents)),
    ] {
        // A write that only removes or only adds spends nothing, so it passes on any budget.
        let Some(first) = changes.iter().find_map(|change| change.new) else { continue };
        if changes.iter().all(|change| change.old.is_none()) {
            continue;
        }

        let mut rules = rules::restricting(before, inventory.state, inventory.tenant);
        rules.retain(|(task, history)| *history == History::Kept && !report.rejects(task.at));
        if let Some(fields) = members::edited_fields(&changes) {
            rules.retain(|(task, _)| fields.iter().any(|field| rules::may_read(task.rule, field)));
        }
        outlines.load(rules.iter().flat_map(|(task, _)| kind.expressions(task.rule)), budget);

        for (compared, (task, _)) in rules.iter().enumerate() {
            let escape = Selector::new(task, kind, outlines, budget)
                .and_then(|selector| find_escape(&selector, &changes, budget));
            match escape {
                Ok(Some(escape)) => report.add(escape.finding(task)),
                Ok(None) => {}
                Err(OverBudget) => {
                    return report.add(over_budget(first, changes.len(), compared, rules.len()));
                }
            }
        }
    }
}

/// A member that a rule loses, and one that lies outside the rule. They may be the same object.
struct Escape<'a> {
    lost: Member<'a>,
    outside: Member<'a>,
    /// An argument that the rule reads, and that the two declare differently.
    argument: Option<String>,
}

fn find_escape<'a>(
    selector: &Selector<'_>,
    changes: &[MemberChange<'a>],
    budget: &mut Budget,
) -> Result<Option<Escape<'a>>, OverBudget> {
    let mut removed = Vec::new();
    let mut added = Vec::new();
    let mut unselected = None;
    for change in changes {
        let old = selector.select(change.old, budget)?;
        let new = selector.select(change.new, budget)?;
        match (old, new, change.new) {
            (Some(old), Some(new), _) if new.preserves(&old) => {}
            (Some(old), Some(new), _) => return Ok(Some(Escape::between(&old, &new))),
            (Some(old), None, Some(outside)) => return Ok(Some(Escape::new(old.member, outside))),
            (Some(old), None, None) => removed.push(old),
            (None, Some(new), _) => added.push(new),
            (None, None, Some(member)) if change.is_substantial() => unselected = Some(member),
            (None, None, _) => {}
        }
    }

    if let Some((old, outside)) = removed.first().zip(unselected) {
        return Ok(Some(Escape::new(old.member, outside)));
    }

    // A pattern may select a tool's new name, although the tool also changed what the rule reads.
    let Some(first) = added.first() else { return Ok(None) };
    for old in &removed {
        if !budget.any(old.steps(), added.iter().map(|new| new.preserves(old)))? {
            return Ok(Some(Escape::between(old, first)));
        }
    }

    // Compare the other way too, or one faithful replacement would vouch for all the others.
    removed.retain(Membership::has_declarations);
    let Some(first) = removed.first() else { return Ok(None) };
    for new in added.iter().filter(|new| new.has_declarations()) {
        if !budget.any(new.steps(), removed.iter().map(|old| new.preserves(old)))? {
            return Ok(Some(Escape::between(first, new)));
        }
    }
    Ok(None)
}

impl<'a> Escape<'a> {
    const fn new(lost: Member<'a>, outside: Member<'a>) -> Self {
        Self { lost, outside, argument: None }
    }

    fn between(old: &Membership<'a>, new: &Membership<'a>) -> Self {
        Self { lost: old.member, outside: new.member, argument: new.redeclared(old) }
    }

    fn finding(&self, task: &Task<'_>) -> Finding {
        let Self { lost, outside, argument } = self;
        let rule = match outside {
            Member::Agent(_) => format!("this {} rule", task.rule.effect.as_str()),
            Member::Resource(_) | Member::Scope(..) | Member::Tool(..) => task.describe(),
        };

        let mut message = format!("This change takes {lost} out of {rule}");
        if !outside.is_same_object(*lost) {
            message += &format!(", and leaves {outside} outside it");
        }
        if let Some(argument) = argument {
            message += &format!(
                ": the rule reads the argument {argument:?}, which is removed, added, made \
                 optional, or given another type, enum, default or unit"
            );
        }
        message += &format!(". Update the rule in the same apply. {}", self.alternative());

        Finding {
            level: Level::Error,
            subject: outside.subject(),
            rule: Some(task.at),
            field: outside.field(*lost),
            position: None,
            message,
        }
    }

    fn alternative(&self) -> String {
        if !self.outside.is_same_object(self.lost) {
            return "If the two are unrelated, apply the removal on its own first.".to_owned();
        }

        match self.outside {
            Member::Agent(_) => "Or first make it match both the old and the new values, or the \
                                 agent's ID."
                .to_owned(),
            Member::Resource(resource) | Member::Scope(resource, _) => {
                format!("Or first make it select resources: [{:?}].", resource.name)
            }
            Member::Tool(..) => {
                "If the rule is right as it is, hide the tool first, then change and unhide it."
                    .to_owned()
            }
        }
    }
}

/// Reports that the budget lasted only for comparing `changes` members with `compared` of `rules`.
fn over_budget(member: Member<'_>, changes: usize, compared: usize, rules: usize) -> Finding {
    let noun = match member {
        Member::Agent(_) => "agent",
        Member::Resource(_) => "resource",
        Member::Scope(..) => "scope",
        Member::Tool(..) => "tool",
    };
    let message = format!(
        "This change to {} could be compared with only {} of {}, because the work per change is \
         limited. Change at most {} at a time, or deactivate unused policies.",
        counted(number(changes as u64), noun),
        number(compared as u64),
        counted(number(rules as u64), "rule"),
        number((changes * compared / rules).max(1) as u64)
    );
    Finding {
        level: Level::Error,
        subject: member.subject(),
        rule: None,
        field: member.field(member),
        position: None,
        message,
    }
}
