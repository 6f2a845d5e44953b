//! Finds the rules that stop matching when a resource's URL changes or an agent is updated. The
//! resource or agent is said to *escape* such a rule.
//!
//! The check uses the new version of each rule. If the change also edits a rule to match the new
//! value, or to stop matching the old one, the result is assumed to be intentional.

use std::collections::BTreeSet;

use authrai_core::{
    State,
    agent::Agent,
    glob::any,
    id::{AgentId, Tenant},
    policy::{Effect, Rule},
    protected_resource::ProtectedResource,
};
use authrai_token::target::normalized;

use super::{
    Finding, Level, Subject,
    budget::{Budget, OverBudget, VALUE_STEPS},
    outlines::{Outlines, mentions},
    report::Report,
    resource_changes::ResourceChange,
    shift::{Change, Shift},
    task::Task,
};
use crate::{
    agents::AgentLists,
    condition::{Mode, Test},
    rule::target_patterns,
    target_pattern::TargetPattern,
};

/// Cost of compiling one pattern and matching it against the old and new values.
const PATTERN_STEPS: usize = 50;

pub struct Escapes<'r, 'a> {
    pub before: &'a State,
    pub after: &'a State,
    pub tenant: Tenant,
    pub outlines: &'r mut Outlines,
    pub budget: &'r mut Budget,
    pub report: &'r mut Report,
}

/// An object before and after the change.
#[derive(Clone, Copy)]
enum Mover<'a> {
    Resource { old: &'a ProtectedResource, new: &'a ProtectedResource },
    Agent { old: &'a Agent, new: &'a Agent },
}

/// Why an object may stop matching a rule.
#[derive(Clone, Copy)]
enum Exit {
    /// Its new identifier or name no longer matches this field of the rule.
    Escape(&'static str),
    /// An agent attribute other than the name, such as the owner, no longer matches the rule.
    OtherList,
    /// The change affects this variable, and the rule's condition reads it.
    Reads(&'static str),
}

impl<'a> Escapes<'_, 'a> {
    pub fn check_identifiers(&mut self, resources: &[ResourceChange<'a>]) {
        let moves: Vec<_> = resources
            .iter()
            .filter_map(|resource| resource.old.zip(resource.new))
            .filter(|(old, new)| old.key != new.key)
            .map(|(old, new)| Mover::Resource { old, new })
            .collect();

        self.check(&moves, "target_service", |rule| {
            is_restricting(rule)
                && (rule.target_services.is_some() || mentions(rule, "target_service"))
        });
    }

    pub fn check_agents(&mut self, agents: &[AgentId]) {
        let updates: Vec<_> = agents
            .iter()
            .filter_map(|id| self.before.agents.get(id).zip(self.after.agents.get(id)))
            .filter(|(old, new)| {
                new.tenant == self.tenant && changed_variables(old, new).next().is_some()
            })
            .map(|(old, new)| Mover::Agent { old, new })
            .collect();

        self.check(&updates, "name", |rule| {
            agent_lists(rule).next().is_some() || mentions(rule, "agent")
        });
    }

    /// Checks each changed object against the `relevant` active rules. Only conditions that contain
    /// `word` are parsed, since no others can test the object's identifier or name.
    fn check(&mut self, movers: &[Mover<'a>], word: &str, relevant: fn(&Rule) -> bool) {
        if movers.is_empty() {
            return;
        }

        let earlier = Task::active(self.before, self.tenant, relevant);
        let tasks = Task::active(self.after, self.tenant, relevant);
        if movers.iter().any(Mover::can_escape) {
            let conditions =
                tasks.iter().chain(&earlier).filter_map(|task| task.rule.condition.as_deref());
            self.outlines.load(conditions.filter(|text| text.contains(word)), self.budget);
        }

        for mover in movers {
            if self.check_mover(*mover, &tasks, &earlier).is_err() {
                self.report.add(mover.over_budget());
            }
        }
    }

    fn check_mover(
        &mut self,
        mover: Mover<'a>,
        tasks: &[Task<'a>],
        earlier: &[Task<'a>],
    ) -> Result<(), OverBudget> {
        let mut exits = Vec::new();
        for task in tasks {
            if let Some(exit) = self.find_exit(mover, task.rule)? {
                exits.push((task, exit));
            }
        }

        // An escape is only an error if the rule existed before this change. Rules may have been
        // reordered, so old and new rules are paired by effect rather than by position.
        let mut escaped_effects = BTreeSet::new();
        if exits.iter().any(|(_, exit)| matches!(exit, Exit::Escape(_))) {
            for task in earlier.iter().filter(|task| is_restricting(task.rule)) {
                if let Some(Exit::Escape(_)) = self.find_exit(mover, task.rule)? {
                    escaped_effects.insert(task.rule.effect.as_str());
                }
            }
        }

        for (task, exit) in exits {
            let was_restricted = escaped_effects.contains(task.rule.effect.as_str());
            self.report.add(mover.finding(task, exit, was_restricted));
        }
        Ok(())
    }

    fn find_exit(&mut self, mover: Mover<'_>, rule: &Rule) -> Result<Option<Exit>, OverBudget> {
        match mover {
            Mover::Resource { old, new } => self.resource_exit(old, new, rule),
            Mover::Agent { old, new } => self.agent_exit(old, new, rule),
        }
    }

    fn resource_exit(
        &mut self,
        old: &ProtectedResource,
        new: &ProtectedResource,
        rule: &Rule,
    ) -> Result<Option<Exit>, OverBudget> {
        let targets = rule.target_services.as_deref();
        self.budget.spend(VALUE_STEPS + 4 * PATTERN_STEPS * targets.map_or(0, <[String]>::len))?;

        let patterns = targets.map(target_patterns);
        let was_listed = any(patterns.as_ref(), |pattern| pattern.overlaps(&old.key));
        let is_listed = any(patterns.as_ref(), |pattern| pattern.overlaps(&new.key));
        if !was_listed || rule.resources.as_ref().is_some_and(|ids| !ids.contains(&old.id)) {
            return Ok(None);
        }
        if !is_listed {
            return Ok(Some(Exit::Escape("target_services")));
        }

        let variable = "request.target_service";
        let change = Change { variable, old: &old.key, new: &new.key, holds: target_passes };
        self.condition_exit(rule, "target_service", variable, &change)
    }

    fn agent_exit(
        &mut self,
        old: &Agent,
        new: &Agent,
        rule: &Rule,
    ) -> Result<Option<Exit>, OverBudget> {
        let pattern_count: usize = agent_lists(rule).map(Vec::len).sum();
        self.budget.spend(VALUE_STEPS + PATTERN_STEPS * pattern_count)?;

        let lists = AgentLists::of(rule);
        if !lists.matches(old) {
            return Ok(None);
        }
        if !lists.matches_name(new) {
            return Ok(Some(Exit::Escape("agents")));
        }

        if old.name != new.name {
            let variable = "agent.name";
            let change =
                Change { variable, old: &old.name, new: &new.name, holds: Test::holds_for };
            if let Some(exit) = self.condition_exit(rule, "name", variable, &change)? {
                return Ok(Some(exit));
            }
        }
        if !lists.matches(new) {
            return Ok(Some(Exit::OtherList));
        }

        let condition = rule.condition.as_deref().unwrap_or_default();
        let mut others = changed_variables(old, new).filter(|variable| *variable != "agent.name");
        Ok(others.find(|variable| condition.contains(variable)).map(Exit::Reads))
    }

    fn condition_exit(
        &mut self,
        rule: &Rule,
        word: &str,
        variable: &'static str,
        change: &Change<'_>,
    ) -> Result<Option<Exit>, OverBudget> {
        let Some(text) = rule.condition.as_deref().filter(|text| text.contains(word)) else {
            return Ok(None);
        };

        let outline = self.outlines.get(text, self.budget)?;
        let matchers = outline.tests_of(variable).flat_map(|test| &test.matchers);
        self.budget.spend(matchers.map(|matcher| PATTERN_STEPS + 4 * matcher.steps()).sum())?;

        Ok(match change.shift(outline) {
            Shift::Holds => None,
            Shift::Unknown => Some(Exit::Reads(variable)),
            Shift::Escapes => Some(Exit::Escape("condition")),
        })
    }
}

impl Mover<'_> {
    fn can_escape(&self) -> bool {
        match self {
            Self::Resource { .. } => true,
            Self::Agent { old, new } => old.name != new.name,
        }
    }

    const fn subject(&self) -> Subject {
        match self {
            Self::Resource { new, .. } => Subject::Resource(new.id),
            Self::Agent { new, .. } => Subject::Agent(new.id),
        }
    }

    /// Returns the first field that changes.
    fn field(&self) -> String {
        match self {
            Self::Resource { .. } => "identifier".to_owned(),
            Self::Agent { old, new } => {
                let variable = changed_variables(old, new).next().unwrap_or_default();
                variable.trim_start_matches("agent.").to_owned()
            }
        }
    }

    fn finding(&self, task: &Task<'_>, exit: Exit, was_restricted: bool) -> Finding {
        let effect = task.rule.effect.as_str();
        let message = match (self, exit) {
            (Self::Resource { old, new }, Exit::Escape(field)) => format!(
                "Moving the resource {:?} to {:?} would take it out of a {effect} rule: {} matches \
                 {:?}. Select it with resources: [{:?}] instead, or add the new identifier to the \
                 rule.",
                new.name,
                new.identifier,
                task.describe_field(field),
                old.identifier,
                new.name,
            ),
            (Self::Resource { new, .. }, Exit::OtherList | Exit::Reads(_)) => format!(
                "The condition of {} reads request.target_service, so it may no longer apply to \
                 {:?}. Select the resource with resources instead.",
                task.describe(),
                new.name,
            ),
            (Self::Agent { old, new }, Exit::Escape(field)) if was_restricted => format!(
                "Renaming the agent {:?} to {:?} would take it out of a {effect} rule that matches \
                 the old name in its {field}. Make the rule match the new name or the agent's ID, or \
                 remove the old name from it.",
                old.name, new.name,
            ),
            (Self::Agent { new, .. }, Exit::Escape(_) | Exit::OtherList) => {
                format!("This {effect} rule no longer applies to {:?}.", new.name)
            }
            (Self::Agent { new, .. }, Exit::Reads(variable)) => format!(
                "This {effect} rule reads {variable}, so it may no longer apply to {:?}.",
                new.name
            ),
        };

        let is_error = was_restricted && matches!(exit, Exit::Escape(_));
        Finding {
            level: if is_error { Level::Error } else { Level::Warning },
            subject: self.subject(),
            rule: Some(task.at),
            field: self.field(),
            position: None,
            message,
        }
    }

    fn over_budget(&self) -> Finding {
        let message = "This change could not be compared with every rule, because there is too much \
                       to compare at once. Move or update fewer objects at a time, or deactivate \
                       unused policies.";
        Finding {
            level: if self.can_escape() { Level::Error } else { Level::Warning },
            subject: self.subject(),
            rule: None,
            field: self.field(),
            position: None,
            message: message.to_owned(),
        }
    }
}

const fn is_restricting(rule: &Rule) -> bool {
    !matches!(rule.effect, Effect::Allow(_))
}

fn agent_lists(rule: &Rule) -> impl Iterator<Item = &Vec<String>> {
    [&rule.agents, &rule.owners].into_iter().flatten()
}

/// Returns the condition variables that differ between `old` and `new`.
fn changed_variables(old: &Agent, new: &Agent) -> impl Iterator<Item = &'static str> {
    let variables = [
        ("agent.name", old.name != new.name),
        ("agent.owner", old.owner != new.owner),
        ("agent.description", old.description != new.description),
        ("agent.model_provider", old.model_provider != new.model_provider),
        ("agent.model_name", old.model_name != new.model_name),
        ("agent.framework", old.framework != new.framework),
        ("agent.metadata", old.metadata != new.metadata),
    ];
    variables.into_iter().filter_map(|(variable, has_changed)| has_changed.then_some(variable))
}

/// Whether `test` holds for a normalized target. The URLs in the test are normalized first, as they
/// are during evaluation.
pub fn target_passes(test: &Test, target: &str) -> bool {
    test.matchers.iter().any(|matcher| match matcher.mode {
        Mode::Equals => normalized(&matcher.text) == target,
        Mode::StartsWith if !matcher.text.contains('*') => {
            let forms = TargetPattern::forms(&format!("{}*", matcher.text));
            forms.iter().any(|form| form.overlaps(target))
        }
        Mode::StartsWith | Mode::EndsWith | Mode::Contains | Mode::Matches(_) => {
            matcher.matches(target)
        }
    })
}
