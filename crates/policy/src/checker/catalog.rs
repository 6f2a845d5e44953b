//! The values that exist in a tenant. Each kind is indexed on first use, and all work counts
//! against one budget.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use authrai_core::{
    Role, State,
    agent::{Agent, AgentStatus},
    glob::{Glob, any},
    id::Tenant,
    limits,
    person::{Person, PersonStatus},
    policy::Rule,
    token::{ANY_TARGET, ClientAuth, GrantType},
};
use authrai_token::{scope, target::normalized};

use super::selector::{Kind, Selector};
use crate::{agents::AgentLists, rule::target_patterns, target_pattern::TargetPattern};

type Values<'a> = BTreeSet<Cow<'a, str>>;

/// The request exhausted [`limits::LINT_STEPS_MAX`].
pub struct OverBudget;

/// The remaining steps.
pub struct Budget(usize);

impl Budget {
    pub fn spend(&mut self, steps: usize) -> Result<(), OverBudget> {
        self.0 = self.0.checked_sub(steps).ok_or(OverBudget)?;
        Ok(())
    }

    /// Like [`Iterator::any`], at `cost` steps per item.
    fn any(
        &mut self,
        cost: usize,
        results: impl Iterator<Item = bool>,
    ) -> Result<bool, OverBudget> {
        for is_match in results {
            self.spend(cost)?;
            if is_match {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn index<'a>(
        &mut self,
        values: impl Iterator<Item = impl Into<Cow<'a, str>>>,
    ) -> Result<Values<'a>, OverBudget> {
        // `collect` would buffer every duplicate.
        let mut index = Values::new();
        for value in values {
            self.spend(1)?;
            index.insert(value.into());
        }
        Ok(index)
    }
}

pub struct Catalog<'a> {
    pub state: &'a State,
    pub tenant: Tenant,
    indexes: BTreeMap<Kind, Values<'a>>,
    pub budget: Budget,
}

impl<'a> Catalog<'a> {
    pub const fn new(state: &'a State, tenant: Tenant) -> Self {
        Self { state, tenant, indexes: BTreeMap::new(), budget: Budget(limits::LINT_STEPS_MAX) }
    }

    /// Returns whether a selector of `rule` matches something that exists.
    pub fn knows(&mut self, selector: &Selector, rule: &Rule) -> Result<bool, OverBudget> {
        let &Selector { kind, ref value, is_pattern, .. } = selector;
        let glob = Glob::new(value);
        if is_pattern && glob.matches_all() || kind == Kind::Target && self.is_builtin_target(value)
        {
            return Ok(true);
        }
        if kind == Kind::Tool {
            return self.may_be_tool(selector, rule);
        }
        if !self.indexes.contains_key(&kind) {
            let index = self.index(kind)?;
            self.indexes.insert(kind, index);
        }
        let (known, stars) =
            (&self.indexes[&kind], if is_pattern { value.matches('*').count() } else { 0 });
        let is_listed = match (kind == Kind::Target, stars) {
            (true, 0) => known.contains(&*normalized(value)),
            (false, 0) => known.contains(value.as_str()),
            (true, _) => {
                let forms = TargetPattern::forms(value);
                let results = known.iter().map(|url| forms.iter().any(|form| form.overlaps(url)));
                self.budget.any(stars * forms.len(), results)?
            }
            (false, _) => self.budget.any(stars, known.iter().map(|it| glob.matches(it)))?,
        };
        Ok(is_listed || kind == Kind::Scope && self.is_under_wildcard(value)?)
    }

    /// Returns whether one of the rule's resources lists the tool, or there is no list to compare
    /// it with.
    fn may_be_tool(&mut self, selector: &Selector, rule: &Rule) -> Result<bool, OverBudget> {
        let fold = |name: &str| match selector.field.starts_with("tools") {
            true => name.to_ascii_lowercase(),
            false => name.to_owned(),
        };
        let (value, targets) = (fold(&selector.value), rule.target_services.as_deref());
        let (glob, patterns) = (Glob::new(&value), targets.map(target_patterns));
        let is_match = |name: String| glob.matches(&name) && (selector.is_pattern || name == value);
        let cost = |pattern: &String| 2 + pattern.matches('*').count();
        let mut has_list = false;
        for resource in self.state.resources.list(&self.tenant) {
            self.budget.spend(1 + targets.into_iter().flatten().map(cost).sum::<usize>())?;
            if any(patterns.as_ref(), |pattern| pattern.overlaps(&resource.key)) {
                let results = resource.tools.iter().flatten().map(|it| is_match(fold(&it.name)));
                let is_open_target = targets.is_some() && resource.tools.is_none();
                if is_open_target || self.budget.any(cost(&value), results)? {
                    return Ok(true);
                }
                has_list |= resource.tools.is_some();
            }
        }
        Ok(!has_list)
    }

    /// Returns whether one agent matches all `lists`, at `cost` steps per agent.
    pub fn has_agent(&mut self, lists: &AgentLists, cost: usize) -> Result<bool, OverBudget> {
        let agents = self.agents();
        self.budget.any(cost, agents.map(|agent| lists.matches(agent)))
    }

    fn is_builtin_target(&self, target: &str) -> bool {
        target == ANY_TARGET
            || target.parse().is_ok_and(|id| self.state.agents.tenant_of(id) == Some(self.tenant))
    }

    /// Whether a known wildcard covers `name`. An `allowed_scope` of `db.*` makes `db.write` a
    /// known scope, unless other `db.` scopes are listed explicitly, in which case an unlisted one
    /// is probably a typo.
    fn is_under_wildcard(&mut self, name: &str) -> Result<bool, OverBudget> {
        let known = &self.indexes[&Kind::Scope];
        self.budget.spend(2 * known.len())?;
        let wildcard = known.iter().rfind(|it| it.ends_with(".*") && scope::covers(it, name));
        Ok(wildcard.is_some_and(|all| !known.iter().any(|it| it != all && scope::covers(all, it))))
    }

    fn agents(&self) -> impl Iterator<Item = &'a Agent> + use<'a> {
        let list = |status| self.state.agents.list(&(self.tenant, status));
        list(AgentStatus::Active).chain(list(AgentStatus::Paused)).map(AsRef::as_ref)
    }

    fn people(&self) -> impl Iterator<Item = &'a Person> + use<'a> {
        let list = |status| self.state.people.list(&(self.tenant.org, status));
        list(PersonStatus::Active).chain(list(PersonStatus::Suspended)).map(AsRef::as_ref)
    }

    fn index(&mut self, kind: Kind) -> Result<Values<'a>, OverBudget> {
        let (agents, people) = (self.agents(), self.people());
        let (resources, budget) = (self.state.resources.list(&self.tenant), &mut self.budget);
        let or_empty = |value: &'a Option<String>| value.as_deref().unwrap_or_default();
        match kind {
            Kind::Agent => {
                budget.index(agents.flat_map(|it| [Cow::from(&it.name), it.id.to_string().into()]))
            }
            Kind::AgentName => budget.index(agents.map(|it| &it.name)),
            Kind::AgentId => budget.index(agents.map(|it| it.id.to_string())),
            Kind::Owner => budget.index(agents.map(|it| &it.owner)),
            Kind::ModelProvider => budget.index(agents.map(|it| or_empty(&it.model_provider))),
            Kind::ModelName => budget.index(agents.map(|it| or_empty(&it.model_name))),
            Kind::Framework => budget.index(agents.map(|it| or_empty(&it.framework))),
            Kind::Scope => {
                let allowed = agents.flat_map(|it| it.client.allowed_scope.iter().flatten());
                budget.index(resources.flat_map(|it| &it.scopes).map(|it| &it.name).chain(allowed))
            }
            Kind::Target => budget.index(resources.map(|it| &*it.key)),
            // Tools depend on the rule's targets, so they are not indexed.
            Kind::Tool => Ok(Values::new()),
            Kind::Group => {
                let providers =
                    self.state.identity_providers.list(&self.tenant.org).map(|it| &it.settings);
                let declared =
                    providers.flat_map(|it| it.groups.iter().chain(it.role_mappings.keys()));
                budget.index(declared.chain(people.flat_map(|it| &it.groups)))
            }
            Kind::Role => budget.index(Role::ALL.into_iter().map(Role::as_str)),
            Kind::PersonId => budget.index(people.map(|it| it.id.to_string())),
            Kind::GrantType => budget.index(GrantType::ALL.into_iter().map(GrantType::as_str)),
            Kind::ClientAuth => budget.index(ClientAuth::ALL.into_iter().map(ClientAuth::as_str)),
        }
    }
}
