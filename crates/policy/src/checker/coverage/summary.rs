//! Describes a plan's effect on coverage, so that a reviewer can spot a rename over several writes.

use authrai_core::{
    State,
    id::{AgentId, Tenant},
    limits,
};

use super::{
    members::{self, Kind, Member, MemberChange},
    rules::{self, History, Selector},
};
use crate::checker::{
    budget::{Budget, OverBudget, VALUE_STEPS},
    outlines::Outlines,
    resource_changes::{ResourceChange, tools_of},
    task::Task,
    wording::list,
};

/// Returns a sentence per restricting rule that loses members, per new agent, and per tool that
/// becomes callable. If there is too much to describe, the last sentence says so.
///
/// The arguments are those of [`check_change`](crate::check_change).
pub fn describe_coverage(
    before: &State,
    after: &State,
    tenant: Tenant,
    agents: &[AgentId],
) -> Vec<String> {
    let tools = members::changed_tools(&ResourceChange::all(before, after, tenant));
    let agents = members::changed_agents(before, after, agents);
    let budget = Budget::new(limits::CHECK_ADVICE_STEPS_MAX);
    let mut summary = Summary { before, after, tenant, budget, sentences: Vec::new() };

    if summary.add(Kind::Tool, &tools).and_then(|()| summary.add(Kind::Agent, &agents)).is_err() {
        let notice = "This list of rules is incomplete. To see all of it, change less at a time.";
        summary.sentences.push(notice.to_owned());
    }
    summary.sentences
}

struct Summary<'a> {
    before: &'a State,
    after: &'a State,
    tenant: Tenant,
    budget: Budget,
    sentences: Vec<String>,
}

impl<'a> Summary<'a> {
    fn add(&mut self, kind: Kind, changes: &[MemberChange<'a>]) -> Result<(), OverBudget> {
        let mut rules = rules::restricting(self.before, self.after, self.tenant);
        rules.retain(|(_, history)| !changes.is_empty() || history.replaced().is_some());

        let mut outlines = Outlines::default();
        let replaced = rules.iter().filter_map(|(_, history)| history.replaced());
        let versions = rules.iter().map(|(task, _)| task.rule).chain(replaced);
        outlines.load(versions.flat_map(|rule| kind.expressions(rule)), &mut self.budget);

        let mut selectors = Vec::new();
        for (task, history) in &rules {
            let new = Selector::new(task, kind, &outlines, &mut self.budget)?;
            match history {
                History::Kept => self.add_losses(task, &new, &new, changes)?,
                History::Edited(rule) => {
                    let old = Task { rule, ..*task };
                    let old = Selector::new(&old, kind, &outlines, &mut self.budget)?;
                    let members = self.existing_members(kind)?;
                    self.add_losses(task, &old, &new, &members)?;
                }
                History::Added => {}
            }
            selectors.push((task, new));
        }

        for change in changes {
            let MemberChange { old: None, new: Some(member) } = change else { continue };
            let mut covering: Vec<&Task<'_>> = Vec::new();
            for (task, selector) in &selectors {
                covering.extend(selector.select(change.new, &mut self.budget)?.map(|_| *task));
            }

            let names = list(covering.len(), covering.iter().map(|task| task.describe()));
            let names = if covering.is_empty() { "no rule" } else { &names };
            self.push(format!("{member} is restricted by {names}."))?;
        }
        Ok(())
    }

    fn add_losses(
        &mut self,
        task: &Task<'_>,
        old: &Selector<'_>,
        new: &Selector<'_>,
        changes: &[MemberChange<'a>],
    ) -> Result<(), OverBudget> {
        let mut lost = Vec::new();
        for change in changes {
            if let Some(membership) = old.select(change.old, &mut self.budget)?
                && new.select(change.new, &mut self.budget)?.is_none()
            {
                lost.push(membership.member);
            }
        }

        if lost.is_empty() {
            return Ok(());
        }
        self.push(format!("{} loses {}.", task.describe(), list(lost.len(), lost)))
    }

    /// Returns all earlier members of a kind, since an edited rule can lose unchanged ones too.
    fn existing_members(&mut self, kind: Kind) -> Result<Vec<MemberChange<'a>>, OverBudget> {
        let mut changes = Vec::new();
        if matches!(kind, Kind::Agent) {
            for agent in self.before.agents.unrevoked(self.tenant) {
                self.budget.spend(4 * VALUE_STEPS)?;
                let new = Member::agent(self.after, agent.id);
                changes.push(MemberChange { old: Some(Member::Agent(agent)), new });
            }
            return Ok(changes);
        }

        for old in self.before.resources.list(&self.tenant) {
            self.budget.spend(VALUE_STEPS)?;
            let new = self.after.resources.get(&old.id).map(AsRef::as_ref);
            if old.tools.is_none() {
                let new = new.map(Member::Resource);
                changes.push(MemberChange { old: Some(Member::Resource(old)), new });
            }
            for tool in tools_of(Some(old)) {
                self.budget.spend(VALUE_STEPS + tools_of(new).count())?;
                changes.push(MemberChange {
                    old: members::callable(Some(old), Some(tool)),
                    new: members::callable(new, new.and_then(|new| new.tool(&tool.name))),
                });
            }
        }
        Ok(changes)
    }

    /// Capitalizes and adds a sentence. Charging for its length bounds the size of the response.
    fn push(&mut self, mut sentence: String) -> Result<(), OverBudget> {
        self.budget.spend(VALUE_STEPS * sentence.len())?;
        sentence[..1].make_ascii_uppercase();
        self.sentences.push(sentence);
        Ok(())
    }
}
